"""The p99 of a GET and of a SQL point read beside heavy work, compared with the same alone; and two users' weights.

The cluster has default settings. All clients use its first node. A probe is one connection that sends a request every
two milliseconds, or at once if the last took longer. A read that is held up therefore also counts for each request that
it has delayed. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: kcat python3-kafka python3-psycopg2
import base64
import contextlib
import itertools
import os
import random
import shutil
import socket
import subprocess
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterator

import psycopg2
from figures import MILLISECONDS, Pair, Sample, Work
from kafka_client import Connection
from rounds import Failed, Run, Stopwatch, arguments, rotated
from servers import Cairn, cairn, output, scratch

ROWS, KEYS, PAUSE_SECONDS = 1_000_000, 10_000, 0.002
PASSWORD = "a password"
COMPUTING = "SELECT count(*) FROM generate_series(1, 2000) a, generate_series(1, {}) b WHERE (a * b) % 7 = 3"
REPORT = "SELECT kind, count(*), max(note) FROM items WHERE note LIKE '%a1%' GROUP BY kind"
SCAN = "SET cairn.cache_tables = never; SELECT count(*) FROM items WHERE id < 100000 AND note LIKE '%a1%'"
LOAD = "DROP TABLE IF EXISTS loaded; CREATE TABLE loaded AS SELECT g, md5(g::text) FROM generate_series(1, 1000000) g"

Step = Callable[[], object]


def connect(port: int, user: str = "cairn") -> Any:
    connection = psycopg2.connect(host="127.0.0.1", port=port, user=user, password=PASSWORD, dbname="cairn")
    connection.autocommit = True
    return connection


def probe(port: int, is_sql: bool, seconds: float) -> float:
    """The p99 in milliseconds. It runs in a process of its own."""
    def get() -> None:
        keys.sendall(b"GET k%d\r\n" % random.randrange(KEYS))
        if keys.recv(100) != b"$1\r\nv\r\n":
            raise Failed("a GET has failed")

    def select() -> None:
        cursor.execute(f"EXECUTE point({1 + random.randrange(KEYS)})")

    with socket.create_connection(("127.0.0.1", port)) as keys, contextlib.closing(connect(port)) as connection:
        cursor = connection.cursor()
        cursor.execute("PREPARE point AS SELECT note FROM items WHERE id = $1")
        request, times = select if is_sql else get, []
        request()
        end = time.perf_counter() + seconds
        while (began := time.perf_counter()) < end:
            request()
            took = time.perf_counter() - began
            times += [took - missed * PAUSE_SECONDS for missed in range(int(took / PAUSE_SECONDS) + 1)]
            time.sleep(max(PAUSE_SECONDS - took, 0))
    return 1000 * sorted(times)[len(times) * 99 // 100]


@contextlib.contextmanager
def repeating(steps: list[Step]) -> Iterator[list[int]]:
    """Each step runs again and again in a thread. Gives the numbers of their completed runs."""
    def repeat(number: int) -> None:
        while not stopping.is_set():
            steps[number]()
            counts[number] += 1

    stopping, counts = threading.Event(), [0] * len(steps)
    with ThreadPoolExecutor(len(steps) + 1) as pool:
        threads = [pool.submit(repeat, number) for number in range(len(steps))]
        try:
            time.sleep(0.5)
            yield counts
        finally:
            stopping.set()
    for thread in threads:
        thread.result()


def statements(port: int, count: int, text: str, user: str = "cairn") -> list[Step]:
    def on(cursor: Any) -> Step:
        return lambda: cursor.execute(text)

    return [on(connect(port, user).cursor()) for _ in range(count)]


def neighbours(ours: Cairn, directory: Path) -> dict[str, list[Step]]:
    def back_up() -> None:
        shutil.rmtree(directory / "backup", ignore_errors=True)
        ours.command("backup", "create", "--to", directory / "backup", "--quiet")

    def produce() -> None:
        topic = f"flood-{next(numbers)}"
        Connection(ours.port).create(topic, 4)
        output("kcat", "-b", f"127.0.0.1:{ours.port}", "-t", topic, "-P", "-l", directory / "lines")

    numbers = itertools.count()
    with (directory / "lines").open("wb") as lines:
        lines.writelines(base64.b64encode(os.urandom(768))[1:] + b"\n" for _ in range(128 << 10))
    return {"1 computing SELECT": statements(ours.port, 1, COMPUTING.format(2000)),
            "32 computing SELECTs": statements(ours.port, 32, COMPUTING.format(2000)),
            "1 report": statements(ours.port, 1, REPORT), "32 reports": statements(ours.port, 32, REPORT),
            "32 scans of rows": statements(ours.port, 32, SCAN),
            "a backup": [back_up], "a bulk load": statements(ours.port, 1, LOAD), "a flooding producer": [produce]}


def measure_probes(run: Run, ours: Cairn, prober: ProcessPoolExecutor, name: str, steps: list[Step],
                   seconds: int) -> None:
    for number in run.rounds:
        for way in rotated(["Cairn", "alone"], number):
            with Stopwatch(ours), repeating(steps if way == "Cairn" else []):
                for request in ("GET", "point read"):
                    p99 = prober.submit(probe, ours.port, request != "GET", seconds).result()
                    run.record(Work(f"p99 of a {request} beside {name}", MILLISECONDS, 0.25), way, Sample(p99))


def measure_weights(run: Run, ours: Cairn, seconds: int) -> None:
    def user(*words: object) -> None:
        output(ours.cluster.binary, "user", *words, "--address", ours.cluster.nodes[0].address, text=PASSWORD,
               env=os.environ | ({} if words[1] == "cairn" else {"CAIRN_USER": "cairn", "CAIRN_PASSWORD": PASSWORD}))

    user("create", "cairn", "--role", "admin", "--password-stdin")
    for name, weight in ("heavy", 3), ("light", 1):
        user("create", name, "--role", "read", "--password-stdin")
        user("share", name, "--weight", weight)
    for name, text in ("computing SELECTs", COMPUTING.format(200)), ("reports", REPORT):
        steps = [step for role in ("heavy", "light") for step in statements(ours.port, 8, text, role)]
        work = Work(f"Two users with 8 connections of {name}", pairs=(Pair("Weight 3", "weight 1", 2.4),),
                    table="weights")
        with repeating(steps) as counts:
            for _ in run.rounds:
                before = list(counts)
                time.sleep(2 * seconds)
                done = [now - earlier for now, earlier in zip(counts, before)]
                run.record(work, "Weight 3", Sample(sum(done[:8]) / (2 * seconds)))
                run.record(work, "weight 1", Sample(sum(done[8:]) / (2 * seconds)))


def main() -> None:
    parser = arguments(__doc__, seconds=2, nodes=1)
    parser.add_argument("--only", default="", metavar="TEXT", help="the neighbours whose name has it, or 'weights'")
    options = parser.parse_args()
    with (ProcessPoolExecutor(1) as prober, Run(options, "" if options.nodes == 1 else f"{options.nodes} nodes") as run,
          scratch() as directory):
        prober.submit(int).result()  # its process is forked before there are threads
        with cairn(options.nodes) as ours:
            cursor = connect(ours.port).cursor()
            cursor.execute("CREATE TABLE items (id int PRIMARY KEY, kind int, note text)")
            cursor.execute(f"INSERT INTO items SELECT g, g % 100, md5(g::text) FROM generate_series(1, {ROWS}) g")
            for statement in ("ANALYZE items", *[REPORT] * 3):
                cursor.execute(statement)
            subprocess.run([options.cairn, "query", "--address", ours.cluster.nodes[0].address, "MSET",
                            *(word for key in range(KEYS) for word in (f"k{key}", "v"))], check=True,
                           stdout=subprocess.DEVNULL)
            for name, steps in neighbours(ours, directory).items():
                if options.only in name:
                    measure_probes(run, ours, prober, name, steps, options.seconds)
            if options.only in "weights":
                measure_weights(run, ours, options.seconds)


if __name__ == "__main__":
    main()
