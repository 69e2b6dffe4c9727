"""`cairn load` of a CSV file, beside pipelined HSET of the same records; and the loader's memory.

Each turn gets a new cluster of three nodes. The HSET commands are encoded beforehand and sent by `redis-cli --pipe`
over several connections to one node. The loader is to stay under 100 MiB.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: redis-tools:redis-cli time
import random
import subprocess
from contextlib import ExitStack
from pathlib import Path

from figures import Sample, Work
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, output_and_usage, scratch

COLUMNS = [b"id", b"name", b"email", b"city", b"amount", b"created", b"note"]
CONNECTIONS = 8
NODE_OPTIONS = ("--shards", "1")


def write_files(csv: Path, pipes: list[Path], size: int) -> int:
    """Writes the same records as CSV and as HSET commands, and returns their number."""
    rng = random.Random(1)
    records = 0
    with ExitStack() as files:
        table = files.enter_context(csv.open("wb"))
        commands = [files.enter_context(path.open("wb")) for path in pipes]
        size -= table.write(b",".join(COLUMNS) + b"\n")
        while size > 0:
            name = rng.randbytes(6).hex().encode()
            values = [b"%d" % records, name, name + b"@example.org", b"city %d" % rng.randrange(1000),
                      b"%.2f" % rng.uniform(0, 1000), b"2026-01-%02d" % rng.randint(1, 28),
                      rng.randbytes(rng.randint(40, 120)).hex().encode()]
            size -= table.write(b",".join(values) + b"\n")
            words = [b"HSET", values[0], *(word for pair in zip(COLUMNS, values) for word in pair)]
            commands[records % len(commands)].write(
                b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
            records += 1
    return records


def hset(pipes: list[Path], records: int) -> Sample:
    with cairn(3, NODE_OPTIONS) as ours, Stopwatch(ours) as watch:
        command = ["redis-cli", "-p", str(ours.port), "--pipe", "--pipe-timeout", "0"]
        clients = []
        for path in pipes:
            with path.open("rb") as commands:
                clients.append(subprocess.Popen(command, stdin=commands, stdout=subprocess.DEVNULL))
        if any([client.wait() for client in clients]):
            raise Failed("an HSET failed")
    return watch.rate(records)


def load(csv: Path, records: int) -> Sample:
    with cairn(3, NODE_OPTIONS) as ours, Stopwatch(ours) as watch:
        *_, peak_mib = output_and_usage(ours.cluster.binary, "load", csv, "--key", "id",
                                        "--address", ours.cluster.nodes[0].address)
    sample = watch.rate(records)
    sample.maxima["the loader's MiB"] = peak_mib
    return sample


def main() -> None:
    options = arguments(__doc__, megabytes=1000).parse_args()
    with Run(options) as run, scratch() as directory:
        csv, pipes = directory / "records.csv", [directory / f"commands-{number}" for number in range(CONNECTIONS)]
        records = write_files(csv, pipes, options.megabytes * 1_000_000)
        run.compare(Work(f"Records of {options.megabytes:,} MB", target=0.8), [System("Cairn"), System("`HSET`")],
                    lambda system: load(csv, records) if system.name == "Cairn" else hset(pipes, records))


if __name__ == "__main__":
    main()
