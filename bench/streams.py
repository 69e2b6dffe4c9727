#!/usr/bin/python3
"""Measures queries in the manner of Nexmark over a stored backlog, in continuous views and in Flink.

    bench/streams.py build/cairn [--events 1000000] [--auctions 10000] [--nodes 1] [--flink CONDA_ENVIRONMENT] [WORK …]

The events are bids. The works are their count and sum for each auction in ten tumbling windows, their join with the
auctions of one category in five, and the three highest of each auction. Both systems checkpoint each second. Cairn
reads streams and writes a view. Flink reads CSV files, with its state in RocksDB and one task for each core; it writes
CSV files, but discards the highest bids, as files take no updates. Start-up is not counted: Flink's is the time of the
same job over ten events, in a process that has run it before. The stored results are checked.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import heapq
import os
import socket
import subprocess
import sys
import time
from collections import defaultdict
from datetime import datetime, timedelta
from itertools import islice
from pathlib import Path
from typing import Iterator

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import PATIENT, Cluster, Node  # noqa: E402

SECONDS, PIPELINE, CATEGORIES = 600, 5000, 5
TIMES = [str(datetime(2025, 1, 1) + timedelta(seconds=second)) for second in range(SECONDS)]
SOURCES = """
    CREATE VIEW bids AS SELECT * FROM read_stream('bids') AS b (auction int, bidder int, price int, t timestamp);
    CREATE VIEW auctions AS SELECT * FROM read_stream('auctions') AS a (id int, seller int, category int)"""
# The last column of each is summed for the check.
WORKS = {
    "window": "SELECT window_start, auction, count(*), sum(price) AS price FROM bids, tumble(t, '1 minute') "
              "GROUP BY window_start, auction",
    "join": "SELECT auction, bidder, seller, price FROM auctions JOIN bids ON auction = id WHERE category = 0",
    "top": "SELECT auction, bidder, price FROM (SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC) "
           "AS place FROM bids) AS ranked WHERE place <= 3",
}


def bids(count: int, auction_count: int) -> Iterator[tuple[int, int, int, str]]:
    return ((number * 7919 % auction_count, number, number * number % 99991, TIMES[number * SECONDS // count])
            for number in range(count))


def auctions(count: int) -> Iterator[tuple[int, int, int]]:
    return ((number, number % 1000, number % CATEGORIES) for number in range(count))


def expected_sum(work: str, count: int, auction_count: int) -> int:
    prices = defaultdict(list)
    for auction, _, price, _ in bids(count, auction_count):
        if work != "join" or auction % CATEGORIES == 0:
            prices[auction].append(price)
    return sum(sum(heapq.nlargest(3, each) if work == "top" else each) for each in prices.values())


def sql(node: Node, text: str) -> list[str]:
    """The fields of the last line, if there is one."""
    command = [str(node.binary), "sql", "--address", node.address, "--csv", text]
    return subprocess.check_output(command, text=True).strip().split("\n")[-1].split(",")


def load(node: Node, commands: Iterator[str]) -> None:
    with socket.create_connection((node.host, node.port)) as connection, connection.makefile("rb") as replies:
        while batch := list(islice(commands, PIPELINE)):
            connection.sendall("".join(batch).encode())
            for _ in batch:
                assert replies.readline().startswith(b"$") and replies.readline()


def cpu_seconds(cluster: Cluster) -> float:
    stats = [Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in cluster.nodes if node.process]
    return sum(int(fields[13]) + int(fields[14]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def await_rest(cluster: Cluster) -> None:
    """Until earlier work's flushes, splits and moves have ended."""
    for _ in range(60):
        before = cpu_seconds(cluster)
        time.sleep(2)
        if cpu_seconds(cluster) - before < 0.06 * len(cluster.nodes):
            return


def prepare_cairn(node: Node, count: int, auction_count: int) -> None:
    load(node, ("XADD bids * auction %d bidder %d price %d t '%s'\r\n" % bid for bid in bids(count, auction_count)))
    load(node, ("XADD auctions * id %d seller %d category %d\r\n" % auction for auction in auctions(auction_count)))
    sql(node, SOURCES)
    sql(node, "CREATE MATERIALIZED VIEW first_job WITH (continuous) AS SELECT 1; DROP MATERIALIZED VIEW first_job")


def run_cairn(cluster: Cluster, work: str, input_rows: int, wanted: int) -> tuple[float, float]:
    """Returns the seconds that it took, and the nodes' processor time."""
    node = cluster.nodes[0]
    await_rest(cluster)
    options = "continuous, checkpoint_interval = '1 s'" + (", watermark = '5 s'" if work == "window" else "")
    sql(node, f'CREATE MATERIALIZED VIEW "{work}" WITH ({options}) AS {WORKS[work]} WITH NO DATA')
    began, cpu_before = time.monotonic(), cpu_seconds(cluster)
    while int(sql(node, f"SELECT input_rows FROM cairn.continuous_views WHERE name = '{work}'")[0]) < input_rows:
        time.sleep(0.1)
    taken = time.monotonic() - began, cpu_seconds(cluster) - cpu_before
    assert int(sql(node, f'SELECT sum(price) FROM "{work}"')[0]) == wanted
    sql(node, f'DROP MATERIALIZED VIEW "{work}"')
    return taken


def prepare_flink(directory: Path, count: int, auction_count: int) -> None:
    for name, rows in {"few-bids": bids(10, 10), "few-auctions": auctions(10), "all-bids": bids(count, auction_count),
                       "all-auctions": auctions(auction_count)}.items():
        with (directory / f"{name}.csv").open("w") as file:
            file.writelines(",".join(map(str, row)) + "\n" for row in rows)


def run_flink(prefix: Path, directory: Path, work: str, wanted: int) -> float:
    command = [str(prefix / "bin/python"), str(Path(__file__).with_name("streams_flink.py")), str(directory), work]
    printed = subprocess.check_output(
        command, env=os.environ | {"PATH": f"{prefix}/bin:{os.environ['PATH']}", "PYTHONPATH": ""})
    lines = (line for part in (directory / f"{work}-2").glob("part-*") for line in part.read_text().splitlines())
    assert work == "top" or sum(int(line.split(",")[-1]) for line in lines) == wanted
    return float(printed.split()[-1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn")
    parser.add_argument("works", nargs="*", default=list(WORKS), help=", ".join(WORKS))
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--auctions", type=int, default=10_000)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--flink", type=Path, help="a conda environment with apache-flink")
    arguments = parser.parse_intermixed_args()
    count, auction_count = arguments.events, arguments.auctions
    wanted = {work: expected_sum(work, count, auction_count) for work in arguments.works}
    seconds = {}
    with Cluster(arguments.cairn, arguments.nodes, PATIENT) as cluster:
        prepare_cairn(cluster.nodes[0], count, auction_count)
        for work in arguments.works:
            seconds[work], cpu = run_cairn(cluster, work, count + auction_count * (work == "join"), wanted[work])
            print(f"{work:6}  Cairn  {count / seconds[work]:12,.0f} events/s  "
                  f"{cpu / count * 1e6:.2f} µs of CPU time each", flush=True)
        for node in cluster.nodes:
            node.kill()
        if not arguments.flink:
            return
        prepare_flink(cluster.directory, count, auction_count)
        for work in arguments.works:
            flink = run_flink(arguments.flink.resolve(), cluster.directory, work, wanted[work])
            print(f"{work:6}  Flink  {count / flink:12,.0f} events/s  Cairn has {flink / seconds[work]:.2f} times that",
                  flush=True)


if __name__ == "__main__":
    main()
