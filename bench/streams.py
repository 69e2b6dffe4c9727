#!/usr/bin/python3
"""Measures a windowed aggregate of a stored backlog in a continuous view and in Flink, with a checkpoint each second.

    bench/streams.py build/cairn [--events 3000000] [--keys 10000] [--nodes 1] [--flink CONDA_ENVIRONMENT]

Both count and sum the same events by key, in ten tumbling windows with a watermark. Cairn reads a stream and writes the
view; Flink reads a CSV file and writes CSV files, with its state on the heap and one task for each core. Start-up is
not counted: Flink's is the time of the same job over ten events, in a process that has run it before. Both results
are checked.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import os
import socket
import subprocess
import sys
import time
from datetime import datetime, timedelta
from pathlib import Path
from typing import Iterator

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import PATIENT, Cluster, Node  # noqa: E402

SECONDS, PIPELINE = 600, 5000
TIMES = [str(datetime(2025, 1, 1) + timedelta(seconds=second)) for second in range(SECONDS)]
VIEW = """CREATE MATERIALIZED VIEW totals WITH (continuous, checkpoint_interval = '1 s', watermark = '5 s') AS
          SELECT window_start, k, count(*) AS events, sum(v) AS total
          FROM read_stream('events') AS e (k int, v int, t timestamp), tumble(t, '1 minute')
          GROUP BY window_start, k WITH NO DATA"""
Event = tuple[int, int, str]


def events(count: int, keys: int) -> Iterator[Event]:
    return ((number * 7919 % keys, number % 100, TIMES[number * SECONDS // count]) for number in range(count))


def expected(count: int) -> tuple[int, int]:
    return count, sum(number % 100 for number in range(count))


def sql(node: Node, text: str) -> list[str]:
    """The fields of the last line, if there is one."""
    command = [str(node.binary), "sql", "--address", node.address, "--csv", text]
    return subprocess.check_output(command, text=True).strip().split("\n")[-1].split(",")


def load(node: Node, backlog: Iterator[Event]) -> None:
    with socket.create_connection((node.host, node.port)) as connection, connection.makefile("rb") as replies:
        while batch := [f"XADD events * k {k} v {v} t '{t}'\r\n" for _, (k, v, t) in zip(range(PIPELINE), backlog)]:
            connection.sendall("".join(batch).encode())
            for _ in batch:
                assert replies.readline().startswith(b"$") and replies.readline()


def cpu_seconds(cluster: Cluster) -> float:
    stats = [Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in cluster.nodes if node.process]
    return sum(int(fields[13]) + int(fields[14]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def run_cairn(cluster: Cluster, count: int, keys: int) -> tuple[float, float]:
    """Returns the seconds that it took, and the nodes' processor time."""
    node = cluster.nodes[0]
    load(node, events(count, keys))
    sql(node, "CREATE MATERIALIZED VIEW first_job WITH (continuous) AS SELECT 1; DROP MATERIALIZED VIEW first_job")
    sql(node, VIEW)
    began, cpu_before = time.monotonic(), cpu_seconds(cluster)
    while int(sql(node, "SELECT input_rows FROM cairn.continuous_views")[0]) < count:
        time.sleep(0.1)
    taken = time.monotonic() - began, cpu_seconds(cluster) - cpu_before
    assert tuple(map(int, sql(node, "SELECT sum(events), sum(total) FROM totals"))) == expected(count)
    return taken


def run_flink(prefix: Path, directory: Path, count: int, keys: int) -> float:
    for name, size in (("few", 10), ("all", count)):
        with (directory / f"{name}.csv").open("w") as file:
            file.writelines(f"{k},{v},{t}\n" for k, v, t in events(size, keys))
    printed = subprocess.check_output([prefix / "bin/python", Path(__file__).with_name("streams_flink.py"), directory],
                                      env=os.environ | {"PATH": f"{prefix}/bin:{os.environ['PATH']}", "PYTHONPATH": ""})
    rows = [line.split(",") for part in (directory / "out-2").glob("part-*") for line in part.read_text().splitlines()]
    assert (sum(int(row[2]) for row in rows), sum(int(row[3]) for row in rows)) == expected(count)
    return float(printed.split()[-1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn")
    parser.add_argument("--events", type=int, default=3_000_000)
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--flink", type=Path, help="a conda environment with apache-flink")
    arguments = parser.parse_args()
    count = arguments.events
    with Cluster(arguments.cairn, arguments.nodes, PATIENT) as cluster:
        seconds, cpu = run_cairn(cluster, count, arguments.keys)
        print(f"Cairn  {count / seconds:12,.0f} events/s  {cpu / count * 1e6:.2f} µs of CPU time each", flush=True)
        for node in cluster.nodes:
            node.kill()
        if arguments.flink:
            flink = run_flink(arguments.flink.resolve(), cluster.directory, count, arguments.keys)
            print(f"Flink  {count / flink:12,.0f} events/s  Cairn has {flink / seconds:.2f} times that")


if __name__ == "__main__":
    main()
