#!/usr/bin/python3
"""pgbench runs on PostgreSQL, is imported into three nodes, and flows on into a second PostgreSQL. Meanwhile
the command, each node and both servers are killed. All three systems must end equal."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import threading
from contextlib import closing
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import PATIENCE_SECONDS, Cluster, wait_until  # noqa: E402
from pgbench import BALANCES  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from statements import connect, run  # noqa: E402

SETTINGS = ["fsync=off", "wal_level=logical", "wal_retrieve_retry_interval=200ms"]
TABLES = ["pgbench_accounts", "pgbench_branches", "pgbench_tellers", "pgbench_history"]


def ask(port, statement):
    """None while the server is away."""
    try:
        with closing(connect(port)) as connection:
            return run(connection, statement)
    except psycopg2.Error:
        return None


def answer(port, statement):
    return wait_until(lambda: ask(port, statement), f"port {port} answers {statement}")[0]


def run_pgbench(source, stop):
    while not stop.wait(0.1):
        source.tool("pgbench", *source.address(), "-n", "-c", "2", "-R", "300", "-T", "2", "cairn")


class Chain:
    def __init__(self, source, cluster, last):
        self.source, self.cluster, self.last = source, cluster, last

    def start_import(self, *options):
        command = [self.cluster.binary, "import", f"postgres://cairn@127.0.0.1:{self.source.port}/cairn", *options,
                   "--pg-dump", BIN / "pg_dump", "--address", self.cluster.nodes[0].address]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish_import(self, process):
        said = process.communicate(timeout=3 * PATIENCE_SECONDS)[0]
        print(said, end="")
        assert process.returncode == 0
        return said

    def crash_cluster(self):
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            node.start()

    def flows(self, cairn_port):
        """New transactions reach the end of the chain, and each system shows only whole ones."""
        count = "SELECT count(*) FROM pgbench_history"
        goal = answer(self.source.port, count)[0] + 100
        wait_until(lambda: answer(self.last.port, count)[0] >= goal, "new transactions reach the second PostgreSQL")
        for port in cairn_port, self.last.port:
            assert len(set(answer(port, BALANCES))) == 1, port


def import_under_kills(chain):
    port = chain.cluster.port
    first = chain.start_import()
    wait_until(lambda: ask(port, "SELECT 1 FROM cairn.subscriptions"), "the schema is there")
    first.kill()
    first.communicate()
    second = chain.start_import()
    for kill in chain.crash_cluster, lambda: (chain.source.crash(), chain.source.serve()):
        wait_until(lambda: ask(port, "SELECT 1 FROM cairn.subscribed_tables WHERE rows_copied > 0"), "rows are copied")
        kill()
    chain.finish_import(second)


def subscribe(chain):
    cairn = ["-h", "127.0.0.1", "-p", str(chain.cluster.port), "-U", "cairn"]
    chain.cluster.wait_healthy()
    schema = subprocess.check_output([BIN / "pg_dump", *cairn, "-s", "--no-subscriptions"])
    subprocess.run([BIN / "psql", *chain.last.address(), "-Xq", "-v", "ON_ERROR_STOP=1"], input=schema, check=True,
                   stdout=subprocess.DEVNULL)
    run(connect(chain.cluster.port), "CREATE PUBLICATION onward FOR ALL TABLES")
    hosts = ",".join(node.address for node in chain.cluster.nodes)
    run(connect(chain.last.port), f"CREATE SUBSCRIPTION onward CONNECTION 'postgres://cairn@{hosts}/cairn' "
                                  "PUBLICATION onward")
    wait_until(lambda: answer(chain.last.port, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")[0],
               "the second PostgreSQL has copied")


def follow_under_kills(chain):
    nodes = chain.cluster.nodes
    for i, node in enumerate(nodes):
        node.kill()
        chain.flows(nodes[i - 1].port)
        node.start()
        chain.cluster.wait_healthy()
    for server in chain.source, chain.last:
        server.crash()
        server.serve()
        chain.flows(chain.cluster.port)
    chain.crash_cluster()
    chain.flows(chain.cluster.port)


def main():
    with Postgres(SETTINGS) as source, Cluster(sys.argv[1], 3) as cluster, Postgres(SETTINGS) as last:
        source.tool("pgbench", *source.address(), "-i", "-s", "3", "cairn").check_returncode()
        chain, stop = Chain(source, cluster, last), threading.Event()
        load = threading.Thread(target=run_pgbench, args=(source, stop))
        load.start()
        try:
            import_under_kills(chain)
            subscribe(chain)
            follow_under_kills(chain)
        finally:
            stop.set()
            load.join()
        said = chain.finish_import(chain.start_import("--cutover"))
        assert said.count("equal: ") == len(TABLES) and "copied now" not in said
        for table in TABLES:
            query = f"SELECT count(*), sum(('x' || left(md5(t::text), 15))::bit(60)::bigint) FROM {table} t"
            wanted = answer(source.port, query)
            assert answer(cluster.port, query) == wanted, table
            wait_until(lambda: answer(last.port, query) == wanted, f"{table} is equal at the end of the chain")
        assert ask(source.port, "TABLE pg_replication_slots") == []


main()
