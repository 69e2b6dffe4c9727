#!/usr/bin/python3
"""examples/orders, on three nodes with users and TLS. Its sinks get each row of the batch answer once, after a lagging
producer, bad records, kills, a pause, a new price, new queries and a repartitioning. Its state does not grow."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks that each record counts once
import json
import os
import runpy
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import Cluster, Node, wait_until  # noqa: E402
from stream_client import EXAMPLES, Client, notices, progress  # noqa: E402

LAG_MINUTES = 30
LOGIN = ("root", "a long secret")
EXAMPLE = EXAMPLES / "orders"
GOOD_ORDERS = ("read_topic('orders', on_error => 'skip') AS o "
               "(_partition int, _offset bigint, item text, units int, placed timestamp)")
COLUMNS = "window_start, item, orders, cents"
records_of = runpy.run_path(str(EXAMPLE / "orders.py"))["records_of"]


class Producer(threading.Thread):
    """Each partition gets its minutes in order, and the second one lags."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.client, self.minute, self.stops, self.sending = Client(node), 0, False, threading.Lock()

    def send(self, partition: int, minute: int) -> None:
        self.client.sql(f"""SELECT cairn.produce('orders', NULL, record, partition => {partition})
                            FROM json_array_elements_text('{json.dumps(records_of(minute))}') record""")

    def run(self) -> None:
        while not self.stops:
            try:
                with self.sending:
                    self.send(0, self.minute + LAG_MINUTES)
                    self.send(1, self.minute)
                self.client.sql("SELECT pg_sleep(0.02)")
            except psycopg2.Error as error:  # the batch answer counts whatever has arrived
                assert error.pgcode[:2] in ("40", "57"), error
            self.minute += 1

    def wait_for_more(self) -> None:
        wanted = self.minute + 17
        wait_until(lambda: self.minute >= wanted, "more orders have been sent")


def change_between_orders(client: Client, producer: Producer, statement: str) -> str:
    """Returns the condition that an order came after the change."""
    with producer.sending:
        client.expect(progress(f"input_rows = (SELECT count(*) FROM {GOOD_ORDERS})", "takings"), [(True,)])
        ends = client.sql(f"SELECT max(_offset) FROM {GOOD_ORDERS} GROUP BY _partition ORDER BY _partition")
        client.sql(statement)
    producer.wait_for_more()
    return f"_offset > CASE _partition WHEN 0 THEN {ends[0][0]} ELSE {ends[1][0]} END"


def live(cluster: Cluster, client: Client, producer: Producer) -> str:
    """Returns the batch query."""
    def kill(node: Node) -> None:
        node.kill()
        producer.wait_for_more()
        node.start()
        cluster.wait_healthy()

    def replace(call: str) -> None:
        assert "its state and its position" in notices(client, call)

    discount = (EXAMPLE / "discount.sql").read_text()
    producer.wait_for_more()
    has_new_price = change_between_orders(client, producer, "UPDATE prices SET cents = 380 WHERE item = 'tea'")
    has_discount = change_between_orders(client, producer, discount)
    for step in [lambda: kill(cluster.nodes[1]),
                 lambda: client.sql("ALTER MATERIALIZED VIEW takings SET (retention = '1 hour', spread_rows = 20)"),
                 lambda: replace(discount.replace("units > 0", "units > 0 AND cents > 0")),
                 lambda: client.sql("ALTER TABLE prices SET (partitioning = 'hash', partitions = 3)"),
                 lambda: client.sql("ALTER MATERIALIZED VIEW takings SET (paused)"),
                 lambda: kill(cluster.nodes[2]),
                 lambda: client.sql("ALTER MATERIALIZED VIEW takings RESET (paused)"),
                 lambda: replace(discount.replace(" $$)", " HAVING count(*) > 0 $$)")),
                 lambda: client.sql("ALTER TABLE prices RESET (partitioning)")]:
        step()
        producer.wait_for_more()
    assert "accept_loss" in client.refusal("REFRESH MATERIALIZED VIEW takings")
    return f"""SELECT window_start, item, count(*),
                   sum(CASE WHEN {has_discount} THEN units - units / 4 ELSE units END *
                       CASE WHEN item = 'tea' AND NOT {has_new_price} THEN 350 ELSE cents END)
               FROM {GOOD_ORDERS} JOIN prices USING (item), tumble(placed, '5 minutes')
               WHERE units > 0 OR NOT {has_discount} GROUP BY 1, 2"""


def check_results(client: Client, producer: Producer, batch: str) -> None:
    wanted = client.sql(batch)
    for partition in 0, 1:  # these close all earlier windows
        producer.send(partition, (producer.minute + LAG_MINUTES) // 5 * 5 + 11)
    for sink in ("read_topic('takings') AS t (window_start timestamp, item text, orders int, cents int, _weight int)",
                 "read_parquet('/orders/takings')"):
        client.expect(f"SELECT {COLUMNS}, _weight FROM {sink}", [(*row, 1) for row in wanted])
    client.expect("SELECT count(*) <= 3 * 12 FROM takings", [(True,)])
    assert len(wanted) > 3 * 3 * 12 and set(client.sql("TABLE takings")) < set(wanted)
    (bad,), = client.sql("SELECT count(*) FROM read_topic('orders') AS o (_value text) WHERE _value !~ 'placed'")
    assert bad > 0 and client.sql(progress("set_aside_rows, late_rows", "takings")) == [(bad, 0)]


def check_state_is_bounded(client: Client, producer: Producer) -> None:
    """All that stays is the open windows and a few rows of positions, however many orders there have been."""
    client.sql("ALTER MATERIALIZED VIEW takings SET (retention = '1 second')")
    for minute in range(producer.minute + 100, producer.minute + 200):
        producer.send(minute % 2, minute)
    client.expect(progress(f"input_rows = (SELECT count(*) FROM {GOOD_ORDERS}), set_aside_rows", "takings"),
                  [(True, 0)])
    client.expect("SELECT cairn.state_rows('takings') + count(*) <= 20 FROM takings", [(True,)])


def main(certificates: Path) -> None:
    binary = Path(sys.argv[1]).resolve()
    subprocess.run([binary, "cert", "node"], cwd=certificates, check=True, stdout=subprocess.DEVNULL)
    tls = ["--tls", str(certificates / "certs/node")]
    with Cluster(binary, nodes=3, options=tls) as cluster:
        first = cluster.nodes[0]
        subprocess.run([binary, "user", "create", LOGIN[0], "--role", "admin", "--password-stdin", *tls, "--address",
                        first.address], input=LOGIN[1].encode(), check=True, stdout=subprocess.DEVNULL)
        first.login = LOGIN
        client = Client(first)
        assert first.http("PUT", "/orders")[0] == 200
        client.sql("SELECT cairn.create_topic('orders', 2)")
        subprocess.run([binary, "sql", *tls, "--address", first.address, "--user", LOGIN[0]], check=True,
                       input=(EXAMPLE / "takings.sql").read_bytes(), env=os.environ | {"CAIRN_PASSWORD": LOGIN[1]})
        producer = Producer(first)
        producer.start()
        batch = live(cluster, client, producer)
        producer.stops = True
        producer.join()
        check_results(client, producer, batch)
        check_state_is_bounded(client, producer)
        for node in cluster.nodes:
            node.stop()


with tempfile.TemporaryDirectory() as directory:
    main(Path(directory))
