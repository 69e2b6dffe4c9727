"""Writes, reads, failover and memory of three nodes each of Cairn, etcd and Redis.

docs/benchmarks.md says how to read the result, and what is not fair about it. The run takes about 15 minutes, and with
--quick about 5. With --modes it measures instead writes in each mode of replication, and reads at each level of
consistency.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: gcc time redis-server:redis-server redis-tools:redis-cli
# bench-packages: etcd-server:etcd etcd-client:etcdctl golang-go:go golang-etcd-server-dev
import argparse
import json
import os
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass, replace
from typing import Callable, Iterator, NamedTuple, Sequence

import failover
import levels
import single_node
from figures import MIB, MILLISECONDS, PER_SECOND, Pair, Sample, Work
from processes import memory_mib, peak_mib
from rounds import RESULTS, Run, Stopwatch, System, arguments
from servers import Cairn, cairn, generator_command, generator_sample, output, output_and_usage, scratch
from stores import Etcd, Redis, built

VALUE_BYTES = 256
SYSTEMS = ("cairn", "etcd", "redis")
QUICK = {"keys": 200_000, "seconds": 1, "rounds": 3, "kills": 1, "starts": 3}
CAIRN_ANY, ETCD_ANY = "Any node", "etcd, any member"
# With the default limit of its buffer, replicas that fall behind are cut off, and their primary refuses writes.
REDIS_SETTINGS = ("--min-replicas-to-write", "1", "--client-output-buffer-limit", "replica", "2gb", "2gb", "0")
MODES = {
    "raft": "raft", "raft-weak": "raft --consistency weak",
    "sync": "primary:sync", "semi-sync-1": "primary:semi-sync:1", "async": "primary:async",
    "multi-one": "multi --consistency one", "multi-quorum": "multi --consistency quorum",
    "multi-all": "multi --consistency all", "paxos": "multi --conflicts paxos",
    "paxos-fast": "multi --conflicts paxos:fast", "paxos-classic": "multi --conflicts paxos:classic",
}


class Load(NamedTuple):
    row: str  # for --rows
    name: str
    clients: int
    pipeline: int
    read_percent: int
    etcd_target: float | None = None
    redis_target: float | None = None


READS = [Load("read-64", "Read, 64 clients", 64, 1, 100, 4), Load("read-256", "Read, 256 clients", 256, 1, 100, 3.5),
         Load("read-64x16", "Read, 64 clients, pipeline 16", 64, 16, 100, None, 0.5)]
WRITES = [Load("write-1", "Write, 1 client: median time", 1, 1, 0, 1 / 0.55),
          Load("write-64", "Write, 64 clients", 64, 1, 0, 4, 1),
          Load("write-256", "Write, 256 clients", 256, 1, 0, 3, 1),
          Load("write-64x16", "Write, 64 clients, pipeline 16", 64, 16, 0, None, 1),
          Load("mix-64", "Half reads, 64 clients", 64, 1, 50, 5)]


@dataclass
class Column(System):
    """A system, and the way in which clients reach it."""
    words: Sequence[object] = ()  # for `cairn bench`
    endpoints: Callable[[], str] | None = None  # for etcdload, which runs instead


class Comparison:
    def __init__(self, run: Run, options: argparse.Namespace, stack: ExitStack) -> None:
        self.run, self.options, self.directory = run, options, stack.enter_context(scratch())
        self.data = ("--keys", options.keys, "--value-size", VALUE_BYTES)
        self.cairn = self.etcd = self.redis = None
        if "cairn" in options.only:
            # Three nodes share this machine, so each has one shard. In --modes, polling would count as CPU time.
            settings = ["--shards", "1", "--log-level", "warn", *["--idle-poll", "0s"] * options.modes]
            self.cairn = stack.enter_context(cairn(3, settings))
            failover.await_spread(self.cairn, 20)
        if "etcd" in options.only:
            self.etcd = Etcd(stack, ["--quota-backend-bytes", str(8 << 30)])
        if "redis" in options.only:
            self.redis = Redis(stack, "Redis", "redis-server", REDIS_SETTINGS)
        self.systems = [*filter(None, [self.cairn]), *(peer.system for peer in (self.etcd, self.redis) if peer)]
        if versions := [peer.version for peer in (self.etcd, self.redis) if peer]:
            run.note(f"Versions: {', '.join(versions)}.")

    def fill(self) -> None:
        words = ("--fill", *self.data, "--clients", 16)
        if self.cairn:
            output(*generator_command(self.cairn, 1, *words, "--requests", 1, "--route", "map"))
        if self.etcd:
            output(built("etcdload"), "--endpoints", self.etcd.system.addresses, *words)
        if self.redis:
            output(*generator_command(self.redis.system, 1, *words, "--requests", 1, "--wait", 1))

    def record_memory(self, name: str) -> None:
        for system in self.systems:
            middle = sorted(map(memory_mib, system.pids()))[1]
            self.run.record(Work(name, MIB, limit=512, table="nodes"), system.name,
                            Sample(middle, maxima={"peak": peak_mib(system.pids())}))

    def peer_columns(self) -> Iterator[Column]:
        if self.etcd:
            etcd = self.etcd
            yield Column("etcd", (), etcd.system.pids, endpoints=lambda: f"127.0.0.1:{etcd.leader()}")
            yield Column(ETCD_ANY, (), etcd.system.pids, endpoints=lambda: etcd.system.addresses)
        if self.redis:
            yield Column("Redis", [self.redis.primary], self.redis.system.pids, ("--wait", 1))

    def measure(self, column: Column, load: Load, seed: int) -> Sample:
        words = (*self.data, "--read-percent", load.read_percent)
        if column.endpoints:  # 16 requests under way on each of 64 connections are 1,024 clients that share them
            command = [built("etcdload"), "--endpoints", column.endpoints(), *words, "--seconds", self.options.seconds,
                       "--clients", load.clients * load.pipeline,
                       "--connections", 8 if load.pipeline == 1 else load.clients]
        else:
            command = generator_command(column, self.options.seconds, *words, "--clients", load.clients,
                                        "--pipeline", load.pipeline, "--seed", seed, *column.words)
        with Stopwatch(column) as watch:
            report, generator_seconds, _ = output_and_usage(*command)
        sample = generator_sample(watch, json.loads(report))
        sample.medians["generator's cores"] = generator_seconds / watch.seconds
        if load.clients == 1:  # it is the time that counts
            sample.figure, sample.medians["per second"] = sample.medians.pop("p50 ms"), sample.figure
        return sample

    def all_rounds(self, loads: Sequence[Load], columns: Sequence[Column],
                   pairs: Callable[[Load], tuple[Pair, ...]]) -> None:
        for number in self.run.rounds:
            for load in loads:
                if self.options.rows is None or load.row in self.options.rows:
                    work = Work(load.name, MILLISECONDS if load.clients == 1 else PER_SECOND, pairs=pairs(load))
                    self.run.take_turns(work, columns, lambda column: self.measure(column, load, number + 1))

    def requests(self) -> None:
        def pairs(load: Load) -> tuple[Pair, ...]:
            return (Pair("Cairn", "etcd", load.etcd_target), Pair("Cairn", "Redis", load.redis_target),
                    Pair(CAIRN_ANY, ETCD_ANY))

        self.fill()
        self.record_memory("Memory of a filled node")
        if self.etcd:
            # etcd copies its write buffer for reads, and the buffer keeps the largest size that it ever had.
            self.etcd.restart()
        columns = list(self.peer_columns())
        if self.cairn:
            to_leaders = Column("Cairn", self.cairn.ports, self.cairn.pids, ("--route", "leader"))
            columns = [to_leaders, replace(to_leaders, name=CAIRN_ANY, words=()), *columns]
            slots = [count for _, count in failover.leaders(self.cairn)]
            self.run.note(f"Cairn's nodes led {', '.join(slots)} slots.")
        sync_us = output(built("probe"), "fsync", self.directory / "sync", 0.3).strip()
        self.run.note(f"A sync of 4 KiB took {sync_us} µs.")
        self.all_rounds(READS, columns, pairs)
        self.all_rounds(WRITES, columns, pairs)
        self.record_memory("Memory of a node after all rounds")
        failover.compare(self.run, self.options.kills, VALUE_BYTES, self.cairn, self.etcd, self.redis)

    def mode_columns(self, ours: Cairn) -> Iterator[Column]:
        for table, mode in MODES.items():
            ours.command("table", "create", table, "--replication", *mode.split())
            yield Column(f"`{mode}`", ours.ports, ours.pids, ("--table", table))
        ours.cluster.wait_healthy()

    def modes(self) -> None:
        """All systems begin empty. The reads come first, while the nodes have nothing else to do."""
        if self.cairn and (self.options.rows is None or "levels" in self.options.rows):
            levels.compare(self.run, self.cairn, 50 * self.options.rounds, depth=16)
        columns = [*(self.mode_columns(self.cairn) if self.cairn else ()), *self.peer_columns()]
        pairs = tuple(Pair("`raft`", column.name) if not column.name.startswith("`") else Pair(column.name, "`raft`")
                      for column in columns[1:])
        self.all_rounds(WRITES[:2], columns, lambda _: pairs)
        if self.cairn:
            print(output(self.options.cairn, "demo", "distance"))


def listed(known: Sequence[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        for unknown in set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"'{unknown}' is not one of {','.join(known)}")
        return text.split(",")

    return parse


def parse_options() -> argparse.Namespace:
    parser = arguments(__doc__, rounds=4, keys=1_000_000, kills=3, starts=5)
    rows = [*(load.row for load in READS + WRITES), "levels"]
    parser.add_argument("--seconds", type=float, default=3, help="of each turn [3]")
    parser.add_argument("--quick", action="store_true", help="3 rounds of 1 s, 200,000 keys, 1 kill")
    parser.add_argument("--full", action="store_true", help="the default")
    parser.add_argument("--modes", action="store_true")
    parser.add_argument("--port", type=int, help="the first of 40 ports on loopback")
    parser.add_argument("--only", type=listed(SYSTEMS), default=SYSTEMS, metavar="LIST", help=f"of {','.join(SYSTEMS)}")
    parser.add_argument("--rows", type=listed(rows), metavar="LIST", help=f"of {', '.join(rows)}")
    if parser.parse_args().quick:
        parser.set_defaults(**QUICK)
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    if options.port:
        os.environ["CAIRN_TEST_PORTS"] = f"{options.port}-{options.port + 39}"
    RESULTS.mkdir(parents=True, exist_ok=True)
    tempfile.tempdir = str(RESULTS)  # the data is to be on a disk, and /tmp may be in memory
    with Run(options, "modes" * options.modes) as run, ExitStack() as stack:
        if options.modes:
            Comparison(run, options, stack).modes()
        else:
            single_node.compare(run, [name for name in SYSTEMS if name in options.only], options.starts)
            Comparison(run, options, stack).requests()


if __name__ == "__main__":
    main()
