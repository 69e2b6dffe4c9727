#!/usr/bin/python3
"""Times each query of tests/queries/shapes.py on three Cairn nodes and on PostgreSQL. Fails if one takes over 10 times
PostgreSQL's time.

    bench/cliffs.py [--orders 200000] [--tables 1000] [--runs 21] [--only TEXT] [CAIRN]

A time is the median of one client's runs, with an unnamed statement for each, as most drivers send it. Cairn has its
default settings. The client asks each node in turn, and the slowest node counts.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import statistics
import sys
import time
from pathlib import Path
from typing import Any

TESTS = Path(__file__).resolve().parent.parent / "tests"
sys.path[:0] = [str(TESTS / "lib"), str(TESTS / "queries")]
from cluster import Cluster  # noqa: E402
from postgres import Postgres  # noqa: E402
from shapes import CATALOG_SHAPES, SHAPES, Shape, connect, many_tables, schema  # noqa: E402

RATIO_MAX = 10


def median_ms(connection: Any, shape: Shape, runs: int) -> float:
    times = []
    for _ in range(runs):
        began = time.perf_counter()
        result = connection.pgconn.exec_params(shape.sql.encode(), shape.parameters)
        times.append(1000 * (time.perf_counter() - began))
        if result.error_message:
            sys.exit(f"{shape.name}: {result.error_message.decode()}")
    return statistics.median(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    parser.add_argument("--orders", type=int, default=200000)
    parser.add_argument("--tables", type=int, default=1000, help="among which the catalog queries look for one")
    parser.add_argument("--runs", type=int, default=21)
    parser.add_argument("--only", default="", help="the shapes whose names contain this")
    options = parser.parse_args()
    slow = []
    with Postgres(["shared_buffers=512MB"]) as oracle, Cluster(options.cairn, 3, [], aged=False) as cluster:
        postgres, nodes = connect(oracle.port), [connect(node.port) for node in cluster.nodes]
        for sql in many_tables(options.tables) + schema(options.orders):
            postgres.execute(sql)
            nodes[0].execute(sql)
        postgres.execute("VACUUM")  # for its index-only scans
        print("| query | PostgreSQL, ms | Cairn, ms | ratio |\n| --- | --- | --- | --- |")
        for shape in (shape for shape in SHAPES + CATALOG_SHAPES if options.only in shape.name):
            theirs = median_ms(postgres, shape, options.runs)
            ours = max(median_ms(node, shape, options.runs) for node in nodes)
            print(f"| {shape.name} | {theirs:.2f} | {ours:.2f} | {ours / theirs:.1f} |", flush=True)
            slow += [shape.name] * (ours > RATIO_MAX * theirs)
    sys.exit(f"over {RATIO_MAX} times PostgreSQL's time: {'; '.join(slow)}" if slow else 0)


if __name__ == "__main__":
    main()
