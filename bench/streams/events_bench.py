"""An INSERT that also produces a record in its transaction, beside a plain INSERT; and how soon the record is read.

pgbench's clients insert orders through one of three nodes. The events go to one topic, which has one partition and
then eight. For the delay, a further client inserts an order now and then, at rest and under that load, while a
consumer fetches from another node. It runs from sending the INSERT to the answer of the fetch that has its record.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-kafka python3-psycopg2
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import Any

import pgbench
import statements
from figures import MILLISECONDS, Sample, Work
from kafka.protocol.fetch import FetchRequest
from kafka_client import Connection
from rounds import Failed, Run, Stopwatch, arguments
from servers import Cairn, cairn, output

TABLE = "CREATE TABLE orders (id bigserial PRIMARY KEY, customer int, total numeric)"
INSERT = "INSERT INTO orders (customer, total) VALUES (7, 19.99)"


def with_event(topic: str) -> str:
    return f"{INSERT} RETURNING cairn.produce('{topic}', id, json_build_object('customer', customer, 'total', total))"


def load(system: Cairn, statement: str, clients: int, seconds: int) -> tuple[float, int]:
    """The rate and the number of transactions."""
    report = output(*pgbench.command("pgbench", system.cluster.nodes[0], "-n", "-M", "prepared", "-f", "-",
                                     "-c", str(clients), "-T", str(seconds)), text=statement)
    found = re.search(r"processed: (\d+).*failed transactions: 0 .*tps = ([\d.]+)", report, re.S)
    if found is None:
        raise Failed(report)
    return float(found[2]), int(found[1])


def compare_rates(run: Run, ours: Cairn, options: Any, partitions: int) -> None:
    topic, broker, produced = f"orders-{partitions}", Connection(ours.port), []
    broker.create(topic, partitions)

    def measure(system: Cairn) -> Sample:
        with Stopwatch(system) as watch:
            rate, count = load(system, with_event(topic) if system is ours else INSERT, options.clients,
                               options.seconds)
        produced.append(count if system is ours else 0)
        return watch.sample(rate, count)

    name = f"Inserts with an event, {options.clients} clients, {partitions} partition{'s' * (partitions > 1)}"
    run.compare(Work(name, target=0.5), [ours, ours.named("plain inserts")], measure)
    if sum(broker.offset(topic, -1, partition) for partition in range(partitions)) != sum(produced):
        raise Failed("the topic does not have one record for each order")


def delay(system: Cairn, seconds: int) -> Sample:
    consumer, session = Connection(system.ports[1]), statements.connect(system.port)
    offset, end, delays = consumer.offset("probes", -1), time.monotonic() + seconds, []
    while time.monotonic() < end:
        fetch = FetchRequest[4](-1, 10_000, 1, 1 << 20, 0, [("probes", [(0, offset, 1 << 20)])])
        consumer.send(fetch)
        time.sleep(random.uniform(0.05, 0.15))
        began = time.monotonic()
        statements.run(session, with_event("probes"))
        if not consumer.receive(fetch).topics[0][1][0][-1]:
            raise Failed("a fetch came back without the record")
        delays.append(1000 * (time.monotonic() - began))
        offset += 1
    return Sample(median(delays), maxima={"largest": max(delays)})


def main() -> None:
    options = arguments(__doc__, seconds=3, clients=64).parse_args()
    with Run(options) as run, cairn(3) as ours, ThreadPoolExecutor() as pool:
        statements.run(statements.connect(ours.port), TABLE)
        Connection(ours.port).create("probes")
        load(ours, with_event("probes"), options.clients, options.seconds)  # leaders move to the clients' node
        for partitions in 1, 8:
            compare_rates(run, ours, options, partitions)
        for _ in run.rounds:
            run.record(Work("The median delay of an event, at rest", MILLISECONDS, limit=50), ours.name,
                       delay(ours, options.seconds))
            others = pool.submit(load, ours, with_event("orders-8"), options.clients, options.seconds)
            run.record(Work("The median delay of an event, at full load", MILLISECONDS, limit=50), ours.name,
                       delay(ours, options.seconds))
            others.result()


if __name__ == "__main__":
    main()
