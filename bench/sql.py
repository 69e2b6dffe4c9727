#!/usr/bin/python3
"""pgbench, COPY and idle connections: three Cairn nodes beside PostgreSQL with two standbys, of which one confirms.

    bench/sql.py [--scale 20] [--seconds 30] [--rows 2000000] [--clients 16 256] [--idle 1000]
                 [--only-pgbench] [CAIRN]

Both systems sync every commit to two disks. They run one after the other, and pgbench's clients are spread over
Cairn's nodes. Cairn has its default settings, and the clients start as soon as a plain `pgbench -i` has ended.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import re
import resource
import socket
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Iterator, Sequence

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster, Node, wait_until  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402

POSTGRES_SETTINGS = ("max_connections=400", "shared_buffers=512MB", "max_wal_size=4GB", "wal_keep_size=2GB")


def run(tool: str, port: int, *arguments: str, text: str = "") -> str:
    command = [str(BIN / tool), "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", *arguments, "cairn"]
    done = subprocess.run(command, input=text, text=True, capture_output=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)} failed: {done.stderr}")
    return done.stdout


@contextmanager
def replicated_postgres() -> Iterator[Postgres]:
    with Postgres(POSTGRES_SETTINGS) as primary, Postgres(POSTGRES_SETTINGS, primary), \
            Postgres(POSTGRES_SETTINGS, primary):
        run("psql", primary.port, "-Xc", "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'",
            "-c", "SELECT pg_reload_conf()")
        in_quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        wait_until(lambda: run("psql", primary.port, "-XAtc", in_quorum) == "2\n", "both standbys confirm commits")
        yield primary


def transaction_rate(port: int, script: str, clients: int, seconds: int, *arguments: str) -> float:
    report = run("pgbench", port, "-M", "prepared", "-b", script, "-c", str(clients), "-j", "2", "-T", str(seconds),
                 *arguments)
    rate = re.search(r"tps = ([\d.]+)", report)
    if rate is None or "failed transactions: 0 " not in report:
        sys.exit(f"transactions failed:\n{report}")
    return float(rate[1])


def spread_rate(ports: Sequence[int], script: str, clients: int, seconds: int) -> float:
    """One pgbench for each port. None of them empties the history first, as the others would be writing it."""
    shares = {port: (clients + i) // len(ports) for i, port in enumerate(ports)}
    with ThreadPoolExecutor(len(ports)) as pool:
        return sum(pool.map(lambda port: transaction_rate(port, script, shares[port], seconds, "-n"),
                            [port for port in ports if shares[port] != 0]))


def measure(ports: Sequence[int], options: argparse.Namespace) -> dict[str, float]:
    rates = {}
    port = ports[0]
    run("pgbench", port, "-i", "-s", str(options.scale))
    for clients in options.clients:
        for script in ("tpcb-like", "select-only"):
            rate = spread_rate(ports, script, clients, options.seconds)
            rates[f"{script}, {clients} clients, transactions/s"] = rate
    if options.only_pgbench:
        return rates
    run("psql", port, "-Xc", "CREATE TABLE loaded (id int PRIMARY KEY, amount int, note text)")
    rows = "".join(f"{i}\t{i % 1000}\tthe note of row {i}\n" for i in range(options.rows))
    began = time.monotonic()
    run("psql", port, "-Xc", "COPY loaded FROM STDIN", text=rows)
    rates[f"COPY of {options.rows:,} rows, rows/s"] = options.rows / (time.monotonic() - began)
    return rates


def idle_memory(node: Node, count: int) -> float:
    """What so many connections, each after one query, add to the node's resident memory."""
    startup, query = struct.pack("!I", 3 << 16) + b"user\0cairn\0\0", b"SELECT 1\0"
    request = struct.pack("!I", len(startup) + 4) + startup + b"Q" + struct.pack("!I", len(query) + 4) + query
    run("psql", node.port, "-Xc", "SELECT 1")
    before = node.resident_mib()
    with ExitStack() as connections:
        for _ in range(count):
            connection = connections.enter_context(socket.create_connection((node.host, node.port)))
            connection.sendall(request)
            answer = b""
            while answer.count(b"Z\0\0\0\5I") < 2:
                answer += connection.recv(4096) or sys.exit("the node closed a connection")
        after = node.resident_mib()
    return after - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("scale", 20), ("seconds", 30), ("rows", 2_000_000), ("idle", 1000)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--clients", type=int, nargs="+", default=[16, 256])
    parser.add_argument("--only-pgbench", action="store_true")
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    with Cluster(options.cairn, 3, ()) as cluster:
        idle = 0 if options.only_pgbench else idle_memory(cluster.nodes[0], options.idle)
        ours = measure([node.port for node in cluster.nodes], options)
    with replicated_postgres() as primary:
        theirs = measure([primary.port], options)

    print("| Work | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
    for work, rate in ours.items():
        print(f"| {work} | {rate:,.0f} | {theirs[work]:,.0f} | {rate / theirs[work]:.2f} |")
    if not options.only_pgbench:
        print(f"| Memory of {options.idle:,} idle connections | {idle:.0f} MiB | | |")


if __name__ == "__main__":
    main()
