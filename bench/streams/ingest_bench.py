"""The entries that one stream of a round-robin table takes on two to five partitions, beside one.

Nodes on one machine take CPU time from one another, so more partitions could not take more. Hence each of five data
nodes gets --percent of a core and no more, by control groups, which needs root. Clients connect to two further nodes,
gateways, which are drained and have no bound: reading a command and forwarding it costs about as much as storing the
entry, and does not depend on the partitions. The CPU time is that of the data nodes.

Choose --percent, 10 or more, so that 15 times as much fits into this machine. A row counts only if its busiest data
node has used nearly all of its share: otherwise the machine, or a gateway, was the bound.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: redis-tools:redis-cli
import argparse
import json
import os
import re
import time
from contextlib import ExitStack

from cluster import wait_until
from figures import Pair, Sample, Work
from processes import own_cpu_seconds
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import Cairn, cairn, confined, generator_command, generator_sample, output

DATA_NODES, GATEWAYS = 5, 2
SETTINGS = ("--shards", "1", "--partitions", "5", "--split-load", "0", "--idle-poll", "0s")  # polling uses up a share
PARTITIONS = {f"{count} partition{'s' * (count > 1)}": count for count in range(1, DATA_NODES + 1)}


def await_balance(ours: Cairn) -> None:
    def is_balanced() -> bool:
        time.sleep(1)  # each question takes CPU time that the nodes need
        return ours.is_balanced()

    wait_until(is_balanced, "the cluster has come to rest")


def entries_by_partition(port: int, partitions: int) -> list[int]:
    """An entry's id names its place, and each partition has equally many places (dealt_places)."""
    counts, start, places = [0] * partitions, "-", -(-16 // partitions)
    while True:
        page = output("redis-cli", "-p", port, text=f"TABLE USE log\nXRANGE s000000000000 {start} + COUNT 10000\n")
        if not (ids := re.findall(r"^(\d+-(\d+))$", page, re.MULTILINE)):
            return counts
        for _, sequence in ids:
            counts[int(sequence) % 2048 // places] += 1
        start = f"({ids[-1][0]}"


def measure(ours: Cairn, partitions: int, options: argparse.Namespace) -> Sample:
    pids = ours.pids()
    data, gateways = (System("data", (), lambda: pids[:DATA_NODES]),
                      System("gateways", ours.ports[DATA_NODES:], lambda: pids[DATA_NODES:]))
    ours.command("table", "create", "log", "--partitioning", "round-robin", "--partitions", partitions,
                 "--replicas", options.replicas)
    await_balance(ours)
    before = list(map(own_cpu_seconds, data.pids()))
    with Stopwatch(gateways, rests=False) as forwarding, Stopwatch(data, rests=False) as watch:
        report = json.loads(output(*generator_command(
            gateways, options.seconds, "--table", "log", "--streams", "--prefix", "s", "--keys", 1,
            "--read-percent", 0, "--clients", 10, "--pipeline", 1024)))
    busiest = max(own_cpu_seconds(pid) - used for pid, used in zip(data.pids(), before)) / watch.seconds
    sample, added = generator_sample(watch, report), report["all"]["count"]
    counts = entries_by_partition(gateways.port, partitions)
    if sum(counts) != added:
        raise Failed(f"{added} entries were added, and {sum(counts)} are there")
    ours.command("table", "drop", "log", "--yes", "--force")
    sample.medians = {"busiest node, % of its share": 100 * 100 * busiest / options.percent,
                      "gateways' CPU µs": forwarding.cost(added).figure,
                      "% off an even spread": 100 * max(abs(count * partitions / added - 1) for count in counts)}
    return sample


def main() -> None:
    options = arguments(__doc__, seconds=5, percent=10, replicas=1).parse_args()
    base, *others = PARTITIONS
    work = Work(f"Entries, on nodes of {options.percent} % of a core", pairs=tuple(Pair(name, base) for name in others))
    with Run(options) as run, ExitStack() as stack:
        if os.geteuid() != 0:
            raise Failed("control groups need root")
        ours = stack.enter_context(cairn(DATA_NODES + GATEWAYS, SETTINGS))
        for node_id in range(DATA_NODES + 1, DATA_NODES + GATEWAYS + 1):  # ids are given in the order of joining
            ours.command("node", "drain", node_id)
        await_balance(ours)
        for pid in ours.pids()[:DATA_NODES]:
            stack.enter_context(confined(pid, options.percent))
        run.compare(work, list(map(System, PARTITIONS)), lambda each: measure(ours, PARTITIONS[each.name], options))


if __name__ == "__main__":
    main()
