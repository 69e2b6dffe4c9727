#!/usr/bin/python3
"""Continuous views on three nodes: the example, windows and late rows, changes of definitions, jobs, and bad input."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import time
from datetime import datetime
from typing import Any

import psycopg2

from cluster import Cluster, wait_until
from levels import make_administrator
from stream_client import EXAMPLES, FAST, OPTIONS, Client, check_dashboard, connect, example_clicks


def test_example(client: Client) -> None:
    clicks = example_clicks()
    client.add("clicks", clicks[:2000])
    client.sql((EXAMPLES / "dashboard/dashboard.sql").read_text())
    assert client.sql("SELECT sum(views) FROM dashboard")[0][0] > 1900, "CREATE fills the view"
    client.add("clicks", clicks[2000:])
    client.sql("UPDATE pages SET section = 'help' WHERE path = '/faq'")
    check_dashboard(client, clicks)


def test_hopping_windows(client: Client) -> None:
    def at(second: int) -> datetime:
        return datetime(2020, 1, 1, 0, 0, second)

    client.sql(f"""CREATE MATERIALIZED VIEW hops WITH ({FAST}, watermark = '2 s') AS
                   SELECT window_start, window_end, sum(n)
                   FROM read_stream('hops') AS s (n int, at timestamp, note text), hop(at, '10 s', '5 s')
                   GROUP BY 1, 2""")
    events = [(1, 11), (2, 17), (4, 12), (8, 16)]
    client.add("hops", [{"n": n, "at": str(at(second)), "note": "x"} for n, second in events])
    client.expect("SELECT * FROM hops", [(at(5), at(15), 1), (at(10), at(20), 15), (at(15), at(25), 10)])
    assert client.sql("SELECT * FROM cairn.late_rows('hops')") == [(1, "insert", {
        "n": 4, "at": "2020-01-01T00:00:12", "note": "x",
        "window_start": "2020-01-01T00:00:05", "window_end": "2020-01-01T00:00:15"})]
    assert client.sql("SELECT watermark::timestamp FROM cairn.continuous_views WHERE name = 'hops'") == [(at(15),)]
    client.redis.xtrim("hops", 0, approximate=False)
    client.add("hops", [{"n": 16, "at": str(at(19))}])
    client.expect("SELECT sum FROM hops", [(1,), (31,), (26,)])


def test_windows_agree_with_date_bin(client: Client) -> None:
    times = "generate_series(timestamp '1969-12-31 23:50', '1970-01-01 00:10', '13.5 s') AS at"
    assert client.sql(f"""SELECT bool_and(window_start = date_bin('7 s', at, 'epoch'))
                          FROM {times}, tumble(at, '7 s')""") == [(True,)]
    hops = client.sql(f"SELECT at, window_start FROM {times}, hop(at, '10 s', '4 s') ORDER BY 1, 2")
    assert hops and hops == client.sql(f"""
        SELECT at, start FROM {times}, generate_series(0, 2) AS back,
        LATERAL (SELECT date_bin('4 s', at, 'epoch') - back * interval '4 s' AS start) AS s
        WHERE at < start + interval '10 s' ORDER BY 1, 2""")


def test_definitions_change(client: Client) -> None:
    client.sql(f"""CREATE TABLE sales (id int PRIMARY KEY, shop text, amount int, unused int);
                   INSERT INTO sales VALUES (1, 'a', 5), (2, 'b', 7), (9, 'gone', 9);
                   CREATE VIEW large AS SELECT shop, amount FROM sales WHERE amount > 1;
                   CREATE MATERIALIZED VIEW totals WITH ({FAST}) AS SELECT shop, sum(amount) FROM large GROUP BY shop;
                   INSERT INTO sales VALUES (3, 'a', 10); DELETE FROM sales WHERE id = 9""")
    client.expect("SELECT * FROM totals", [("a", 15), ("b", 7)])
    client.sql("CREATE INDEX ON totals (sum)")
    client.sql("ALTER TABLE sales ADD note text DEFAULT 'n', DROP unused; ALTER TABLE sales RENAME amount TO price")
    client.sql("UPDATE sales SET price = 8 WHERE id = 2")
    client.sql("SET enable_seqscan = off")
    client.expect("SELECT shop FROM totals WHERE sum BETWEEN 7 AND 8 AND sum + 0 = 8", [("b",)])
    assert client.sql("SELECT shop FROM totals WHERE sum = 7") == []
    client.sql("RESET enable_seqscan; TRUNCATE sales; INSERT INTO sales VALUES (1, 'c', 2)")
    client.expect("SELECT * FROM totals", [("c", 2)])
    job = client.job_of("totals")
    client.sql("CREATE OR REPLACE VIEW large AS SELECT shop, price AS amount FROM sales WHERE price > 2")
    wait_until(lambda: "REFRESH" in client.job(job)["error"], "the job shows that its query has changed")
    client.sql("REFRESH MATERIALIZED VIEW totals")
    assert client.sql("SELECT * FROM totals") == [] and client.job_of("totals") != job
    client.sql("INSERT INTO sales VALUES (2, 'd', 3)")
    client.expect("SELECT * FROM totals", [("d", 3)])
    assert "other objects depend on it" in client.refusal("DROP TABLE sales")
    jobs = [job, client.job_of("totals")]
    client.sql("DROP TABLE sales CASCADE")
    wait_until(lambda: all(client.job(job)["state"] == "cancelled" for job in jobs), "the jobs have ended")


def test_dump_and_restore(client: Client) -> None:
    client.sql("CREATE DATABASE original")
    client.sql("CREATE DATABASE restored")
    Client(client.node, "original").sql("""
        CREATE TABLE t (at timestamp); INSERT INTO t VALUES ('2020-01-01');
        CREATE MATERIALIZED VIEW v WITH (continuous, watermark = '1 day') AS
        SELECT count(*) FROM t, tumble(at, '1 hour') GROUP BY window_end""")
    address = ["-h", "127.0.0.1", "-p", str(client.node.port), "-U", "cairn"]
    dump = subprocess.check_output(["pg_dump", *address, "original"])
    subprocess.run(["psql", *address, "-v", "ON_ERROR_STOP=1", "restored"], input=dump, stdout=subprocess.DEVNULL,
                   check=True)
    restored = Client(client.node, "restored")
    restored.sql("INSERT INTO t VALUES ('2020-01-01'), ('2020-01-01')")
    restored.expect("SELECT count, watermark::date::text FROM v, cairn.continuous_views", [(3, "2019-12-31")])
    job = restored.job_of("v")
    client.sql("DROP DATABASE restored (FORCE)")
    wait_until(lambda: client.job(job)["state"] == "cancelled", "the job has ended with its database")


def test_the_time_zone_is_that_of_the_creation(client: Client) -> None:
    client.sql(f"""SET TIME ZONE 'Asia/Tokyo'; CREATE TABLE visits (at timestamptz);
                   CREATE MATERIALIZED VIEW days WITH ({FAST}) AS SELECT at::date::text AS day FROM visits WITH NO DATA;
                   RESET TIME ZONE""")
    client.sql("INSERT INTO visits VALUES ('2020-01-01 20:00+00')")
    client.expect("SELECT day FROM days", [("2020-01-02",)])


def test_malformed_entries(client: Client) -> None:
    for name, on_error in (("strict_sum", "fail"), ("lenient_sum", "skip")):
        client.sql(f"""CREATE MATERIALIZED VIEW {name} WITH ({FAST}) AS
                       SELECT sum(n) FROM read_stream('numbers', on_error => '{on_error}') AS s (n int)""")
    assert client.sql("SELECT * FROM strict_sum") == [(None,)]
    client.add("numbers", [{"n": 1}, {"other": 2}])
    bad = client.redis.xadd("numbers", {"n": "three"})
    client.add("numbers", [{"n": 4}])
    client.expect("SELECT sum, skipped_rows FROM lenient_sum, cairn.continuous_views WHERE name = 'lenient_sum'",
                  [(5, 1)])
    client.sql("CREATE DOMAIN several AS int CHECK (VALUE > 1)")
    assert client.sql("SELECT n FROM read_stream('numbers', on_error => 'skip') AS s (n several)") == [(None,), (4,)]
    assert client.sql("SELECT n FROM read_stream('numbers', on_error => 'skip') AS s (n int) WHERE n < 4") == [(1,)]
    job = client.job_of("strict_sum")
    wait_until(lambda: bad in client.job(job)["error"], "the job names the malformed entry")
    assert "view, failing" in client.command("list").stdout and '"three"' in client.command("logs", str(job)).stdout
    assert bad in client.refusal("SELECT * FROM read_stream('numbers') AS s (n int)")
    client.redis.xdel("numbers", bad)
    client.expect("SELECT * FROM strict_sum", [(5,)])
    wait_until(lambda: client.job(job)["error"] == "" and client.counter(job, "input_rows") == 3, "the job is well")
    assert client.command("cancel", str(job)).stdout == f"job {job} cancelled\n"
    assert client.sql("SELECT * FROM strict_sum") == [(5,)]


def test_entries_that_are_trimmed_unread(client: Client) -> None:
    progress = "SELECT sum, skipped_rows FROM kept, cairn.continuous_views WHERE name = 'kept'"
    client.add_and_trim("short", [{"n": 100}, {"n": 1}], keep=1)
    client.sql(f"CREATE MATERIALIZED VIEW kept WITH ({FAST}, on_lost_input = 'warn') AS "
               "SELECT sum(n) FROM read_stream('short') AS s (n int)")
    client.add_and_trim("short", [{"n": 2}], keep=1)
    client.expect(progress, [(3, 0)])
    client.add_and_trim("short", [{"n": 100}, {"n": 100}, {"n": 4}], keep=1)
    client.expect(progress, [(7, 2)])
    job = client.job_of("kept")
    client.expect(f"SELECT DISTINCT stage, task FROM cairn.job_attempts WHERE job = {job}", [(None, None)])
    client.redis.delete("short")
    client.redis.xadd("short", {"n": 8}, id="1-1")
    wait_until(lambda: "has begun anew" in client.job(job)["error"], "the job shows that it can't see the new entry")
    client.sql("REFRESH MATERIALIZED VIEW kept")
    client.expect(progress, [(8, 0)])


def test_a_trim_during_an_epoch_stops_the_view_before_the_gap(client: Client) -> None:
    """The first entry wakes a view, and the trim comes at different moments of its epoch."""
    names = [f"raced{number}" for number in range(24)]
    for name in names:
        client.sql(f"CREATE MATERIALIZED VIEW {name} WITH ({FAST}, when_stopped = 'warn') AS "
                   f"SELECT max(n) FROM read_stream('{name}') AS s (n int)")
    for number, name in enumerate(names):
        client.add(name, [{"n": 0}])
        client.expect(f"TABLE {name}", [(0,)])
        time.sleep(0.06)
        client.add(name, [{"n": 1}])
        time.sleep(number / 8000)
        client.add_and_trim(name, [{"n": 2}, {"n": 3}], keep=1)
    for name in names:
        wait_until(lambda: "has lost records" in client.job(client.job_of(name))["error"], f"{name} stops")
        assert client.sql(f"TABLE {name}") in ([(0,)], [(1,)]), name
        client.sql(f"DROP MATERIALIZED VIEW {name}")


def test_a_row_with_a_match_is_never_given_alone(client: Client) -> None:
    client.sql(f"""CREATE TABLE bills (id int, total int); CREATE TABLE parties (bill int, people int);
                   INSERT INTO bills VALUES (1, 90); INSERT INTO parties VALUES (1, 3);
                   CREATE MATERIALIZED VIEW shares WITH ({FAST}) AS
                   SELECT total / coalesce(people, 0) FROM bills LEFT JOIN parties ON bill = id""")
    client.sql("INSERT INTO bills VALUES (2, 40); INSERT INTO parties VALUES (2, 2)")
    client.expect("TABLE shares", [(30,), (20,)])


def test_errors_of_rows_that_exist_only_in_passing(client: Client) -> None:
    client.sql("CREATE TABLE item (id int PRIMARY KEY, units int); CREATE TABLE sale (item int, total int); "
               "INSERT INTO item VALUES (1, 0)")
    queries = ["SELECT total / units FROM sale JOIN item ON item = id",
               "SELECT sum(total / units) FROM sale JOIN item ON item = id",
               "SELECT total / 2 FROM sale LEFT JOIN item ON item = id AND total / units > 0",
               "SELECT g FROM sale JOIN item ON item = id, generate_series(5, 5, units) g"]
    for number, query in enumerate(queries):
        client.sql(f"CREATE MATERIALIZED VIEW passing{number} WITH ({FAST}) AS {query}")
    client.sql("UPDATE item SET units = 2; INSERT INTO sale VALUES (1, 10)")
    for number in range(len(queries)):
        client.expect(f"TABLE passing{number}", [(5,)])
    client.sql("UPDATE item SET units = 0")
    job = client.job_of("passing0")
    wait_until(lambda: "division by zero" in client.job(job)["error"], "an error that stays stops the view")
    client.sql("ALTER MATERIALIZED VIEW passing0 SET (when_stopped = 'warn')")
    assert client.sql("TABLE passing0") == [(5,)]
    client.sql("DROP TABLE item, sale CASCADE")


def test_a_join_stores_many_entries_of_a_stream_together(client: Client) -> None:
    query = """SELECT name, count(n), sum(n) FROM lots LEFT JOIN read_stream('bids') AS b (k int, n int) USING (k)
               GROUP BY name"""
    client.sql("CREATE TABLE lots AS SELECT k, 'old' AS name FROM generate_series(0, 3) AS k")
    client.add("bids", [{"k": n % 3, "n": n} for n in range(6000)])
    client.sql(f"CREATE MATERIALIZED VIEW bid_totals WITH ({FAST}) AS {query}")
    assert client.sql("SELECT cairn.state_rows('bid_totals')")[0][0] < 100
    client.add("bids", [{"k": n % 4, "n": n} for n in [0, 1, 1, *range(3000)]])
    client.expect("TABLE bid_totals", client.sql(query))
    client.add("bids", [{"k": 0, "n": 0}])
    client.sql("UPDATE lots SET name = k")
    client.expect("TABLE bid_totals", client.sql(query))
    client.sql("DROP TABLE lots CASCADE")


def test_rows_come_and_go_with_the_clock(client: Client) -> None:
    client.sql("CREATE TABLE seen (name text, at timestamptz)")
    for name, condition in [("recent", "at > now() - interval '1 hour'"), ("due", "now() - interval '1 hour' >= at")]:
        client.sql(f"CREATE MATERIALIZED VIEW {name} WITH ({FAST}) AS SELECT name FROM seen WHERE {condition}")
    client.sql("INSERT INTO seen VALUES ('new', now()), ('old', '2001-01-01'), ('never', NULL), ('gone', now()), "
               "('turning', now() - interval '59:59' minute to second)")
    client.sql("DELETE FROM seen WHERE name = 'gone'")
    client.expect("TABLE recent", [("new",)])
    client.expect("TABLE due ORDER BY 1", [("old",), ("turning",)])
    client.sql("DELETE FROM seen WHERE name IN ('turning', 'new')")
    client.expect("TABLE recent UNION ALL TABLE due", [("old",)])
    client.sql("DROP TABLE seen CASCADE")


def test_refusals(client: Client) -> None:
    client.sql("CREATE TABLE t (a int, b text, at timestamp); INSERT INTO t VALUES (0, 'b', now())")
    client.redis.set("text", "no stream")
    for query, reason in [("SELECT a FROM t ORDER BY a", "ORDER BY"),
                          ("SELECT ntile(a) OVER (ORDER BY a) FROM t", "ntile() over this window"),
                          ("SELECT sum(a) OVER (ORDER BY a RANGE 1 PRECEDING) FROM t", "sum() over this window"),
                          ("SELECT x.a FROM t x FULL JOIN t y ON y.at - x.at > now() - x.at", "now()"),
                          ("SELECT now() FROM t", "now()"), ("SELECT a FROM t WHERE random() < 1", "random()"),
                          ("SELECT array_agg(b) FROM (TABLE t ORDER BY a LIMIT 2) x", "without ORDER BY"),
                          ("SELECT (SELECT a FROM t UNION ALL SELECT 1) FROM t", "more than one row"),
                          ("SELECT a FROM t GROUP BY ROLLUP (a)", "ROLLUP"),
                          ("SELECT relname FROM pg_class", "no stored rows"),
                          ("SELECT 1 / a FROM t", "division by zero"),
                          ("WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n FROM r) SELECT * FROM r", "recursive"),
                          ("SELECT a FROM t, LATERAL (SELECT FROM t u FULL JOIN t v ON u.a = t.a) AS l", "full join"),
                          ("SELECT * FROM read_stream('text') AS s (a int)", "WRONGTYPE"),
                          ("SELECT * FROM read_stream('s')", "columns"),
                          ("SELECT * FROM read_stream('s', in_table => 'none') AS s (a int)", "does not exist"),
                          ("SELECT * FROM read_stream('s') AS s (_id int)", "of type text"),
                          ("SELECT window_end FROM t, tumble(at, '1 month')", "without months")]:
        refusal = client.refusal(f"CREATE MATERIALIZED VIEW v WITH (continuous) AS {query}")
        assert reason in refusal, (query, refusal)
    for options, reason in [("continuous, watermark = '1s'", "needs windows"), ("watermark = '1s'", "is for a view"),
                            ("continuous, checkpoint_interval = 'soon'", "must be an interval"),
                            ("continuous, x", '"x"')]:
        assert reason in client.refusal(f"CREATE MATERIALIZED VIEW v WITH ({options}) AS SELECT a FROM t")
    assert "cannot change" in client.refusal("DELETE FROM dashboard")
    assert "unique index" in client.refusal("CREATE UNIQUE INDEX ON dashboard (minute)")
    assert "cairn.public.v\n" not in client.command("list").stdout


def check_privileges(client: Client) -> None:
    """It creates the first user, so it comes last. A database's administrator has no right to streams."""
    client.sql("CREATE USER root SUPERUSER PASSWORD 'a long secret'")
    root = wait_until(lambda: try_login(client, "root"), "root can log in")
    root.execute("CREATE USER owner PASSWORD 'a long secret'")
    make_administrator(client.node, "owner", "cairn", "a long secret")
    client.cursor = wait_until(lambda: try_login(client, "owner"), "the owner can log in")
    client.sql("CREATE MATERIALIZED VIEW of_a_table WITH (continuous) AS SELECT a FROM t")
    for statement in ("TABLE clicks", "CREATE MATERIALIZED VIEW v WITH (continuous) AS TABLE clicks WITH NO DATA",
                      "REFRESH MATERIALIZED VIEW page_minutes"):
        assert "permission denied" in client.refusal(statement)
    client.sql("INSERT INTO t VALUES (1)")
    client.expect("TABLE of_a_table", [(0,), (1,)])


def try_login(client: Client, user: str) -> Any:
    try:
        return connect(client.node.port, user=user, password="a long secret").cursor()
    except psycopg2.OperationalError:
        return None


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for number, test in enumerate(tests):
            test(Client(cluster.nodes[number % 3]))
            print("ok", test.__name__, flush=True)
        check_privileges(Client(cluster.nodes[0]))
        for node in cluster.nodes:
            node.stop()


main()
