"""Projects on three nodes with TLS and users: limits, sizes, locks, a visit, a masked branch and a lost node."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import psycopg2
from cluster import PATIENCE_SECONDS, PATIENT, WITHOUT_AWS, Cluster, wait_until

CAIRN = str(Path(sys.argv[1]).resolve())
APPLICATION = [sys.executable, str(Path(__file__).with_name("application.py"))]
PASSWORD = "a-password"


def run(variables, *command, code=0):
    done = subprocess.run(command, env=os.environ | WITHOUT_AWS | variables, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    assert done.returncode == code, done
    return done.stdout if code == 0 else done.stderr


def cairn(variables, *words, code=0):
    return run(variables, CAIRN, *words, code=code)


def environment(text):
    return dict(line.split("=", 1) for line in text.splitlines())


def connect(variables):
    return closing(psycopg2.connect(variables["DATABASE_NODES_URL"], sslrootcert=variables["PGSSLROOTCERT"]))


def sizes_and_locks():
    kinds = {each["kind"] for each in json.loads(cairn(root, "sizes", "--project", "shop", "--json"))["objects"]}
    assert kinds >= {"table", "keys", "collection", "bucket", "topic"}, kinds
    assert "public.things" in cairn(shop, "sizes") and cairn(shop, "hot").startswith("Project shop")
    with connect(shop) as holder:
        holder.cursor().execute("SELECT * FROM things FOR UPDATE")
        pid = holder.get_backend_pid()
        locks = json.loads(cairn(root, "locks", "--json"))["locks"]
        assert ("shop", pid) in {(each.get("project"), each["session"]) for each in locks}, locks
        assert "FOR UPDATE" in cairn(root, "top")
        cairn(root, "sql", f"SELECT pg_terminate_backend({pid})")
        wait_until(lambda: str(pid) not in cairn(root, "locks"), "the session has ended")


def masked_branch():
    mask = Path(directory, "mask")
    mask.write_text(cairn(shop, "branch", "draft-mask", "--project", "shop").replace("drop text", "keep text"))
    copy = environment(cairn(shop, "branch", "create", "copy", "--project", "shop", "--mask", str(mask)))
    cairn(shop, "branch", "reset", "copy")
    assert "first" in cairn(copy, "sql", "TABLE things") and "first" not in cairn(copy, "query", "GET", "thing")


def visit():
    cairn(root, "sql", f"CREATE USER deputy SUPERUSER PASSWORD '{PASSWORD}'")
    inside = environment(cairn(root | {"CAIRN_USER": "deputy"}, "project", "enter", "shop"))
    assert run(inside, *APPLICATION).split() == ["first"] * 7
    cairn(root, "sql", "ALTER USER deputy NOSUPERUSER")
    assert "wrong" in cairn(inside, "user", "whoami", code=1)


def limit():
    cairn(root, "project", "share", "shop", "--connections", "1")
    with closing(wait_until(open_session, "the earlier connections have ended")):
        assert "at its limit of 1 connection" in run(shop, "psql", "-Xc", "SELECT", code=2)
        assert "authentication failed" in run(shop | {"PGPASSWORD": "wrong"}, "psql", "-Xc", "SELECT", code=2)
    cairn(root, "project", "drop-share", "shop")


def open_session():
    try:
        return psycopg2.connect(shop["DATABASE_URL"], sslrootcert=shop["PGSSLROOTCERT"])
    except psycopg2.OperationalError:
        return None


def verifiers():
    query = "SELECT rolname FROM pg_authid WHERE rolpassword IS NOT NULL OR pg_role_verifier('root') IS NOT NULL"
    names = run(shop, "psql", "-XAtc", query).split()
    assert len(names) == 1 and "root" not in names, names


def lost_node():
    cluster.nodes[1].stop()
    with connect(shop) as connection:
        connection.cursor().execute("TABLE things")
    assert "public.things" in cairn(shop, "sizes")


with tempfile.TemporaryDirectory() as directory:
    cairn({}, "cert", "127.0.0.1", "--dir", directory)
    with Cluster(CAIRN, 3, [*PATIENT, "--tls", f"{directory}/127.0.0.1"], aged=False) as cluster:
        address = cluster.nodes[1].address
        cairn({"CAIRN_ADDRESS": address, "CAIRN_TLS": f"{directory}/127.0.0.1"}, "sql",
              f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
        root = {"CAIRN_ADDRESS": address, "CAIRN_TLS": f"{directory}/127.0.0.1/ca.crt", "CAIRN_USER": "root",
                "CAIRN_PASSWORD": PASSWORD}
        shop = environment(cairn(root, "project", "create", "shop"))
        assert set(shop["CAIRN_NODES"].split(",")) == {node.address for node in cluster.nodes}
        assert run(shop, *APPLICATION, "first").split() == ["first"] * 7
        for part in sizes_and_locks, verifiers, masked_branch, visit, limit, lost_node:
            print(part.__name__, flush=True)
            part()
