#!/usr/bin/python3
"""Queries that read many rows: TPC-H beside PostgreSQL, a scan beside RocksDB's iterator, and a sort that spills.

    bench/analytics.py build/cairn [--tpch DIR [--larger DIR] [--duckdb PYTHON] [--plain] [--pgbench]]
                       [--only tpch scan sort]

DIR holds what the public TPC-H kit makes: dss.ddl, the .tbl files, and qgen's queries as 1.sql to 22.sql. Both servers
get the primary keys, and PostgreSQL also indexes on foreign keys. All queries run three times while about 500 rows a
second change, and the last pass counts. Then both get the same changes, and their answers must be equal.
PYTHON is an interpreter that has DuckDB, whose tables do not change. With --plain, Cairn's tables have no options.
--pgbench adds pgbench's 99th percentile, alone and beside the queries. The data of --larger is for Cairn alone.
`scan` needs scan_bench beside the binary.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import itertools
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / "tests" / folder) for folder in ("lib", "queries")]
from cluster import PATIENT, Cluster, Node  # noqa: E402
from jobs import Peer  # noqa: E402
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


def definitions_of(directory: Path) -> dict[str, str]:
    return dict(re.findall(r"create table (\w+) +\((.*?)\);", (directory / "dss.ddl").read_text().lower(), re.S))


def load(connection: Any, directory: Path, is_cairn: bool, is_placed: bool) -> None:
    definitions = definitions_of(directory)
    for table, (key, placement) in TABLES.items():
        run(connection, f"CREATE TABLE {table} ({definitions[table]}, PRIMARY KEY ({key}))"
                        + (f" WITH ({placement})" if is_placed else ""))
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


class Changes:
    """One series of transactions, each on an order and its four items on average. Their order does not matter."""
    RATE = 100
    WRITERS = 8

    def __init__(self, port: int, directory: Path) -> None:
        with (directory / "orders.tbl").open() as orders:
            self.keys = [int(line.partition("|")[0]) for line in orders]
        random.Random(1).shuffle(self.keys)
        self.port, self.count, self.rows = port, 0, 0
        self.lock, self.stopping = threading.Lock(), threading.Event()

    def apply_next(self, connection: Any) -> None:
        with self.lock:
            key = self.keys[self.count % len(self.keys)]
            self.count += 1
        answer = ask(connection, f"UPDATE orders SET o_totalprice = o_totalprice + 1 WHERE o_orderkey = {key}; "
                                 f"UPDATE lineitem SET l_quantity = l_quantity % 50 + 1 WHERE l_orderkey = {key}")
        assert answer.tag is not None, answer
        with self.lock:
            self.rows += 1 + int(answer.tag.split()[1])

    def write(self, began: float) -> None:
        connection = connect(self.port)
        for step in itertools.count():
            if self.stopping.wait(began + step * self.WRITERS / self.RATE - time.monotonic()):
                return
            self.apply_next(connection)

    def beside(self, name: str, connection: Any, directory: Path) -> list[float]:
        """Runs three passes of the queries meanwhile, and returns the times of the last."""
        writers = [threading.Thread(target=self.write, args=(time.monotonic() + i / self.RATE,), daemon=True)
                   for i in range(self.WRITERS)]
        for writer in writers:
            writer.start()
        for number in range(1, 4):
            rows, times = self.rows, [seconds for seconds, _ in run_queries(connection, directory)]
            rate = (self.rows - rows) / sum(times)
            print(f"{name}, pass {number}: {sum(times):.2f} s, while {rate:.0f} rows a second changed", flush=True)
        self.stopping.set()
        for writer in writers:
            writer.join()
        return times


def run_queries(connection: Any, directory: Path) -> list[tuple[float, Any]]:
    return [run(connection, query_text(directory, number)) for number in range(1, 23)]


def duckdb_times(python: Path, directory: Path) -> list[float]:
    with tempfile.TemporaryDirectory() as scratch:
        peer = Peer("duckdb", python.absolute(), Path(scratch))
        for table, definition in definitions_of(directory).items():
            peer.run(f"CREATE TABLE {table} ({definition})")
            peer.run(f"COPY {table} FROM '{directory.resolve() / table}.tbl' (DELIMITER '|')")
        times = [[peer.run(query_text(directory, number))[0] for number in range(1, 23)] for _ in range(3)][-1]
        peer.process.communicate()
        return times


def pgbench_beside(port: int, connection: Any, directory: Path) -> None:
    command = ["pgbench", "-h", "127.0.0.1", "-p", str(port), "-U", "cairn"]
    subprocess.run([*command, "-i", "-I", "dtGp", "-s", "4", "cairn"], check=True, capture_output=True)
    percentiles = []
    for has_reports in (False, True):
        with tempfile.TemporaryDirectory() as logs:
            with subprocess.Popen([*command, "-n", "-c", "4", "-T", "15", "-M", "prepared", "-l", "cairn"], cwd=logs,
                                  stdout=subprocess.DEVNULL) as clients:
                for number in itertools.cycle(range(1, 23)):
                    if not has_reports or clients.poll() is not None:
                        break
                    run(connection, query_text(directory, number))
            if clients.returncode != 0:
                sys.exit("pgbench failed")
            times = sorted(int(line.split()[2]) for log in Path(logs).iterdir() for line in log.open())
            percentiles.append(times[len(times) * 99 // 100] / 1000)
    alone, beside = percentiles
    print(f"pgbench's p99: {alone:.1f} ms, beside reports {beside:.1f} ms, ratio {beside / alone:.2f}", flush=True)


def three_nodes(options: argparse.Namespace) -> Cluster:
    return Cluster(options.cairn, 3, ("--shards", "1", "--memory", "3GiB", *PATIENT))


def tpch(options: argparse.Namespace) -> None:
    times, servers = {}, []
    with three_nodes(options) as cluster, Postgres(("shared_buffers=1GB", "work_mem=64MB", "fsync=off")) as postgres:
        for name, port in (("Cairn", cluster.port), ("PostgreSQL", postgres.port)):
            connection, changes = connect(port), Changes(port, options.tpch)
            load(connection, options.tpch, name == "Cairn", name == "Cairn" and not options.plain)
            times[name] = changes.beside(name, connection, options.tpch)
            servers.append((connection, changes))
        for connection, changes in servers:
            while changes.count < max(other.count for _, other in servers):
                changes.apply_next(connection)
        ours, theirs = ([rows for _, rows in run_queries(connection, options.tpch)] for connection, _ in servers)
        if options.pgbench:
            pgbench_beside(cluster.port, servers[0][0], options.tpch)
    if options.duckdb is not None:
        times["DuckDB"] = duckdb_times(options.duckdb, options.tpch)
    for i in range(22):
        print(f"query {i + 1}:", ", ".join(f"{name} {seconds[i]:.3f} s" for name, seconds in times.items()),
              "" if ours[i] == theirs[i] else "WRONG")
    total = sum(times.pop("Cairn"))
    print(f"TPC-H: {total:.2f} s", *(f"{name} {sum(seconds):.2f} s, ratio {sum(seconds) / total:.2f}"
                                     for name, seconds in times.items()), sep="; ", flush=True)
    if ours != theirs:
        sys.exit("the answers differ")
    if options.larger is not None:
        with three_nodes(options) as cluster:
            connection = connect(cluster.port)
            load(connection, options.larger, True, not options.plain)
            larger = sum(Changes(cluster.port, options.larger).beside("Larger", connection, options.larger))
        print(f"TPC-H, larger: {larger:.1f} s, {larger / total:.1f} times as long", flush=True)


def scan(options: argparse.Namespace) -> None:
    """One node with one shard, so that both use one core."""
    count = 200_000
    with Cluster(options.cairn, 1, ("--shards", "1", "--split-load", "0")) as cluster:
        connection = connect(cluster.port)
        run(connection, "SET cairn.cache_tables = never")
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
    parser.add_argument("--duckdb", type=Path)
    parser.add_argument("--pgbench", action="store_true")
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    options = parser.parse_args()
    for name in options.only:
        if name != "tpch" or options.tpch is not None:
            parts[name](options)


if __name__ == "__main__":
    main()
