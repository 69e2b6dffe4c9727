"""Overwrites in a table that keeps 15 s of history, beside overwrites in one that keeps none.

64 clients write 10,000 keys of one partition on three nodes. The table with history is written for --history-seconds
in all, so that its sweeps fall into the rounds. A turn of the other lasts --seconds.
"""
# SPDX-License-Identifier: Apache-2.0
from figures import Sample, Work
from rounds import Run, System, arguments
from servers import cairn, generate


def main() -> None:
    options = arguments(__doc__, rounds=10, seconds=3, history_seconds=300).parse_args()
    turns = {"Cairn": ("kept", options.history_seconds / options.rounds), "without": ("default", options.seconds)}

    def overwrite(system: System) -> Sample:
        table, seconds = turns[system.name]
        sample = generate(system, seconds, "--clients", 64, "--table", table, "--keys", 10_000, "--read-percent", 0)
        if table == "kept":
            sample.maxima["a node's table files, MiB"] = ours.cluster.nodes[0].disk_mib("*.sst")
        return sample

    with Run(options) as run, cairn(3, ["--shards", "1", "--partitions", "1", "--split-load", "0"]) as ours:
        ours.command("table", "create", "kept", "--partitions", 1, "--retention", "15s")
        ours.cluster.wait_healthy()
        run.compare(Work("Overwrites with 15 s of history", target=0.7), list(map(ours.named, turns)), overwrite)


if __name__ == "__main__":
    main()
