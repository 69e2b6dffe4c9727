#!/usr/bin/python3
"""Views that can't compute their past again: new queries that go on from the old position, and their other options."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys

from cluster import Cluster
from stream_client import FAST, OPTIONS, Client, notices, progress, send

SPREAD = f"{FAST}, spread_rows = 1"
GOES_ON, REBUILT = "its state and its position", "built again"


def replace(view: str, query: str, more: str = "") -> str:
    return f"CALL cairn.replace_view('{view}', $${query}$${more})"


def event(minute: int, **members: object) -> str:
    return json.dumps({"at": f"2020-01-01 00:{minute:02}", **members})


def test_a_view_without_rows(client: Client) -> None:
    def check(*numbers: int) -> None:
        client.expect("SELECT n FROM read_topic('passed') AS p (n int)", [(n,) for n in numbers])

    client.sql("SELECT cairn.create_topic('a'), cairn.create_topic('b')")
    both = "SELECT {} AS n FROM read_topic('a') AS a (n int{}) {} UNION ALL SELECT * FROM read_topic('b') AS b (n int)"
    send(client, "a", '{"n": 1}')
    send(client, "b", '{"n": 2}')
    client.sql(f"CREATE MATERIALIZED VIEW passed WITH ({SPREAD}, store_rows = off, topic = 'passed') AS "
               + both.format("n", "", ""))
    send(client, "a", '{"n": "bad"}', '{"n": 3, "m": 10}', '{"n": 4, "m": 0}')
    changed = both.format("length(n) * m", ", m int", "WHERE m > 0").replace("(n int,", "(n text,")
    client.sql(f"BEGIN; {replace('passed', changed)}; ROLLBACK")
    assert GOES_ON in notices(client, replace("passed", changed)), "that mends a view that has stopped"
    send(client, "b", '{"n": 5}')
    check(1, 2, 10, 5)
    other = "SELECT n FROM read_topic('b') AS b (n int)"
    for statement in replace("passed", other), "REFRESH MATERIALIZED VIEW passed", "CALL cairn.refresh_view('passed')":
        refusal = client.refusal(statement)
        assert "would get again" in refusal and "accept_loss" in refusal, refusal
    assert REBUILT in notices(client, replace("passed", other, ", accept_loss => true"))
    check(1, 2, 10, 5, 2, 5)


def test_open_windows_and_watermarks_stay(client: Client) -> None:
    query = """SELECT window_start, k, {} FROM read_topic('w') AS w (k int, n int, at timestamp)
               JOIN rates USING (k), tumble(at, '1 minute') {} GROUP BY 1, 2 {}"""
    client.sql("SELECT cairn.create_topic('w', 2)")
    client.sql("CREATE TABLE rates (k int PRIMARY KEY, rate int); INSERT INTO rates VALUES (1, 10), (2, 20)")
    client.sql(f"""CREATE MATERIALIZED VIEW w WITH ({SPREAD}, lookup = rates, emit = final, retention = '1 day',
                       watermark = '0', idle_timeout = '1 hour', on_error = 'skip')
                   AS {query.format("sum(n * rate)", "", "")}; CREATE INDEX ON w (sum)""")
    send(client, "w", event(0, k=1, n=1), event(1, k=1, n=2), event(1, k=2, n=1), "bad", event(9, k=1, n=1))
    send(client, "w", event(1, k=1, n=3), partition=1)
    client.expect("SELECT k, sum FROM w", [(1, 10)])
    client.expect(progress("input_rows", "w"), [(5,)])
    client.sql("UPDATE rates SET rate = 100")
    assert GOES_ON in notices(client, replace("w", query.format(
        "sum(n * rate + 1), -k AS minus", "WHERE n < 5", "HAVING sum(n * rate + 1) > 20")))
    send(client, "w", event(0, k=1, n=1), event(1, k=1, n=4), event(1, k=1, n=5), "bad", event(2, k=1, n=1),
         partition=1)
    client.expect("SELECT k, sum, minus FROM w", [(1, 10, None), (1, 20 + 30 + 401, -1)])
    assert client.sql(progress("late_rows, set_aside_rows", "w")) == [(1, 2)]
    assert GOES_ON in notices(client, replace("w", query.format("sum(n), k AS minus", "", "")))
    send(client, "w", event(2, k=1, n=6), event(3, k=1, n=1), partition=1)
    client.expect("SELECT sum FROM w WHERE minus = 1", [(101 + 6,)])
    assert client.sql("SELECT * FROM cairn.check_table('w')") == []


def test_which_queries_go_on(client: Client) -> None:
    client.sql("""CREATE VIEW e AS SELECT * FROM read_stream('e') AS e (a int, b int, at timestamp, later timestamp);
                  CREATE VIEW f AS SELECT * FROM read_stream('f') AS e (a int, b int, at timestamp, later timestamp);
                  CREATE TABLE t (a int, b int, at timestamp)""")
    sums = "SELECT window_end, a AS k, sum(a) AS x, sum(b) AS y FROM e, tumble(at, '1 min') GROUP BY 1, 2"
    pairs = "SELECT e.a FROM e JOIN f ON e.b = f.b AND f.at BETWEEN e.at AND e.at + '1 min'"
    final, updates = "watermark = '0', emit = final", "watermark = '0'"
    for options, query, old, new, outcome in [
            (final, sums, "sum(b)", "sum(b * 2)", GOES_ON), (final, sums, "sum(b)", "sum(b) + 1", GOES_ON),
            (final, sums, "sum(a) AS x, sum(b)", "sum(b) AS x, sum(a)", REBUILT),
            (final, sums, "sum(b)", "count(b)", REBUILT), (final, sums, "sum(b)", "sum(DISTINCT b)", REBUILT),
            (final, sums, "a AS k", "b AS k", REBUILT), (final, sums, "a AS k", "a + 1 AS k", REBUILT),
            (final, sums, "1 min", "2 min", REBUILT), (final, sums, "(at,", "(later,", REBUILT),
            (final, sums, "FROM e", "FROM f", REBUILT),
            (final, sums, "FROM e", "FROM (SELECT b AS a, b, at FROM e) e", REBUILT),
            (final, sums, "FROM e", "FROM (SELECT e.* FROM e, generate_series(1, b)) e", GOES_ON),
            (updates, sums, "GROUP", "WHERE b > 0 GROUP", GOES_ON), (updates, sums, "sum(b)", "sum(-b)", GOES_ON),
            (updates, sums, "sum(b)", "sum(b) + 1", REBUILT), (updates, sums, "1, 2", "1, 2 HAVING a > 0", REBUILT),
            (updates, sums.replace("FROM e", "FROM t"), "GROUP", "WHERE b > 0 GROUP", REBUILT),
            (updates, sums.replace("FROM e", "FROM t"), "sum(b)", "sum(-b)", REBUILT),
            (updates, pairs, "e.a ", "e.a + 1 AS a ", GOES_ON), (updates, pairs, "e.a ", "f.a ", REBUILT),
            (updates, pairs, "1 min", "2 min", REBUILT), (updates, pairs, "= f.b", "= f.a", REBUILT),
            ("retention = '1 day'", "SELECT DISTINCT a FROM e", "FROM e", "FROM e WHERE b = 1", GOES_ON),
            ("store_rows", "SELECT a FROM e", "FROM e", "FROM e WHERE b = 1", REBUILT)]:
        client.sql(f"CREATE MATERIALIZED VIEW v WITH (continuous, {options}) AS {query}")
        assert outcome in notices(client, replace("v", query.replace(old, new))), (options, query, new)
        client.sql("DROP MATERIALIZED VIEW v")


def test_groups_are_reused_after_going_on(client: Client) -> None:
    query = "SELECT k, {} AS x FROM read_stream('g') AS g (k int, n int) JOIN known USING (k) {} GROUP BY k"
    client.sql("CREATE TABLE known (k int PRIMARY KEY); INSERT INTO known VALUES (1), (2)")
    client.add("g", [{"k": 1, "n": 5}, {"k": 2, "n": 7}])
    client.sql(f"CREATE MATERIALIZED VIEW g WITH ({SPREAD}, lookup = known) AS {query.format('sum(n)', '')}")
    client.redis.xtrim("g", 0, approximate=False)
    assert GOES_ON in notices(client, replace("g", query.format("sum(n)", "WHERE n < 6")))
    assert "new rows from it" in notices(client, replace("g", query.format("sum(n) * 2", "WHERE n < 6")))
    client.add("g", [{"k": 1, "n": 1}, {"k": 2, "n": 7}])
    client.expect("TABLE g", [(1, 12), (2, 14)])


def test_a_retention_trims_what_was_set_aside(client: Client) -> None:
    client.sql("CREATE TABLE parts (k int PRIMARY KEY, n int); CREATE TABLE own (n int); INSERT INTO own VALUES (0)")
    client.sql("INSERT INTO parts VALUES (1, 0), (2, 1)")
    client.sql(f"""CREATE MATERIALIZED VIEW aside WITH ({SPREAD}, lookup = parts, on_error = skip, retention = '1 day')
                   AS SELECT 1 AS one, sum(k) FROM read_stream('aside') AS s (k int) LEFT JOIN parts
                   USING (k) WHERE 1 / k >= 0 GROUP BY k UNION ALL SELECT 1 / n, 0 FROM own""")
    client.sql(f"""CREATE MATERIALIZED VIEW pairs WITH ({SPREAD}, lookup = parts, on_error = skip, retention = '1 day',
                       store_rows = off, topic = 'pairs')
                   AS SELECT s.k FROM read_stream('aside') AS s (k int) LEFT JOIN parts p ON p.k = s.k AND s.k / n > 0
                """)
    for number, k in enumerate([1, "bad", 0, 2], 1):
        client.redis.xadd("aside", {"k": k}, id=f"{number}-0")
    client.expect("SELECT k FROM read_topic('pairs') AS p (k int)", [(0,), (2,)])
    client.expect("SELECT position FROM cairn.set_aside_rows('pairs')", [("1-0",), ("2-0",)])
    client.expect(progress("set_aside_rows", "aside"), [(3,)])
    for view, left in ("pairs", []), ("aside", [("own",)]):  # a table's row stays until it is corrected
        client.sql(f"ALTER MATERIALIZED VIEW {view} SET (retention = '1 s')")
        client.expect(f"SELECT source FROM cairn.set_aside_rows('{view}')", left)
        assert client.sql(progress("set_aside_rows", view)) == [(len(left),)]
    assert "adding or removing" in client.refusal("ALTER MATERIALIZED VIEW aside RESET (retention)")


def test_a_group_is_not_idle_while_its_events_wait(client: Client) -> None:
    client.add("waiting", [{"k": 1}])
    client.sql("""CREATE MATERIALIZED VIEW waiting WITH (continuous, checkpoint_interval = '10 ms', paused,
                      retention = '2 s', spread_rows = 1, topic = 'waiting')
                  AS SELECT k, count(*) FROM read_stream('waiting') AS w (k int) GROUP BY k""")
    first = client.redis.xrange("waiting")[0][0].split("-")[0]
    pipeline = client.redis.pipeline(transaction=False)
    for number in range(1, 20001):
        pipeline.xadd("waiting", {"k": 1 if number == 20000 else 2, "filler": "x" * 200}, id=f"{first}-{number}")
    pipeline.execute()
    client.expect(f"SELECT extract(epoch FROM clock_timestamp()) > {first} / 1000 + 4", [(True,)])
    client.sql("ALTER MATERIALIZED VIEW waiting RESET (paused)")
    client.expect("SELECT max(count) FROM read_topic('waiting') AS w (k int, count int) WHERE k = 1", [(2,)])


def test_windows_close_when_inputs_are_idle(client: Client) -> None:
    client.sql("SELECT cairn.create_topic('idle', 3)")
    client.sql(f"""CREATE MATERIALIZED VIEW idle WITH ({SPREAD}, watermark = '0', idle_timeout = '1 s', emit = final) AS
                   SELECT window_start, count(*) FROM read_topic('idle') AS i (at timestamp), tumble(at, '1 minute')
                   GROUP BY 1""")
    client.sql(f"""SELECT cairn.produce('idle', NULL, e, partition => p)
                   FROM (VALUES ('{event(0)}', 0), ('{event(1)}', 1), ('{event(2)}', 1)) v (e, p)""")
    client.expect("SELECT extract(minute FROM window_start)::int FROM idle", [(0,), (1,)])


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
