#!/usr/bin/python3
"""How fast `cairn load` stores a CSV file, beside pipelined HSET of the same records, and how much memory it takes.

    bench/load.py [--megabytes 1000] [--rounds 1] [CAIRN]

The target is 80 % of the rate of HSET, in under 100 MiB. Each measurement gets a new cluster of three nodes. The HSET
commands are encoded beforehand and sent by `redis-cli --pipe` over several connections to one node.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster  # noqa: E402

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


def time_hset(cairn: str, pipes: list[Path]) -> float:
    with Cluster(cairn, 3, NODE_OPTIONS) as cluster:
        start = time.monotonic()
        command = ["redis-cli", "-p", str(cluster.port), "--pipe", "--pipe-timeout", "0"]
        clients = []
        for path in pipes:
            with path.open("rb") as commands:
                clients.append(subprocess.Popen(command, stdin=commands, stdout=subprocess.DEVNULL))
        if any([client.wait() for client in clients]):
            sys.exit("an HSET failed")
        return time.monotonic() - start


def time_load(cairn: str, csv: Path) -> tuple[float, float]:
    """Seconds, and the peak of resident memory in MiB."""
    with Cluster(cairn, 3, NODE_OPTIONS) as cluster:
        start = time.monotonic()
        loader = subprocess.Popen([cairn, "load", str(csv), "--address", cluster.nodes[0].address],
                                  stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(loader.pid, 0)
        if status != 0:
            sys.exit("the load failed")
        return time.monotonic() - start, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        csv = Path(directory, "records.csv")
        pipes = [Path(directory, f"commands-{number}") for number in range(CONNECTIONS)]
        records = write_files(csv, pipes, arguments.megabytes * 1_000_000)
        rounds = [(time_hset(arguments.cairn, pipes), *time_load(arguments.cairn, csv))
                  for _ in range(arguments.rounds)]
    hset = records / statistics.median(seconds for seconds, _, _ in rounds)
    load = records / statistics.median(seconds for _, seconds, _ in rounds)
    print(f"{records:,} records, {arguments.megabytes} MB")
    print(f"pipelined HSET  {hset:10,.0f} a second")
    print(f"cairn load      {load:10,.0f} a second: {load / hset:.0%} of that (target: 80%)")
    print(f"loader's memory {max(memory for _, _, memory in rounds):10.0f} MiB (target: under 100)")


if __name__ == "__main__":
    main()
