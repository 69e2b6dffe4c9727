#!/usr/bin/python3
"""Queries that read many rows: TPC-H beside PostgreSQL, a scan beside RocksDB's iterator, and a sort that spills.

    bench/analytics.py build/cairn [--tpch DIR [--larger DIR]] [--only tpch scan sort]

DIR holds what the public TPC-H kit makes: dss.ddl, the .tbl files, and qgen's queries as 1.sql to 22.sql. Both systems
get the primary keys, and PostgreSQL also indexes on foreign keys. Each query runs twice, and the second run counts;
the answers must be equal. The data of --larger is for Cairn alone. `scan` needs scan_bench beside the binary.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / "tests" / folder) for folder in ("lib", "queries")]
from cluster import PATIENT, Cluster, Node  # noqa: E402
from oracle import ask, connect  # noqa: E402
from postgres import Postgres  # noqa: E402

# The primary key, and Cairn's options.
TABLES = {
    "region": ("r_regionkey", "replicas = 'all'"),
    "nation": ("n_nationkey", "replicas = 'all'"),
    "supplier": ("s_suppkey", "partitions = 3"),
    "customer": ("c_custkey", "partitions = 3"),
    "part": ("p_partkey", "partitions = 3"),
    "partsupp": ("ps_partkey, ps_suppkey", "key = 'ps_partkey', colocate_with = 'part'"),
    "orders": ("o_orderkey", "partitions = 6"),
    "lineitem": ("l_orderkey, l_linenumber", "key = 'l_orderkey', colocate_with = 'orders'"),
}
INDEXES = ["lineitem (l_partkey, l_suppkey)", "lineitem (l_suppkey)", "orders (o_custkey)", "partsupp (ps_suppkey)",
           "customer (c_nationkey)", "supplier (s_nationkey)"]


def run(connection: Any, sql: str) -> tuple[float, list[tuple[str | None, ...]]]:
    began = time.monotonic()
    answer = ask(connection, sql)
    if answer.sqlstate is not None:
        sys.exit(f"{answer.sqlstate} {answer.message}, in: {sql}")
    return time.monotonic() - began, answer.rows


def load(connection: Any, directory: Path, is_cairn: bool) -> None:
    definitions = dict(re.findall(r"create table (\w+) +\((.*?)\);", (directory / "dss.ddl").read_text().lower(), re.S))
    for table, (key, placement) in TABLES.items():
        run(connection, f"CREATE TABLE {table} ({definitions[table]}, PRIMARY KEY ({key}))"
                        + (f" WITH ({placement})" if is_cairn else ""))
        with (directory / f"{table}.tbl").open() as rows:
            connection.cursor().copy_expert(f"COPY {table} FROM STDIN (DELIMITER '|')", rows, 1 << 18)
    for index in [] if is_cairn else INDEXES:
        run(connection, f"CREATE INDEX ON {index}")
    run(connection, "ANALYZE" if is_cairn else "VACUUM ANALYZE")


def query_text(directory: Path, number: int) -> str:
    """qgen puts the limit in a statement of its own, gives an interval a precision, and makes a view for query 15."""
    text = (directory / f"{number}.sql").read_text()
    text = re.sub(r"create view (.*?) as(.*?);(.*)drop view \w+;", r"with \1 as (\2) \3", text, flags=re.S)
    return text.replace("day (3)", "day").replace("limit -1", "").replace(";", "")


def time_queries(connection: Any, directory: Path, repeats: int) -> list[tuple[float, Any]]:
    return [[run(connection, query_text(directory, number)) for _ in range(repeats)][-1] for number in range(1, 23)]


def cairn_tpch(binary: Path, directory: Path, repeats: int) -> list[tuple[float, Any]]:
    with Cluster(binary, 3, ("--shards", "1", "--memory", "3GiB", *PATIENT)) as cluster:
        connection = connect(cluster.port)
        load(connection, directory, True)
        return time_queries(connection, directory, repeats)


def tpch(options: argparse.Namespace) -> None:
    ours = cairn_tpch(options.cairn, options.tpch, 2)
    with Postgres(("shared_buffers=1GB", "work_mem=64MB", "fsync=off")) as postgres:
        connection = connect(postgres.port)
        load(connection, options.tpch, False)
        theirs = time_queries(connection, options.tpch, 2)
    for number, ((seconds, rows), (their_seconds, their_rows)) in enumerate(zip(ours, theirs), 1):
        verdict = "" if rows == their_rows else "WRONG"
        print(f"query {number}: {seconds:.2f} s, PostgreSQL {their_seconds:.2f} s", verdict)
    total, their_total = (sum(seconds for seconds, _ in results) for results in (ours, theirs))
    print(f"TPC-H: {total:.1f} s, PostgreSQL {their_total:.1f} s, ratio {their_total / total:.2f}", flush=True)
    if [rows for _, rows in ours] != [rows for _, rows in theirs]:
        sys.exit("the answers differ")
    if options.larger is not None:
        times = [seconds for seconds, _ in cairn_tpch(options.cairn, options.larger, 1)]
        print(*(f"{seconds:.1f}" for seconds in times))
        print(f"TPC-H, larger: {sum(times):.1f} s, {sum(times) / total:.1f} times as long", flush=True)


def scan(options: argparse.Namespace) -> None:
    """One node with one shard, so that both use one core."""
    count = 200_000
    with Cluster(options.cairn, 1, ("--shards", "1", "--split-load", "0")) as cluster:
        connection = connect(cluster.port)
        run(connection, "CREATE TABLE sale (id bigint PRIMARY KEY, kind int, amount int, note text)")
        run(connection, f"INSERT INTO sale SELECT g, g % 10, g % 997, repeat(md5(g::text), 3) "
                        f"FROM generate_series(1, {count}) g")
        command = [options.cairn, "checkpoint", "--address", cluster.nodes[0].address]
        copy = subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
        ours = count / min(run(connection, "SELECT sum(amount) FROM sale WHERE kind < 5")[0] for _ in range(9))
        raw = subprocess.run([options.cairn.with_name("scan_bench"), "raw", f"{copy}/engine-0"], check=True,
                             capture_output=True, text=True).stdout.split()
    theirs = int(raw[0]) / int(raw[1]) * 1e9
    print(f"filter and sum: {ours:,.0f} rows/s, the iterator {theirs:,.0f}, ratio {ours / theirs:.2f}", flush=True)


def peak_mib(node: Node) -> int:
    assert node.process is not None
    return int(Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) // 1024


def sort(options: argparse.Namespace) -> None:
    with Cluster(options.cairn, 1, ("--shards", "1", "--query-memory", "64MiB")) as cluster:
        connection = connect(cluster.port)
        run(connection, "SELECT 1")
        before = peak_mib(cluster.nodes[0])
        seconds, _ = run(connection, "SELECT count(t) FROM (SELECT rpad(md5(g::text), 256, 'x') AS t "
                                     "FROM generate_series(1, 1 << 20) g ORDER BY 1) sorted")
        print(f"sort of 256 MiB with a budget of 64 MiB: {seconds:.1f} s, "
              f"peak memory {peak_mib(cluster.nodes[0]) - before} MiB above that before", flush=True)


def main() -> None:
    parts = {"scan": scan, "sort": sort, "tpch": tpch}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn", type=Path)
    parser.add_argument("--tpch", type=Path)
    parser.add_argument("--larger", type=Path)
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    options = parser.parse_args()
    for name in options.only:
        if name != "tpch" or options.tpch is not None:
            parts[name](options)


if __name__ == "__main__":
    main()
