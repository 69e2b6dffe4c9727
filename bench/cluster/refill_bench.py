"""How fast a new node is filled, how many bytes are sent for it, and how much of its disk it needs meanwhile.

Three nodes have one table of 1.6 KB rows, which compress to about two thirds. One node loses its disk, and an empty
node takes its address: first in an idle cluster, beside `cp` and `sync` of the same files; then while the table's
leader is killed halfway and started again; then beside a client that updates rows. Last, the node is away while every
row is rewritten. The data is the size of a node's table files. The time runs from the first byte sent until the last.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2
import json
import random
import shutil
import threading
import time
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Callable

import psycopg2
from cluster import Node, wait_until
from figures import MIB_PER_SECOND, MILLISECONDS, Sample, Unit, Work
from rounds import Failed, Run, arguments
from servers import Cairn, cairn, output, scratch

TIMES = Unit(" times the data", False)
FILES, ROW_BYTES, BATCH_ROWS, POLL_SECONDS, PATIENCE_SECONDS = "*.sst*", 1100, 20_000, 0.1, 900
VALUE = """(SELECT string_agg(encode(sha512((id * 100 + i || '{}')::bytea), 'base64'), '')
            FROM generate_series(1, 12) i) || repeat('filler ', 75)"""


def connect(node: Node) -> Any:
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection


def in_batches(node: Node, rows: int, statement: str) -> None:
    with closing(connect(node)) as connection:
        for first in range(1, rows + 1, BATCH_ROWS):
            connection.cursor().execute(statement, (first, min(first + BATCH_ROWS - 1, rows)))


def running(ours: Cairn) -> list[Node]:
    return [node for node in ours.cluster.nodes if node.is_started]


def moves_of(node: Node) -> list[dict[str, Any]]:
    return [move for move in json.loads(node.http("GET", "/moves.json")[1])["moves"] if "bytes" in move]


@dataclass
class Watch:
    """What was seen while a node was filled."""
    ours: Cairn
    node: Node
    counters: dict[int, float] = field(default_factory=dict)  # of bytes sent, by process
    sent_mib: float = 0
    peak_mib: float = 0
    began: float = 0
    ended: float = 0

    def look(self) -> None:
        more = 0.0
        for node in running(self.ours):
            if node is not self.node and node.process and node.status():
                now = node.metric("cairn_copied_bytes_total") / 2**20
                more += now - self.counters.get(node.process.pid, now)
                self.counters[node.process.pid] = now
        self.sent_mib += more
        self.peak_mib = max(self.peak_mib, self.node.disk_mib(FILES))
        self.ended = time.monotonic() if more >= 0.1 else self.ended
        self.began = self.began if self.sent_mib >= 1 else time.monotonic()

    def until_filled(self, meanwhile: Callable[["Watch"], None] = lambda _: None) -> None:
        self.look()
        self.node.start()
        self.wait(lambda: self.sent_mib >= 1 and time.monotonic() > self.ended + 3 and self.is_filled(), meanwhile)

    def wait(self, is_done: Callable[[], bool], meanwhile: Callable[["Watch"], None] = lambda _: None) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not is_done():
            if time.monotonic() > deadline:
                raise Failed("the node is not filled")
            time.sleep(POLL_SECONDS)
            self.look()
            meanwhile(self)

    def is_filled(self) -> bool:
        statuses = [node.status() for node in running(self.ours)]
        problems = ("leaderless", "under_replicated", "replicas_stopped", "catching_up")
        return all(status and not any(status["health"][name] for name in problems) for status in statuses)

    def record(self, run: Run, name: str, data_mib: float) -> Sample:
        run.record(Work(f"{name}: bytes sent", TIMES, limit=1.1), "Cairn", Sample(self.sent_mib / data_mib))
        run.record(Work(f"{name}: the disk's peak", TIMES, limit=1.3), "Cairn", Sample(self.peak_mib / data_mib))
        return Sample(data_mib / (self.ended - self.began), medians={"MiB": data_mib})


def replace_last_node(ours: Cairn) -> Watch:
    old = running(ours)[-1]
    old.kill()
    shutil.rmtree(old.directory)
    return Watch(ours, ours.cluster.new_node(old.address))


def copy_files(node: Node, directory: Path) -> Sample:
    files = list(node.directory.rglob("*.sst"))
    began = time.monotonic()
    output("cp", "--reflink=never", "--backup=numbered", *files, directory, may_fail=True)  # a compaction may take some
    output("sync", *directory.iterdir())
    return Sample(sum(path.stat().st_size for path in directory.iterdir()) / 2**20 / (time.monotonic() - began))


def fill_idle(run: Run, ours: Cairn) -> None:
    work = Work("Filling a node, idle", MIB_PER_SECOND, target=1 / 3)
    with scratch() as directory:
        run.record(work, "cp and sync", copy_files(running(ours)[0], directory))
    watch = replace_last_node(ours)
    watch.until_filled()
    run.record(work, "Cairn", watch.record(run, "Idle", watch.node.disk_mib(FILES)))


def fill_with_a_kill(run: Run, ours: Cairn) -> None:
    data_mib = running(ours)[-1].disk_mib(FILES)
    killed: list[Node] = []

    def kill_leader(watch: Watch) -> None:
        if killed or watch.sent_mib < data_mib / 2:
            return
        for node in [node for node in running(ours)[:2] if moves_of(node)][:1]:
            killed.append(node)
            node.kill()
            node.start()

    watch = replace_last_node(ours)
    watch.until_filled(kill_leader)
    if not killed:
        raise Failed("the copy ended before its leader could be killed: use more --mib")
    sample = watch.record(run, "The leader is killed", watch.node.disk_mib(FILES))
    run.record(Work("Filling a node while the leader is killed", MIB_PER_SECOND), "Cairn", sample)


def update_rows(node: Node, rows: int, stop: threading.Event, latencies: list[tuple[float, float]]) -> None:
    with closing(connect(node)) as connection:
        while not stop.wait(0.002):
            began = time.monotonic()
            connection.cursor().execute("UPDATE items SET n = n + 1 WHERE id = %s", (random.randint(1, rows),))
            latencies.append((began, 1000 * (time.monotonic() - began)))


def fill_beside_a_client(run: Run, ours: Cairn, rows: int) -> None:
    latencies: list[tuple[float, float]] = []
    stop = threading.Event()
    watch = replace_last_node(ours)
    time.sleep(3)  # for new leaders
    client = threading.Thread(target=update_rows, args=(running(ours)[0], rows, stop, latencies))
    client.start()
    try:
        time.sleep(10)
        started = time.monotonic()
        watch.until_filled()
    finally:
        stop.set()
        client.join()
    sample = watch.record(run, "Beside a client", watch.node.disk_mib(FILES))
    run.record(Work("Filling a node beside a client", MIB_PER_SECOND), "Cairn", sample)
    for name, first, last in (("before", 0.0, started), ("during", watch.began, watch.ended)):
        seen = sorted(ms for at, ms in latencies if first <= at <= last)
        run.record(Work(f"That client's p99 {name} the copy", MILLISECONDS), "Cairn",
                   Sample(seen[len(seen) * 99 // 100], medians={"median ms": seen[len(seen) // 2]}))


def return_after_a_rewrite(run: Run, ours: Cairn, rows: int) -> None:
    node = running(ours)[-1]
    before_mib = node.disk_mib(FILES)
    node.kill()
    time.sleep(3)
    in_batches(running(ours)[0], rows, f"UPDATE items SET value = {VALUE.format('again')} WHERE id BETWEEN %s AND %s")
    watch = Watch(ours, node)
    watch.look()
    node.start()
    node.wait_ready()
    watch.wait(watch.is_filled)
    run.record(Work("Back after every row was rewritten: the disk's peak", TIMES, limit=1.3), "Cairn",
               Sample(watch.peak_mib / max(before_mib, running(ours)[0].disk_mib(FILES)),
                      medians={"MiB copied": watch.sent_mib}))


def main() -> None:
    options = arguments(__doc__, rounds=1, mib=1024).parse_args()
    rows = options.mib * 2**20 // ROW_BYTES
    with Run(options) as run:
        for _ in run.rounds:
            with cairn(settings=("--undo-retention", "0s")) as ours:
                ours.command("sql", "CREATE TABLE items (id int PRIMARY KEY, n int, value text)")
                in_batches(running(ours)[0], rows,
                           f"INSERT INTO items SELECT id, 0, {VALUE.format('')} FROM generate_series(%s, %s) id")
                wait_until(ours.is_balanced, "nothing moves")
                fill_idle(run, ours)
                fill_with_a_kill(run, ours)
                fill_beside_a_client(run, ours, rows)
                return_after_a_rewrite(run, ours, rows)


if __name__ == "__main__":
    main()
