#!/usr/bin/python3
"""Changes to a running continuous view: pauses, new options, new queries, and sources that are repartitioned."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import subprocess
import sys

import redis  # type: ignore[import]

from cluster import Cluster, wait_until
from stream_client import FAST, OPTIONS, Client, notices, progress, send


def wait_for_sink(client: Client, topic: str, columns: str, view: str) -> None:
    client.expect(f"""SELECT count(*) FROM (SELECT FROM (
                          SELECT * FROM read_topic('{topic}') AS t ({columns}, _weight int)
                          UNION ALL SELECT *, -1 FROM {view}) changes
                      GROUP BY to_jsonb(changes) - '_weight' HAVING sum(_weight) <> 0) differences""", [(0,)])


def test_pause_and_options(client: Client) -> None:
    client.sql("CREATE TABLE ticks (n int)")
    for view in "halted", "running":
        client.sql(f"CREATE MATERIALIZED VIEW {view} WITH ({FAST}) AS SELECT sum(n) FROM "
                   "(TABLE ticks UNION ALL SELECT * FROM read_stream('ticks') AS s (n int)) u")
    job = client.job_of("halted")
    client.sql("ALTER MATERIALIZED VIEW halted SET (paused)")
    before = client.sql(progress("checkpoints, paused", "halted"))
    client.sql("INSERT INTO ticks VALUES (1)")
    client.add("ticks", [{"n": 2}])
    client.expect("TABLE running", [(3,)])
    wait_until(lambda: client.counter(job, "paused") == 1, "the job shows that it is paused")
    assert client.sql(progress("checkpoints, paused", "halted")) == before and before[0][1]
    assert client.sql("TABLE halted") == [(None,)]
    client.sql("ALTER MATERIALIZED VIEW halted SET (paused = false)")
    client.expect("TABLE halted", [(3,)])
    assert client.sql(progress("job, paused", "halted")) == [(job, False)]
    client.sql("ALTER MATERIALIZED VIEW halted SET (checkpoint_interval = '1 hour', when_stopped = 'fail')")
    wait_until(lambda: client.counter(job, "pause_ms") > 60_000, "the job waits for its next checkpoint")
    client.add("ticks", [{"n": 4}])
    client.sql("ALTER MATERIALIZED VIEW halted RESET (checkpoint_interval)")
    client.expect("TABLE halted", [(7,)])


def test_an_epoch_that_began_again_notices_a_change(client: Client) -> None:
    """With much input an epoch begins again in several tasks. It must still depend on the definitions that it uses."""
    client.sql("""CREATE FUNCTION slowly(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
                  'BEGIN WHILE n > 0 LOOP n := n - 1; END LOOP; RETURN n; END'""")
    client.sql(f"""CREATE MATERIALIZED VIEW busy WITH ({FAST}, spread_rows = 5) AS
                   SELECT slowly(n) FROM read_stream('busy') AS s (n int)""")
    client.add("busy", [{"n": 0}])
    client.expect("SELECT count(*) FROM busy", [(1,)])
    with client.redis.pipeline() as together:
        for n in [0] * 20 + [20_000_000]:
            together.xadd("busy", {"n": n})
        together.execute()
    client.sql("SELECT pg_sleep(0.3)")
    client.sql("ALTER MATERIALIZED VIEW busy SET (paused)")
    at_pause = client.sql("SELECT count(*) FROM busy")
    wait_until(lambda: client.counter(client.job_of("busy"), "paused") == 1, "the epoch has ended")
    assert client.sql("SELECT count(*) FROM busy") == at_pause
    client.sql("ALTER MATERIALIZED VIEW busy RESET (paused)")
    client.expect("SELECT count(*) FROM busy", [(22,)])


def test_a_new_query_keeps_its_state(client: Client) -> None:
    def replace(columns: str, rest: str = "") -> str:
        return f"CALL cairn.replace_view('shops', $$SELECT shop, {columns} FROM {sales} GROUP BY shop {rest}$$)"

    sales = "read_stream('sold') AS s (shop text, n int)"
    client.add("sold", [{"shop": shop, "n": n} for shop, n in [("a", 1), ("a", 2), ("a", 2), ("b", 7), ("c", 0)]])
    client.sql(f"""CREATE MATERIALIZED VIEW shops WITH ({FAST}, on_lost_input = 'fail', on_error = 'skip') AS
                   SELECT shop, 70 / sum(n) AS x, count(DISTINCT n) FROM {sales} GROUP BY shop;
                   CREATE INDEX ON shops (x);
                   CREATE MATERIALIZED VIEW above WITH ({FAST}) AS SELECT sum(x) FROM shops""")
    client.redis.xtrim("sold", 0, approximate=False)
    assert client.sql(progress("set_aside_rows", "shops")) == [(1,)]
    assert "its state and its rows" in notices(client, replace("70 / sum(s.n) AS x, count(DISTINCT s.n)"))
    assert "new rows from it" in notices(client, replace("sum(n) * 10 AS x, count(DISTINCT n), upper(shop)",
                                                         "HAVING sum(n) < 7"))
    assert sorted(client.sql("TABLE shops")) == [("a", 50, 2, "A"), ("c", 0, 1, "C")]
    assert client.sql(progress("set_aside_rows", "shops")) == [(0,)]
    client.add("sold", [{"shop": "a", "n": 1}, {"shop": "b", "n": -3}])
    client.expect("TABLE shops", [("a", 60, 2, "A"), ("b", 40, 2, "B"), ("c", 0, 1, "C")])
    client.expect("TABLE above", [(100,)])
    assert client.sql("SELECT * FROM cairn.check_table('shops')") == []
    for columns in ("sum(n + 1) * 10 AS x, count(DISTINCT n)", "sum(n) * 10 AS x, count(n)"):
        assert "no longer has" in client.refusal(replace(f"{columns}, upper(shop)")), "that needs the old entries"


def test_queries_that_differ_in_a_detail(client: Client) -> None:
    client.sql("CREATE TABLE details AS SELECT 1.25 AS n, 2 AS m")
    client.sql(f"CREATE MATERIALIZED VIEW detail WITH ({FAST}) AS SELECT max(n::text) FROM details")
    for value in ("greatest(n, m)", "least(n, m)", "n * 1.0", "n * 1.00", "n::numeric(5, 1)", "n::numeric(5, 0)",
                  "row_to_json((SELECT r FROM (SELECT m AS a) r))", "row_to_json((SELECT r FROM (SELECT m AS b) r))"):
        query = f"SELECT max(({value})::text) FROM details"
        client.sql(f"CALL cairn.replace_view('detail', $${query}$$)")
        assert client.sql("TABLE detail") == client.sql(query), query


def test_sinks_get_only_the_difference(client: Client) -> None:
    query = "SELECT n FROM read_stream('copies') AS s (n int) WHERE n {}"
    client.add("copies", [{"n": n} for n in [1, 1, *range(100)]])
    client.sql(f"CREATE MATERIALIZED VIEW copies WITH ({FAST}, topic = 'copies') AS {query.format('BETWEEN 1 AND 97')}")
    wait_for_sink(client, "copies", "n int", "copies")
    replace = f"CALL cairn.replace_view('copies', $${query.format('> 2')}$$)"
    client.sql(f"BEGIN; {replace}; ROLLBACK")
    assert client.sql("SELECT count(*) FROM copies") == [(99,)]
    assert "built again" in notices(client, replace)
    client.add("copies", [{"n": 200}])
    client.expect("SELECT n, _weight FROM read_topic('copies') AS t (_offset bigint, n int, _weight int) "
                  "WHERE _offset >= 99", [(1, -1), (1, -1), (1, -1), (2, -1), (98, 1), (99, 1), (200, 1)])
    assert "adding a column" in client.refusal("CALL cairn.replace_view('copies', 'SELECT 1 AS n, 2 AS m')")


def test_a_view_with_lookups_and_final_rows(client: Client) -> None:
    query = """SELECT window_start, sum(price / n) FROM read_topic('fares') AS f (k int, n int, at timestamp)
               JOIN fares USING (k), tumble(at, '1 minute') {} GROUP BY 1"""
    client.sql("SELECT cairn.create_topic('fares', 2)")
    client.sql("CREATE TABLE fares (k int PRIMARY KEY, price int); INSERT INTO fares VALUES (1, 10)")
    client.sql(f"""CREATE MATERIALIZED VIEW final WITH ({FAST}, lookup = 'fares', emit = 'final', retention = '1 day',
                       watermark = '0', idle_timeout = '1 hour', on_error = 'skip') AS {query.format('')}""")
    for partition, n, minute in (0, 1, 0), (0, 1, 5), (1, 2, 0), (1, 0, 0), (1, 1, 1):
        send(client, "fares", f'{{"k": 1, "n": {n}, "at": "2020-01-01 00:0{minute}"}}', partition=partition)
    client.expect("SELECT sum FROM final", [(15,)])
    assert client.sql("SELECT partition, position FROM cairn.set_aside_rows('final')") == [(1, "1")]
    assert "its state and its rows" in notices(client, f"CALL cairn.replace_view('final', $${query.format('')}$$)")
    client.sql(f"CALL cairn.replace_view('final', $${query.format('WHERE n < 2')}$$)")
    client.sql("CALL cairn.refresh_view('final')")
    client.expect("SELECT sum FROM final", [(10,)])
    for option in "lookup = 'fares'", "emit = 'updates'", "store_rows = off":
        refusal = client.refusal(f"ALTER MATERIALIZED VIEW final SET ({option})")
        assert f'changing the option "{option.split()[0]}"' in refusal, refusal


def test_repartitioning_under_a_view(client: Client) -> None:
    client.sql(f"""CREATE TABLE moved (id int PRIMARY KEY, at timestamp);
                   INSERT INTO moved SELECT i, timestamp '2020-01-01' + i * interval '1 s'
                   FROM generate_series(1, 300) i;
                   CREATE MATERIALIZED VIEW moved_rows WITH ({FAST}, spread_rows = 1, topic = 'moved') AS
                   SELECT id FROM moved;
                   CREATE MATERIALIZED VIEW moved_minutes WITH ({FAST}, spread_rows = 1, watermark = '0') AS
                   SELECT window_start, count(*) FROM moved, tumble(at, '1 minute') GROUP BY 1""")
    changes = ["SET (partitioning = 'hash', partitions = 3)", "SET (partitioning = 'range')", "RESET (partitioning)"]
    for count, change in enumerate(changes, 301):
        client.sql(f"ALTER TABLE moved {change}")
        client.sql(f"INSERT INTO moved VALUES ({count}, '2020-01-01 00:05')")
        client.expect("SELECT sum(count) FROM moved_minutes", [(count,)])
        wait_for_sink(client, "moved", "id int", "(SELECT id FROM moved) m")
        assert client.sql("SELECT count(*) FROM read_topic('moved') AS t (id int)") == [(count,)]
    assert client.sql(progress("late_rows", "moved_minutes")) == [(0,)]
    client.sql("DROP MATERIALIZED VIEW moved_rows, moved_minutes")
    client.sql(f"ALTER TABLE moved {changes[0]}")


def test_salting_under_a_view(client: Client) -> None:
    def salt(key: str) -> tuple[int, bytes]:
        return client.node.http("POST", "/api/salted", json.dumps({"name": "spicy", "key": key, "as": "stream"}))

    client.redis.execute_command("TABLE", "CREATE", "spicy")
    client.sql(f"""CREATE MATERIALIZED VIEW spicy WITH ({FAST}) AS
                   SELECT count(*) FROM read_stream('hot', in_table => 'spicy') AS s (n int)""")
    job = client.job_of("spicy")
    code, body = salt("hot")
    assert code == 409 and f"job {job} reads this stream" in body.decode(), body
    code, body = client.node.http("POST", "/api/repartition", '{"name": "spicy", "partitioning": "round-robin"}')
    assert code == 409 and b"a stream of this table" in body, body
    try:
        client.redis.execute_command("TABLE", "SALT", "spicy", "hot", "AS", "stream")
        raise AssertionError("the stream was salted")
    except redis.ResponseError as error:
        assert "reads this stream" in str(error), error
    assert salt("other")[0] == 200
    client.sql("DROP MATERIALIZED VIEW spicy")
    assert salt("hot")[0] == 200


def test_dump_keeps_the_options(client: Client) -> None:
    options = "SELECT reloptions FROM pg_class WHERE relkind = 'm' ORDER BY relname"
    client.sql("CREATE DATABASE original")
    client.sql("CREATE DATABASE restored")
    original = Client(client.node, "original")
    for number, start in enumerate(["latest", "2020-01-01 12:00+01", '{"it\'\'s": "5-1"}']):
        original.sql(f"""CREATE MATERIALIZED VIEW v{number} WITH (continuous, watermark = '1 s', idle_timeout = '1 min',
                             start_at = '{start}', on_error = 'skip', on_lost_input = 'warn', paused) AS
                         SELECT window_end FROM read_stream('it''s') AS s (at timestamp), tumble(at, '1 hour')""")
    address = ["-h", "127.0.0.1", "-p", str(client.node.port), "-U", "cairn"]
    dump = subprocess.check_output(["pg_dump", *address, "original"])
    subprocess.run(["psql", *address, "-v", "ON_ERROR_STOP=1", "restored"], input=dump, stdout=subprocess.DEVNULL,
                   check=True)
    assert Client(client.node, "restored").sql(options) == original.sql(options)
    assert original.sql(options)[1][0][3:] == ["idle_timeout=60000 ms", "start_at=2020-01-01 11:00:00+00",
                                               "on_error=skip", "on_lost_input=warn", "paused=true"]


def test_dump_after_a_trim_is_refused(client: Client) -> None:
    def restore(database: str, edit: bool = False) -> subprocess.CompletedProcess[str]:
        client.sql(f"CREATE DATABASE {database}")
        dump = subprocess.check_output(["pg_dump", *address, "dumped"], text=True)
        return subprocess.run(["psql", *address, "-v", "ON_ERROR_STOP=1", database], capture_output=True, text=True,
                              input=re.sub(", lost_input='.*?'", "", dump) if edit else dump)

    def check_total(database: str, total: int) -> None:
        reader = Client(client.node, database)
        wait_until(lambda: reader.sql("TABLE total") == [(total,)], f"the view of {database} sums {total}")

    address = ["-h", "127.0.0.1", "-p", str(client.node.port), "-U", "cairn"]
    keys = redis.Redis(port=client.node.port)
    client.sql("CREATE DATABASE dumped")
    keys.xadd("dumped", {"n": 100})
    Client(client.node, "dumped").sql("""CREATE MATERIALIZED VIEW total WITH (continuous, start_at = 'latest') AS
                                         SELECT sum(n) FROM read_stream('dumped') AS s (n int)""")
    for n in 1, 2, 4:
        keys.xadd("dumped", {"n": n})
    check_total("dumped", 7)
    assert restore("whole").returncode == 0
    check_total("whole", 7)
    keys.xtrim("dumped", 1, approximate=False)
    refused = restore("refused")
    assert refused.returncode != 0 and 'its input is lost: stream "dumped"' in refused.stderr, refused.stderr
    assert restore("accepted", edit=True).returncode == 0
    check_total("accepted", 4)


def test_refusals(client: Client) -> None:
    client.sql("""CREATE TABLE r (a int, at timestamp); CREATE MATERIALIZED VIEW plain AS TABLE r;
                  CREATE MATERIALIZED VIEW low WITH (continuous) AS SELECT a FROM r;
                  CREATE MATERIALIZED VIEW high WITH (continuous) AS TABLE low""")
    for change, reason in [("SET (topic = 'x')", 'changing the option "topic"'), ("RESET (continuous)", '"continuous"'),
                           ("SET (watermark = '1 s')", "adding or removing"), ("SET (on_error = 'x')", "fail or skip"),
                           ("SET (idle_timeout = '1 s')", "needs the option watermark"),
                           ("SET (files_interval = '1 s')", "needs the option files"),
                           ("SET (start_at = 'latest')", "reads a stream or a topic")]:
        assert reason in client.refusal(f"ALTER MATERIALIZED VIEW low {change}"), change
    for arguments, reason in [("'plain', 'TABLE r'", "not a continuous view"), ("'none', 'TABLE r'", "does not exist"),
                              ("'low'", "takes constants"), ("'low', 'TABLE r', true", "takes constants"),
                              ("'low', 'DELETE FROM r'", "one query"), ("'low', 'SELECT FROM r'", "drop columns"),
                              ("'low', 'SELECT a AS b FROM r'", "name of view column"),
                              ("'low', 'SELECT a::text FROM r'", "data type"), ("'low', 'TABLE high'", "read itself"),
                              ("'low', 'SELECT a FROM r ORDER BY a'", "ORDER BY")]:
        assert reason in client.refusal(f"CALL cairn.replace_view({arguments})"), arguments
    assert "rows of one source" in client.refusal(
        "CREATE MATERIALIZED VIEW v WITH (continuous, watermark = '0', idle_timeout = '1 s') AS "
        "SELECT window_end FROM r x JOIN r y USING (a), tumble(greatest(x.at, y.at), '1 s')")


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for number, test in enumerate(tests):
            test(Client(cluster.nodes[number % 3]))
            print("ok", test.__name__, flush=True)
        for node in cluster.nodes:
            node.stop()


main()
