"""Six nodes beside three: many databases under pgbench's tpcb-like, and TPC-C in one database.

Nodes on one machine take CPU time from one another, so each gets --percent of a core and no more, by control groups,
which needs root. Choose it so that six times as much fits into this machine, beside pgbench. The clients of each
database or warehouse connect to one node, and are dealt evenly to the nodes. Cairn is told nothing of that: before
the nodes are capped, the same load runs for --warm-up seconds, in which leaders and replicas go to their clients.

TPC-C first runs for a moment as it was loaded, and then the statements of cairn.advise_placement() are run, unless
--unadvised is given. Its consistency conditions are checked at the end. --shrink is as for sql/tpcc.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import argparse
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Callable, Iterator

import tpcc_bench as tpcc
from cluster import wait_until
from databases import pgbench_totals, sql
from figures import PER_MINUTE, Pair, Sample, Work
from postgres import BIN
from processes import own_cpu_seconds
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import Cairn, cairn, confined, output, scratch

SETTINGS = ("--shards", "1", "--idle-poll", "0s")  # as for a part of one core; polling would use it up

Load = Callable[[int], Sample]  # runs for so many seconds


def is_at_rest(system: Cairn) -> bool:
    before = sum(map(own_cpu_seconds, system.pids()))
    time.sleep(2)
    return sum(map(own_cpu_seconds, system.pids())) < before + 0.2 and system.is_balanced()


def capped(system: Cairn, load: Load, options: argparse.Namespace) -> Sample:
    load(options.warm_up)
    wait_until(lambda: is_at_rest(system), "the moves, and the compactions after them, have ended")
    with ExitStack() as stack:
        for pid in system.pids():
            stack.enter_context(confined(pid, options.percent))
        load(options.seconds // 4)
        before = list(map(own_cpu_seconds, system.pids()))
        sample = load(options.seconds)
        used = [(own_cpu_seconds(pid) - was) / options.seconds for pid, was in zip(system.pids(), before)]
    sample.medians = {"idlest node, % of the busiest": 100 * min(used) / max(used)}
    return sample


@contextmanager
def many_databases(system: System, options: argparse.Namespace) -> Iterator[Load]:
    def pgbench_each(*words: object) -> list[str]:
        def run(number: int) -> str:
            port = system.ports[number % len(system.ports)]
            return output(BIN / "pgbench", "-h", "127.0.0.1", "-p", port, "-U", "cairn", *words, f"db{number}")

        with ThreadPoolExecutor(options.databases) as pool:
            return list(pool.map(run, range(options.databases)))

    def load(seconds: int) -> Sample:
        with Stopwatch(system, rests=False) as watch:
            totals = list(map(pgbench_totals, pgbench_each("-n", "-M", "prepared", "-c", options.clients, "-T", seconds)))
        return watch.sample(sum(rate for rate, _ in totals), sum(count for _, count in totals))

    for number in range(options.databases):
        sql(system.port, f"CREATE DATABASE db{number}")
    pgbench_each("-i", "-s", options.scale)
    yield load


@contextmanager
def warehouses(system: System, options: argparse.Namespace) -> Iterator[Load]:
    size = tpcc.size_of(options)

    def run(scripts: Path, seconds: int) -> Sample:
        neighbours = 1 if options.scattered else options.clients
        clients = tpcc.Clients(options.clients * size.warehouses, seconds, neighbours, rests=False)
        return tpcc.new_orders(system, size, scripts, clients)

    with scratch() as scripts:
        sql(system.port, tpcc.SCHEMA + tpcc.population(size))
        if not options.unadvised:
            run(scripts, 2)
            tpcc.follow_advice(system.port, online=False)
        yield lambda seconds: run(scripts, seconds)
        tpcc.check(system.port, "after the turn")


def main() -> None:
    parser = arguments(__doc__, rounds=1, seconds=20, warm_up=35, databases=12, warehouses=12, clients=4, scale=2,
                       shrink=10, percent=15)
    parser.add_argument("--nodes", type=int, nargs="+", default=[6, 3], help="the last is compared with the others")
    parser.add_argument("--only", choices=("databases", "tpcc"))
    parser.add_argument("--unadvised", action="store_true")
    parser.add_argument("--scattered", action="store_true", help="the clients of a warehouse use different nodes")
    options = parser.parse_args()
    nodes = {f"{count} nodes": count for count in options.nodes}
    *others, base = nodes

    def pairs(target: float) -> tuple[Pair, ...]:
        return tuple(Pair(name, base, target if nodes[name] == 2 * nodes[base] else None) for name in others)

    works = {"databases": (Work(f"{options.databases} databases", pairs=pairs(1.7)), many_databases),
             "tpcc": (Work(f"New orders, {options.warehouses} warehouses", PER_MINUTE, pairs=pairs(1.5)), warehouses)}
    variant = ", ".join(["unadvised"] * options.unadvised + ["scattered"] * options.scattered)
    with Run(options, variant) as run:
        if os.geteuid() != 0:
            raise Failed("control groups need root")
        run.note(f"Each node has {options.percent} % of a core.")
        for name in [options.only] if options.only else works:
            work, prepare = works[name]
            for each in run.turns(list(nodes)):
                with cairn(nodes[each], SETTINGS) as ours, prepare(ours, options) as load:
                    run.record(work, each, capped(ours, load, options))


if __name__ == "__main__":
    main()
