"""Many databases under pgbench's tpcb-like, on six nodes beside three.

Nodes on one machine take CPU time from one another, so each gets --percent of a core and no more, by control groups,
which needs root. Choose it so that six times as much fits into this machine, beside pgbench. The clients of each
database connect to one node, and the databases are dealt evenly to the nodes. Cairn is told nothing of that: a turn
begins after --warm-up seconds of the same load, in which leaders and replicas go to their clients.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import argparse
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from databases import pgbench_totals, sql
from figures import Pair, Sample, Work
from postgres import BIN
from processes import own_cpu_seconds
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, confined, output

SETTINGS = ("--shards", "1", "--idle-poll", "0s")  # as for a part of one core; polling would use it up
NODES = {"6 nodes": 6, "3 nodes": 3}


def pgbench_each(system: System, options: argparse.Namespace, *words: object) -> list[str]:
    def run(number: int) -> str:
        port = system.ports[number % len(system.ports)]
        return output(BIN / "pgbench", "-h", "127.0.0.1", "-p", port, "-U", "cairn", *words, f"db{number}")

    with ThreadPoolExecutor(options.databases) as pool:
        return list(pool.map(run, range(options.databases)))


def measure(nodes: int, options: argparse.Namespace) -> Sample:
    load = ("-n", "-M", "prepared", "-c", options.clients, "-T")
    with cairn(nodes, SETTINGS) as ours, ExitStack() as stack:
        for number in range(options.databases):
            sql(ours.port, f"CREATE DATABASE db{number}")
        pgbench_each(ours, options, "-i", "-s", options.scale)
        for pid in ours.pids():
            stack.enter_context(confined(pid, options.percent))
        pgbench_each(ours, options, *load, options.warm_up)
        before = list(map(own_cpu_seconds, ours.pids()))
        with Stopwatch(ours, rests=False) as watch:
            totals = list(map(pgbench_totals, pgbench_each(ours, options, *load, options.seconds)))
        used = [(own_cpu_seconds(pid) - was) / watch.seconds for pid, was in zip(ours.pids(), before)]
    sample = watch.sample(sum(rate for rate, _ in totals), sum(count for _, count in totals))
    sample.medians = {"busiest node, % of its share": 100 * 100 * max(used) / options.percent,
                      "idlest node, % of its share": 100 * 100 * min(used) / options.percent}
    return sample


def main() -> None:
    options = arguments(__doc__, seconds=20, warm_up=150, databases=12, clients=4, scale=2, percent=15).parse_args()
    work = Work(f"{options.databases} databases, on nodes of {options.percent} % of a core",
                pairs=(Pair("6 nodes", "3 nodes", 1.7),))
    with Run(options) as run:
        if os.geteuid() != 0:
            raise Failed("control groups need root")
        run.compare(work, list(map(System, NODES)), lambda each: measure(NODES[each.name], options))


if __name__ == "__main__":
    main()
