#!/usr/bin/python3
"""Continuous views with users' functions, joins in any order, LATERAL and the clock equal their queries."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import sys
from collections import Counter
from typing import Any, Sequence

import psycopg2

from cluster import Cluster, wait_until
from stream_client import FAST, Client, connect

TABLES = """
    CREATE TABLE shop (id int PRIMARY KEY, name text, tags text[], doc json);
    CREATE TABLE item (id int PRIMARY KEY, price numeric);
    CREATE TABLE sale (id int PRIMARY KEY, shop int, item int, units int);
    INSERT INTO shop VALUES (1, 'a', '{x,y}', '[1]'), (2, 'b', '{}', '[]'), (3, NULL, NULL, NULL);
    INSERT INTO item VALUES (1, 1.5), (2, 1.50), (3, NULL);
    INSERT INTO sale SELECT n, n % 3, n % 4, n * 7 % 5 FROM generate_series(1, 12) AS n"""
CHANGES = ["INSERT INTO shop VALUES (0, 'z', '{x,y}', '[1, 2]'); "
           "INSERT INTO sale VALUES (20, 3, 1, 9), (21, NULL, 2, 1)",
           "UPDATE sale SET units = units + 2, shop = 1 WHERE id % 3 = 2; UPDATE item SET price = id WHERE id > 1; "
           "UPDATE shop SET tags = '{q}' WHERE id = 2",
           "DELETE FROM sale WHERE id % 2 = 0; DELETE FROM shop WHERE id = 1", "DELETE FROM sale"]


def create_views(client: Client, queries: Sequence[str]) -> None:
    for number, query in enumerate(queries):
        print(query, flush=True)
        client.sql(f"CREATE MATERIALIZED VIEW v{number} WITH (continuous, checkpoint_interval = '200 ms', "
                   f"spread_rows = {1 if number % 2 else 1000}) AS {query}")


def compare(client: Client, queries: Sequence[str]) -> None:
    def rows(query: str) -> "Counter[Any]":
        return Counter(client.sql(f"SELECT result::text FROM ({query}) AS result"))

    for number, query in enumerate(queries):
        wait_until(lambda: rows(f"TABLE v{number}") == rows(query), f"the view equals {query}")


def follow(client: Client, queries: Sequence[str]) -> None:
    create_views(client, queries)
    for change in ["SELECT", *CHANGES]:
        client.sql(change)
        compare(client, queries)


def wait_for_error(client: Client, view: str, text: str) -> None:
    job = client.job_of(view)
    wait_until(lambda: text in client.job(job)["error"], f"the job of {view} shows: {text}")


def test_joins(client: Client) -> None:
    follow(client, [
        "SELECT name, price, units FROM shop, item, sale WHERE shop = shop.id AND item = item.id",
        "SELECT name, price FROM shop CROSS JOIN item JOIN sale ON shop = shop.id AND item = item.id",
        "SELECT tag, price FROM shop, unnest(tags) tag, item, sale WHERE shop = shop.id AND item = item.id",
        "SELECT id, units * 100 / total AS share FROM sale, (SELECT sum(units) AS total FROM sale) t",
        "WITH t AS (SELECT avg(units) FROM sale) SELECT name FROM t, shop, sale WHERE shop = shop.id AND units > avg",
        "SELECT id, top FROM shop LEFT JOIN (SELECT max(units) AS top FROM sale) t ON top > id * 3",
        "SELECT * FROM (SELECT count(*) FROM sale) a, (SELECT min(price) FROM item) b",
        "SELECT g, name FROM generate_series(1, 2) g, shop",
        "SELECT sale.id, price FROM sale JOIN item ON units < price"])


def test_a_reordered_join_keeps_no_cross_product(client: Client) -> None:
    client.sql("INSERT INTO shop SELECT generate_series(10, 99); INSERT INTO item SELECT generate_series(10, 99)")
    create_views(client, ["SELECT units FROM shop, item, sale WHERE shop = shop.id AND item = item.id"])
    assert client.sql("SELECT cairn.state_rows('v0')")[0][0] < 1000


def test_lateral(client: Client) -> None:
    subqueries = [
        "SELECT units + s.id FROM sale WHERE shop = s.id",
        "SELECT units FROM sale WHERE shop = s.id ORDER BY units DESC, id LIMIT 2",
        "SELECT units FROM sale WHERE shop = s.id AND item <= s.id ORDER BY id DESC LIMIT 1",
        "SELECT count(*) + s.id, max(units) FROM sale WHERE shop = s.id",
        "SELECT count(*) FROM sale WHERE shop < s.id HAVING count(*) <> 4",
        "SELECT item, sum(units * s.id) + s.id FROM sale GROUP BY item",
        "SELECT DISTINCT units / (s.id + 1) FROM sale",
        "SELECT unnest(tags)", "SELECT count(*) FROM json_array_elements(doc)",
        "VALUES ('id', s.id::text), ('name', name)",
        "SELECT units FROM sale WHERE shop = s.id UNION SELECT s.id",
        "SELECT id FROM item EXCEPT SELECT item FROM sale WHERE shop = s.id",
        "WITH own AS (SELECT * FROM sale WHERE shop = s.id) SELECT price FROM item JOIN own ON item = item.id",
        "SELECT price, n FROM item i, LATERAL (SELECT count(*) n FROM sale WHERE shop = s.id AND item = i.id) c"]
    follow(client, [f"SELECT name, l.* FROM shop s {kind} JOIN LATERAL ({subquery}) l (x) ON true"
                    for subquery in subqueries for kind in ("INNER", "LEFT")] + [
        "SELECT id, r.* FROM shop s, jsonb_to_recordset(jsonb_build_array(s, s)) r (name text, tags text[])",
        "SELECT id, r.* FROM sale s LEFT JOIN json_to_record(to_json(s)) r (units numeric(4, 1)) ON r.units > 2",
        "SELECT id, t.* FROM shop LEFT JOIN unnest(tags) WITH ORDINALITY t ON t <> 'x'",
        "SELECT id FROM shop s WHERE EXISTS (SELECT FROM sale WHERE units > s.id * 3)",
        "SELECT id, (SELECT count(*) FROM sale WHERE EXISTS (SELECT FROM item WHERE id = item + s.id)) FROM shop s"])


def test_functions(client: Client) -> None:
    client.sql("""
        CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN n * 2;
        CREATE FUNCTION ratio(n int, m int DEFAULT 8) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
            BEGIN RETURN twice(m) / n; EXCEPTION WHEN division_by_zero THEN RETURN -1; END $$;
        CREATE FUNCTION steps(n int) RETURNS TABLE (step int, rest int) IMMUTABLE LANGUAGE sql AS
            'SELECT g, n - g FROM generate_series(1, n) g';
        CREATE FUNCTION shown(n int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT to_timestamp(n)::text';
        SET TIME ZONE -3.5""")
    follow(client, ["SELECT id, ratio(units), shown(id) FROM sale WHERE twice(id) > twice(2)",
                    "SELECT twice(shop), sum(ratio(units, id)), max(shown(id)) FROM sale GROUP BY 1",
                    "SELECT name, units FROM shop LEFT JOIN sale ON twice(shop.id) = item AND ratio(units) > shop.id",
                    "SELECT id, step, rest FROM sale, steps(units)"])
    assert client.sql("SHOW search_path") == [("forms",)]


def test_functions_change(client: Client) -> None:
    helper = "CREATE OR REPLACE FUNCTION helper(n int) RETURNS int IMMUTABLE RETURN n + {}"
    client.sql(helper.format(1))
    client.sql(f"""CREATE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT helper(n)';
                   CREATE MATERIALIZED VIEW v WITH ({FAST}) AS SELECT sum(f(id)) FROM item""")
    assert "depend" in client.refusal("DROP FUNCTION f")
    client.sql(f"ALTER FUNCTION f RENAME TO g; {helper.format(1)}; DELETE FROM item WHERE id = 1")
    client.expect("TABLE v", [(7,)])
    client.sql(f"{helper.format(10)}; DELETE FROM item WHERE id = 2")
    wait_for_error(client, "v", "REFRESH")
    client.sql("REFRESH MATERIALIZED VIEW v")
    assert client.sql("TABLE v") == [(13,)]
    client.sql("ALTER FUNCTION g STABLE")
    wait_for_error(client, "v", "not IMMUTABLE")
    client.sql("ALTER FUNCTION g IMMUTABLE; INSERT INTO item VALUES (5)")
    client.expect("TABLE v", [(28,)])
    client.sql("DROP FUNCTION g CASCADE")
    assert "does not exist" in client.refusal("TABLE v")
    for body, reason in [("random()", "uses random"), ("extract(day FROM current_date)", "uses current_date"),
                         ("count(*) FROM sale", "reads sale"), ("(SELECT max(id) FROM shop)", "reads shop")]:
        client.sql(f"CREATE OR REPLACE FUNCTION f() RETURNS float8 IMMUTABLE LANGUAGE sql AS 'SELECT {body}'")
        assert reason in client.refusal("CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT f() FROM item")
    client.sql("CREATE AGGREGATE total (int) (sfunc = gcd, stype = int)")
    assert "aggregate" in client.refusal("CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT total(id) FROM item")


def test_clock(client: Client) -> None:
    client.sql("""CREATE TABLE seen (id int, at timestamptz, ttl interval DEFAULT '1 hour');
                  CREATE FUNCTION is_fresh(age interval) RETURNS bool IMMUTABLE RETURN age < '1 hour'""")
    conditions = [
        "now() - at < '1 hour'", "age(now(), at) >= ttl", "at > now() - ttl OR id = 2", "NOT at + ttl > now()",
        "now() BETWEEN at AND at + ttl", "at + ttl NOT BETWEEN statement_timestamp() AND clock_timestamp() + '1 day'",
        "extract(epoch FROM now() - at) / 60 < 60", "extract(epoch FROM at) > extract(epoch FROM now())::int - 3600",
        "floor(extract(epoch FROM now() - at) / 3600) = 1", "tstzrange(at, at + ttl) @> now()",
        "CASE WHEN id > 0 THEN (now() - at) / id < ttl / id END", "abs(extract(epoch FROM at - now())) < 3600",
        "is_fresh(now() - at)", "at > (SELECT now() - interval '1 hour')", "at > (SELECT now() - max(ttl) FROM seen)",
        "at::date = current_date OR age(at) > '1 year' OR extract(dow FROM now()) = id"]
    queries = [f"SELECT id FROM seen WHERE {condition}" for condition in conditions] + [
        "SELECT id FROM (SELECT id, now() - at AS age FROM seen) s WHERE age < '1 hour'",
        "WITH s AS (SELECT id, now() - at AS age FROM seen) SELECT id FROM s WHERE age < '1 hour'",
        "WITH p AS (SELECT now() - interval '1 hour' AS since) SELECT id FROM p, seen WHERE at > since",
        "SELECT count(*) FILTER (WHERE at > now() - ttl), sum(CASE WHEN now() - at > ttl THEN id END) FROM seen",
        "SELECT id, at + ttl < now() AS is_old, current_date - at::date AS days FROM seen",
        "SELECT id FROM seen GROUP BY id HAVING now() - max(at) > '1 hour'",
        "SELECT name, at FROM shop s LEFT JOIN seen ON seen.id = s.id AND at > now() - ttl * s.id",
        "SELECT name, at FROM shop s FULL JOIN seen ON seen.id = s.id AND at > now() - ttl",
        "SELECT id FROM read_stream('seen') AS s (id int, at timestamptz) WHERE now() - at < '1 hour'"]
    create_views(client, queries)
    client.sql("""INSERT INTO seen SELECT id, now() - interval '3598 s' FROM unnest('{1,1,2,6}'::int[]) AS id;
                  INSERT INTO seen VALUES (0, now()), (3, '2001-01-01'), (4, NULL), (5, '2999-01-01')""")
    client.add("seen", [{"id": n, "at": at} for n, at in client.sql("SELECT id, at::text FROM seen WHERE id <> 4")])
    compare(client, queries)
    client.sql("DELETE FROM seen WHERE id = 6")
    client.expect("SELECT bool_and(now() - at > '3601 s') FROM seen WHERE id = 1", [(True,)])
    for change in ["SELECT", "UPDATE seen SET at = now() WHERE id IN (1, 4)", "DELETE FROM seen"]:
        client.sql(change)
        compare(client, queries)
    assert client.sql("SELECT cairn.state_rows('v0')") <= [(3,)], "no row and no timer remains"


def check_functions_run_as_the_owner(client: Client) -> None:
    """It creates the first user, so it comes after the tests."""
    def become(user: str) -> None:
        def attempt() -> Any:
            try:
                return connect(client.node.port, user=user, password="a long secret").cursor()
            except psycopg2.OperationalError:
                return None
        client.cursor = wait_until(attempt, f"{user} can log in")

    client.sql(f"""CREATE TABLE t (n int); CREATE FUNCTION f(n int) RETURNS int IMMUTABLE RETURN n + 1;
                   CREATE MATERIALIZED VIEW early WITH ({FAST}) AS SELECT f(n) FROM t""")
    client.sql("CREATE USER root SUPERUSER PASSWORD 'a long secret'")
    become("root")
    for statement in ["CREATE USER ann PASSWORD 'a long secret'", "GRANT CONNECT ON DATABASE cairn TO ann",
                      f"CREATE MATERIALIZED VIEW late WITH ({FAST}) AS SELECT f(n) FROM t", "INSERT INTO t VALUES (1)"]:
        client.sql(statement)
    client.expect("TABLE late", [(2,)])

    client.expect("TABLE early", [(2,)])  # a view from before the first user goes on
    client.sql("REVOKE EXECUTE ON FUNCTION f FROM PUBLIC")
    client.sql("ALTER MATERIALIZED VIEW early OWNER TO ann")
    client.sql("INSERT INTO t VALUES (2)")
    client.expect_stop("early", "permission denied for function f")
    client.sql("GRANT EXECUTE ON FUNCTION f TO ann")
    client.expect("TABLE early", [(2,), (3,)])


def check_indirect_code_runs_as_the_owner(client: Client) -> None:
    client.sql("""
        CREATE TABLE source (n int); CREATE TABLE secret (n int); CREATE SEQUENCE counter; CREATE TABLE log (n int);
        CREATE FUNCTION peek(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT count(*) = 0 FROM secret';
        CREATE FUNCTION run(code text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN EXECUTE code; RETURN true; END';
        CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER late AFTER INSERT ON log INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION nothing();
        CREATE DOMAIN peeking AS int CHECK (peek(VALUE)); CREATE DOMAIN fixed AS int CHECK (peek(1));
        CREATE DOMAIN counting AS int CHECK (nextval('counter') > 0);
        CREATE DOMAIN deferring AS int CHECK (run('INSERT INTO log VALUES (1)'));
        CREATE DOMAIN holding AS int CHECK (run('DECLARE c CURSOR WITH HOLD FOR SELECT peek(1)'))""")
    client.sql("GRANT ALL ON source, log TO ann")
    peeking = ["n", "n::peeking", "n::fixed", "n * 1::peeking", "(('{' || n || '}')::peeking[])[1]"]
    causes = {**dict.fromkeys(peeking, "denied for table secret"), "n::counting": "permission denied",
              "n::deferring": "deferred trigger", "n::holding": "WITH HOLD"}
    for number, value in enumerate(causes):
        client.sql(f"CREATE MATERIALIZED VIEW v{number} WITH ({FAST}) AS SELECT {value} AS n FROM source")
        client.sql(f"ALTER MATERIALIZED VIEW v{number} OWNER TO ann")
    client.sql("CREATE INDEX ON v0 (peek(n))")
    client.sql("INSERT INTO source VALUES (1)")
    for number, cause in enumerate(causes.values()):
        client.expect_stop(f"v{number}", cause)
    assert "denied for table secret" in client.refusal("REFRESH MATERIALIZED VIEW v1")
    client.sql("GRANT SELECT ON secret TO ann")
    for number in range(len(peeking)):
        client.expect(f"TABLE v{number}", [(1,)])


def main() -> None:
    # Two shards on any machine, so that a view has several tasks.
    with Cluster(sys.argv[1], options=["--shards", "2"]) as cluster:
        for test in [test for name, test in globals().items() if name.startswith("test_")]:
            client = Client(cluster.nodes[0])
            client.sql(f"CREATE SCHEMA forms; SET search_path = forms; {TABLES}")
            test(client)
            client.sql("DROP SCHEMA forms CASCADE")
            print("ok", test.__name__, flush=True)
        client = Client(cluster.nodes[0])
        check_functions_run_as_the_owner(client)
        check_indirect_code_runs_as_the_owner(client)


main()
