"""The median delay of an event, of a slot's change and of a NOTIFY, at rest, beside the time of their commit.

A client commits through one of three nodes now and then, while a reader waits at another. Both times run from sending
the statement: one to its answer, and one until the reader has the news. A ratio of 0.25 is a delay of four commits.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-kafka python3-psycopg2
import random
import select
import time
from contextlib import closing
from statistics import median
from typing import Any, Generator

import psycopg2
import statements
from figures import MILLISECONDS, Sample, Work
from kafka.protocol.fetch import FetchRequest
from kafka_client import Connection
from psycopg2.extras import LogicalReplicationConnection
from rounds import Failed, Run, arguments
from servers import cairn

Reader = Generator[None, None, None]  # yields in turn: once it waits, and once it has the news


def await_input(connection: Any) -> None:
    if not select.select([connection], [], [], 10)[0]:
        raise Failed("a reader has got nothing for ten seconds")


def consumer(port: int) -> Reader:
    broker = Connection(port)
    offset = broker.offset("news", -1)
    while True:
        fetch = FetchRequest[4](-1, 10_000, 1, 1 << 20, 1, [("news", [(0, offset, 1 << 20)])])
        broker.send(fetch)
        yield
        if not broker.receive(fetch).topics[0][1][0][-1]:
            raise Failed("a fetch came back without the record")
        offset += 1
        yield


def subscriber(port: int) -> Reader:
    with closing(psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn",
                                  connection_factory=LogicalReplicationConnection)) as connection:
        stream = connection.cursor()
        stream.execute("CREATE_REPLICATION_SLOT news TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT")
        stream.start_replication("news", options={"proto_version": "1", "publication_names": "news"})
        while True:
            yield
            while (message := stream.read_message()) is None or not message.payload.startswith(b"C"):
                if message is None:
                    await_input(connection)
            yield


def listener(port: int) -> Reader:
    with closing(statements.connect(port)) as connection:
        statements.run(connection, "LISTEN news")
        while True:
            yield
            while not connection.notifies:
                await_input(connection)
                connection.poll()
            connection.notifies.pop()
            yield


def measure(session: Any, statement: str, reader: Reader, seconds: int) -> tuple[Sample, Sample]:
    """The delay, and the time of the commit."""
    end, delays, commits = time.monotonic() + seconds, [], []
    while time.monotonic() < end:
        next(reader)
        time.sleep(random.uniform(0.05, 0.15))
        began = time.monotonic()
        statements.run(session, statement)
        commits.append(1000 * (time.monotonic() - began))
        next(reader)
        delays.append(1000 * (time.monotonic() - began))
    return Sample(median(delays), maxima={"largest": max(delays)}), Sample(median(commits))


def main() -> None:
    options = arguments(__doc__, seconds=3).parse_args()
    with Run(options) as run, cairn(3) as ours:
        session = statements.connect(ours.port)
        statements.run(session, "CREATE TABLE news (id bigserial PRIMARY KEY); CREATE PUBLICATION news FOR TABLE news")
        Connection(ours.port).create("news")
        for name, statement, read in (("an event", "SELECT cairn.produce('news', 'key', 'value')", consumer),
                                      ("a slot's change", "INSERT INTO news DEFAULT VALUES", subscriber),
                                      ("a NOTIFY", "NOTIFY news", listener)):
            work = Work(f"The median delay of {name}", MILLISECONDS, target=0.25)
            with closing(read(ours.ports[1])) as reader:
                for _ in run.rounds:
                    delay, commit = measure(session, statement, reader, options.seconds)
                    run.record(work, ours.name, delay)
                    run.record(work, "its commit", commit)


if __name__ == "__main__":
    main()
