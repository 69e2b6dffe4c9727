#!/usr/bin/python3
"""What a continuous view makes of its input: lagging partitions, bad records, lost records, and where it starts."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from stream_client import ALONE_AND_SPREAD, FAST, OPTIONS, Client, notices, progress, send


def send_minutes(client: Client, topic: str, partition: int, first: int, last: int) -> None:
    client.sql(f"""SELECT cairn.produce('{topic}', NULL, timestamp '2020-01-01' + minute * interval '1 minute',
                                        partition => {partition}) FROM generate_series({first}, {last}) minute""")


def test_a_lagging_partition(client: Client) -> None:
    clicks = "read_topic('lag') AS c (_partition int, _value timestamp)"
    counts = "SELECT window_start, count(*) FROM {}, tumble({}, '1 minute') GROUP BY 1"
    client.sql("SELECT cairn.create_topic('lag', 2); CREATE TABLE sides AS VALUES (0), (1)")
    sources = {"direct": counts.format(clicks, "_value"),
               "joined": f"WITH j AS (SELECT _value::text AS at FROM {clicks} "
                         "LEFT JOIN sides ON column1 = _partition) " +
                         counts.format("j", "at::timestamp")}
    options = f"{FAST}, watermark = '1 minute'"
    views = []
    for name, query in sources.items():
        for mode, option in ALONE_AND_SPREAD:
            views.append(f"{name}_{mode}")
            client.sql(f"CREATE MATERIALIZED VIEW {views[-1]} WITH ({options}{option}) AS {query}")
    for partition in 0, 1:
        send_minutes(client, "lag", partition, 0, 59)
        for view in views:
            client.expect(f"SELECT sum(count) FROM {view}", [(60 * (partition + 1),)])
    send_minutes(client, "lag", 0, 60, 99)
    for view in views:
        client.expect(f"SELECT sum(count) FROM {view}", [(160,)])
        assert client.sql(progress("late_rows, watermark::time::text", view)) == [(0, "00:58:00")]
        client.sql(f"ALTER MATERIALIZED VIEW {view} SET (idle_timeout = '1 s')")
    for view in views:
        client.expect(progress("watermark::time::text", view), [("01:38:00",)])
    send_minutes(client, "lag", 1, 60, 60)
    for view in views:
        client.expect(progress("late_rows", view), [(1,)])


def test_a_lagging_input_of_a_union(client: Client) -> None:
    both = " UNION ALL ".join(f"SELECT * FROM read_stream('{name}') AS s (at timestamp)" for name in ("east", "west"))
    client.sql(f"""CREATE MATERIALIZED VIEW coasts WITH ({FAST}, watermark = '0') AS
                   SELECT window_start, count(*) FROM ({both}) b, tumble(at, '1 minute') GROUP BY 1""")
    for name, minutes, total in ("east", 30, 30), ("west", 20, 50):
        client.add(name, [{"at": f"2020-01-01 00:{minute}"} for minute in range(minutes)])
        client.expect("SELECT sum(count) FROM coasts", [(total,)])
    assert client.sql(progress("watermark::time::text", "coasts")) == [("00:19:00",)]


def test_an_idle_side_of_an_interval_join(client: Client) -> None:
    client.add("asked", [{"k": 0, "at": "2020-01-01 00:00"}])
    client.sql(f"""CREATE MATERIALIZED VIEW answers WITH ({FAST}, watermark = '0', idle_timeout = '1 hour') AS
                   SELECT a.k FROM read_stream('asked') AS a (k int, at timestamp)
                   JOIN read_stream('answered') AS b (k int, at timestamp)
                   ON a.k = b.k AND b.at BETWEEN a.at AND a.at + '1 minute'""")
    client.add("answered", [{"k": minute, "at": f"2020-01-01 00:{minute}"} for minute in range(50)])
    client.expect(progress("input_rows, watermark::time::text", "answers"), [(51, "00:00:00")])
    client.sql("ALTER MATERIALIZED VIEW answers SET (idle_timeout = '100 ms')")
    client.expect(progress("watermark::time::text", "answers"), [("00:49:00",)])
    assert client.sql("TABLE answers") == [(0,)]


def test_bad_records(client: Client) -> None:
    for mode, option in ALONE_AND_SPREAD:
        view, topic = f"shares_{mode}", f"bad_{mode}"
        client.sql(f"SELECT cairn.create_topic('{topic}', 3)")
        client.sql(f"""CREATE MATERIALIZED VIEW {view} WITH ({FAST}{option}) AS
                       SELECT sum(100 / n) FROM read_topic('{topic}') AS t (n int) WHERE n < 100""")
        send(client, topic, '{"n": 10}', "no json", '{"n": 100}', partition=1)
        send(client, topic, '{"n": 100}', '{"n": 50}', '{"n": 0}', '{"n": 4}', partition=2)
        client.sql(f"SELECT cairn.produce('{topic}', NULL, '\\xff00'::bytea, partition => 0)")
        job = client.job_of(view)
        wait_until(lambda: client.job(job)["error"], "the view has stopped")
        client.sql(f"ALTER MATERIALIZED VIEW {view} SET (on_error = 'skip')")
        for _ in range(2):
            client.expect(f"SELECT sum, set_aside_rows FROM {view}, ({progress('*', view)}) p", [(37, 3)])
            listed = client.sql(f"SELECT * FROM cairn.set_aside_rows('{view}')")
            assert [(*row[:3], *row[4:]) for row in listed] == [
                (topic, 0, "0", "\\xff00", 1), (topic, 1, "1", "no json", 1), (topic, 2, "2", '{"n": 0}', 1)], listed
            assert "json" in listed[1][3] and listed[2][3] == "division by zero", listed
            client.sql(f"REFRESH MATERIALIZED VIEW {view}")


def test_bad_entries_of_a_stream(client: Client) -> None:
    client.add("mixed", [{"n": ["x", 0, 50][i % 3]} for i in range(3300)])
    client.sql(f"""CREATE MATERIALIZED VIEW mixed WITH ({FAST}, on_error = 'skip') AS
                   SELECT 100 / n FROM read_stream('mixed') AS s (n int)""")
    assert client.sql("SELECT count(*) FROM mixed") == [(1100,)]
    assert client.sql(progress("set_aside_rows", "mixed")) == [(2200,)]
    assert client.sql("SELECT position, record::jsonb->>'n' FROM cairn.set_aside_rows('mixed')") == [
        (entry, fields["n"]) for entry, fields in client.redis.xrange("mixed") if fields["n"] != "50"]


def test_bad_rows_of_a_table_leave_the_list(client: Client) -> None:
    client.sql("CREATE TABLE parts (id int PRIMARY KEY, n int); CREATE TABLE wholes (id int, total int); "
               "INSERT INTO parts VALUES (1, 0), (2, 0), (3, 5); INSERT INTO wholes VALUES (1, 10), (2, 10), (3, 10)")
    views = [f"ratio_{mode}" for mode, _ in ALONE_AND_SPREAD]
    for view, (_, option) in zip(views, ALONE_AND_SPREAD):
        client.sql(f"""CREATE MATERIALIZED VIEW {view} WITH ({FAST}, on_error = 'skip'{option}) AS
                       SELECT id, total / n FROM parts JOIN wholes USING (id)""")
        assert client.sql(f"SELECT reason, record, copies FROM cairn.set_aside_rows('{view}')") == [
            ("division by zero", '{"n": 0, "total": 10}', 2)]
    client.sql("UPDATE parts SET n = 2 WHERE id = 1")
    for view in views:
        client.expect(f"TABLE {view}", [(1, 5), (3, 2)])
        assert client.sql(progress("set_aside_rows", view)) == [(1,)]
        client.sql(f"ALTER MATERIALIZED VIEW {view} RESET (on_error)")
    client.sql("UPDATE parts SET n = 1 WHERE id = 2")
    for view in views:
        client.expect(f"TABLE {view}", [(1, 5), (2, 10), (3, 2)])
        assert client.sql(f"SELECT * FROM cairn.set_aside_rows('{view}')") == []
    client.sql("UPDATE parts SET n = 0 WHERE id = 3")
    for job in map(client.job_of, views):
        wait_until(lambda: "division by zero" in client.job(job)["error"], "a bad row stops the view again")
    client.sql("DROP TABLE parts, wholes CASCADE")


def test_refresh_behind_a_trimmed_stream(client: Client) -> None:
    query = "SELECT sum(n) FROM read_stream('trimmed') AS s (n int) LEFT JOIN (VALUES (0)) other (n) USING (n)"
    client.add_and_trim("trimmed", [{"n": 1000}] + [{"n": 10}] * 10, keep=10)
    client.sql(f"CREATE MATERIALIZED VIEW total WITH ({FAST}) AS {query}")
    assert not notices(client, "REFRESH MATERIALIZED VIEW total"), "it has never read the entry that is gone"
    client.redis.xtrim("trimmed", 1, approximate=False)
    for statement in ("REFRESH MATERIALIZED VIEW total", "REFRESH MATERIALIZED VIEW total WITH NO DATA",
                      "CALL cairn.refresh_view('total')", f"CALL cairn.replace_view('total', $${query} WHERE n > 0$$)"):
        refusal = client.refusal(statement)
        assert 'stream "trimmed" no longer has' in refusal and "accept_loss" in refusal, refusal
    assert client.sql("TABLE total") == [(100,)]
    assert not notices(client, "CALL cairn.refresh_view('total', accept_loss => true)")
    assert client.sql("TABLE total") == [(10,)]
    client.sql("ALTER MATERIALIZED VIEW total SET (on_lost_input = 'warn')")
    client.add_and_trim("trimmed", [{"n": 1}], keep=1)
    client.expect("TABLE total", [(11,)])
    warning = notices(client, "REFRESH MATERIALIZED VIEW total")
    assert warning.count("WARNING") == 1 and "on_lost_input" in warning and client.sql("TABLE total") == [(1,)]


def test_refresh_behind_a_trimmed_topic(client: Client) -> None:
    records = "read_topic('brief') AS t (_value int)"
    client.sql("""SELECT cairn.create_topic('brief', 1, '{"retention.ms": 1000}')""")
    client.sql(f"CREATE MATERIALIZED VIEW brief WITH ({FAST}, on_lost_input = 'warn') "
               f"AS SELECT count(*) FROM {records}")
    for mode, option in ALONE_AND_SPREAD:
        client.sql(f"CREATE MATERIALIZED VIEW absent_{mode} WITH ({FAST}{option}) AS SELECT count(*) FROM {records}")
        client.sql(f"ALTER MATERIALIZED VIEW absent_{mode} SET (paused)")

    def has_read_one() -> bool:
        send(client, "brief", "1")
        return bool(client.sql("TABLE brief")[0][0])

    wait_until(has_read_one, "the view has read a record")
    client.expect(f"SELECT count(*) FROM {records}", [(0,)])
    client.sql("ALTER MATERIALIZED VIEW brief RESET (on_lost_input)")
    assert 'topic "brief" no longer has' in client.refusal("REFRESH MATERIALIZED VIEW brief")
    for view in (f"absent_{mode}" for mode, _ in ALONE_AND_SPREAD):
        client.sql(f"ALTER MATERIALIZED VIEW {view} RESET (paused)")
        client.expect_stop(view, 'topic "brief" has lost records before the view read them')
        assert "accept_loss" in client.refusal(f"REFRESH MATERIALIZED VIEW {view}")
        client.sql(f"CALL cairn.refresh_view('{view}', accept_loss => true)")
        assert client.sql(f"TABLE {view}") == [(0,)]
    client.sql("CALL cairn.refresh_view('brief', accept_loss => true)")
    assert not notices(client, "REFRESH MATERIALIZED VIEW brief")


def test_a_stream_that_is_trimmed_unread(client: Client) -> None:
    client.sql(f"CREATE MATERIALIZED VIEW cut WITH ({FAST}) AS SELECT sum(n) FROM read_stream('cut') AS s (n int)")
    client.add_and_trim("cut", [{"n": 15}] * 4, keep=1)
    client.expect_stop("cut", 'stream "cut" has lost records before the view read them: 3')
    assert "accept_loss" in client.refusal("REFRESH MATERIALIZED VIEW cut")
    wait_until(lambda: client.alerts("JobFailing"), "the alert fires")
    client.sql("ALTER MATERIALIZED VIEW cut SET (on_lost_input = 'warn')")
    client.expect(f"SELECT sum, skipped_rows FROM cut, ({progress('*', 'cut')}) p", [(15, 3)])


def test_a_stream_that_is_deleted_unread(client: Client) -> None:
    client.redis.xadd("gone", {"n": 1})
    client.sql(f"CREATE MATERIALIZED VIEW gone WITH ({FAST}) AS SELECT sum(n) FROM read_stream('gone') AS s (n int)")
    later = "99999999999999-1"
    client.redis.pipeline().xadd("gone", {"n": 10}).delete("gone").xadd("gone", {"n": 100}, id=later).execute()
    client.expect_stop("gone", 'stream "gone" was deleted')
    assert "accept_loss" in client.refusal("REFRESH MATERIALIZED VIEW gone")
    client.sql("ALTER MATERIALIZED VIEW gone SET (on_lost_input = 'warn')")
    client.expect("TABLE gone", [(101,)])


def test_start_at(client: Client) -> None:
    query = """SELECT sum(n) FROM (SELECT * FROM read_topic('since') AS t (n int)
                                   UNION ALL SELECT * FROM read_stream('since') AS s (n int)) u"""
    client.sql("SELECT cairn.create_topic('since', 2)")
    client.sql("SELECT cairn.produce('since', NULL, json_build_object('n', n), partition => 0) "
               "FROM unnest('{1,2}'::int[]) n")
    first = client.redis.xadd("since", {"n": 4})
    client.sql("SELECT pg_sleep(0.01)")  # times count in milliseconds
    (between,), = client.sql("SELECT clock_timestamp()::text")
    client.sql("SELECT pg_sleep(0.01)")
    send(client, "since", '{"n": 8}', partition=1)
    second = client.redis.xadd("since", {"n": 16})
    starts = [("earliest", 31), ("latest", 0), (between, 24), ('{"since": [1]}', 30), (f'{{"since": "{first}"}}', 31),
              (f'{{"since": [2, 1], "since": "{second}"}}', 16)]
    for number, (start, total) in enumerate(starts):
        client.sql(f"""CREATE MATERIALIZED VIEW since{number} WITH ({FAST}, start_at = '{start}'
                       {ALONE_AND_SPREAD[number % 2][1]}) AS {query} {'WITH NO DATA' if start == 'latest' else ''}""")
    send(client, "since", '{"n": 32}')
    client.add("since", [{"n": 64}])
    for number, (_, total) in enumerate(starts):
        client.expect(f"TABLE since{number}", [(total + 96,)])
        client.sql(f"REFRESH MATERIALIZED VIEW since{number}")
        assert client.sql(f"TABLE since{number}") == [(total + 96,)], "it begins where it first began"
    client.redis.xtrim("since", 2, approximate=False)
    client.sql("REFRESH MATERIALIZED VIEW since1")
    assert "next refreshed" in notices(client, "ALTER MATERIALIZED VIEW since0 SET (start_at = 'latest')")
    assert client.sql("TABLE since0") == [(127,)]
    client.sql("REFRESH MATERIALIZED VIEW since0")
    assert client.sql("TABLE since0") == [(None,)]
    for start, reason in [("soon", "start_at must be"), ("2999-01-01", "start_at must be"), ("{", "start_at must be"),
                          ('{"since": [-1]}', "start_at must be"), ('{"other": [0]}', "does not read"),
                          ('{"since": [9]}', "has no offset 9"), ('{"since": [0, 0, 0]}', "in partition 2")]:
        statement = f"CREATE MATERIALIZED VIEW v WITH (continuous, start_at = '{start}') AS {query}"
        assert reason in client.refusal(statement), start


def test_late_rows_raise_an_alert(client: Client) -> None:
    """The late rows are those of the first test."""
    alert = wait_until(lambda: client.alerts("LateRows"), "the alert fires")[0]
    assert "cairn.public." in alert["annotations"]["detail"]
    wait_until(lambda: client.node.metric("cairn_view_late_rows_total") ==
               client.sql("SELECT sum(late_rows) FROM cairn.continuous_views")[0][0], "the metric counts them")


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for number, test in enumerate(tests):
            test(Client(cluster.nodes[number % 3]))
            print("ok", test.__name__, flush=True)
        for node in cluster.nodes:
            node.stop()


main()
