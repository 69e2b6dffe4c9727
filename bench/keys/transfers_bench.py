"""Transfers between two accounts, in one partition and across two, beside etcd's transactions.

A transfer is MULTI, DECRBY, INCRBY, EXEC, sent by 64 clients to any of three nodes of one shard. etcd gets one
compare-and-put transaction on two keys, at its leader. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: etcd-server:etcd etcd-client:etcdctl golang-go:go golang-etcd-server-dev
import json
from contextlib import ExitStack

from figures import Pair, Sample, Work
from rounds import Run, Stopwatch, System, arguments
from servers import cairn, generator_sample, output
from stores import Etcd, built

# The tag a lies in the second partition, and b in the first.
TAGS = {"One partition": "a,a", "Two partitions": "a,b"}
PAIRS = (Pair("One partition", "etcd", 4), Pair("Two partitions", "etcd", 1.5))


def main() -> None:
    options = arguments(__doc__, seconds=3).parse_args()

    def transfer(system: System) -> Sample:
        if system.name in TAGS:
            with Stopwatch(system) as watch:
                rate = float(output(generator, "-addresses", system.addresses, "-tags", TAGS[system.name],
                                    "-seconds", options.seconds))
            return watch.sample(rate, rate * options.seconds)
        leader = f"127.0.0.1:{etcd.leader()}"
        with Stopwatch(system) as watch:
            report = output(etcdload, "-endpoints", leader, "-transfer", "-keys", 100_000, "-value-size", 8,
                            "-seconds", options.seconds)
        sample = generator_sample(watch, json.loads(report))
        return Sample(sample.figure, sample.cpu_us, operations=sample.operations)

    with Run(options) as run, ExitStack() as stack:
        etcdload, generator = built("etcdload"), built("transfers")
        ours = stack.enter_context(cairn(3, ["--shards", "1", "--partitions", "2", "--split-load", "0"]))
        etcd = Etcd(stack)
        run.note(f"Version: {etcd.version}.")
        run.compare(Work("Transfers", pairs=PAIRS), [*map(ours.named, TAGS), etcd.system], transfer)


if __name__ == "__main__":
    main()
