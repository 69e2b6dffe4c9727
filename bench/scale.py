#!/usr/bin/python3
"""Work on millions of rows: three Cairn nodes with default settings, beside PostgreSQL with two standbys.

    bench/scale.py [--scale 1] [--only PART …] [--alone] [--without-postgres] [--cairn build/cairn]

    load      pgbench -i at scales 10 and 100
    pgbench   tpcb-like and select-only, just after pgbench -i at scale 10
    index     CREATE INDEX on the 10 million accounts
    delete    DELETE of a million of them
    drop      DROP TABLE of the accounts, and the time until their space is free (Cairn waits up to --space-seconds)
    queue     the head of a queue after a million deletes
    lookup    a look-up at each isolation level, beside 1,000 partitions of an unrelated table
    tables    making 20,000 tables
    fifty     Cairn alone, with --memory 1GiB: 50 million rows loaded, indexed, queried, backed up and restored

All but `fifty` run by default. --scale multiplies every size. A point reader and a point writer, at 100 requests a
second each, run beside load, index, delete and drop, unless --alone is given. Each figure goes to stderr when it is
known, and the tables go to stdout at the end.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import random
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster, Node  # noqa: E402
from sql import replicated_postgres, run, transaction_rate  # noqa: E402

ACCOUNTS_A_BRANCH = 100_000
POINT_ROWS = 1000
POINT_PAUSE_SECONDS = 0.01
QUIET_SECONDS = 4
ELECTION = re.compile(r"partition=(\d+) replica=\d+ term=(\d+) role=(?:candidate|leader) .*why=(campaign|elected)")


class Session:
    def __init__(self, port: int) -> None:
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()

    def __call__(self, statement: str) -> list[tuple[Any, ...]]:
        self.cursor.execute(statement)
        return list(self.cursor.fetchall()) if self.cursor.description else []

    def expect(self, statement: str, *row: object) -> None:
        if (rows := self(statement)) != [row]:
            sys.exit(f"{statement} gave {rows}, not {row}")

    def milliseconds(self, statement: str) -> float:
        began = time.perf_counter()
        self(statement)
        return (time.perf_counter() - began) * 1000

    def median_ms(self, statement: str) -> float:
        """Of 500 runs, or of as many as fit in five seconds."""
        times = [self.milliseconds(statement)]
        while len(times) < 500 and sum(times) < 5000:
            times.append(self.milliseconds(statement))
        return statistics.median(times)


@contextmanager
def repeating(pause_seconds: float, *steps: Callable[[], None]) -> Iterator[None]:
    """Calls each step again and again, in a thread of its own."""
    stop = threading.Event()

    def repeat(step: Callable[[], None]) -> None:
        step()
        while not stop.wait(pause_seconds):
            step()

    threads = [threading.Thread(target=repeat, args=(step,), daemon=True) for step in steps]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


@dataclass
class PointClient:
    port: int
    statement: str
    session: Session | None = None
    waits_ms: list[float] = field(default_factory=list)
    errors: int = 0

    def request(self) -> None:
        began = time.perf_counter()
        try:
            if self.session is None or self.session.connection.closed:
                self.session = Session(self.port)
            self.session(self.statement.format(random.randint(1, POINT_ROWS)))
        except psycopg2.Error as error:
            self.errors += 1
            print(f"a point request failed: {error}".strip(), file=sys.stderr)
        self.waits_ms.append((time.perf_counter() - began) * 1000)

    def p99_ms(self) -> float:
        return sorted(self.waits_ms)[len(self.waits_ms) * 99 // 100]


@dataclass
class Results:
    name: str
    figures: dict[str, float] = field(default_factory=dict)
    beside: list[str] = field(default_factory=list)  # rows of the second table

    def note(self, work: str, figure: float) -> float:
        self.figures[work] = figure
        print(f"{self.name}: {work}: {number(figure)}", file=sys.stderr, flush=True)
        return figure


class System:
    """A running Cairn cluster, or PostgreSQL, which has no nodes."""

    def __init__(self, port: int, nodes: Sequence[Node], results: Results, options: argparse.Namespace) -> None:
        self.port, self.nodes, self.results, self.options = port, nodes, results, options
        self.note = results.note
        self.branches = 0  # of the pgbench tables that it holds
        self.points: list[PointClient] = []
        self.quiet_p99_ms: list[float] = []

    @cached_property
    def sql(self) -> Session:
        """Connects at first use, which makes Cairn's default database. A restore must come before that."""
        return Session(self.port)

    def scaled(self, size: int) -> int:
        return max(1, round(size * float(self.options.scale)))

    def start_point_clients(self) -> None:
        self.sql("CREATE TABLE points (id int PRIMARY KEY, n int)")
        self.sql(f"INSERT INTO points SELECT generate_series(1, {POINT_ROWS}), 0")
        self.points = [PointClient(self.port, "SELECT n FROM points WHERE id = {}"),
                       PointClient(self.port, "UPDATE points SET n = n + 1 WHERE id = {}")]
        with repeating(POINT_PAUSE_SECONDS, *(client.request for client in self.points)):
            time.sleep(QUIET_SECONDS)
        self.quiet_p99_ms = [client.p99_ms() for client in self.points]

    def elections(self) -> int:
        """So far, by the nodes' logs. A partition's first election and a planned handover do not count."""
        logs = "".join(node.log.read_text(errors="replace") for node in self.nodes)
        events = {(partition, int(term), why) for partition, term, why in ELECTION.findall(logs)}
        first_term: dict[str, int] = {}
        for partition, term, why in sorted(events):
            if why == "elected":
                first_term.setdefault(partition, term)
        return sum(why == "campaign" and term > first_term.get(partition, term) for partition, term, why in events)

    @contextmanager
    def timed(self, work: str) -> Iterator[None]:
        """Notes the time of the block, the nodes' memory, and what the point clients see."""
        peaks = [0.0] * len(self.nodes)

        def watch_memory() -> None:
            peaks[:] = [max(peak, node.resident_mib()) for peak, node in zip(peaks, self.nodes)]

        for client in self.points:
            client.waits_ms, client.errors = [], 0
        elections = self.elections()
        with repeating(0.05, watch_memory), repeating(POINT_PAUSE_SECONDS, *(point.request for point in self.points)):
            began = time.monotonic()
            yield
            self.note(f"{work}, s", time.monotonic() - began)
        cells = [work, self.results.name, ", ".join(f"{peak:,.0f}" for peak in peaks),
                 str(self.elections() - elections) if self.nodes else ""]
        if self.points:
            cells.append(str(sum(client.errors for client in self.points)))
            cells.append(number(max(max(client.waits_ms) for client in self.points)))
            cells += [f"{number(client.p99_ms())} ({client.p99_ms() / quiet:.1f} times)"
                      for client, quiet in zip(self.points, self.quiet_p99_ms)]
        self.results.beside.append(table_row(cells))
        print(f"  peak MiB, elections, errors, longest wait, p99s: {table_row(cells[2:])}", file=sys.stderr, flush=True)

    def load(self, branches: int) -> float:
        work = f"pgbench -i -s {branches}"
        with self.timed(work):
            run("pgbench", self.port, "-i", "-s", str(branches))
        self.branches = branches
        return self.results.figures[f"{work}, s"]

    def need(self, branches: int) -> int:
        """Loads pgbench's tables unless they are there. Returns the number of accounts."""
        if self.branches != branches:
            self.load(branches)
        return branches * ACCOUNTS_A_BRANCH


