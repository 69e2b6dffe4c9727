#!/usr/bin/python3
"""sysbench's OLTP scripts, unchanged: three Cairn nodes beside PostgreSQL with two standbys, of which one confirms.

    bench/oltp.py [--tables 4] [--rows 100000] [--seconds 30] [--threads 16 256] [--only SCRIPT …] [CAIRN]

Cairn has its default settings, and its threads are spread over the nodes, with one sysbench for each.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import re
import subprocess
import sys
from pathlib import Path
from typing import Sequence

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster  # noqa: E402
from sql import replicated_postgres  # noqa: E402

SCRIPTS = ("oltp_read_only", "oltp_read_write", "oltp_insert")


def start(port: int, options: argparse.Namespace, *arguments: str) -> subprocess.Popen[str]:
    command = ["sysbench", "--db-driver=pgsql", "--pgsql-host=127.0.0.1", f"--pgsql-port={port}", "--pgsql-user=cairn",
               "--pgsql-db=cairn", f"--tables={options.tables}", f"--table-size={options.rows}", *arguments]
    return subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def report_of(sysbench: subprocess.Popen[str]) -> str:
    report = sysbench.communicate()[0]
    if sysbench.returncode != 0:
        sys.exit(f"sysbench failed:\n{report}")
    return report


def transaction_rate(ports: Sequence[int], script: str, threads: int, options: argparse.Namespace) -> float:
    shares = [(threads + i) // len(ports) for i in range(len(ports))]
    # By default the seed is the time, so the processes would all choose the same rows.
    running = [start(port, options, f"--threads={share}", f"--time={options.seconds}", f"--rand-seed={port + threads}",
                     script, "run") for port, share in zip(ports, shares) if share != 0]
    return sum(float(re.findall(r"transactions: +\d+ +\(([\d.]+) per sec", report_of(each))[0]) for each in running)


def measure(ports: Sequence[int], options: argparse.Namespace) -> dict[str, float]:
    report_of(start(ports[0], options, "oltp_read_write", "prepare"))
    return {f"{script}, {threads} threads": transaction_rate(ports, script, threads, options)
            for script in options.only for threads in options.threads}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("tables", 4), ("rows", 100_000), ("seconds", 30)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--threads", type=int, nargs="+", default=[16, 256])
    parser.add_argument("--only", nargs="+", choices=SCRIPTS, default=SCRIPTS, metavar="SCRIPT")
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    options = parser.parse_args()

    with Cluster(options.cairn, 3, ()) as cluster:
        ours = measure([node.port for node in cluster.nodes], options)
    with replicated_postgres() as primary:
        theirs = measure([primary.port], options)

    print("| Transactions/s | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
    for work, rate in ours.items():
        print(f"| {work} | {rate:,.0f} | {theirs[work]:,.0f} | {rate / theirs[work]:.2f} |")


if __name__ == "__main__":
    main()
