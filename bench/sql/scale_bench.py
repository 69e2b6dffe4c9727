"""Loads, index builds, deletes and drops of millions of rows; thousands of tables and partitions; beside PostgreSQL.

    load      pgbench -i at scales 10 and 100
    pgbench   tpcb-like and select-only for --seconds, just after pgbench -i at scale 10
    index     CREATE INDEX on the 10 million accounts
    delete    DELETE of a million of them
    drop      DROP TABLE of the accounts, and the time until their space is free (Cairn waits up to --space-seconds)
    queue     the head of a queue after a million deletes
    lookup    a look-up at each isolation level, beside 1,000 partitions of an unrelated table
    tables    making 20,000 tables

Each round starts new systems, which take turns in each part. --scale multiplies every size. A point reader and a point
writer, at 100 requests a second each, run beside load, index, delete and drop. CPU time is for each row.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
import argparse
import statistics
import time
from functools import partial
from typing import Callable

from databases import database_arguments, databases, pgbench, variant
from figures import MIB, MILLISECONDS, SECONDS, Pair, Sample, Work
from rounds import Run, rotated
from watched import ACCOUNTS_A_BRANCH, QUIET_SECONDS, Watched

WITH_POINT_CLIENTS = {"load", "index", "delete", "drop"}
LOAD_TARGET = 1 / 3


def small_load(database: Watched) -> None:
    database.need(database.scaled(10))


def after_the_load(database: Watched, seconds: int) -> None:
    small_load(database)
    system = database.system
    for script in ("tpcb-like", "select-only"):
        database.run.record(Work(f"{script} after the load, 16 clients"), system.name,
                            pgbench(system, [system.port], 16, "-b", script, "-j", 2, "-T", seconds))


def large_load(database: Watched) -> int:
    return database.need(database.scaled(100), LOAD_TARGET)


def index(database: Watched) -> None:
    rows = large_load(database)
    with database.timed(Work(f"`CREATE INDEX` on {rows:,} rows", SECONDS, 1 / 3), rows):
        database.sql("CREATE INDEX ON pgbench_accounts (bid)")
    database.sql.expect("SELECT count(*) FROM pgbench_accounts WHERE bid = 1", ACCOUNTS_A_BRANCH)


def delete(database: Watched) -> None:
    rows = large_load(database) // 10
    with database.timed(Work(f"`DELETE` of {rows:,} rows", SECONDS, 0.1), rows):
        database.sql(f"DELETE FROM pgbench_accounts WHERE aid <= {rows}")
    database.sql.expect("SELECT min(aid) FROM pgbench_accounts", rows + 1)


def drop(database: Watched, space_seconds: int) -> None:
    rows = large_load(database)

    def stored_mib() -> float:
        return sum(node.disk_mib("*.sst") for node in database.nodes)

    if database.nodes:
        database.sql("SELECT cairn.set_retention('1 second')")  # or the table is kept for `cairn undo`
    before = stored_mib()
    with database.timed(Work(f"`DROP TABLE` of {rows:,} rows", SECONDS, limit=1), rows):
        database.sql("DROP TABLE pgbench_accounts")
    database.branches = 0
    if not database.nodes:
        return
    with database.timed(Work("Then, until three quarters of the space are free or the wait ends", SECONDS), rows):
        deadline = time.monotonic() + space_seconds
        while stored_mib() > before / 4 and time.monotonic() < deadline:
            time.sleep(0.5)
    database.run.record(Work("Table files after that wait", MIB), "Cairn",
                        Sample(stored_mib(), medians={"before the drop": before}))


def record_growth(database: Watched, name: str, target: float, large: Sample, base: str, small: Sample) -> None:
    """Compares a time with PostgreSQL's, and with the same system's time without the other data."""
    pairs = (Pair("Cairn", f"Cairn, {base}", target), Pair("PostgreSQL", f"PostgreSQL, {base}"),
             Pair("Cairn", "PostgreSQL"))
    work = Work(name, MILLISECONDS, pairs=pairs, table="other data")
    database.run.record(work, database.system.name, large)
    database.run.record(work, f"{database.system.name}, {base}", small)


def queue(database: Watched) -> None:
    dead = database.scaled(1_000_000)
    for name, first in (("fresh", dead + 1), ("used", 1)):
        database.sql(f"CREATE TABLE {name} (id bigint PRIMARY KEY, job text)")
        database.sql(f"INSERT INTO {name} SELECT id, 'job ' || id FROM generate_series({first}, {dead + 1000}) id")
    head = "SELECT id FROM {} ORDER BY id LIMIT 1"
    for first in range(0, dead, 50_000):
        database.sql(f"DELETE FROM used WHERE id > {first} AND id <= {min(first + 50_000, dead)}")
    record_growth(database, f"The head of a queue after {dead:,} deletes", 1 / 3,
                  database.median_ms(head.format("used")), "fresh queue", database.median_ms(head.format("fresh")))
    database.sql.expect(head.format("used"), dead + 1)


def lookup(database: Watched) -> None:
    partitions = database.scaled(1000)
    database.sql("CREATE TABLE wanted (id int PRIMARY KEY, n int)")
    database.sql("INSERT INTO wanted SELECT generate_series(1, 1000), 0")

    def times_ms() -> dict[str, Sample]:
        statement = "BEGIN ISOLATION LEVEL {}; SELECT n FROM wanted WHERE id = 7; COMMIT"
        return {level: database.median_ms(statement.format(level))
                for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")}

    times_ms()  # warms the caches
    alone = times_ms()
    if database.nodes:
        database.sql(f"CREATE TABLE unrelated (id int PRIMARY KEY) WITH (partitions = {partitions})")
    else:
        database.sql("CREATE TABLE unrelated (id int PRIMARY KEY) PARTITION BY HASH (id)")
        for i in range(partitions):
            database.sql(f"CREATE TABLE u{i} PARTITION OF unrelated "
                         f"FOR VALUES WITH (MODULUS {partitions}, REMAINDER {i})")
    database.sql.expect("SELECT count(*) FROM unrelated", 0)  # every partition has a leader
    time.sleep(QUIET_SECONDS)
    for level, beside in times_ms().items():
        record_growth(database, f"A {level} look-up beside {partitions:,} partitions", 1 / 1.5, beside,
                      "without them", alone[level])


def tables(database: Watched) -> None:
    count = max(database.scaled(20_000), 200)
    times = [database.sql.milliseconds(f"CREATE TABLE t{i} (id int PRIMARY KEY, note text)") for i in range(count)]
    record_growth(database, f"Making one of the last 100 of {count:,} tables", 1 / 1.5,
                  Sample(statistics.median(times[-100:])), "first 100", Sample(statistics.median(times[:100])))


def groups_of_parts(options: argparse.Namespace) -> list[dict[str, Callable[[Watched], object]]]:
    """The parts of one group share their systems."""
    return [{"load": small_load, "pgbench": partial(after_the_load, seconds=options.seconds)},
            {"load": large_load, "index": index, "delete": delete,
             "drop": partial(drop, space_seconds=options.space_seconds)},
            {"queue": queue}, {"lookup": lookup}, {"tables": tables}]


def main() -> None:
    names = ["load", "pgbench", "index", "delete", "drop", "queue", "lookup", "tables"]
    parser = database_arguments(__doc__, rounds=3, seconds=10, space_seconds=120)
    parser.add_argument("--only", nargs="+", choices=names, default=names, metavar="PART")
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--without-point-clients", action="store_true")
    options = parser.parse_args()
    groups = [{name: part for name, part in group.items() if name in options.only}
              for group in groups_of_parts(options)]
    with Run(options, variant(options)) as run:
        for parts in filter(None, groups):
            for number in run.rounds:
                with databases(options) as systems:
                    watched = rotated([Watched(system, run, options.scale) for system in systems], number)
                    if WITH_POINT_CLIENTS & parts.keys() and not options.without_point_clients:
                        for database in watched:
                            database.start_point_clients()
                    for part in parts.values():
                        for database in watched:
                            part(database)


if __name__ == "__main__":
    main()
