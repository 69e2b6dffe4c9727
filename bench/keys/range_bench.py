"""RANGE over the same rows in 1, 16 and 128 partitions, beside RocksDB's own iterator over the same files.

One node holds keys of 18 bytes with values of 100. modules/scan_bench.c does the reading.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-targets: scan_bench
from figures import Pair, Sample, Work
from rounds import Run, System, arguments
from servers import cairn, output, program_beside_cairn

PARTITIONS = (1, 16, 128)
ITERATOR = "RocksDB's iterator"
# Partitions stay as they are made. The iterator has 32 MiB of cache for its one table, and the node as much for each.
SETTINGS = ("--shards", "1", "--log-level", "warn", "--split-load", "0", "--engine-cache", "96MiB")


def main() -> None:
    options = arguments(__doc__, rounds=7, keys=200_000).parse_args()

    def read(system: System) -> Sample:
        rows, nanoseconds = map(int, output(scan, *ways[system.name]).split())
        return Sample(1e9 * rows / nanoseconds)

    with Run(options) as run, cairn(1, SETTINGS) as ours:
        scan, ways = program_beside_cairn("scan_bench"), {}
        for count in PARTITIONS:
            boundaries = ",".join(f"scan:{options.keys * i // count:013}" for i in range(1, count))
            ours.command("table", "create", f"cut{count}", "--partitioning", "range",
                         *["--split-at", boundaries] * (count > 1))
            output(scan, "fill", "127.0.0.1", ours.port, f"cut{count}", options.keys)
            ways[f"{count} partition{'s' * (count > 1)}"] = ["scan", "127.0.0.1", str(ours.port), f"cut{count}"]
        engine = f"{ours.command('checkpoint').strip()}/engine-0"
        ways["Without the way to a client"] = ["parts", engine]
        pairs = tuple(Pair(name, ITERATOR) for name in ways)
        ways[ITERATOR] = ["raw", engine]
        run.compare(Work(f"Rows of a `RANGE` over {options.keys:,} cached keys", pairs=pairs), list(map(System, ways)),
                    read)


if __name__ == "__main__":
    main()
