"""A windowed aggregate, two joins and a top-N over a stored backlog, in continuous views, beside Flink.

The events are bids. The works are their count and sum for each auction in ten tumbling windows, their join with the
auctions of one category in five, and the three highest of each auction. In the lookup join the auctions are a table,
which Flink holds in memory (CsvLookup.java). Both systems take an exactly-once checkpoint each second. Cairn
reads streams and writes a view. Flink reads CSV files, with its state in RocksDB and one task for each core; it writes
CSV files, but discards the highest bids, as files take no updates. Start-up is not counted: Flink's is the time of the
same job over ten events, in a process that has run it before. The stored results are checked.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: default-jdk-headless:javac
import argparse
import os
import shutil
import socket
from itertools import islice
from pathlib import Path
from typing import Iterator

from bids import auctions, await_full_rest, await_input, bids, expected_sum, sql, start_jobs
from cluster import PATIENT, Node
from figures import Sample, Work
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import Cairn, cairn, conda_programs, output, scratch

PIPELINE = 5000
NAMES = {"window": "Events of a windowed aggregate", "join": "Events of a join",
         "lookup": "Events of a lookup join", "top": "Events of a top-N"}
OPTIONS = {"window": ", watermark = '5 s'", "lookup": ", lookup = lots"}
SOURCES = """
    CREATE VIEW bids AS SELECT * FROM read_stream('bids') AS b (auction int, bidder int, price int, t timestamp);
    CREATE VIEW auctions AS SELECT * FROM read_stream('auctions') AS a (id int, seller int, category int);
    CREATE TABLE lots (id int PRIMARY KEY, seller int, category int); INSERT INTO lots SELECT * FROM auctions"""
# The last column of each is summed for the check.
WORKS = {
    "window": "SELECT window_start, auction, count(*), sum(price) AS price FROM bids, tumble(t, '1 minute') "
              "GROUP BY window_start, auction",
    "join": "SELECT auction, bidder, seller, price FROM auctions JOIN bids ON auction = id WHERE category = 0",
    "lookup": "SELECT auction, bidder, seller, price FROM bids JOIN lots ON auction = id WHERE category = 0",
    "top": "SELECT auction, bidder, price FROM (SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC) "
           "AS place FROM bids) AS ranked WHERE place <= 3",
}


def load(node: Node, commands: Iterator[str]) -> None:
    with socket.create_connection((node.host, node.port)) as connection, connection.makefile("rb") as replies:
        while batch := list(islice(commands, PIPELINE)):
            connection.sendall("".join(batch).encode())
            for _ in batch:
                assert replies.readline().startswith(b"$") and replies.readline()


def prepare_cairn(ours: Cairn, count: int, auction_count: int) -> None:
    node = ours.cluster.nodes[0]
    load(node, ("XADD bids * auction %d bidder %d price %d t '%s'\r\n" % bid for bid in bids(count, auction_count)))
    load(node, ("XADD auctions * id %d seller %d category %d\r\n" % auction for auction in auctions(auction_count)))
    sql(ours, SOURCES)
    start_jobs(ours)


def run_cairn(ours: Cairn, work: str, options: argparse.Namespace, wanted: int) -> Sample:
    await_full_rest(ours)
    settings = "continuous, checkpoint_interval = '1 s'" + OPTIONS.get(work, "")
    sql(ours, f'CREATE MATERIALIZED VIEW "{work}" WITH ({settings}) AS {WORKS[work]} WITH NO DATA')
    with Stopwatch(ours) as watch:
        await_input(ours, work, options.events + options.auctions * (work == "join"), 0.1)
    if int(sql(ours, f'SELECT sum(price) FROM "{work}"')[0]) != wanted:
        raise Failed(f"Cairn's result of {work} is wrong")
    sql(ours, f'DROP MATERIALIZED VIEW "{work}"')
    return watch.rate(options.events)


def build_lookup_connector(programs: Path, directory: Path) -> None:
    classes, libraries = directory / "classes", next(programs.parent.glob("lib/python*/site-packages/pyflink/lib"))
    output("javac", "-proc:none", "-cp", f"{libraries}/*", "-d", classes, Path(__file__).with_name("CsvLookup.java"))
    (classes / "META-INF/services").mkdir(parents=True)
    (classes / "META-INF/services/org.apache.flink.table.factories.Factory").write_text("CsvLookup\n")
    Path(shutil.make_archive(str(classes), "zip", classes)).rename(directory / "lookup.jar")


def prepare_flink(directory: Path, count: int, auction_count: int) -> None:
    for name, rows in {"few-bids": bids(10, 10), "few-auctions": auctions(10), "all-bids": bids(count, auction_count),
                       "all-auctions": auctions(auction_count)}.items():
        with (directory / f"{name}.csv").open("w") as file:
            file.writelines(",".join(map(str, row)) + "\n" for row in rows)


def run_flink(programs: Path, directory: Path, work: str, events: int, wanted: int) -> Sample:
    """It has no CPU time, as that of its start-up can't be told apart."""
    printed = output(programs / "python", Path(__file__).with_name("flink_job.py"), directory, work,
                     env=os.environ | {"PATH": f"{programs}:{os.environ['PATH']}", "PYTHONPATH": ""})
    lines = (line for part in (directory / f"{work}-2").glob("part-*") for line in part.read_text().splitlines())
    if work != "top" and sum(int(line.split(",")[-1]) for line in lines) != wanted:
        raise Failed(f"Flink's result of {work} is wrong")
    for results in directory.glob(f"{work}-*"):
        shutil.rmtree(results)
    return Sample(events / float(printed.split()[-1]))


def main() -> None:
    parser = arguments(__doc__, events=1_000_000, auctions=10_000, nodes=1)
    parser.add_argument("--only", nargs="+", choices=list(WORKS), default=list(WORKS))
    parser.add_argument("--flink", type=Path, help="a conda environment with apache-flink; by default one is made")
    parser.add_argument("--alone", action="store_true", help="leaves Flink out")
    options = parser.parse_args()

    def measure(system: System) -> Sample:
        if system is ours:
            return run_cairn(ours, work, options, wanted)
        return run_flink(programs, directory, work, options.events, wanted)

    with Run(options, "alone" * options.alone) as run, cairn(options.nodes, PATIENT) as ours, scratch() as directory:
        systems: list[System] = [ours]
        if not options.alone:
            programs = options.flink.resolve() / "bin" if options.flink else conda_programs("flink", "apache-flink=2.1")
            prepare_flink(directory, options.events, options.auctions)
            build_lookup_connector(programs, directory)
            systems.append(System("Flink"))
        prepare_cairn(ours, options.events, options.auctions)
        for work in options.only:
            wanted = expected_sum(work, options.events, options.auctions)
            run.compare(Work(NAMES[work], target=1), systems, measure)


if __name__ == "__main__":
    main()
