"""One application that gives no hints, on more and more nodes.

Each node has one shard, --percent of a core and --clients connections; the caps need root. Cairn is told nothing. The
load runs under the caps until the partitions have stayed as they are for --quiet-seconds, and then the rounds begin.
The two clusters of a comparison run side by side, unless --by-turns is given.
Every result is checked at the end. --only chooses among these, of which the first four are the default:

  shop       serial ids, a foreign key and four secondary indexes; pages mixed with small transactions
  reads      30 reads for a write
  tenants    keys that begin with a tenant
  inserts    inserts with rising keys
  curve      the shop on 6, 9 and 12 nodes, each beside three; on two cores that needs --percent 8
  keys       GET and SET through Redis's protocol
  documents  updates through MongoDB's protocol
  tpcc       TPC-C, unadvised, on six nodes and on three; each node has 16 clients, of all warehouses
  advised    the same, but the six nodes follow cairn.advise_placement()
  split      the shop's CPU time on three nodes, after its first split and before
  clients    the CPU time of an insert across partitions, with 384 clients and with 24
  shards     inserts on one node with four shards and with one; here each thread is capped

--application measures your own: a folder with a schema.sql, a script of pgbench in NAME.pgbench for each transaction,
and optionally a check.sql. bench/sql/application.py describes them, and bench/sql/growth has examples.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 iproute2:ip python3-pymongo
import argparse
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from statistics import median
from typing import Callable, Iterator, Sequence

import application
import documents
import tpcc_bench as tpcc
from figures import CPU_MICROSECONDS, Pair, Sample, Work
from layout import await_settled, force_ranges, most_partitions, partitions_of
from network import NEEDS, ClusterOnHosts, Host, Network, is_possible
from processes import own_cpu_seconds, threads_cpu_seconds
from rounds import Failed, Run, arguments
from servers import Cairn, cairn, cairn_of, confined, favoured, generate, scratch, threads_confined
from spread_bench import Load

FOLDERS = Path(__file__).with_name("growth")
APPLICATIONS = {"shop": "The shop", "reads": "30 reads for a write", "tenants": "Keys that begin with a tenant",
                "inserts": "Inserts with rising keys"}
TARGET_FOR_EACH_NODE = 0.8  # of what one of the fewest nodes does
TPCC_SIZE, TPCC_CLIENTS = tpcc.Size(warehouses=12, items=10_000, customers=300), 16  # clients on each node
CURVE = (6, 9, 12)
LOADED_SHARE_MAX = 0.6  # of the machine, for nodes; the rest is for their clients
MERGE_SECONDS = 10
ATTEMPTS_MAX = 3  # at the turns of one comparison
KEYS, DOCUMENTS = 30_000, 30_000
COUNTS = {"logged ops": "cairn_proposals_total", "syncs": "cairn_log_batches_total",
          "messages": "cairn_peer_sent_frames_total"}


@dataclass(frozen=True)
class Side:
    """A cluster of a comparison."""
    name: str
    nodes: int
    clients: int  # on all nodes together
    ranges: int = 1  # into which its database is cut by hand
    shards: int = 1
    follows_advice: bool = False  # of cairn.advise_placement()


Preparer = Callable[[Cairn, Side], AbstractContextManager[Load]]


@dataclass(frozen=True)
class Comparison:
    work: Work
    sides: Sequence[Side]
    prepare: Preparer
    settles: bool = True
    by_threads: bool = False  # each thread is capped, and not each node


# ---- the workloads ----

@contextmanager
def from_folder(folder: Path, system: Cairn, side: Side, *words: str) -> Iterator[Load]:
    application.create(system, folder)
    if most_partitions(system) > 1:  # a large load has left its boundaries, whose merges a cap would drag out
        await_settled(system, time.sleep, MERGE_SECONDS)
    force_ranges(system, side.ranges)
    if side.follows_advice:
        with application.clients_of(system, folder, side.clients, *words) as load:
            load(2)
        tpcc.follow_advice(system.port, online=False)
    with application.clients_of(system, folder, side.clients, *words) as load:
        yield load


@contextmanager
def keys(system: Cairn, side: Side) -> Iterator[Load]:
    generate(system, 0.1, "--keys", KEYS, "--fill", "--pipeline", 16)
    yield lambda seconds: replace(generate(system, seconds, "--keys", KEYS, "--clients", side.clients, rests=False),
                                  medians={})


@contextmanager
def updated_documents(system: Cairn, side: Side) -> Iterator[Load]:
    def load(seconds: int) -> Sample:
        samples.append(documents.requests(system, "update", ids, side.clients, seconds, rests=False))
        return samples[-1]

    ids, samples = documents.keys_of("update", DOCUMENTS), list[Sample]()
    documents.fill(system, DOCUMENTS)
    yield load
    if (found := documents.updates(system)) != (answered := sum(sample.operations for sample in samples)):
        raise Failed(f"{system.name} answered {answered:,} updates, and its documents show {found:,}")


@contextmanager
def warehouses(system: Cairn, side: Side) -> Iterator[Load]:
    with scratch() as folder:
        (folder / "schema.sql").write_text(tpcc.SCHEMA + tpcc.population(TPCC_SIZE))
        (folder / "check.sql").write_text("".join(f"SELECT 'condition {number}' FROM {rows} LIMIT 1;\n"
                                                  for number, rows in tpcc.CONDITIONS.items()))
        for script, weight in tpcc.MIX:
            (folder / f"{script.__name__}.pgbench").write_text(f"-- weight {weight}\n{script(TPCC_SIZE)}")
        with from_folder(folder, system, side, *tpcc.REPEATS, "-Dneighbours=1") as load:
            yield load


def comparisons(options: argparse.Namespace) -> dict[str, Comparison]:
    def by_nodes(name: str, prepare: Preparer, table: str = "", nodes: int = options.nodes) -> Comparison:
        few, many = (Side(f"{n} nodes", n, n * options.clients, options.ranges) for n in (3, nodes))
        pair = Pair(many.name, few.name, TARGET_FOR_EACH_NODE * many.nodes / few.nodes)
        return Comparison(Work(name, pairs=(pair,), table=table), (few, many), prepare)

    def cost(name: str, folder: str, target: float, ours: Side, theirs: Side) -> Comparison:
        work = Work(name, CPU_MICROSECONDS, pairs=(Pair(ours.name, theirs.name, target),), table="costs")
        return Comparison(work, (ours, theirs), partial(from_folder, FOLDERS / folder), settles=False)

    clients = 3 * options.clients
    return {
        **{name: by_nodes(title, partial(from_folder, FOLDERS / name), "inserts" if name == "inserts" else "")
           for name, title in APPLICATIONS.items()},
        **{str(folder): by_nodes(folder.resolve().name, partial(from_folder, folder), "applications")
           for folder in options.application},
        **{f"curve {n}": by_nodes(f"The shop on {n} nodes", partial(from_folder, FOLDERS / "shop"), "curve", n)
           for n in CURVE},
        "keys": by_nodes("Redis's GET and SET", keys, "protocols"),
        "documents": by_nodes("Updates of documents", updated_documents, "protocols"),
        "tpcc": Comparison(Work("TPC-C's five transactions", pairs=(Pair("6 nodes", "3 nodes", 1.7),), table="tpcc"),
                           [Side(f"{n} nodes", n, n * TPCC_CLIENTS, options.ranges) for n in (3, 6)], warehouses),
        "advised": Comparison(Work("The same, in a table group", pairs=(Pair("6 nodes", "3 nodes"),), table="tpcc"),
                              [Side(f"{n} nodes", n, n * TPCC_CLIENTS, follows_advice=n > 3) for n in (3, 6)],
                              warehouses),
        "split": cost("The shop on three nodes", "shop", 1 / 1.25,
                      Side("after its first split", 3, clients, ranges=2), Side("before", 3, clients)),
        "clients": cost("An insert across partitions", "inserts", 1 / 1.1,
                        Side("384 clients", 3, 384, ranges=4), Side("24 clients", 3, 24, ranges=4)),
        "shards": Comparison(Work("Inserts on one node", pairs=(Pair("4 shards", "1 shard"),), table="shards"),
                             (Side("4 shards", 1, 4 * options.clients, options.ranges, shards=4),
                              Side("1 shard", 1, options.clients)),
                             partial(from_folder, FOLDERS / "inserts"), by_threads=True),
    }


# ---- measuring ----

def counts_of(system: Cairn) -> dict[str, float]:
    names = [name for name in COUNTS if name != "messages" or len(system.ports) > 1]
    with ThreadPoolExecutor(len(system.ports)) as pool:
        of_nodes = pool.map(lambda node: node.metrics(*(COUNTS[name] for name in names)), system.cluster.nodes)
        return dict(zip(names, map(sum, zip(*of_nodes))))


def turn(system: Cairn, load: Load, comparison: Comparison, options: argparse.Namespace) -> Sample:
    def cpu_times() -> dict[int, float]:
        if comparison.by_threads:
            return threads_cpu_seconds(system.pids()[0])
        return {pid: own_cpu_seconds(pid) for pid in system.pids()}

    counts = counts_of(system) if options.counts else {}
    before, began = cpu_times(), time.monotonic()
    sample = load(options.seconds)
    seconds = time.monotonic() - began
    used = [now - before.get(who, 0) for who, now in cpu_times().items()]
    if options.counts:
        for name, count in counts_of(system).items():
            sample.medians[f"{name} for each"] = (count - counts[name]) / seconds / sample.figure
        sample.medians["busiest, % of its cap"] = 1e4 * max(used) / seconds / options.percent
    if comparison.by_threads:
        sample.medians["all CPU time over the busiest thread's"] = sum(used) / max(used)
    elif comparison.settles:
        sample.medians["busiest node over the median"] = max(used) / median(used)
    sample.medians["partitions"] = most_partitions(system)
    if comparison.work.unit == CPU_MICROSECONDS and sample.cpu_us is not None:
        sample.figure, sample.cpu_us = sample.cpu_us, None
    return sample


@contextmanager
def started(side: Side, hosts: Sequence[Host], options: argparse.Namespace) -> Iterator[Cairn]:
    settings = ("--shards", str(side.shards), "--idle-poll", "0s")  # polling would use up a part of a core
    if hosts:
        with ClusterOnHosts(options.cairn, hosts[:side.nodes], settings) as cluster:
            yield cairn_of(cluster, side.name)
    else:
        with cairn(side.nodes, settings, side.name) as system:
            yield system


def check_room(comparison: Comparison, percent: int) -> None:
    """A node that the machine keeps below its cap does not count as saturated, so its database would be split late."""
    nodes, cores = sum(side.nodes for side in comparison.sides), len(os.sched_getaffinity(0))
    if nodes * percent > round(LOADED_SHARE_MAX * 100 * cores):
        raise Failed(f"{cores} cores are too few for {nodes} nodes and their clients: give a lower --percent")


def settle_and_measure(run: Run, comparison: Comparison, systems: Sequence[Cairn], loads: dict[str, Load],
                       options: argparse.Namespace) -> bool:
    """False: a database was split or merged during the rounds, so it had not settled."""
    def measure(system: Cairn) -> Sample:
        return turn(system, loads[system.name], comparison, options)

    quiet_seconds = options.quiet_seconds if comparison.settles else 0
    with ThreadPoolExecutor(len(systems)) as pool:
        list(pool.map(lambda system: await_settled(system, loads[system.name], quiet_seconds), systems))
    settled = list(map(partitions_of, systems))
    if options.counts:
        for system, partitions in zip(systems, settled):
            print(f"{system.name}: pids", *system.pids(), "and ports", *system.ports, file=sys.stderr)
            print(*partitions, sep="\n", file=sys.stderr, flush=True)
    (run.compare if options.by_turns else run.side_by_side)(comparison.work, systems, measure)
    return quiet_seconds == 0 or list(map(len, settled)) == [len(partitions_of(system)) for system in systems]


def compare(run: Run, comparison: Comparison, hosts: Sequence[Host], options: argparse.Namespace) -> None:
    check_room(comparison, options.percent)
    with ExitStack() as stack:
        systems = [stack.enter_context(started(side, hosts, options)) for side in comparison.sides]
        loads = {side.name: stack.enter_context(comparison.prepare(system, side))
                 for side, system in zip(comparison.sides, systems)}
        for pid in (pid for system in systems for pid in system.pids()):
            stack.enter_context((threads_confined if comparison.by_threads else confined)(pid, options.percent))
        for _ in range(ATTEMPTS_MAX):
            if settle_and_measure(run, comparison, systems, loads, options):
                return
            print("The partitions changed during these rounds, which do not count", file=sys.stderr, flush=True)
            del run.samples[comparison.work]
        raise Failed(f"{comparison.work.name}: the partitions changed during the rounds {ATTEMPTS_MAX} times")


def parse() -> argparse.Namespace:
    parser = arguments(__doc__, rounds=5, seconds=4, percent=10, clients=64, quiet_seconds=30)
    parser.add_argument("--nodes", type=int, default=9, metavar="N", help="which are compared with three [9]")
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME",
                        choices=(*APPLICATIONS, "curve", "keys", "documents", "tpcc", "advised", "split", "clients",
                                 "shards"))
    parser.add_argument("--application", type=Path, nargs="+", default=[], metavar="FOLDER")
    parser.add_argument("--delay-us", type=int, default=0, metavar="N", help="of each packet, as for sql/delay")
    parser.add_argument("--ranges", type=int, default=1, metavar="N", help="first cuts each database into so many")
    parser.add_argument("--counts", action="store_true",
                        help="adds the logged ops, messages and syncs of a transaction, and lists the partitions")
    parser.add_argument("--by-turns", action="store_true", help="each cluster has the machine to itself for its turn")
    parser.add_argument("--once", action="store_true", help="--rounds 1 --quiet-seconds 0 --counts")
    options = parser.parse_args()
    if options.once:
        vars(options).update(rounds=1, quiet_seconds=0, counts=True)
    if options.write and options.ranges > 1:
        parser.error("--write is not for ranges that were cut by hand")
    if options.delay_us and "documents" in options.only:
        parser.error("documents do not run with --delay-us")
    return options


def main() -> None:
    options = parse()
    with Run(options, "delay" * bool(options.delay_us)) as run, ExitStack() as stack:
        if os.geteuid() != 0:
            raise Failed("control groups need root")
        stack.enter_context(favoured())
        names = [*options.only, *map(str, options.application)] or list(APPLICATIONS)
        chosen = [comparison for name in names for known, comparison in comparisons(options).items()
                  if known == name or (name, comparison.work.table) == ("curve", "curve")]
        hosts: Sequence[Host] = ()
        if options.delay_us:
            if not is_possible():
                raise Failed(NEEDS)
            most = max(side.nodes for comparison in chosen for side in comparison.sides)
            network = stack.enter_context(Network(most, options.delay_us))
            hosts = network.hosts
            run.note(f"A round trip took {network.round_trip_ms():.2f} ms.")
        for comparison in chosen:
            run.note(f"Each {'thread' if comparison.by_threads else 'node'} has {options.percent} % of a core.")
            compare(run, comparison, hosts, options)


if __name__ == "__main__":
    main()
