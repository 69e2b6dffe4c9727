"""An import under pgbench's full rate; then changes out of Cairn, beside PostgreSQL's logical decoding.

Cairn has three nodes. PostgreSQL is one server that syncs its commits. The import happens once.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
import argparse
import os
import select
import statistics
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import Any, Callable, Iterator

import psycopg2.extras
from cluster import wait_until
from databases import POSTGRES_SETTINGS, pgbench_totals, postgres, sql, tool
from figures import CORE_PERCENT, MILLISECONDS, SECONDS, Sample, Unit, Work
from postgres import BIN
from rounds import Run, Stopwatch, System, arguments
from servers import Cairn, cairn
from statements import connect, run as query

POSTGRES_EPOCH = 946_684_800


def record_alone(run: Run, name: str, unit: Unit, sample: Sample) -> None:
    run.record(Work(name, unit, table="import"), "Cairn", sample)


def idle_share(ours: Cairn, seconds: float, wait: Callable[[float], object] = time.sleep) -> Sample:
    """For the three nodes together."""
    wait(seconds / 2)  # flushes and sweeps come to an end
    with Stopwatch(ours, rests=False) as watch:
        wait(seconds)
    return Sample(100 * watch.cpu_seconds / watch.seconds)


def transaction_rate(port: int, options: argparse.Namespace, *words: object) -> float:
    return pgbench_totals(tool("pgbench", port, "-n", "-M", "prepared", "-c", options.clients, "-j", 2, *words))[0]


def measure_import(run: Run, ours: Cairn, source: System, options: argparse.Namespace) -> None:
    def command(*more: str) -> Sample:
        with Stopwatch(ours, rests=False) as watch:
            ours.command("import", f"postgres://cairn@{source.addresses}/cairn", *more, "--pg-dump", BIN / "pg_dump")
        return Sample(watch.seconds)

    def state() -> Any:
        return query(session, "SELECT transactions, extract(epoch FROM complete_until)::float8 "
                              "FROM cairn.subscriptions")[0]

    record_alone(run, f"Check and copy of {options.scale * 100_000:,} accounts", SECONDS, command())
    session, lags = connect(ours.port), [0.0]
    with ThreadPoolExecutor() as pool:
        load = pool.submit(transaction_rate, source.port, options, "-T", 2 * options.seconds)
        while not load.done():
            lags += [time.time() - until for until in state()[1:] if until is not None]
            time.sleep(0.2)
    record_alone(run, "Median lag behind pgbench at the source", SECONDS, Sample(
        statistics.median(lags), medians={"the source's transactions/s": load.result()}, maxima={"largest": max(lags)}))
    total = int(sql(source.port, "SELECT count(*) FROM pgbench_history"))
    with Stopwatch(ours, rests=False) as behind:
        wait_until(lambda: state()[0] >= total, "the import has caught up")
    record_alone(run, "Caught up after pgbench's end", SECONDS, Sample(behind.seconds))
    record_alone(run, "Idle nodes that follow the source", CORE_PERCENT, idle_share(ours, options.seconds / 2))
    record_alone(run, "Cutover, with checksums", SECONDS, command("--cutover"))
    record_alone(run, "Idle nodes after the cutover", CORE_PERCENT, idle_share(ours, options.seconds / 2))


def await_free_slot(port: int) -> None:
    wait_until(lambda: sql(port, "SELECT active FROM pg_replication_slots") == "f", "the slot is free")


def drain(system: System, count: int) -> Sample:
    """pg_recvlogical reads all that the slot has."""
    end = sql(system.port, "SELECT pg_current_wal_lsn()::text")
    sql(system.port, "UPDATE pgbench_branches SET filler = '' WHERE bid = 1")  # the stream passes the end
    with Stopwatch(system) as watch:
        tool("pg_recvlogical", system.port, "-Sbench", "--start", "-n", "-F0", "-f", os.devnull, "-E", end,
             "-o", "proto_version=1", "-o", "publication_names=bench", "-d")
    await_free_slot(system.port)
    return watch.rate(count)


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


@contextmanager
def streaming(port: int) -> Iterator[Any]:
    with closing(psycopg2.extras.LogicalReplicationConnection(f"host=127.0.0.1 port={port} user=cairn")) as connection:
        reader = connection.cursor()
        reader.start_replication("bench", options={"proto_version": "1", "publication_names": "bench"})
        read_stream(reader, 1)
        yield reader
    await_free_slot(port)


def measure_stream(run: Run, system: System, options: argparse.Namespace) -> None:
    """One turn, with a new slot."""
    port, each = system.port, options.backlog // options.clients
    sql(port, "SELECT pg_create_logical_replication_slot('bench', 'pgoutput')")
    rate = transaction_rate(port, options, "-t", each)
    run.record(Work(f"A backlog of {options.backlog:,} of pgbench's transactions", target=0.5), system.name,
               drain(system, each * options.clients))
    sql(port, f"UPDATE pgbench_accounts SET filler = 'x' WHERE aid <= {options.rows}")
    run.record(Work(f"The rows of one UPDATE of {options.rows:,}", target=0.5), system.name,
               drain(system, options.rows))
    with streaming(port) as reader, ThreadPoolExecutor() as pool:
        load = pool.submit(transaction_rate, port, options, "-T", options.seconds, "-R", rate / 2)
        lags = read_stream(reader, options.seconds + 1)
        run.record(Work("Median lag at half of each system's own rate", MILLISECONDS, limit=1000), system.name,
                   Sample(1000 * statistics.median(lags), medians={"transactions/s": load.result()},
                          maxima={"largest": 1000 * max(lags)}))
        if isinstance(system, Cairn):
            record_alone(run, "Idle nodes with a stream out", CORE_PERCENT,
                         idle_share(system, options.seconds / 2, lambda seconds: read_stream(reader, seconds)))
    sql(port, "SELECT pg_drop_replication_slot('bench')")


def main() -> None:
    options = arguments(__doc__, scale=10, seconds=15, clients=16, backlog=30_000, rows=200_000).parse_args()
    options.rows = min(options.rows, options.scale * 100_000)
    with Run(options) as run, postgres(1, [*POSTGRES_SETTINGS, "wal_level=logical"]) as theirs, cairn() as ours:
        tool("pgbench", theirs.port, "-i", "-s", options.scale)
        measure_import(run, ours, theirs, options)
        for system in (ours, theirs):
            sql(system.port, "CREATE PUBLICATION bench FOR ALL TABLES")
        for system in run.turns([ours, theirs]):
            with run.single_turn(system, [ours, theirs]):
                measure_stream(run, system, options)


if __name__ == "__main__":
    main()
