#!/usr/bin/python3
"""A pipeline from a topic, through a join and windows, to a topic and to files equals the batch answer after a lagging
producer, bad records, kills, a pause, new queries and a repartitioning, all while orders keep coming."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks that each record counts once
import sys
import threading
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import Cluster, Node, wait_until  # noqa: E402
from stream_client import OPTIONS, Client, progress  # noqa: E402

LAG_MINUTES = 30
QUERY = """SELECT window_start, item, count(*) AS orders, sum({amount}) AS total
           FROM read_topic('orders'{skip}) AS o (item int, parts int, at timestamp) JOIN {prices} USING (item),
                tumble(at, '5 minutes') {where} GROUP BY 1, 2"""
COLUMNS = "window_start, item, orders, total"


class Producer(threading.Thread):
    """Each partition gets its minutes in order. Every seventh has a record that is no JSON, and one with no parts."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.client, self.minute, self.stops = Client(node), 0, False

    def send(self, partition: int, minute: int) -> None:
        self.client.sql(f"""
            SELECT cairn.produce('orders', NULL, CASE WHEN item = 9 THEN 'no json' ELSE json_build_object(
                       'item', item % 5, 'parts', 8 - item,
                       'at', timestamp '2020-01-01' + {minute} * interval '1 minute'
                   )::text END, partition => {partition})
            FROM generate_series(0, {9 if minute % 7 == 0 else 7}) item""")

    def run(self) -> None:
        while not self.stops:
            try:
                self.send(0, self.minute + LAG_MINUTES)
                self.send(1, self.minute)
                self.client.sql("SELECT pg_sleep(0.02)")
            except psycopg2.Error as error:  # the batch answer counts whatever has arrived
                assert error.pgcode[:2] in ("40", "57"), error
            self.minute += 1

    def wait_for_more(self) -> None:
        wanted = self.minute + 15
        wait_until(lambda: self.minute >= wanted, "more orders have been sent")


def replace(client: Client, amount: str, prices: str) -> None:
    query = QUERY.format(amount=amount, prices=prices, skip="", where="")
    client.sql(f"CALL cairn.replace_view('takings', $${query}$$)")


def live(cluster: Cluster, client: Client, producer: Producer) -> None:
    def kill(node: Node) -> None:
        node.kill()
        producer.wait_for_more()
        node.start()
        cluster.wait_healthy()

    job = client.job_of("takings")
    wait_until(lambda: client.job(job)["error"], "a bad record has stopped the view")
    for step in [lambda: client.sql("ALTER MATERIALIZED VIEW takings SET (on_error = 'skip')"),
                 lambda: kill(cluster.nodes[1]),
                 lambda: replace(client, "price * 2 / parts", "new_prices"),
                 lambda: client.sql("ALTER MATERIALIZED VIEW takings SET (paused)"),
                 lambda: client.sql("ALTER TABLE new_prices SET (partitioning = 'hash', partitions = 3)"),
                 lambda: kill(cluster.nodes[2]),
                 lambda: client.sql("ALTER MATERIALIZED VIEW takings RESET (paused)"),
                 lambda: replace(client, "price * 3 / parts", "new_prices"),
                 lambda: client.sql("ALTER TABLE new_prices RESET (partitioning)"),
                 lambda: client.sql("CALL cairn.refresh_view('takings')")]:
        step()
        producer.wait_for_more()
        assert client.sql(progress("late_rows", "takings")) == [(0,)]


def main() -> None:
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        client = Client(cluster.nodes[0])
        assert client.node.http("PUT", "/lake")[0] == 200
        client.sql("SELECT cairn.create_topic('orders', 2)")
        for table, factor in ("prices", 10), ("new_prices", 11):
            client.sql(f"""CREATE TABLE {table} (item int PRIMARY KEY, price int);
                           INSERT INTO {table} SELECT i, (i + 1) * {factor} FROM generate_series(0, 4) i""")
        client.sql(f"""CREATE MATERIALIZED VIEW takings WITH (continuous, checkpoint_interval = '100 ms',
                           spread_rows = 60, watermark = '1 minute', idle_timeout = '1 hour', on_lost_input = 'fail',
                           topic = 'takings', files = '/lake/takings', files_interval = '1 s') AS
                       {QUERY.format(amount="price / parts", prices="prices", skip="", where="")}""")
        producer = Producer(client.node)
        producer.start()
        live(cluster, client, producer)
        producer.stops = True
        producer.join()
        wanted = client.sql(QUERY.format(amount="price * 3 / parts", prices="new_prices", skip=", on_error => 'skip'",
                                         where="WHERE parts <> 0"))
        client.expect("TABLE takings", wanted)
        for sink in ("read_parquet('/lake/takings')", "read_topic('takings') AS t "
                     "(window_start timestamp, item int, orders bigint, total bigint, _weight int)"):
            client.expect(f"SELECT {COLUMNS}, sum(_weight) FROM {sink} GROUP BY {COLUMNS} HAVING sum(_weight) <> 0",
                          [(*row, 1) for row in wanted])
        (bad,), = client.sql("""SELECT count(*) FROM read_topic('orders') AS o (_value text)
                                WHERE _value = 'no json' OR _value ~ 'parts" *: 0'""")
        assert bad > 0 and client.sql(progress("set_aside_rows, late_rows", "takings")) == [(bad, 0)]
        for node in cluster.nodes:
            node.stop()


main()
