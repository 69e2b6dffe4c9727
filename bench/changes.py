#!/usr/bin/python3
"""An import into three nodes under pgbench's full rate, and changes out of them beside PostgreSQL's decoding.

    bench/changes.py [--scale 10] [--seconds 15] [--clients 16] [--backlog 30000] [--rows 200000] [CAIRN]

PostgreSQL is one server that syncs its commits. It shares the machine with the nodes.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import os
import re
import select
import statistics
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any, Callable

import psycopg2.extras

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from sql import POSTGRES_SETTINGS, run, transaction_rate  # noqa: E402
from statements import connect, run as query  # noqa: E402

POSTGRES_EPOCH = 946_684_800


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def idle_share(cluster: Cluster, seconds: float, wait: Callable[[float], object] = time.sleep) -> str:
    """Of one core, for the three nodes together."""
    def used() -> float:
        stats = [Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in cluster.nodes if node.process]
        return sum(int(fields[13]) + int(fields[14]) for fields in stats) / os.sysconf("SC_CLK_TCK")

    wait(seconds / 2)  # flushes and sweeps come to an end
    before = used()
    took = timed(lambda: wait(seconds))
    return f"{100 * (used() - before) / took:.1f} %"


def measure_import(cluster: Cluster, source: Postgres, options: argparse.Namespace) -> dict[str, str]:
    def command(*more: str) -> None:
        subprocess.run([str(cluster.binary), "import", f"postgres://cairn@127.0.0.1:{source.port}/cairn", *more,
                        "--pg-dump", str(BIN / "pg_dump"), "--address", cluster.nodes[0].address], check=True,
                       stdout=subprocess.DEVNULL)

    def state() -> Any:
        return query(sql, "SELECT transactions, extract(epoch FROM complete_until)::float8 FROM cairn.subscriptions")[0]

    copying = timed(command)
    sql, lags = connect(cluster.port), [0.0]
    with ThreadPoolExecutor() as pool:
        load = pool.submit(transaction_rate, source.port, "tpcb-like", options.clients, 2 * options.seconds, "-n")
        while not load.done():
            lags += [time.time() - until for until in state()[1:] if until is not None]
            time.sleep(0.2)
    total, = query(connect(source.port), "SELECT count(*) FROM pgbench_history")[0]
    behind = timed(lambda: wait_until(lambda: state()[0] >= total, "the import has caught up"))
    following = idle_share(cluster, options.seconds / 2)
    cutover = timed(lambda: command("--cutover"))
    return {
        f"Check and copy of {options.scale * 100_000:,} accounts": f"{copying:.1f} s",
        "pgbench at the followed source, transactions/s": f"{load.result():,.0f}",
        "Lag of the import: median, largest": f"{statistics.median(lags):.2f} s, {max(lags):.2f} s",
        "Caught up after pgbench's end": f"{behind:.2f} s",
        "Cutover, with checksums": f"{cutover:.1f} s",
        "CPU of the idle nodes: following, not following": f"{following}, {idle_share(cluster, options.seconds / 2)}",
    }


def drain(port: int) -> float:
    """The seconds in which pg_recvlogical reads all that the slot has."""
    end, = query(connect(port), "SELECT pg_current_wal_lsn()::text")[0]
    run("psql", port, "-Xc", "UPDATE pgbench_branches SET filler = '' WHERE bid = 1")  # the stream passes the end
    took = timed(lambda: run("pg_recvlogical", port, "-Sbench", "--start", "-n", "-F0", "-f", os.devnull, "-E", end,
                             "-o", "proto_version=1", "-o", "publication_names=bench", "-d"))
    wait_until(lambda: not query(connect(port), "SELECT active FROM pg_replication_slots")[0][0], "the slot is free")
    return took


def read_stream(reader: Any, seconds: float) -> list[float]:
    """How long after its commit each transaction arrived."""
    lags, until = [], time.monotonic() + seconds
    while time.monotonic() < until:
        message = reader.read_message()
        if message is None:
            select.select([reader], [], [], 0.1)
        elif message.payload[:1] == b"C":
            lags.append(time.time() - POSTGRES_EPOCH - struct.unpack_from("!q", message.payload, 18)[0] / 1e6)
            reader.send_feedback(flush_lsn=message.data_start)
    return lags


def measure_stream(port: int, options: argparse.Namespace, cluster: Cluster | None = None) -> dict[str, float]:
    clients, each = str(options.clients), options.backlog // options.clients
    run("psql", port, "-Xc", "CREATE PUBLICATION bench FOR ALL TABLES",
        "-c", "SELECT pg_create_logical_replication_slot('bench', 'pgoutput')")
    report = run("pgbench", port, "-n", "-M", "prepared", "-c", clients, "-j", "2", "-t", str(each))
    rate = float(re.findall(r"tps = ([\d.]+)", report)[0])
    small = each * options.clients / drain(port)
    run("psql", port, "-Xc", f"UPDATE pgbench_accounts SET filler = 'x' WHERE aid <= {options.rows}")
    large = options.rows / drain(port)
    with closing(psycopg2.extras.LogicalReplicationConnection(f"host=127.0.0.1 port={port} user=cairn")) as connection:
        reader = connection.cursor()
        reader.start_replication("bench", options={"proto_version": "1", "publication_names": "bench"})
        read_stream(reader, 1)
        with ThreadPoolExecutor() as pool:
            load = pool.submit(transaction_rate, port, "tpcb-like", options.clients, options.seconds, "-n",
                               "-R", str(rate / 2))
            lags = sorted(read_stream(reader, options.seconds + 1))
        if cluster is not None:
            print(f"| CPU of the idle nodes with a stream out | "
                  f"{idle_share(cluster, options.seconds / 2, lambda seconds: read_stream(reader, seconds))} |")
    return {
        "A backlog of pgbench, transactions/s": small,
        f"One UPDATE of {options.rows:,} rows, rows/s": large,
        "Half load, transactions/s": load.result(),
        "Median lag at half load, ms": 1000 * lags[len(lags) // 2],
        "Largest lag at half load, ms": 1000 * lags[-1],
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("scale", 10), ("seconds", 15), ("clients", 16), ("backlog", 30_000), ("rows", 200_000)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    options = parser.parse_args()
    options.rows = min(options.rows, options.scale * 100_000)
    with Postgres([*POSTGRES_SETTINGS, "wal_level=logical"]) as postgres:
        run("pgbench", postgres.port, "-i", "-s", str(options.scale))
        with Cluster(options.cairn, 3, ()) as cluster:
            print("| Work | Cairn |\n| --- | --- |")
            for work, result in measure_import(cluster, postgres, options).items():
                print(f"| {work} | {result} |", flush=True)
            ours = measure_stream(cluster.port, options, cluster)
        theirs = measure_stream(postgres.port, options)
    print("\n| Changes out | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
    for work, figure in ours.items():
        print(f"| {work} | {figure:,.1f} | {theirs[work]:,.1f} | {figure / theirs[work]:.2f} |")


if __name__ == "__main__":
    main()
