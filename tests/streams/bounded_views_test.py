#!/usr/bin/python3
"""Lookup joins, final rows, retention, views without rows, and upserts with tombstones, on three nodes."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import threading
from datetime import datetime
from typing import Any

from cluster import Cluster, wait_until
from stream_client import FAST, OPTIONS, Client
from topic_admin import create_topic

SPREAD = f"{FAST}, spread_rows = 1"


def notices(client: Client, statement: str) -> str:
    del client.cursor.connection.notices[:]
    client.sql(statement)
    return "".join(client.cursor.connection.notices)


def produce(client: Client, topic: str, query: str) -> None:
    client.sql(f"SELECT count(cairn.produce('{topic}', e::text, to_json(e)::text)) FROM ({query}) e")


def await_input(client: Client, view: str, rows: int) -> None:
    client.expect(f"SELECT input_rows FROM cairn.continuous_views WHERE name = '{view}'", [(rows,)])


def state_rows(client: Client, view: str) -> int:
    return int(client.sql(f"SELECT cairn.state_rows('{view}')")[0][0])


def records(client: Client, topic: str) -> list[tuple[str, Any]]:
    return client.sql(f"SELECT _key, _value FROM read_topic('{topic}') AS t (_offset bigint, _key text, _value jsonb) "
                      "ORDER BY _offset")


def test_an_event_meets_a_row_once(client: Client) -> None:
    create_topic(client.node, "orders", 3)
    client.sql("""CREATE TABLE prices (item int PRIMARY KEY, price int) WITH (partitioning = 'hash', partitions = 2);
                  INSERT INTO prices SELECT n, 10 FROM generate_series(0, 499) n;
                  CREATE VIEW orders AS SELECT * FROM read_topic('orders') AS o (id int, item int)""")
    query = "SELECT id, price FROM orders LEFT JOIN prices USING (item)"
    assert "option lookup" in notices(client, f"CREATE MATERIALIZED VIEW followed WITH (continuous) AS {query}")
    assert notices(client, f"CREATE MATERIALIZED VIEW priced WITH ({SPREAD}, lookup = prices, topic = 'priced', "
                           f"store_rows = off) AS {query}") == ""
    client.sql("DROP MATERIALIZED VIEW followed")
    produce(client, "orders", "SELECT n AS id, n % 7 AS item FROM generate_series(1, 1001) n")
    await_input(client, "priced", 1001)
    client.sql("UPDATE prices SET price = 11 WHERE item = 1; ALTER TABLE prices RENAME TO costs")
    produce(client, "orders", "SELECT * FROM (VALUES (2000, 1), (2001, 500), (2002, NULL)) v (id, item)")
    client.expect("SELECT price, _weight, count(*), count(DISTINCT id) FROM read_topic('priced') "
                  "AS p (id int, price int, _weight int) GROUP BY 1, 2",
                  [(10, 1, 1001, 1001), (11, 1, 1, 1), (None, 1, 2, 2)])
    assert state_rows(client, "priced") <= 3, "the checkpoint, the offsets and the nodes' work"
    assert client.sql("SELECT count(*) > 1 FROM cairn.continuous_view_nodes WHERE name = 'priced' AND input_rows > 0") \
        == [(True,)]
    assert "stores no rows" in client.refusal("TABLE priced")
    assert "has no stored rows" in client.refusal("CREATE MATERIALIZED VIEW v WITH (continuous) AS TABLE priced")
    assert "may get some of them again" in notices(client, "CALL cairn.refresh_view('priced', accept_loss => true)")
    client.expect("SELECT count(*) FROM read_topic('priced') AS p (id int)", [(2 * 1004,)])


def test_an_event_finds_the_row_that_was_written_before_it(client: Client) -> None:
    """Both are written while epochs run, whose snapshots are older. `ticks` makes them take one."""
    client.sql("CREATE TABLE items (id int PRIMARY KEY); CREATE TABLE ticks (id int)")
    client.sql("""CREATE MATERIALIZED VIEW found WITH (continuous, checkpoint_interval = '10 ms', lookup = items) AS
                  TABLE ticks UNION ALL
                  SELECT id FROM read_stream('found') AS e (id int) JOIN items USING (id)""")

    def write(first: int) -> None:
        own = Client(client.node)
        for number in range(first, 300, 3):
            own.sql(f"INSERT INTO items VALUES ({number})")
            own.add("found", [{"id": number}])

    writers = [threading.Thread(target=write, args=(first,)) for first in range(3)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    await_input(client, "found", 300)
    assert client.sql("SELECT count(*) FROM found") == [(300,)]


def test_a_key_with_more_rows_than_the_cache_holds(client: Client) -> None:
    client.sql("""CREATE TABLE parts (kit int, n int, body text, PRIMARY KEY (kit, n));
                  INSERT INTO parts SELECT least(n, 3), n, repeat('x', 500000) FROM generate_series(1, 80) n""")
    client.add("kits", [{"id": number, "kit": kit} for number, kit in enumerate([1, 3, 9, 2, 1])])
    client.sql("""CREATE MATERIALIZED VIEW sizes WITH (continuous, lookup = parts) AS SELECT id, count(body)
                  FROM read_stream('kits') AS k (id int, kit int) LEFT JOIN parts USING (kit) GROUP BY id""")
    assert sorted(client.sql("TABLE sizes")) == [(0, 1), (1, 78), (2, 0), (3, 1), (4, 1)]
    client.sql("DROP TABLE parts CASCADE")


def test_windows_stop_growing(client: Client) -> None:
    query = """SELECT window_start, n % 20 AS k, count(DISTINCT n)
               FROM read_stream('minutes') AS e (n int, at timestamp), tumble(at, '1 minute') GROUP BY 1, 2"""
    kept = f"{SPREAD}, watermark = '0', retention = '2 min'"
    assert "store_rows and retention" in notices(
        client, f"CREATE MATERIALIZED VIEW endless WITH ({FAST}, watermark = '0', topic = 'endless') AS {query}")
    client.sql(f"""DROP MATERIALIZED VIEW endless; CREATE MATERIALIZED VIEW open WITH ({kept}) AS {query};
                   CREATE MATERIALIZED VIEW closed WITH ({kept}, emit = final, topic = 'closed', sinks = off)
                   AS {query}; CREATE INDEX ON open (k)""")
    sizes = []
    for minute in range(0, 12, 4):
        client.add("minutes", ({"n": n, "at": f"2020-01-01 00:{minute + n // 40:02}:00"} for n in range(160)))
        client.expect("SELECT DISTINCT extract(minute FROM window_start)::int FROM open",
                      [(minute + n,) for n in (1, 2, 3)])
        client.expect("SELECT cairn.state_rows('open') <= 20 * 3 + 3", [(True,)])
        sizes.append(client.sql("SELECT count(*) FROM open")[0][0])
    assert sizes == [60] * 3 and client.sql("SELECT * FROM cairn.check_table('open')") == []
    client.expect("SELECT count(*) FROM closed", [(11 * 20,)])  # the rows wait for the sinks
    client.sql("ALTER MATERIALIZED VIEW closed SET (sinks = on)")
    client.expect("SELECT count(*) FROM closed", [(2 * 20,)])
    client.add("minutes", [{"n": 0, "at": "2020-01-01 00:12:00"}])
    client.expect("SELECT count(*), sum(_weight), sum(count) FROM read_topic('closed') AS c (count int, _weight int)",
                  [(240, 240, 480)])
    told = client.sql("SELECT window_start FROM read_topic('closed') AS c (_offset bigint, window_start timestamp) "
                      "ORDER BY _offset")
    assert told == sorted(told) and told[0] == (datetime(2020, 1, 1),)


def test_old_rows_and_idle_groups_are_dropped(client: Client) -> None:
    events = "read_stream('visits') AS v (who int, page int, at timestamp)"
    views = {"recent": ("topic = 'recent'", f"SELECT who FROM {events}"),
             "firsts": ("topic = 'firsts', store_rows = off", f"SELECT DISTINCT who FROM {events}"),
             "pages": ("topic = 'pages', topic_key = 'who', topic_format = upsert",
                       f"SELECT who, count(DISTINCT page) FROM {events} GROUP BY who"),
             "counted": ("store_rows", f"SELECT who, count(DISTINCT page) FROM {events} GROUP BY who"),
             "timely": ("watermark = '0'", f"SELECT who FROM {events}, tumble(at, '1 minute')")}
    for name, (options, query) in views.items():
        client.sql(f"CREATE MATERIALIZED VIEW {name} WITH ({SPREAD}, retention = '1 s', {options}) AS {query}")
    for round_number in (1, 2):
        visits = ({"who": n % 30, "page": n, "at": f"{2020 - n // 80}-01-01"} for n in range(90))
        client.add_and_trim("visits", visits, keep=180)  # in one transaction
        for name in views:
            await_input(client, name, 90 * round_number)
        for name in ("recent", "firsts", "counted", "timely"):  # `pages` knows the order of removals for half a minute
            client.expect(f"SELECT cairn.state_rows('{name}') <= 3", [(True,)])
        for name in ("recent", "pages", "counted", "timely"):
            client.expect(f"TABLE {name}", [])
        for name, count in (("recent", 90 * round_number), ("firsts", 30 * round_number)):
            client.expect(f"SELECT count(*), sum(_weight) FROM read_topic('{name}') AS r (_weight int)", [(count,) * 2])
        tombstones = {str(who): None for who in range(30)}
        wait_until(lambda: dict(records(client, "pages")) == tombstones, "each key ends with a tombstone")
    assert {value["count"] for _, value in records(client, "pages") if value} == {3}
    assert client.sql("SELECT late_rows, (SELECT count(*) FROM cairn.late_rows('timely')) FROM cairn.continuous_views "
                      "WHERE name = 'timely'") == [(20, 0)]


def test_an_active_group_is_kept(client: Client) -> None:
    client.sql(f"""CREATE MATERIALIZED VIEW active WITH ({FAST}, retention = '4 s') AS
                   SELECT who, count(*) FROM read_stream('active') AS v (who int) GROUP BY who""")
    client.add("active", [{"who": 1}, {"who": 2}])
    await_input(client, "active", 2)
    sent = [1]

    def idle_one_is_gone() -> bool:
        client.add("active", [{"who": 2}])
        sent[0] += 1
        return not client.sql("SELECT 1 FROM active WHERE who = 1")

    wait_until(idle_one_is_gone, "the idle group is dropped")
    client.expect("TABLE active", [(2, sent[0])])


def test_upserts(client: Client) -> None:
    create_topic(client.node, "stock", 1, {"cleanup.policy": "compact"})
    client.sql("""CREATE TABLE stock (shop text, "It,em" int, units int, PRIMARY KEY (shop, "It,em"));
                  INSERT INTO stock VALUES ('a', 1, 5), ('a', 2, 6)""")
    client.sql(f"""CREATE MATERIALIZED VIEW levels WITH ({FAST}, topic = 'stock', topic_key = 'shop, "It,em"',
                   topic_format = upsert) AS TABLE stock""")
    wait_until(lambda: len(records(client, "stock")) == 2, "the rows are written")
    client.sql("""UPDATE stock SET units = 4 WHERE "It,em" = 1; UPDATE stock SET shop = 'b' WHERE "It,em" = 2""")
    wait_until(lambda: len(records(client, "stock")) >= 5, "the changes are written")
    assert [(json.loads(key), value) for key, value in records(client, "stock")[2:]] == [
        ({"shop": "a", "It,em": 2}, None), ({"shop": "a", "It,em": 1}, {"shop": "a", "It,em": 1, "units": 4}),
        ({"shop": "b", "It,em": 2}, {"shop": "b", "It,em": 2, "units": 6})]
    for number, query in enumerate(["SELECT DISTINCT ON (shop) shop, units FROM stock ORDER BY shop, units",
                                    "WITH s AS (SELECT shop, sum(units) FROM stock GROUP BY 1) TABLE s"]):
        client.sql(f"CREATE MATERIALIZED VIEW keyed{number} WITH (continuous, topic = 'keyed', topic_key = shop, "
                   f"topic_format = upsert) AS {query}")


def test_refusals(client: Client) -> None:
    client.sql("""CREATE TABLE t (id int PRIMARY KEY, n int, at timestamp); CREATE INDEX ON t (n) WHERE id > 0;
                  CREATE TABLE u (id int PRIMARY KEY);
                  CREATE VIEW e AS SELECT * FROM read_stream('none') AS e (id int, n int, at timestamp)""")
    windows = "FROM e, tumble(at, '1 hour') GROUP BY window_start, id"
    for options, query, reason in [
            ("lookup = t", "SELECT e.id FROM e JOIN t USING (n)", "without an index"),
            ("lookup = t", "SELECT e.id FROM e FULL JOIN t USING (id)", "in this place"),
            ("lookup = t", "SELECT e.id FROM t LEFT JOIN e USING (id)", "in this place"),
            ("lookup = t", "SELECT id FROM u JOIN t USING (id)", "rows that may change or go"),
            ("lookup = 't, u'", "SELECT id FROM e JOIN t USING (id)", 'names "u"'),
            ("lookup = e", "TABLE e", "not a table"), ("lookup = 'nothing'", "TABLE e", "does not exist"),
            ("lookup", "TABLE e", "requires a value"), ("emit = some", "TABLE e", "updates or final"),
            ("emit = final", f"SELECT id, count(*) {windows}", "without groups whose window closes"),
            ("emit = final, watermark = '0'", f"SELECT sum(count(*)) OVER () {windows}", "may change after"),
            ("store_rows = off", "TABLE e", "needs the option topic or files"),
            ("store_rows = off, topic = 'x'", "TABLE t", "rows that may change or go"),
            ("retention = '0'", "TABLE e", "from 1 second"), ("retention = '1 day'", "TABLE t", "nothing to drop"),
            ("retention = '1 day'", "SELECT id FROM e JOIN t USING (id)", "together with this join"),
            ("retention = '1 day'", "SELECT id, rank() OVER (ORDER BY n) FROM e", "a window function"),
            ("retention = '1 day'", "SELECT id FROM e EXCEPT TABLE u", "INTERSECT or EXCEPT"),
            ("retention = '1 day'", "SELECT count(DISTINCT id) FROM e", "a total that keeps its values"),
            ("retention = '1 day', watermark = '0'", f"SELECT id, count(*) {windows}", "may still change"),
            ("topic = 'x', topic_format = upsert", "TABLE t", "needs the option topic_key"),
            ("topic = 'x', topic_format = upsert, topic_key = n", "TABLE t", "the same for several rows"),
            ("topic = 'x', topic_format = upsert, topic_key = id", "SELECT id FROM t JOIN e USING (id)", "several")]:
        refusal = client.refusal(f"CREATE MATERIALIZED VIEW v WITH (continuous, {options}) AS {query}")
        assert reason in refusal, (options, query, refusal)
    assert "WITH (continuous)" in client.refusal("CREATE MATERIALIZED VIEW v WITH (lookup = t) AS TABLE t")


def test_pg_dump_keeps_the_options(client: Client) -> None:
    address = ["-h", "127.0.0.1", "-p", str(client.node.port), "-U", "cairn"]
    for database in ("original", "restored"):
        client.sql(f"CREATE DATABASE {database}")
    Client(client.node, "original").sql("""
        CREATE SCHEMA "a, b"; CREATE TABLE "a, b"."T" (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY);
        CREATE MATERIALIZED VIEW v WITH (continuous, lookup = '"a, b"."T",u', watermark = '1 s', emit = final,
            retention = '30 days', store_rows = off, topic = 'dumped', topic_key = 'Id, window_end',
            topic_format = upsert)
        AS SELECT id AS "Id", window_end FROM read_stream('none') AS e (id int, at timestamp) JOIN "a, b"."T" USING (id)
            JOIN u USING (id), tumble(at, '1 hour') GROUP BY 1, 2""")
    dump = subprocess.check_output(["pg_dump", *address, "original"])
    assert b"REFRESH" not in dump, "it would write the rows twice"
    subprocess.check_output(["psql", *address, "-q", "-v", "ON_ERROR_STOP=1", "restored"], input=dump)
    original, restored = (Client(client.node, database).sql("SELECT reloptions FROM pg_class WHERE relname = 'v'")[0][0]
                          for database in ("original", "restored"))
    assert original == restored and len(original) == 10 and 'lookup="a, b"."T", public.u' in original, original


def test_indexes_come_and_go(client: Client) -> None:
    client.sql("CREATE TABLE later (id int, n int); INSERT INTO later VALUES (1, 2), (1, 3)")
    client.add("later", [{"id": 1, "n": 2}])
    assert "will not run until" in notices(client, f"""CREATE MATERIALIZED VIEW waits WITH ({FAST}, lookup = later) AS
        SELECT id FROM read_stream('later') AS e (id int, n int) JOIN later USING (id, n) WITH NO DATA""")
    client.sql("CREATE INDEX first ON later (id)")
    client.expect("TABLE waits", [(1,)])
    client.sql("ALTER TABLE later ADD PRIMARY KEY (n, id); DROP INDEX first")
    client.add("later", [{"id": 1, "n": 3}])
    client.expect("TABLE waits", [(1,), (1,)])


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_") and sys.argv[2:] in ([], [name])]
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for number, test in enumerate(tests):
            client = Client(cluster.nodes[number % 3])
            test(client)
            for name, in client.sql("SELECT name FROM cairn.continuous_views"):
                client.sql(f"DROP MATERIALIZED VIEW {name}")
            print("ok", test.__name__, flush=True)
        for node in cluster.nodes:
            node.stop()


main()
