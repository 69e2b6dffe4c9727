"""Runs statements of several sessions in a fixed order, on PostgreSQL and on Cairn, and compares the answers.

A script has cases, each with a schema of its own. Rows are compared without their order.

    == a name           begins a case
    1: SQL              session 1 runs it to its end
    2 waits: SQL        session 2 begins it, and it must come to wait for a lock
    2 ends              that statement's answer
"""
# SPDX-License-Identifier: Apache-2.0
import re
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import wait_until
from oracle import Answer, ask, connect, report

SESSIONS = 4
STEP = re.compile(r"(\d)(?:( waits)?: (.*)| ends)")


def waits(observer: Any, process_id: int) -> bool:
    return ask(observer, f"SELECT cardinality(pg_blocking_pids({process_id})) > 0").rows == [("t",)]


def run_case(port: int, schema: str, steps: list[str]) -> list[Answer]:
    """One answer for each step."""
    observer, sessions = connect(port), [connect(port) for _ in range(SESSIONS)]
    assert ask(observer, f"CREATE SCHEMA {schema}").sqlstate is None
    for session in sessions:
        assert ask(session, f"SET search_path = {schema}; SET lock_timeout = '20s'").sqlstate is None
    begun: dict[int, Future[Answer]] = {}
    answers = []
    with ThreadPoolExecutor(SESSIONS) as pool:
        for step in steps:
            parts = STEP.fullmatch(step)
            assert parts, step
            number = int(parts[1])
            process_id = sessions[number].get_backend_pid() if parts[2] else 0
            if parts[3]:
                begun[number] = pool.submit(ask, sessions[number], parts[3], False)
            if parts[2]:
                wait_until(lambda: begun[number].done() or waits(observer, process_id), f"this waits or ends: {step}")
                answers.append(Answer(tag="did not wait" if begun[number].done() else "waits"))
            else:
                answers.append(begun.pop(number).result())
    for session in [observer, *sessions]:
        session.close()
    return answers


def count_differences(script: Path, postgres_port: int, cairn_port: int) -> int:
    differences = 0
    for number, case in enumerate(script.read_text().split("\n== ")[1:]):
        name, *steps = [line for line in case.splitlines() if line]
        expected, got = (run_case(port, f"{script.stem}_{number}", steps) for port in (postgres_port, cairn_port))
        for step, wanted, answer in zip(steps, expected, got):
            assert wanted.tag != "did not wait" and wanted.sqlstate != "55P03", f"{name}: {step}: {wanted}"
            if wanted != answer:
                report(f"{name}: {step}", wanted, answer)
                differences += 1
    return differences
