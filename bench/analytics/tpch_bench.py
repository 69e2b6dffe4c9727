"""TPC-H on tables that change, beside PostgreSQL and DuckDB; or on Parquet files, beside DuckDB.

KIT holds what the public TPC-H kit makes: dss.ddl, the .tbl files, and qgen's 1.sql to 22.sql. --cache knows it by its
name. Cairn has three nodes of one shard and 3 GiB each. All answers are compared.

On tables, about 500 rows a second change during a server's pass; DuckDB's tables do not change. Both servers get the
primary keys, and PostgreSQL also indexes on foreign keys. Cairn's tables have no options and no ANALYZE, unless they
are --placed. The servers are started on their loaded data, and the first pass begins a minute later.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
# bench-arguments: KIT
import argparse
import contextlib
import itertools
import random
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Iterator

from cluster import Cluster
from engines import Answer, Engine, tpch_columns, tpch_definitions, tpch_query
from figures import MILLISECONDS, SECONDS, Sample, Work
from loaded import loaded_cairn, loaded_postgres, making
from oracle import ask, connect
from passes import Queries, cache, compare_passes, duckdb, duckdb_tables, on_files, one_pass, suite_arguments
from postgres import BIN, Postgres
from rounds import Failed, Run, System
from servers import cairn_of, output, scratch

IDLE_SECONDS = 60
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


def execute(connection: Any, sql: str) -> Answer:
    began = time.monotonic()
    answer = ask(connection, sql)
    if answer.sqlstate is not None:
        raise Failed(f"{answer.sqlstate} {answer.message}, in: {sql}")
    return time.monotonic() - began, answer.rows


def load(port: int, directory: Path, is_cairn: bool, is_placed: bool) -> None:
    connection, definitions = connect(port), tpch_definitions(directory)
    for table, (key, placement) in TABLES.items():
        execute(connection, f"CREATE TABLE {table} ({definitions[table]}, PRIMARY KEY ({key}))"
                            + (f" WITH ({placement})" if is_placed else ""))
        with (directory / f"{table}.tbl").open() as rows:
            connection.cursor().copy_expert(f"COPY {table} FROM STDIN (DELIMITER '|')", rows, 1 << 18)
    for index in [] if is_cairn else INDEXES:
        execute(connection, f"CREATE INDEX ON {index}")
    if is_placed or not is_cairn:
        execute(connection, "ANALYZE" if is_cairn else "VACUUM ANALYZE")
    connection.close()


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
        with contextlib.closing(connect(self.port)) as connection:
            for step in itertools.count():
                if self.stopping.wait(began + step * self.WRITERS / self.RATE - time.monotonic()):
                    return
                self.apply_next(connection)

    @contextlib.contextmanager
    def going_on(self, details: dict[str, float]) -> Iterator[None]:
        self.stopping.clear()
        began, rows = time.monotonic(), self.rows
        with ThreadPoolExecutor(self.WRITERS) as pool:
            writers = [pool.submit(self.write, began + i / self.RATE) for i in range(self.WRITERS)]
            try:
                yield
            finally:
                self.stopping.set()
        for writer in writers:
            writer.result()
        details["changed rows/s"] = (self.rows - rows) / (time.monotonic() - began)


class Server(Engine):
    """Cairn or PostgreSQL. Both give their answers as text."""

    def __init__(self, system: System, directory: Path) -> None:
        super().__init__(system.name, system.ports, system.pids)
        self.connection, self.changes = connect(system.port), Changes(system.port, directory)

    def run(self, statement: str) -> Answer:
        return execute(self.connection, statement)


def tpch_files(options: argparse.Namespace, directory: Path) -> Path:
    kept: Path = options.cache / f"{directory.name}-parquet"
    if not kept.exists():
        with making(kept) as partial, duckdb(options) as peer:
            for table, definition in tpch_definitions(directory).items():
                peer.run(f"COPY (FROM read_csv('{directory / table}.tbl', delim = '|', header = false, "
                         f"columns = {tpch_columns(definition)})) TO '{partial / table}.0.parquet'")
    return kept


def pgbench_beside(run: Run, ours: Server, queries: Queries) -> None:
    def p99(way: System) -> Sample:
        with scratch() as logs:
            with subprocess.Popen([*command, "-n", "-c", "4", "-T", "15", "-M", "prepared", "-l", "cairn"], cwd=logs,
                                  stdout=subprocess.DEVNULL) as clients:
                for query in itertools.cycle(queries.values()):
                    if way.name == "alone" or clients.poll() is not None:
                        break
                    ours.run(query)
            if clients.returncode != 0:
                raise Failed("pgbench failed")
            times = sorted(int(line.split()[2]) for log in logs.iterdir() for line in log.read_text().splitlines())
        return Sample(times[len(times) * 99 // 100] / 1000)

    command = [str(BIN / "pgbench"), "-h", "127.0.0.1", "-p", str(ours.port), "-U", "cairn"]
    output(*command, "-i", "-I", "dtGp", "-s", 4, "cairn")
    run.compare(Work("pgbench's p99 beside those queries", MILLISECONDS, 1 / 3),
                [System("Cairn"), System("alone")], p99)


def restart_cairn(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.stop()
    for node in cluster.nodes:
        node.start()
    cluster.wait_healthy()


def restart_postgres(postgres: Postgres) -> None:
    assert postgres.process is not None
    postgres.process.send_signal(signal.SIGINT)  # a fast shutdown, with a checkpoint
    postgres.process.wait()
    postgres.serve()


def on_tables(run: Run, queries: Queries, options: argparse.Namespace) -> None:
    def meanwhile(engine: Engine, details: dict[str, float]) -> contextlib.AbstractContextManager[None]:
        return engine.changes.going_on(details) if isinstance(engine, Server) else contextlib.nullcontext()

    kit = options.kit
    kept = options.cache / f"{kit.name}-{'placed' if options.placed else 'plain'}"
    database = duckdb_tables(options, tpch_files(options, kit), tpch_definitions(kit))
    with (loaded_postgres(options.cache / f"{kit.name}-postgres", lambda port: load(port, kit, False, False)) as oracle,
          loaded_cairn(kept, lambda new: load(new.port, kit, True, options.placed)) as cluster,
          duckdb(options, database) as unchanging):
        started = time.monotonic()
        postgres = System("PostgreSQL", [oracle.port], lambda: [oracle.process.pid] if oracle.process else [])
        ours, theirs = servers = [Server(system, kit) for system in (cairn_of(cluster), postgres)]
        time.sleep(max(started + IDLE_SECONDS - time.monotonic(), 0))
        compare_passes(run, "TPC-H on tables", [ours, theirs, unchanging], queries, options,
                       {"PostgreSQL": 3, "DuckDB": 0.65}, meanwhile, {"PostgreSQL": 5})
        for server, restart in (ours, lambda: restart_cairn(cluster)), (theirs, lambda: restart_postgres(oracle)):
            server.connection.close()
            restart()
            server.connection = connect(server.port)
            run.record(Work("The first pass after a restart", SECONDS, 3), server.name,
                       one_pass(server, queries, meanwhile)[0])
        for server in servers:
            while server.changes.count < max(other.changes.count for other in servers):
                server.changes.apply_next(server.connection)
        if wrong := [number for number, query in queries.items() if ours.run(query)[1] != theirs.run(query)[1]]:
            raise Failed(f"the answers to these queries differ: {wrong}")
        if options.pgbench:
            pgbench_beside(run, ours, queries)


def main() -> None:
    parser = suite_arguments(__doc__)
    parser.add_argument("--placed", action="store_true", help="hashed and colocated tables, with ANALYZE")
    parser.add_argument("--pgbench", action="store_true", help="adds pgbench's p99, alone and beside the queries")
    options = parser.parse_args()
    queries = {number: tpch_query(options.kit, number) for number in options.queries or range(1, 23)}
    with Run(options, "Parquet" if options.parquet else "placed" * options.placed) as run, cache(options):
        if options.parquet:
            on_files(run, "TPC-H on Parquet", tpch_files(options, options.kit), queries, options, 0.6)
        else:
            on_tables(run, queries, options)


if __name__ == "__main__":
    main()
