#!/usr/bin/python3
"""Measures one continuous view on 1 to 4 nodes, each capped at a quarter of a core.

    bench/streams_nodes.py build/cairn [--events 8000000] [--keys 1000] [--nodes 1,2,3,4] [--cap 0.25]

The view counts and sums a topic's backlog of JSON records by key, in tumbling windows with a watermark, with a
checkpoint every five seconds. The topic has twelve partitions, and all data has the default number of replicas. The
result is checked.

A node that has used its share of processor time is stopped by a signal until it has earned more, which needs no
privileges. It can save up 5 ms, so time in which it waits is lost to it, as it would be on a slow machine of its own.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator

sys.path[:0] = [str(Path(__file__).parent.parent / folder) for folder in ("tests/lib", "tests/kafka")]
from cluster import DEFAULT_OPTIONS, PATIENT, Cluster  # noqa: E402
from kafka_client import Connection  # noqa: E402
from streams import await_rest, bids, expected_sum, sql  # noqa: E402

PARTITIONS, SAVED_SECONDS, TICK_SECONDS = 12, 0.005, 0.002
VIEW = """CREATE MATERIALIZED VIEW totals WITH (continuous, checkpoint_interval = '5 s', watermark = '5 minutes') AS
          SELECT window_start, k, count(*) AS events, sum(v) AS total
          FROM read_topic('events') AS e (k int, v int, t timestamp), tumble(t, '1 minute')
          GROUP BY window_start, k WITH NO DATA"""


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # Linux's id of a process's clock


@contextmanager
def capped(pids: list[int], share: float) -> Iterator[None]:
    done = threading.Event()

    def enforce() -> None:
        used, credit = {pid: cpu_seconds(pid) for pid in pids}, dict.fromkeys(pids, 0.0)
        stopped: set[int] = set()
        before = time.monotonic()
        while not done.wait(TICK_SECONDS):
            now = time.monotonic()
            for pid in pids:
                total = cpu_seconds(pid)
                credit[pid] = min(credit[pid] + (now - before) * share - (total - used[pid]), SAVED_SECONDS)
                used[pid] = total
                if (credit[pid] < 0) != (pid in stopped):
                    os.kill(pid, signal.SIGSTOP if credit[pid] < 0 else signal.SIGCONT)
                    stopped ^= {pid}
            before = now

    thread = threading.Thread(target=enforce)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def load(cluster: Cluster, count: int, keys: int) -> None:
    Connection(cluster.port).create("events", PARTITIONS)
    command = ["kcat", "-b", cluster.nodes[0].address, "-P", "-t", "events", "-K|", "-Xenable.idempotence=true"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as kcat:
        assert kcat.stdin is not None
        kcat.stdin.writelines(f'{k}|{{"k": {k}, "v": {v}, "t": "{t}"}}\n' for k, _, v, t in bids(count, keys))
    assert kcat.returncode == 0
    sql(cluster.nodes[0], "CREATE MATERIALIZED VIEW first_job WITH (continuous) AS SELECT 1")
    sql(cluster.nodes[0], "DROP MATERIALIZED VIEW first_job")


def measure(cluster: Cluster, count: int, cap: float) -> tuple[float, list[float]]:
    """Returns the seconds that it took, and each node's processor time."""
    node, pids = cluster.nodes[0], [node.process.pid for node in cluster.nodes if node.process]
    await_rest(cluster)
    with capped(pids, cap):
        began, before = time.monotonic(), [cpu_seconds(pid) for pid in pids]
        sql(node, VIEW)
        while int(sql(node, "SELECT input_rows FROM cairn.continuous_views")[0]) < count:
            time.sleep(0.25)
        taken = time.monotonic() - began, [cpu_seconds(pid) - used for pid, used in zip(pids, before)]
    found = tuple(map(int, sql(node, "SELECT sum(events), sum(total) FROM totals")))
    assert found == (count, expected_sum("window", count, 1))
    return taken


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn")
    parser.add_argument("--events", type=int, default=8_000_000)
    parser.add_argument("--keys", type=int, default=1000)
    parser.add_argument("--nodes", default="1,2,3,4")
    parser.add_argument("--cap", type=float, default=0.25, help="of a core")
    arguments = parser.parse_args()
    first = None
    for nodes in map(int, arguments.nodes.split(",")):
        with Cluster(arguments.cairn, nodes, [*DEFAULT_OPTIONS, *PATIENT]) as cluster:
            load(cluster, arguments.events, arguments.keys)
            seconds, cpu = measure(cluster, arguments.events, arguments.cap)
        first = first or seconds
        print(f"{nodes} nodes  {arguments.events / seconds:10,.0f} events/s  {first / seconds:.2f} times  "
              f"cores: {' '.join(f'{used / seconds:.2f}' for used in cpu)}", flush=True)


if __name__ == "__main__":
    main()
