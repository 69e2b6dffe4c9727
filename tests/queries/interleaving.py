"""Runs statements of several sessions in a fixed order, on PostgreSQL and on Cairn, and compares the answers.

A script has cases, each with a schema of its own. Rows are compared without their order.

    == a name           begins a case
    1: SQL              session 1 runs it to its end
    1: SQL <|> OTHER    the same, but PostgreSQL runs OTHER in its place, and only the SQLSTATEs are compared
    2 waits: SQL        session 2 begins it, and it must come to wait for a lock
    2 waits             it still waits, or waits for the next lock
    2 ends              that statement's answer
"""
# SPDX-License-Identifier: Apache-2.0
import re
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator, Sequence

from cluster import PATIENCE_SECONDS
from oracle import Answer, ask, connect, report
from recording import recorded_whole

SESSIONS = 4
STEP = re.compile(r"(\d)( waits| ends)?(?:: (.*))?")
WAITS, DID_NOT_WAIT = Answer(tag="waits"), Answer(tag="did not wait")
RELEASE_SECONDS = 3  # Cairn answers a client before all leaders have released its locks


@dataclass(frozen=True)
class Step:
    session: int
    sql: str = ""  # empty if an earlier step has begun the statement
    waits: bool = False

    def __str__(self) -> str:
        state = " waits" if self.waits else "" if self.sql else " ends"
        return f"{self.session}{state}{self.sql and ': '}{self.sql}"


def parse_step(line: str) -> Step:
    parts = STEP.fullmatch(line)
    assert parts, line
    return Step(int(parts[1]), parts[3] or "", parts[2] == " waits")


class Sessions:
    """The sessions of one case on one server. The case's schema exists inside the `with`."""

    def __init__(self, ports: Sequence[int], schema: str, is_postgres: bool) -> None:
        self.schema, self.is_postgres = schema, is_postgres
        self.observer = connect(ports[0])
        self.connections = [connect(ports[session % len(ports)]) for session in range(SESSIONS)]
        self.process_ids = [connection.get_backend_pid() for connection in self.connections]
        self.begun: dict[int, Future[Answer]] = {}
        self.pool = ThreadPoolExecutor(SESSIONS)

    def __enter__(self) -> "Sessions":
        self.observe(f"CREATE SCHEMA {self.schema}; GRANT USAGE ON SCHEMA {self.schema} TO PUBLIC")
        for connection in self.connections:
            assert ask(connection, f"SET search_path = {self.schema}").sqlstate is None
        return self

    def __exit__(self, *_: object) -> None:
        self.end_transactions()
        self.observe(f"DROP SCHEMA {self.schema} CASCADE")
        for connection in [self.observer, *self.connections]:
            connection.close()
        self.pool.shutdown()

    def observe(self, sql: str) -> list[tuple[str | None, ...]]:
        answer = ask(self.observer, sql)
        assert answer.sqlstate is None, f"{sql}: {answer}"
        return answer.rows

    def end_transactions(self) -> None:
        for session in list(self.begun):
            self.cancel(session)
        for connection in self.connections:
            ask(connection, "ROLLBACK")

    def run(self, session: int, sql: str) -> Answer:
        variants = sql.split(" <|> ")
        answer = ask(self.connections[session], variants[-1 if self.is_postgres else 0], False)
        return Answer(answer.sqlstate, message=answer.message) if variants[1:] else answer

    def begin(self, session: int, sql: str) -> None:
        assert session not in self.begun
        self.begun[session] = self.pool.submit(self.run, session, sql)

    def cancel(self, session: int) -> None:
        statement = self.begun.pop(session)
        while not statement.done():
            self.connections[session].cancel()
            wait([statement], 0.1)

    def blockers(self, session: int) -> set[int]:
        """Returns once the session's statement has ended, or waits for other sessions: with those."""
        started, pause = time.monotonic(), 0.002
        while not wait([self.begun[session]], pause).done:
            rows = self.observe(f"SELECT unnest(pg_blocking_pids({self.process_ids[session]}))")
            found = {other for other, process_id in enumerate(self.process_ids) if (str(process_id),) in rows}
            if found:
                return found
            assert time.monotonic() < started + PATIENCE_SECONDS, f"session {session} neither ends nor waits"
            pause = min(2 * pause, 0.1)
        return set()

    def take(self, step: Step) -> Answer:
        if step.sql:
            self.begin(step.session, step.sql)
        if step.waits:
            return WAITS if self.blockers(step.session) else DID_NOT_WAIT
        patience = 0.05 if self.is_postgres else RELEASE_SECONDS
        if "lock_timeout" in step.sql:  # it may wait, and ends by itself
            patience = PATIENCE_SECONDS
        if not wait([self.begun[step.session]], patience).done and self.blockers(step.session):
            return WAITS
        return self.begun.pop(step.session).result()

    def answers(self, steps: Sequence[Step]) -> Iterator[Answer]:
        """One for each step, up to the first that waits where it should not, or the reverse."""
        for step in steps:
            answer = self.take(step)
            yield answer
            if step.waits != (answer == WAITS):
                return


@recorded_whole
def answers_of_postgres(port: int, schema: str, steps: Sequence[Step]) -> list[Answer]:
    with Sessions([port], schema, True) as postgres:
        return list(postgres.answers(steps))


def count_differences(script: Path, postgres_port: int, cairn_port: int) -> int:
    differences = 0
    for number, case in enumerate(script.read_text().split("\n== ")[1:]):
        name, *lines = [line for line in case.splitlines() if line]
        steps, schema = [parse_step(line) for line in lines], f"{script.stem}_{number}"
        expected = answers_of_postgres(postgres_port, schema, steps)
        with Sessions([cairn_port], schema, False) as cairn:
            for step, wanted, answer in zip(steps, expected, cairn.answers(steps)):
                assert step.waits == (wanted == WAITS), f"{name}: {step}: {wanted}"
                if wanted != answer:
                    report(f"{name}: {step}", wanted, answer)
                    differences += 1
    return differences
