"""GET among more keys than the caches hold, beside GET of cached keys.

64 clients ask three nodes of one shard, each with 240 MiB of caches. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
from figures import Work
from rounds import Run, arguments
from servers import cairn, generate

READS = ("--clients", 64, "--route", "map", "--read-percent", 100)


def main() -> None:
    options = arguments(__doc__, seconds=3, keys=10_000_000).parse_args()
    keys = {"Cairn": options.keys, "cached keys": min(10_000, options.keys)}
    with Run(options) as run, cairn(3, ["--shards", "1", "--split-load", "0"]) as ours:
        generate(ours, 1, *READS, "--keys", options.keys, "--fill")
        for node in ours.cluster.nodes:  # only now the caches become small: filling with them takes far longer
            node.stop()
            node.options += ["--rows-memory", "208MiB", "--engine-cache", "32MiB"]
            node.start()
            node.wait_ready()
            ours.cluster.wait_healthy()
        run.compare(Work(f"`GET` among {options.keys:,} keys", target=0.5), list(map(ours.named, keys)),
                    lambda system: generate(system, options.seconds, *READS, "--keys", keys[system.name]))


if __name__ == "__main__":
    main()