def number(figure: float) -> str:
    return f"{figure:,.0f}" if figure >= 100 else f"{figure:.3g}"


def table_row(cells: Sequence[str]) -> str:
    return "| " + " | ".join(cells) + " |"


# ---- the parts ----

def small_load(system: System) -> None:
    system.load(system.scaled(10))


def pgbench(system: System) -> None:
    system.need(system.scaled(10))
    for script in ("tpcb-like", "select-only"):
        system.note(f"{script} after the load, 16 clients, transactions/s",
                    transaction_rate(system.port, script, 16, system.options.seconds))


def large_load(system: System) -> None:
    small = system.results.figures[f"pgbench -i -s {system.scaled(10)}, s"]
    system.note("the larger load, times the smaller", system.load(system.scaled(100)) / small)


def index(system: System) -> None:
    rows = system.need(system.scaled(100))
    with system.timed(f"CREATE INDEX on {rows:,} rows"):
        system.sql("CREATE INDEX ON pgbench_accounts (bid)")
    system.sql.expect("SELECT count(*) FROM pgbench_accounts WHERE bid = 1", ACCOUNTS_A_BRANCH)


def delete(system: System) -> None:
    rows = system.need(system.scaled(100)) // 10
    with system.timed(f"DELETE of {rows:,} rows"):
        system.sql(f"DELETE FROM pgbench_accounts WHERE aid <= {rows}")
    system.sql.expect("SELECT min(aid) FROM pgbench_accounts", rows + 1)


