#!/usr/bin/python3
"""Views work on all nodes, take on a node that joins, and follow tables with any partitioning."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from stream_client import FAST, OPTIONS, Client

SPREAD = f"{FAST}, spread_rows = 1"
QUERIES = {
    "totals": "SELECT name, count(*), sum(n), max(n) FROM sales JOIN shops ON shop = shops.id GROUP BY name",
    "best": "SELECT DISTINCT ON (shop) shop, id FROM sales ORDER BY shop, n DESC, id",
    "copies": "SELECT n % 7 AS rest FROM sales WHERE id % 3 = 0"}


def check(client, queries):
    for name, query in queries.items():
        client.expect(f"TABLE {name}", client.sql(query))


def working_nodes(client, view):
    return client.sql(f"SELECT count(*) FROM cairn.continuous_view_nodes WHERE name = '{view}' AND input_rows > 0 "
                      "AND received_rows > 0 AND output_rows > 0")[0][0]


def test_a_node_that_joins_takes_part(cluster, client):
    client.sql("""CREATE TABLE shops (id int PRIMARY KEY, name text);
                  INSERT INTO shops SELECT n, 'shop ' || n % 40 FROM generate_series(0, 99) n;
                  CREATE TABLE sales (id int PRIMARY KEY, shop int, n int) WITH (partitioning = 'hash', partitions = 2);
                  INSERT INTO sales SELECT n, n % 100, n % 977 FROM generate_series(1, 1500) n""")
    for name, query in QUERIES.items():
        client.sql(f"CREATE MATERIALIZED VIEW {name} WITH ({SPREAD}) AS {query}")
        assert sorted(client.sql(f"TABLE {name}")) == sorted(client.sql(query))
    client.sql("CREATE INDEX ON best (id)")
    node = cluster.new_node()
    node.start()
    node.wait_ready()

    def all_work():
        client.sql("UPDATE sales SET n = (n + 331) % 977, shop = (shop + 1) % 100 WHERE id % 5 = 0")
        check(client, QUERIES)
        return all(working_nodes(client, name) == 3 for name in QUERIES)

    wait_until(all_work, "all nodes work for each view")
    client.sql("DELETE FROM sales WHERE id % 4 = 0; UPDATE shops SET name = 'other' WHERE id < 30")
    check(client, QUERIES)
    assert client.sql("SELECT * FROM cairn.check_table('best')") == []
    client.sql("TRUNCATE sales; INSERT INTO sales VALUES (3, 1, 1), (5000, 2, 2)")
    check(client, QUERIES)
    assert client.sql("""SELECT sum(n.input_rows) = min(v.input_rows) FROM cairn.continuous_view_nodes n
                         JOIN cairn.continuous_views v USING (name) WHERE name = 'totals'""") == [(True,)]
    client.sql("DROP TABLE sales, shops CASCADE")


def test_partitions_come_and_go(cluster, client):
    queries = {"by_day": "SELECT day, count(*), sum(id) FROM log GROUP BY day", "ids": "SELECT id FROM log"}
    client.sql("""CREATE TABLE log (day int, id int, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
                  CREATE TABLE log1 PARTITION OF log FOR VALUES FROM (0) TO (10);
                  CREATE TABLE log2 PARTITION OF log FOR VALUES FROM (10) TO (20) PARTITION BY HASH (id);
                  CREATE TABLE log2a PARTITION OF log2 FOR VALUES WITH (MODULUS 1, REMAINDER 0);
                  CREATE TABLE log3 (id int NOT NULL, day int NOT NULL); INSERT INTO log3 VALUES (1, 25), (2, 26);
                  INSERT INTO log SELECT n % 20, n FROM generate_series(1, 100) n""")
    for options, (name, query) in zip((SPREAD, FAST), queries.items()):
        client.sql(f"CREATE MATERIALIZED VIEW {name} WITH ({options}) AS {query}")
    for statement in ["UPDATE log SET day = 19 - day WHERE id < 30",
                      "ALTER TABLE log ATTACH PARTITION log3 FOR VALUES FROM (20) TO (30)",
                      "CREATE TABLE log4 PARTITION OF log DEFAULT; INSERT INTO log VALUES (99, 1)",
                      "INSERT INTO log3 VALUES (3, 27); INSERT INTO log VALUES (98, 2); TRUNCATE log1",
                      "ALTER TABLE log DETACH PARTITION log3; DROP TABLE log4"]:
        client.sql(statement)
        check(client, queries)
    assert "system column" in client.refusal("CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT tableoid FROM log")
    client.sql("DROP TABLE log, log3 CASCADE")


def test_errors_and_late_rows_of_all_tasks_count(cluster, client):
    client.sql("""CREATE TABLE items (id int PRIMARY KEY, units int, at timestamp);
                  INSERT INTO items SELECT n, 1, '2020-01-01 12:00' FROM generate_series(1, 30) n""")
    client.sql(f"""CREATE MATERIALIZED VIEW shares WITH ({SPREAD}, watermark = '0') AS
                   SELECT window_start, sum(60 / units) FROM items, tumble(at, '1 minute') GROUP BY 1""")
    client.sql("INSERT INTO items SELECT n, 1, '2020-01-01 11:00' FROM generate_series(31, 60) n")
    client.expect("SELECT number FROM cairn.late_rows('shares')", [(number,) for number in range(1, 31)])
    client.sql("UPDATE items SET units = 0 WHERE id = 7")
    wait_until(lambda: "division by zero" in str(client.job(client.job_of("shares"))), "the job shows the error")
    client.sql("UPDATE items SET units = 2 WHERE id = 7")
    client.expect("SELECT sum FROM shares", [(29 * 60 + 30,)])
    assert "positive integer" in client.refusal(
        "CREATE MATERIALIZED VIEW v WITH (continuous, spread_rows = 0) AS TABLE items")


def main():
    with Cluster(sys.argv[1], nodes=2, options=OPTIONS) as cluster:
        for name, test in list(globals().items()):
            if name.startswith("test_"):
                test(cluster, Client(cluster.nodes[0]))
                print("ok", name, flush=True)
        for node in cluster.nodes:
            node.stop()


main()
