#!/usr/bin/python3
"""Measures kcat producing and consuming records of 1 KiB on three nodes, beside three synced appends of the same bytes.

    bench/topics.py build/cairn [--mib 256] [--partitions 4]

The appends go to three files at once, a batch of 1 MiB at a time, which is also the size of kcat's batches.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import base64
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path[:0] = [str(Path(__file__).parent.parent / folder) for folder in ("tests/lib", "tests/kafka")]
from cluster import Cluster  # noqa: E402
from kafka_client import Connection  # noqa: E402


def append(source: Path, target: Path) -> None:
    with source.open("rb") as batches, target.open("wb", buffering=0) as out:
        while batch := batches.read(1 << 20):
            out.write(batch)
            os.fdatasync(out.fileno())
    target.unlink()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cairn")
    parser.add_argument("--mib", type=int, default=256)
    parser.add_argument("--partitions", type=int, default=4)
    arguments = parser.parse_args()
    with Cluster(arguments.cairn, nodes=3) as cluster, ThreadPoolExecutor() as pool:
        lines = cluster.directory / "lines"
        with lines.open("wb") as out:
            out.writelines(base64.b64encode(os.urandom(768))[1:] + b"\n" for _ in range(arguments.mib << 10))
        Connection(cluster.port).create("bench", arguments.partitions)
        kcat = ["kcat", "-b", cluster.nodes[0].address, "-t", "bench"]
        works = {
            "three appends": lambda: list(pool.map(append, [lines] * 3, [lines.with_name(name) for name in "abc"])),
            "produce": lambda: subprocess.run([*kcat, "-P", "-Xenable.idempotence=true", "-l", lines], check=True),
            "consume": lambda: subprocess.run([*kcat, "-Cq", "-c", str(arguments.mib << 10), "-f", ""], check=True),
        }
        for name, work in works.items():
            began = time.monotonic()
            work()
            print(f"{name}: {arguments.mib / (time.monotonic() - began):.1f} MiB/s", flush=True)


main()