def drop(system: System) -> None:
    rows = system.need(system.scaled(100))

    def stored_mib() -> float:
        return sum(node.disk_mib("*.sst") for node in system.nodes)

    if system.nodes:
        system.sql("SELECT cairn.set_retention('1 second')")  # or the table is kept for `cairn undo`
    before = stored_mib()
    with system.timed(f"DROP TABLE of {rows:,} rows"):
        system.sql("DROP TABLE pgbench_accounts")
    system.branches = 0
    if not system.nodes:
        return
    with system.timed("after the DROP, until three quarters of the space are free or the wait ends"):
        deadline = time.monotonic() + system.options.space_seconds
        while stored_mib() > before / 4 and time.monotonic() < deadline:
            time.sleep(0.5)
    system.note("table files before the DROP, MiB", before)
    system.note("table files after that wait, MiB", stored_mib())


def queue(system: System) -> None:
    dead = system.scaled(1_000_000)
    for name, first in (("fresh", dead + 1), ("used", 1)):
        system.sql(f"CREATE TABLE {name} (id bigint PRIMARY KEY, job text)")
        system.sql(f"INSERT INTO {name} SELECT id, 'job ' || id FROM generate_series({first}, {dead + 1000}) id")
    head = "SELECT id FROM {} ORDER BY id LIMIT 1"
    for first in range(0, dead, 50_000):
        system.sql(f"DELETE FROM used WHERE id > {first} AND id <= {min(first + 50_000, dead)}")
    used = system.note(f"the head of a queue after {dead:,} deletes, ms", system.sql.median_ms(head.format("used")))
    fresh = system.note("the head of a fresh queue, ms", system.sql.median_ms(head.format("fresh")))
    system.note("the used queue, times the fresh one", used / fresh)
    system.sql.expect(head.format("used"), dead + 1)


