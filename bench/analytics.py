#!/usr/bin/python3
"""Queries that read many rows, on three nodes, beside PostgreSQL and DuckDB. All answers are compared.

    bench/analytics.py build/cairn [--tpch DIR [--larger DIR] [--plain] [--pgbench]] [--clickbench DIR [--rows N]]
                       [--duckdb PYTHON] [--cache DIR [--prepare]] [--only PART …] [--queries N …] [--passes N]

  tpch            TPC-H on tables, while about 500 rows a second change; DuckDB's tables do not change. Both servers get
                  the primary keys, and PostgreSQL also indexes on foreign keys. With --plain, Cairn's tables have no
                  options and no ANALYZE. --pgbench adds pgbench's 99th percentile, alone and beside the queries.
  parquet         TPC-H on Parquet files; then on those of --larger, with the nodes' peak memory.
  clicks          ClickBench's queries on a table of generated rows (analytics_clicks.py).
  clicks-parquet  The same on Parquet files.
  scan, sort      A scan beside RocksDB's iterator, which needs scan_bench beside the binary; a sort that spills.

--tpch and --larger hold what the public TPC-H kit makes: dss.ddl, the .tbl files, and qgen's 1.sql to 22.sql.
--clickbench holds ClickBench's create.sql and queries.sql for PostgreSQL. PYTHON is an interpreter that has DuckDB.
The last pass over the queries counts. --cache keeps files and loaded servers for later runs, by the names of the
directories and the number of rows; --prepare only fills it.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import itertools
import math
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / "tests" / folder) for folder in ("lib", "queries")]
import analytics_clicks  # noqa: E402
from analytics_cache import OPTIONS, loaded_cairn, loaded_postgres, making  # noqa: E402
from cluster import Cluster, Node, wait_until  # noqa: E402
from jobs import Answer, Cairn, Peer, tpch_columns, tpch_definitions, tpch_query  # noqa: E402
from oracle import ask, connect  # noqa: E402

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
Queries = dict[int, str]


def run(connection: Any, sql: str) -> tuple[float, list[tuple[str | None, ...]]]:
    began = time.monotonic()
    answer = ask(connection, sql)
    if answer.sqlstate is not None:
        sys.exit(f"{answer.sqlstate} {answer.message}, in: {sql}")
    return time.monotonic() - began, answer.rows


def load(port: int, directory: Path, is_cairn: bool, is_placed: bool) -> None:
    connection, definitions = connect(port), tpch_definitions(directory)
    for table, (key, placement) in TABLES.items():
        run(connection, f"CREATE TABLE {table} ({definitions[table]}, PRIMARY KEY ({key}))"
                        + (f" WITH ({placement})" if is_placed else ""))
        with (directory / f"{table}.tbl").open() as rows:
            connection.cursor().copy_expert(f"COPY {table} FROM STDIN (DELIMITER '|')", rows, 1 << 18)
    for index in [] if is_cairn else INDEXES:
        run(connection, f"CREATE INDEX ON {index}")
    if is_placed or not is_cairn:
        run(connection, "ANALYZE" if is_cairn else "VACUUM ANALYZE")
    connection.close()


def tpch_queries(options: argparse.Namespace, directory: Path) -> Queries:
    return {number: tpch_query(directory, number) for number in options.queries or range(1, 23)}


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

    def beside(self, name: str, connection: Any, queries: Queries, passes: int) -> list[float]:
        """Runs the queries meanwhile, and returns the times of the last pass."""
        writers = [threading.Thread(target=self.write, args=(time.monotonic() + i / self.RATE,), daemon=True)
                   for i in range(self.WRITERS)]
        for writer in writers:
            writer.start()
        for number in range(1, passes + 1):
            rows, times = self.rows, [run(connection, query)[0] for query in queries.values()]
            rate = (self.rows - rows) / sum(times)
            print(f"{name}, pass {number}: {sum(times):.2f} s, while {rate:.0f} rows a second changed", flush=True)
        self.stopping.set()
        for writer in writers:
            writer.join()
        return times


@contextlib.contextmanager
def duckdb(options: argparse.Namespace, database: Path | None = None) -> Iterator[Peer]:
    with tempfile.TemporaryDirectory() as scratch:
        peer = Peer("duckdb", options.duckdb.absolute(), Path(scratch))
        if database is not None:
            peer.run(f"ATTACH '{database}' AS kept; USE kept")
        yield peer
        peer.process.communicate()


def duckdb_tables(options: argparse.Namespace, files: Path, definitions: dict[str, str]) -> Path:
    """A database with the rows of the Parquet files."""
    kept = files.with_name(f"{files.name}-duckdb")
    if not kept.exists():
        with making(kept) as partial, duckdb(options, partial / "tables.db") as peer:
            for table, definition in definitions.items():
                peer.run(f"CREATE TABLE {table} ({definition}); INSERT INTO {table} FROM '{files / table}.*.parquet'")
    return kept / "tables.db"


def tpch_files(options: argparse.Namespace, directory: Path) -> Path:
    kept: Path = options.cache / f"{directory.name}-parquet"
    if not kept.exists():
        with making(kept) as partial, duckdb(options) as peer:
            for table, definition in tpch_definitions(directory).items():
                peer.run(f"COPY (FROM read_csv('{directory / table}.tbl', delim = '|', header = false, "
                         f"columns = {tpch_columns(definition)})) TO '{partial / table}.0.parquet'")
    return kept


def last_pass(name: str, engine: Callable[[str], Answer], queries: Queries, passes: int) -> list[Answer]:
    for number in range(1, passes + 1):
        answers = [engine(query) for query in queries.values()]
        print(f"{name}, pass {number}: {sum(seconds for seconds, _ in answers):.2f} s", flush=True)
    return answers


def same_value(ours: Any, theirs: Any) -> bool:
    """DuckDB's averages and quotients are floats."""
    if isinstance(theirs, float) and ours is not None:
        return math.isclose(float(ours), theirs, rel_tol=1e-9)
    return str(ours) == str(theirs)


