"""kcat produces and consumes records of 1 KiB on three nodes, beside three synced appends of the same bytes.

The appends go to three files at once, a batch of 1 MiB at a time, which is also the size of kcat's batches. Each round
has a new topic. CPU time is for each record.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: kcat python3-kafka
import base64
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from figures import MIB_PER_SECOND, Sample, Work
from kafka_client import Connection
from rounds import Run, Stopwatch, System, arguments
from servers import cairn, output, scratch


def append(source: Path, target: Path) -> None:
    with source.open("rb") as batches, target.open("wb", buffering=0) as out:
        while batch := batches.read(1 << 20):
            out.write(batch)
            os.fdatasync(out.fileno())
    target.unlink()


def main() -> None:
    options = arguments(__doc__, mib=256, partitions=4).parse_args()
    records = options.mib << 10

    def kcat(*words: object) -> Sample:
        with Stopwatch(ours) as watch:
            output("kcat", "-b", ours.cluster.nodes[0].address, "-t", topic, *words)
        return watch.sample(options.mib / watch.seconds, records)

    def produce(system: System) -> Sample:
        if system is ours:
            return kcat("-P", "-Xenable.idempotence=true", "-l", lines)
        with Stopwatch(system) as watch, ThreadPoolExecutor() as pool:
            list(pool.map(append, [lines] * 3, [lines.with_name(name) for name in "abc"]))
        return Sample(options.mib / watch.seconds)

    with Run(options) as run, cairn(3, ("--shards", "1", "--partitions", "4")) as ours, scratch() as directory:
        lines = directory / "lines"
        with lines.open("wb") as out:
            out.writelines(base64.b64encode(os.urandom(768))[1:] + b"\n" for _ in range(records))
        for number in run.rounds:
            topic = f"bench-{number}"
            Connection(ours.port).create(topic, options.partitions)
            run.take_turns(Work("kcat produces records of 1 KiB", MIB_PER_SECOND, 0.6),
                           [ours, System("three synced appends")], produce)
            run.record(Work("kcat consumes them", MIB_PER_SECOND), ours.name, kcat("-Cq", "-c", records, "-f", ""))


if __name__ == "__main__":
    main()