def lookup(system: System) -> None:
    partitions = system.scaled(1000)
    system.sql("CREATE TABLE wanted (id int PRIMARY KEY, n int)")
    system.sql("INSERT INTO wanted SELECT generate_series(1, 1000), 0")

    def times_ms() -> dict[str, float]:
        statement = "BEGIN ISOLATION LEVEL {}; SELECT n FROM wanted WHERE id = 7; COMMIT"
        return {level: system.sql.median_ms(statement.format(level))
                for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")}

    times_ms()  # warms the caches
    alone = times_ms()
    if system.nodes:
        system.sql(f"CREATE TABLE unrelated (id int PRIMARY KEY) WITH (partitions = {partitions})")
    else:
        system.sql("CREATE TABLE unrelated (id int PRIMARY KEY) PARTITION BY HASH (id)")
        for i in range(partitions):
            system.sql(f"CREATE TABLE u{i} PARTITION OF unrelated "
                       f"FOR VALUES WITH (MODULUS {partitions}, REMAINDER {i})")
    system.sql.expect("SELECT count(*) FROM unrelated", 0)  # every partition has a leader
    time.sleep(QUIET_SECONDS)
    for level, beside in times_ms().items():
        system.note(f"a {level} look-up beside {partitions:,} partitions, ms", beside)
        system.note(f"that {level} look-up, times the one without them", beside / alone[level])


def tables(system: System) -> None:
    count = max(system.scaled(20_000), 200)
    times = [system.sql.milliseconds(f"CREATE TABLE t{i} (id int PRIMARY KEY, note text)") for i in range(count)]
    early = system.note("making one of the first 100 tables, ms", statistics.median(times[:100]))
    late = system.note(f"making one of the last 100 of {count:,} tables, ms", statistics.median(times[-100:]))
    system.note("a late table, times an early one", late / early)


Part = tuple[str, Callable[[System], None]]
# The parts of one line share a cluster.
CLUSTERS: list[list[Part]] = [
    [("load", small_load), ("pgbench", pgbench)],
    [("load", large_load), ("index", index), ("delete", delete), ("drop", drop)],
    [("queue", queue)],
    [("lookup", lookup)],
    [("tables", tables)],
]
WITH_POINT_CLIENTS = {"load", "index", "delete", "drop"}


@contextmanager
def started(results: Results, options: argparse.Namespace, settings: Sequence[str] = ()) -> Iterator[System]:
    """The data is deleted at the end."""
    if results.name == "Cairn":
        with Cluster(options.cairn, 3, settings) as cluster:
            yield System(cluster.port, cluster.nodes, results, options)
    else:
        with replicated_postgres() as primary:
            yield System(primary.port, (), results, options)


def measure(parts: Sequence[Part], results: Results, options: argparse.Namespace) -> None:
    with started(results, options) as system:
        if not options.alone and WITH_POINT_CLIENTS & {name for name, _ in parts}:
            system.start_point_clients()
        for _, part in parts:
            part(system)


# ---- fifty million rows ----

def check_accounts(system: System, branches: int, when: str) -> None:
    rows = branches * ACCOUNTS_A_BRANCH
    with system.timed(f"{when}: a count and two sums of all rows"):
        system.sql.expect("SELECT count(*), sum(aid), sum(abalance) FROM pgbench_accounts",
                          rows, rows * (rows + 1) // 2, 7000)
    with system.timed(f"{when}: a join and GROUP BY of all rows"):
        system.sql.expect("SELECT count(*), min(n), max(n) FROM (SELECT count(*) AS n FROM pgbench_accounts "
                          "JOIN pgbench_branches USING (bid) GROUP BY bid) AS counts",
                          branches, ACCOUNTS_A_BRANCH, ACCOUNTS_A_BRANCH)
    with system.timed(f"{when}: a branch through the index"):
        system.sql.expect(f"SELECT count(*), max(aid) FROM pgbench_accounts WHERE bid = {branches}",
                          ACCOUNTS_A_BRANCH, rows)
    with system.timed(f"{when}: 1,000 look-ups"):
        for aid in random.sample(range(rows), 1000):
            system.sql.expect(f"SELECT bid FROM pgbench_accounts WHERE aid = {aid + 1}", aid // ACCOUNTS_A_BRANCH + 1)


def backup(system: System, *arguments: str) -> None:
    subprocess.run([system.options.cairn, "backup", *arguments, "--quiet", "--address", system.nodes[0].address],
                   check=True, stdout=sys.stderr)


def fifty(results: Results, options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as place:
        settings = ("--memory", "1GiB", "--backup-places", place)
        with started(results, options, settings) as system:
            branches = system.scaled(500)
            rows = system.need(branches)
            with system.timed(f"CREATE INDEX on {rows:,} rows"):
                system.sql("CREATE INDEX ON pgbench_accounts (bid)")
            system.sql(f"UPDATE pgbench_accounts SET abalance = 7 WHERE aid > {rows - 1000}")
            check_accounts(system, branches, "loaded")
            with system.timed("backup"):
                backup(system, "create", "--to", place)
            results.note("the disk of one node, MiB", system.nodes[0].disk_mib())
        with started(results, options, settings) as system:
            with system.timed("restore into a new cluster"):
                backup(system, "restore", "--from", place)
            check_accounts(system, branches, "restored")


def print_tables(ours: Results, theirs: Results) -> None:
    print("| Work | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
    for work, figure in ours.figures.items():
        other = theirs.figures.get(work)
        compared = [number(other), f"{figure / other:.2f}"] if other else ["", ""]
        print(table_row([work, number(figure), *compared]))
    if ours.beside:
        heads = ["Work", "System", "Peak memory of each node, MiB", "Elections", "Errors of point clients",
                 "Longest wait, ms", "Reader's p99, ms (and to quiet)", "Writer's p99"]
        print("", table_row(heads), table_row(["---"] * len(heads)), *ours.beside, *theirs.beside, sep="\n")


def main() -> None:
    names = list(dict.fromkeys(name for parts in CLUSTERS for name, _ in parts))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=[*names, "fifty"], default=names, metavar="PART")
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--seconds", type=int, default=10, help="of each run of pgbench")
    parser.add_argument("--space-seconds", type=int, default=120)
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--without-postgres", action="store_true")
    parser.add_argument("--cairn", default="build/cairn")
    options = parser.parse_args()

    ours, theirs = Results("Cairn"), Results("PostgreSQL")
    try:
        for parts in CLUSTERS:
            if chosen := [part for part in parts if part[0] in options.only]:
                for results in [ours] if options.without_postgres else [ours, theirs]:
                    measure(chosen, results, options)
        if "fifty" in options.only:
            fifty(ours, options)
    finally:
        print_tables(ours, theirs)


if __name__ == "__main__":
    main()
