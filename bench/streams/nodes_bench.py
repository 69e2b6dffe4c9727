"""One continuous view on four nodes beside one, each node capped at a quarter of a core.

The view counts and sums a topic's backlog of JSON records by key, in tumbling windows with a watermark, with a
checkpoint every five seconds. The topic has twelve partitions, and all data has the default number of replicas. The
result is checked.

A node that has used its share of processor time is stopped by a signal until it has earned more, which needs no
privileges. It can save up 5 ms, so time in which it waits is lost to it, as it would be on a slow machine of its own.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: kcat python3-kafka
import os
import signal
import subprocess
import threading
import time
from contextlib import ExitStack, contextmanager
from typing import Iterator, Sequence

from bids import await_full_rest, await_input, bids, expected_sum, sql, start_jobs
from cluster import PATIENT
from figures import Pair, Sample, Work
from kafka_client import Connection
from processes import own_cpu_seconds
from rounds import Failed, Run, Stopwatch, arguments
from servers import Cairn, cairn

SETTINGS = ("--shards", "1", "--partitions", "4", *PATIENT)
PARTITIONS, SAVED_SECONDS, TICK_SECONDS = 12, 0.005, 0.002
VIEW = """CREATE MATERIALIZED VIEW totals WITH (continuous, checkpoint_interval = '5 s', watermark = '5 minutes') AS
          SELECT window_start, k, count(*) AS events, sum(v) AS total
          FROM read_topic('events') AS e (k int, v int, t timestamp), tumble(t, '1 minute')
          GROUP BY window_start, k WITH NO DATA"""


@contextmanager
def capped(pids: Sequence[int], share: float) -> Iterator[None]:
    done = threading.Event()

    def enforce() -> None:
        used, credit = {pid: own_cpu_seconds(pid) for pid in pids}, dict.fromkeys(pids, 0.0)
        stopped: set[int] = set()
        before = time.monotonic()
        while not done.wait(TICK_SECONDS):
            now = time.monotonic()
            for pid in pids:
                total = own_cpu_seconds(pid)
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


def load(ours: Cairn, count: int, keys: int) -> None:
    Connection(ours.port).create("events", PARTITIONS)
    command = ["kcat", "-b", ours.cluster.nodes[0].address, "-P", "-t", "events", "-K|",
               "-Xenable.idempotence=true"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as kcat:
        assert kcat.stdin is not None
        kcat.stdin.writelines(f'{k}|{{"k": {k}, "v": {v}, "t": "{t}"}}\n' for k, _, v, t in bids(count, keys))
    assert kcat.returncode == 0
    start_jobs(ours)


def measure(ours: Cairn, count: int, cap: float, wanted: int) -> Sample:
    await_full_rest(ours)
    with capped(ours.pids(), cap), Stopwatch(ours, rests=False) as watch:
        sql(ours, VIEW)
        await_input(ours, "totals", count, 0.25)
    if tuple(map(int, sql(ours, "SELECT sum(events), sum(total) FROM totals"))) != (count, wanted):
        raise Failed(f"the view is wrong on {ours.name}")
    sql(ours, "DROP MATERIALIZED VIEW totals")
    sample = watch.rate(count)
    sample.medians["cores a node"] = watch.cpu_seconds / watch.seconds / len(ours.ports)
    return sample


def main() -> None:
    parser = arguments(__doc__, events=4_000_000, keys=1000)
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 4], help="each beside the first [1 4]")
    parser.add_argument("--cap", type=float, default=0.25, help="of a core [0.25]")
    options = parser.parse_args()
    names = {count: f"{count} node{'s' * (count > 1)}" for count in options.nodes}
    base, *others = names
    pairs = tuple(Pair(names[count], names[base], 0.75 * count / base) for count in others)
    wanted = expected_sum("window", options.events, 1)
    with Run(options) as run, ExitStack() as stack:
        systems = [stack.enter_context(cairn(count, SETTINGS, name)) for count, name in names.items()]
        for system in systems:
            load(system, options.events, options.keys)
        run.compare(Work(f"Events of one view, on nodes of {options.cap} cores", pairs=pairs), systems,
                    lambda system: measure(system, options.events, options.cap, wanted))


if __name__ == "__main__":
    main()