def same_rows(ours: Sequence[Sequence[Any]], theirs: Sequence[Sequence[Any]]) -> bool:
    return len(ours) == len(theirs) and all(map(same_value, itertools.chain(*ours), itertools.chain(*theirs)))


def without_ties(query: str, width: int) -> str:
    """Orders by all columns, after the query's own order."""
    body, limit = re.split(r"(?i)(?=\blimit \d|\Z)", query, maxsplit=1)
    positions = ", ".join(str(i + 1) for i in range(width))
    return f"{body} {',' if 'order by' in body.lower() else 'ORDER BY'} {positions} {limit}"


def report(work: str, queries: Queries, times: dict[str, list[float]], are_right: list[bool]) -> float:
    for i, number in enumerate(queries):
        print(f"query {number}:", ", ".join(f"{name} {seconds[i]:.3f} s" for name, seconds in times.items()),
              "" if are_right[i] else "WRONG")
    ours = times.pop("Cairn")
    print(f"{work}: {sum(ours):.2f} s",
          *(f"{name} {sum(theirs):.2f} s, ratio {sum(theirs) / sum(ours):.2f}, geometric mean of the ratios "
            f"{math.prod(a / b for a, b in zip(theirs, ours)) ** (1 / len(ours)):.2f}"
            for name, theirs in times.items()), sep="; ", flush=True)
    if not all(are_right):
        sys.exit("the answers differ")
    return sum(ours)


def beside_duckdb(work: str, cairn: Cairn, peer: Peer, queries: Queries, passes: int) -> float:
    """Returns Cairn's time. Where the answers differ, as they may among ties, both are asked again without ties."""
    def is_right(query: str, ours: Sequence[Sequence[Any]], theirs: Sequence[Sequence[Any]]) -> bool:
        if len(ours) != len(theirs) or same_rows(ours, theirs):
            return len(ours) == len(theirs)
        query = without_ties(query, len(ours[0]))
        return same_rows(cairn.run(query)[1], peer.run(query)[1])

    ours, theirs = last_pass("Cairn", cairn.run, queries, passes), last_pass("DuckDB", peer.run, queries, passes)
    print("peak memory of the nodes:", *(f"{peak_mib(node)} MiB" for node in cairn.cluster.nodes), flush=True)
    return report(work, queries, {"Cairn": [a[0] for a in ours], "DuckDB": [a[0] for a in theirs]},
                  [is_right(query, a[1], b[1]) for query, a, b in zip(queries.values(), ours, theirs)])


