"""A database that does one large piece of work while its memory, its elections and two other clients are watched."""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import statistics
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Callable, Iterator

import psycopg2
from databases import tool
from figures import SECONDS, Sample, Work
from rounds import Failed, Run, Stopwatch, System
from servers import Cairn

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
            raise Failed(f"{statement} gave {rows}, not {row}")

    def milliseconds(self, statement: str) -> float:
        began = time.perf_counter()
        self(statement)
        return (time.perf_counter() - began) * 1000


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
    errors: list[str] = field(default_factory=list)

    def request(self) -> None:
        began = time.perf_counter()
        try:
            if self.session is None or self.session.connection.closed:
                self.session = Session(self.port)
            self.session(self.statement.format(random.randint(1, POINT_ROWS)))
        except psycopg2.Error as error:
            self.errors.append(str(error).strip())
        self.waits_ms.append((time.perf_counter() - began) * 1000)

    def p99_ms(self) -> float:
        return sorted(self.waits_ms)[len(self.waits_ms) * 99 // 100]


class Watched:
    def __init__(self, system: System, run: Run, scale: float) -> None:
        self.system, self.run, self.scale = system, run, scale
        self.nodes = system.cluster.nodes if isinstance(system, Cairn) else []
        self.branches = 0  # of the pgbench tables that it holds
        self.points: list[PointClient] = []
        self.quiet_p99_ms: list[float] = []

    @cached_property
    def sql(self) -> Session:
        """Connects at first use, which makes Cairn's default database. A restore must come before that."""
        return Session(self.system.port)

    def scaled(self, size: int) -> int:
        return max(1, round(size * self.scale))

    def median_ms(self, statement: str) -> Sample:
        """Of 500 runs, or of as many as fit in five seconds."""
        with Stopwatch(self.system, rests=False) as watch:
            times = [self.sql.milliseconds(statement)]
            while len(times) < 500 and sum(times) < 5000:
                times.append(self.sql.milliseconds(statement))
        return watch.sample(statistics.median(times), len(times))

    def start_point_clients(self) -> None:
        self.sql("CREATE TABLE points (id int PRIMARY KEY, n int)")
        self.sql(f"INSERT INTO points SELECT generate_series(1, {POINT_ROWS}), 0")
        self.points = [PointClient(self.system.port, "SELECT n FROM points WHERE id = {}"),
                       PointClient(self.system.port, "UPDATE points SET n = n + 1 WHERE id = {}")]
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
    def timed(self, work: Work, rows: int = 1) -> Iterator[None]:
        """Records the time of the block, the nodes' memory, and what the point clients see."""
        peaks = [0.0]

        def watch_memory() -> None:
            peaks[0] = max([*peaks, *(node.resident_mib() for node in self.nodes)])

        for client in self.points:
            client.waits_ms.clear()
        elections = self.elections()
        with (Stopwatch(self.system) as watch, repeating(0.05, watch_memory),
              repeating(POINT_PAUSE_SECONDS, *(point.request for point in self.points))):
            began = time.monotonic()
            yield
            seconds = time.monotonic() - began
        if errors := [error for client in self.points for error in client.errors]:
            raise Failed(f"{len(errors)} point requests to {self.system.name} failed; the first: {errors[0]}")
        sample = watch.sample(seconds, rows)
        if self.nodes:
            sample.maxima = {"a node's peak MiB": peaks[0], "elections": self.elections() - elections}
        if self.points:
            sample.maxima["longest wait ms"] = max(max(client.waits_ms) for client in self.points)
            for role, client, quiet in zip(("reader", "writer"), self.points, self.quiet_p99_ms):
                sample.medians[f"{role}'s p99, times quiet"] = client.p99_ms() / quiet
        self.run.record(work, self.system.name, sample)

    def need(self, branches: int, target: float | None = None) -> int:
        """Loads pgbench's tables unless they are there. Returns the number of accounts."""
        if self.branches != branches:
            with self.timed(Work(f"`pgbench -i -s {branches}`", SECONDS, target), branches * ACCOUNTS_A_BRANCH):
                tool("pgbench", self.system.port, "-i", "-s", branches)
            self.branches = branches
        return branches * ACCOUNTS_A_BRANCH
