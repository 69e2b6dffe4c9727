#!/usr/bin/python3
"""psql and pgbench reach the leader of a project's database on five nodes with TLS, also while that node is killed."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, the checks of HAProxy need a quiet machine
import os
import ssl
import subprocess
import sys
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("reach", "lib")]
from cluster import wait_until  # noqa: E402
from deployment import deploy  # noqa: E402


def run(program, route, *words):
    login = {"PGUSER": to.login.user, "PGPASSWORD": to.login.password, "PGDATABASE": "cairn",
             "PGSSLMODE": "verify-full", "PGSSLROOTCERT": to.authority}
    done = subprocess.run([program, *words], env=os.environ | login | route, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def reached(route):
    return nodes[int(run("psql", route, "-XAtc", "SELECT pg_backend_pid() >> 24")) - 1]


def by_list(order, is_mapped=False):
    host = "localhost" if is_mapped else "127.0.0.1"
    ports = [str(to.node_ports[nodes.index(node)] if is_mapped else node.port) for node in order]
    return {"PGHOST": ",".join(host for _ in ports), "PGPORT": ",".join(ports),
            "PGOPTIONS": "-ccairn.leader_among=" + ",".join(f"{host}:{port}" for port in ports)}


def sole_leader():
    passing = [node for node in nodes if node.is_started and node.http("GET", "/health?leads=cairn")[0] == 200]
    return len(passing) == 1 and passing[0]


def leader_third(leader):
    others = sorted((node for node in nodes if node is not leader), key=lambda node: not node.is_started)
    return others[:2] + [leader] + others[2:]


def all_reach_leader():
    if not (leader := sole_leader()):
        return None
    routes = [balanced, by_list(leader_third(leader)), by_list(leader_third(leader), is_mapped=True)]
    return all(reached(route) is leader for route in routes * 3) and leader


with deploy(sys.argv[1], is_balanced=True, nodes=5) as to:
    nodes = to.cluster.nodes
    balanced = {"PGHOST": "localhost", "PGPORT": str(to.leader_port)}
    anonymous = ssl.create_default_context(cafile=to.authority)
    for database, is_open in (("cairn", True), ("secret", False)):
        with closing(HTTPSConnection(nodes[0].host, nodes[0].port, context=anonymous)) as connection:
            connection.request("GET", f"/health?leads={database}")
            assert (connection.getresponse().status != 401) == is_open
    for node in nodes:
        node.login = (to.login.user, to.login.password)
    run("pgbench", balanced, "-i", "-I", "dtp")
    run("psql", balanced, "-c", "INSERT INTO pgbench_accounts SELECT generate_series(1, 100), 1, 0; "
        "INSERT INTO pgbench_branches VALUES (1, 0)")
    first = wait_until(all_reach_leader, "new sessions reach the leader")
    order = by_list(leader_third(first))
    for route in (balanced, order):
        run("pgbench", route, "-n", "-c", "4", "-t", "20")

    first.kill()
    for _ in range(5):  # none may fail, whether or not the nodes and HAProxy have noticed
        assert first not in (reached(order), reached(balanced))
    wait_until(all_reach_leader, "new sessions reach the next leader")
    for route in (balanced, order):
        run("pgbench", route, "-n", "-c", "4", "-t", "20")
