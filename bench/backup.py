#!/usr/bin/python3
"""Backups beside plain reads, restores beside loads and uploads, and the console with many partitions.

    bench/backup.py CAIRN [rows] [files] [console] [--megabytes N] [--file-megabytes N] [--partitions N]

A backup should read at half the rate of a plain scan, and a restore be as fast as a load. Clusters have three nodes.
The console's row needs Chromium, and `npm ci` in tests/browser.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "lib"))
from cluster import PATIENT, Cluster  # noqa: E402

OPTIONS = ("--shards", "1", *PATIENT)
UNLIMITED = ("--rate", "0", "--quiet")


def seconds(*command: object) -> float:
    began = time.monotonic()
    subprocess.run([str(word) for word in command], check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


def cairn(cluster: Cluster, *words: object) -> float:
    return seconds(cluster.binary, *words, "--address", cluster.nodes[0].address)


def compare(name: str, took: float, other: str, other_took: float, amount: float, unit: str, target: float) -> None:
    print(f"{name:22} {amount / took:12,.0f} {unit}/s   {other:17} {amount / other_took:12,.0f} {unit}/s   "
          f"{other_took / took:5.2f} of it (target: {target})", flush=True)


def time_restore(binary: str, place: Path) -> float:
    with Cluster(binary, 3, OPTIONS) as cluster:
        return cairn(cluster, "backup", "restore", "--from", place, *UNLIMITED)


def write_csv(path: Path, size: int) -> int:
    rng = random.Random(1)
    rows = 0
    with path.open("w") as out:
        size -= out.write("id,name,city,amount,note\n")
        while size > 0:
            size -= out.write(f"{rows},n{rng.randbytes(6).hex()},city {rng.randrange(1000)},{rng.uniform(0, 1000):.2f},"
                              f"n{rng.randbytes(rng.randint(40, 120)).hex()}\n")
            rows += 1
    return rows


def measure_rows(arguments: argparse.Namespace, directory: Path) -> None:
    rows = write_csv(directory / "rows.csv", arguments.megabytes * 1_000_000)
    kinds: dict[str, list[str]] = {"SQL rows": ["--sql", "items"], "hashes": []}
    for kind, options in kinds.items():
        place = directory / kind
        with Cluster(arguments.cairn, 3, OPTIONS) as cluster:
            load = cairn(cluster, "load", directory / "rows.csv", *options)
            backup = cairn(cluster, "backup", "create", "--to", place, *UNLIMITED)
            if options:
                scan = seconds("psql", "-X", "-h", "127.0.0.1", "-p", cluster.port, "cairn", "-c",
                               "COPY items TO STDOUT")
                compare(f"backup of {kind}", backup, "COPY TO STDOUT", scan, rows, "rows", 0.5)
            else:
                scan = seconds("redis-cli", "-p", cluster.port, "--scan")
                compare(f"backup of {kind}", backup, "SCAN, keys only", scan, rows, "rows", 0.5)
        compare(f"restore of {kind}", time_restore(arguments.cairn, place), "cairn load", load, rows, "rows", 1)


def measure_files(arguments: argparse.Namespace, directory: Path) -> None:
    source, place, megabytes = directory / "source", directory / "backups", arguments.file_megabytes
    source.mkdir()
    for number in range(10):
        (source / str(number)).write_bytes(random.Random(number).randbytes(megabytes * 100_000))
    with Cluster(arguments.cairn, 3, OPTIONS) as cluster:
        cairn(cluster, "bucket", "create", "files")
        upload = cairn(cluster, "fs", "cp", "--recursive", "--quiet", source, "cairn:/files/all")
        download = cairn(cluster, "fs", "cp", "--recursive", "--quiet", "cairn:/files/all", directory / "copy")
        download += seconds("sync", *(path for path in (directory / "copy").rglob("*") if path.is_file()))
        backup = cairn(cluster, "backup", "create", "--to", place, *UNLIMITED)
        compare("backup of files", backup, "download and sync", download, megabytes, "MB", 0.5)
    compare("restore of files", time_restore(arguments.cairn, place), "upload", upload, megabytes, "MB", 1)


def measure_console(arguments: argparse.Namespace, directory: Path) -> None:
    with Cluster(arguments.cairn, 1, [*OPTIONS, "--partitions", str(arguments.partitions)]) as cluster:
        report = subprocess.run(["node", ROOT / "bench" / "console.mjs", cluster.nodes[0].address], check=True,
                                stdout=subprocess.PIPE, text=True).stdout
    first, following, longest = map(float, report.split())
    print(f"console, {arguments.partitions:,} partitions on one node: first page {first:.0f} ms, next page "
          f"{following:.0f} ms, longest pause {longest:.0f} ms (under 50 counts as 0)", flush=True)


def main() -> None:
    parts = {"rows": measure_rows, "files": measure_files, "console": measure_console}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn")
    parser.add_argument("parts", nargs="*", help="rows, files or console; the default is all")
    parser.add_argument("--megabytes", type=int, default=60, help="of CSV")
    parser.add_argument("--file-megabytes", type=int, default=400)
    parser.add_argument("--partitions", type=int, default=10000)
    arguments = parser.parse_args()
    for name in arguments.parts or parts:
        with tempfile.TemporaryDirectory() as directory:
            parts[name](arguments, Path(directory))


if __name__ == "__main__":
    main()
