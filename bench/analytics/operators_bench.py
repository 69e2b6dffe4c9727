"""A filter and sum of rows without segments, beside RocksDB's iterator; and a sort that spills.

Each has one node with one shard, so that Cairn and the iterator both use one core. The iterator's turn is the best of
several passes, and so Cairn's is the best of nine.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2
# bench-targets: scan_bench
from cluster import wait_until
from engines import CairnEngine
from figures import SECONDS, Sample, Unit, Work
from processes import peak_mib
from rounds import Run, Stopwatch, System, arguments
from servers import cairn, output, program_beside_cairn


def scan(run: Run, count: int) -> None:
    def measure(system: System) -> Sample:
        if system is ours:
            return Sample(count / min(ours.run("SELECT sum(amount) FROM sale WHERE kind < 5")[0] for _ in range(9)))
        rows, nanoseconds = map(int, output(iterator, "raw", f"{copy}/engine-0").split())
        return Sample(1e9 * rows / nanoseconds)

    iterator = program_beside_cairn("scan_bench")
    with cairn(1, ("--shards", "1", "--split-load", "0")) as system:
        ours = CairnEngine(system.cluster)
        ours.run("SET cairn.cache_tables = never")
        ours.run("CREATE TABLE sale (id bigint PRIMARY KEY, kind int, amount int, note text)")
        ours.run("INSERT INTO sale SELECT g, g % 10, g % 997, repeat(md5(g::text), 3) "
                 f"FROM generate_series(1, {count}) g")
        command = (system.cluster.binary, "checkpoint", "--address", system.addresses)
        copy = wait_until(lambda: output(*command, may_fail=True).strip(),
                          "a checkpoint is made, which is refused during a split")
        run.compare(Work(f"Filter and sum of {count:,} rows without segments", Unit(" rows/s", True), 0.6),
                    [ours, System("RocksDB's iterator")], measure)


def sort(run: Run) -> None:
    with cairn(1, ("--shards", "1", "--query-memory", "64MiB")) as system:
        ours = CairnEngine(system.cluster)
        ours.run("SELECT 1")
        before = peak_mib(ours.pids())
        with Stopwatch(ours) as watch:
            ours.run("SELECT count(t) FROM (SELECT rpad(md5(g::text), 256, 'x') AS t "
                     "FROM generate_series(1, 1 << 20) g ORDER BY 1) sorted")
        sample = watch.duration(1 << 20)
        sample.maxima["the node's growth, MiB"] = peak_mib(ours.pids()) - before
        run.record(Work("Sort of 256 MiB with `--query-memory 64MiB`", SECONDS), ours.name, sample)


def main() -> None:
    options = arguments(__doc__, rows=200_000).parse_args()
    with Run(options) as run:
        scan(run, options.rows)
        for _ in run.rounds:
            sort(run)


if __name__ == "__main__":
    main()