def upload(cluster: Cluster, files: Path) -> Cairn:
    cairn = Cairn(cluster)
    cluster.nodes[0].http("PUT", "/webhdfs/v1/bench?op=MKDIRS")
    for path in files.iterdir():
        cairn.upload(path)
    return cairn


def on_files(options: argparse.Namespace, work: str, files: Path, queries: Queries) -> float:
    with Cluster(options.cairn, 3, OPTIONS) as cluster, duckdb(options) as peer:
        cairn = upload(cluster, files)
        for table in {path.name.partition(".")[0] for path in files.iterdir()}:
            cairn.run(f"CREATE VIEW {table} AS SELECT * FROM read_parquet('/bench/{table}.*.parquet')")
            peer.run(f"CREATE VIEW {table} AS FROM '{files / table}.*.parquet'")
        return beside_duckdb(work, cairn, peer, queries, options.passes)


def pgbench_beside(port: int, connection: Any, queries: Queries) -> None:
    command = ["pgbench", "-h", "127.0.0.1", "-p", str(port), "-U", "cairn"]
    subprocess.run([*command, "-i", "-I", "dtGp", "-s", "4", "cairn"], check=True, capture_output=True)
    percentiles = []
    for has_reports in (False, True):
        with tempfile.TemporaryDirectory() as logs:
            with subprocess.Popen([*command, "-n", "-c", "4", "-T", "15", "-M", "prepared", "-l", "cairn"], cwd=logs,
                                  stdout=subprocess.DEVNULL) as clients:
                for query in itertools.cycle(queries.values()):
                    if not has_reports or clients.poll() is not None:
                        break
                    run(connection, query)
            if clients.returncode != 0:
                sys.exit("pgbench failed")
            times = sorted(int(line.split()[2]) for log in Path(logs).iterdir() for line in log.open())
            percentiles.append(times[len(times) * 99 // 100] / 1000)
    alone, beside = percentiles
    print(f"pgbench's p99: {alone:.1f} ms, beside reports {beside:.1f} ms, ratio {beside / alone:.2f}", flush=True)


def tpch(options: argparse.Namespace) -> None:
    directory, queries = options.tpch, tpch_queries(options, options.tpch)
    kept = options.cache / f"{directory.name}-{'plain' if options.plain else 'placed'}"
    database = options.duckdb and duckdb_tables(options, tpch_files(options, directory), tpch_definitions(directory))
    times, servers = {}, []
    with (loaded_postgres(options.cache / f"{directory.name}-postgres",
                          lambda port: load(port, directory, False, False)) as postgres,
          loaded_cairn(options.cairn, kept, lambda new: load(new.port, directory, True, not options.plain)) as cluster):
        if options.prepare:
            return
        for name, port in (("Cairn", cluster.port), ("PostgreSQL", postgres.port)):
            connection, changes = connect(port), Changes(port, directory)
            times[name] = changes.beside(name, connection, queries, options.passes)
            servers.append((connection, changes))
        for connection, changes in servers:
            while changes.count < max(other.count for _, other in servers):
                changes.apply_next(connection)
        are_right = [run(servers[0][0], query)[1] == run(servers[1][0], query)[1] for query in queries.values()]
        if options.pgbench:
            pgbench_beside(cluster.port, servers[0][0], queries)
    if database is not None:
        with duckdb(options, database) as peer:
            times["DuckDB"] = [seconds for seconds, _ in last_pass("DuckDB", peer.run, queries, options.passes)]
    report("TPC-H on tables", queries, times, are_right)


def parquet(options: argparse.Namespace) -> None:
    files = {directory: tpch_files(options, directory) for directory in (options.tpch, options.larger) if directory}
    if options.prepare:
        return
    seconds = [on_files(options, f"TPC-H on Parquet, {directory.name}", path, tpch_queries(options, directory))
               for directory, path in files.items()]
    if len(seconds) == 2:
        print(f"the larger takes {seconds[1] / seconds[0]:.1f} times as long", flush=True)


def clicks_definition(options: argparse.Namespace) -> str:
    return str(re.findall(r"(?s)\((.*)\)", (options.clickbench / "create.sql").read_text().lower())[0])


def clicks_queries(options: argparse.Namespace) -> Queries:
    lines = (options.clickbench / "queries.sql").read_text().strip().splitlines()
    return {number: lines[number - 1].rstrip("; ") for number in options.queries or range(1, len(lines) + 1)}


def clicks_files(options: argparse.Namespace) -> Path:
    kept: Path = options.cache / f"clicks-{options.rows}-parquet"
    if not kept.exists():
        columns = re.findall(r"(?m)^ *(\w+) +(\w+)", clicks_definition(options))
        with making(kept) as partial, duckdb(options) as peer:
            peer.run(analytics_clicks.views(options.rows))
            for first in range(0, options.rows, analytics_clicks.PART_ROWS):
                peer.run(f"COPY ({analytics_clicks.part(columns, options.rows, first)}) "
                         f"TO '{partial}/hits.{first:010}.parquet'")
    return kept


def clicks(options: argparse.Namespace) -> None:
    def load_clicks(cluster: Cluster) -> None:
        cairn = upload(cluster, files)
        cairn.run(f"CREATE TABLE hits ({definition})")
        for path in sorted(files.iterdir()):
            cairn.run(f"INSERT INTO hits SELECT * FROM read_parquet('/bench/{path.name}')")
            cairn.command("fs", "rm", f"cairn:/bench/{path.name}")

    files, definition = clicks_files(options), clicks_definition(options)
    with (duckdb(options, duckdb_tables(options, files, {"hits": definition})) as peer,
          loaded_cairn(options.cairn, options.cache / f"clicks-{options.rows}", load_clicks) as cluster):
        if not options.prepare:
            beside_duckdb("ClickBench on a table", Cairn(cluster), peer, clicks_queries(options), options.passes)


def clicks_parquet(options: argparse.Namespace) -> None:
    files = clicks_files(options)
    if not options.prepare:
        on_files(options, "ClickBench on Parquet", files, clicks_queries(options))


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
        copy = wait_until(lambda: subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout.strip(),
                          "a checkpoint is made, which is refused during a split")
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
    parts: dict[str, tuple[Callable[[argparse.Namespace], None], list[str]]] = {
        "scan": (scan, []), "sort": (sort, []), "tpch": (tpch, ["tpch"]), "parquet": (parquet, ["tpch", "duckdb"]),
        "clicks": (clicks, ["clickbench", "duckdb"]), "clicks-parquet": (clicks_parquet, ["clickbench", "duckdb"])}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("cairn", "--tpch", "--larger", "--clickbench", "--duckdb", "--cache"):
        parser.add_argument(name, type=lambda text: Path(text).absolute())
    for name in ("--pgbench", "--plain", "--prepare"):
        parser.add_argument(name, action="store_true")
    parser.add_argument("--rows", type=int, default=10_000_000)
    parser.add_argument("--passes", type=int, default=3)
    parser.add_argument("--queries", type=int, nargs="+", help="counted from 1")
    parser.add_argument("--only", nargs="+", choices=parts)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        options.cache = options.cache or Path(scratch)
        for name in options.only or parts:
            measure, inputs = parts[name]
            missing = [f"--{needed}" for needed in inputs if getattr(options, needed) is None]
            if missing and options.only:
                parser.error(f"{name} needs {' and '.join(missing)}")
            if not missing and (inputs or not options.prepare):
                measure(options)


if __name__ == "__main__":
    main()
