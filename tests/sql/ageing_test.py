#!/usr/bin/python3
"""Tables that age: their options, the partitions that come and go, the rows that expire, and their copies."""
# test-distributed: no, it starts three nodes itself
# test-postgres: live, a dump must load into it
# SPDX-License-Identifier: Apache-2.0
import io
import json
import subprocess
import sys
import threading

import psycopg2
from cluster import Cluster, wait_until
from postgres import BIN, Postgres
from projects import create_branch
from scripts import dump_and_restore

BY_TIME = "(id bigserial, at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (id, at)) PARTITION BY RANGE (at)"
PASSWORD = "a long secret"
DAILY = "partition_every = '1 day', keep = '30 days'"


class Client:
    """Each test has a database of its own."""

    def __init__(self, cluster, database, create=True, **login):
        self.cluster, self.database = cluster, database
        if create:
            Client(cluster, "cairn", create=False).sql(f"CREATE DATABASE {database}")
        self.connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, dbname=database,
                                           **(login or {"user": "cairn"}))
        self.connection.autocommit = True

    def other(self):
        return Client(self.cluster, self.database, create=False)

    def sql(self, text):
        with self.connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchall() if cursor.description else None

    def one(self, text):
        return self.sql(text)[0][0]

    def notices(self, text):
        del self.connection.notices[:]
        self.sql(text)
        return "".join(self.connection.notices)

    def refuses(self, text, words):
        try:
            self.sql(text)
        except psycopg2.Error as error:
            assert words in str(error), (text, str(error))
            return
        raise AssertionError(f"{text} has passed")

    def expect(self, text, wanted):
        wait_until(lambda: self.one(text) == wanted, f"{text} gives {wanted}")

    def status(self, columns, table):
        return self.sql(f"SELECT {columns} FROM cairn.ageing WHERE name = '{table}'")[0]

    def expect_reason(self, table, words):
        wait_until(lambda: words in (self.status("reason", table)[0] or ""), f"the status says {words}")

    def await_pass(self):
        """Returns once the upkeep has been through the database's tables, which it takes in the order of their oids."""
        self.sql("CREATE TABLE IF NOT EXISTS witness (at timestamptz) WITH (ttl_column = 'at')")
        for _ in range(2):
            self.sql("INSERT INTO witness VALUES ('2000-01-01')")
            self.expect("SELECT count(*) FROM witness", 0)

    def cairn(self, *arguments):
        done = subprocess.run([self.cluster.binary, *arguments, "--address", self.cluster.nodes[0].address],
                              capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout


def fill_days(client, table, days):
    client.sql(f"INSERT INTO {table} (at) SELECT now() - n * interval '1 day' FROM generate_series(0, {days - 1}) n")


def test_refusals(client):
    for options, words in [("partition_every = '1'", "with a unit"), ("partition_every = 'soon'", "with a unit"),
                           ("partition_every = '1 month 1 day'", "whole number"),
                           ("partition_every = '-1 day'", "between"), ("partition_every", "needs a value"),
                           ("keep = '1 day'", "needs partition_every"), ("ageing_paused", "needs"),
                           ("partition_every = '1 day', keep = '0 days'", "between"),
                           ("partition_every = '1 min', keep = '1 year'", "would need"),
                           ("partition_every = '1 h', keep = '30 days', partitioning = 'hash'", "can have 448"),
                           (DAILY + ", partitions_ahead = 0", "partitions_ahead"),
                           (DAILY + ", ageing_time_zone = 'Mars'", "not recognized"),
                           (DAILY + ", keep = '1 day'", "more than once"), ("fillfactor = 50", "fillfactor"),
                           ("ttl_column = 'id'", "must have the type"), ("ttl_column = 'none'", "does not exist"),
                           ("key = 'none'", "does not exist")]:
        client.refuses(f"CREATE TABLE t {BY_TIME} WITH ({options})", words)
    client.refuses(f"CREATE TABLE t (at date) WITH ({DAILY})", "PARTITION BY RANGE")
    client.refuses("CREATE TABLE t (at date) PARTITION BY RANGE (at) WITH (partition_every = '1 h')", "is a date")
    client.refuses("CREATE TEMP TABLE t (at date) WITH (ttl_column = 'at')", "temporary")
    client.sql("CREATE TABLE t (at date) WITH (ttl_column = 'at'); CREATE MATERIALIZED VIEW v AS TABLE t")
    client.refuses("ALTER MATERIALIZED VIEW v SET (ttl_column = 'at')", "materialized view")
    client.sql("DROP MATERIALIZED VIEW v")
    client.refuses("DROP INDEX t_at_idx", "needs an index")
    client.refuses("ALTER TABLE t DROP at", "cannot drop the ttl_column")
    client.refuses("ALTER TABLE t ALTER at TYPE text", "must have the type")
    client.sql("ALTER TABLE t RENAME at TO ends")
    assert client.status("ttl_column", "t") == ("ends",)
    client.sql("ALTER TABLE t RESET (ttl_column); DROP INDEX t_at_idx")
    assert client.sql("TABLE cairn.ageing") == []
    client.refuses("CREATE POLICY cairn_ageing ON t USING (true)", "reserved")


def test_partitions_come_and_go(client):
    client.sql("CREATE TABLE source (id int PRIMARY KEY); INSERT INTO source VALUES (1)")
    client.sql(f"CREATE TABLE t {BY_TIME} WITH (partition_every = '1 s', keep = '2 s', partitions_ahead = 1)")
    client.sql("ALTER TABLE t ADD source int DEFAULT 1 REFERENCES source; INSERT INTO t DEFAULT VALUES")
    first = client.one("SELECT tableoid::regclass::text FROM t")

    def insert_and_look():
        client.sql("INSERT INTO t DEFAULT VALUES")
        return client.one(f"SELECT to_regclass('{first}') IS NULL")
    wait_until(insert_and_look, "the first partition is dropped")
    client.refuses("INSERT INTO t (source) VALUES (2)", "foreign key")
    client.sql("DROP TABLE t")


def test_rows_bring_their_partitions(client):
    client.sql(f"CREATE TABLE t {BY_TIME} WITH ({DAILY})")
    assert client.status("partitions >= 5, made_until > now() + '3 days', state", "t") == (True, True, "running")
    fill_days(client, "t", 5)
    lines = "".join(f"{day[0]}\n" for day in client.sql("SELECT now() - n * interval '1 day' "
                                                        "FROM generate_series(3, 9) n"))
    client.connection.cursor().copy_expert("COPY t (at) FROM STDIN", io.StringIO(lines))
    client.sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
    client.sql("UPDATE t SET at = at - interval '20 days' WHERE id = 1")
    client.sql("INSERT INTO t VALUES (0, now() - interval '22 days') ON CONFLICT DO NOTHING; COMMIT")
    writers = [threading.Thread(target=fill_days, args=(client.other(), "t", 14)) for _ in range(4)]
    for step in threading.Thread.start, threading.Thread.join:
        for writer in writers:
            step(writer)
    assert client.one("SELECT count(*) FROM t") == 5 + 7 + 1 + 4 * 14
    client.sql(f"BEGIN; CREATE TABLE copied {BY_TIME} WITH ({DAILY}); ALTER TABLE copied ADD FOREIGN KEY (id, at) "
               "REFERENCES t; INSERT INTO copied TABLE t")
    assert client.one("SELECT count(*) FROM copied") == client.one("SELECT count(*) FROM t")
    client.sql(f"ROLLBACK; BEGIN; CREATE TABLE copied {BY_TIME} WITH ({DAILY}); SET LOCAL cairn.bulk_threshold = 0")
    client.connection.cursor().copy_expert("COPY copied (at) FROM STDIN", io.StringIO(lines * 300))
    client.sql("COMMIT")
    assert client.one("SELECT count(*) FROM copied WHERE at < now()") == 7 * 300
    client.refuses("INSERT INTO t (at) VALUES (now() - interval '32 days')", "older than")
    client.refuses("INSERT INTO t (at) VALUES (now() + interval '1 year')", "too far in the future")
    client.refuses("INSERT INTO t (at) VALUES ('infinity')", "years 1000 to 9000")


def test_a_view_follows(client):
    client.sql(f"CREATE TABLE t {BY_TIME} WITH ({DAILY})")
    fill_days(client, "t", 5)
    client.sql("CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT count(*) FROM t")
    client.sql("ALTER TABLE t SET (keep = '2 days', partitions_ahead = 6)")
    client.expect("SELECT made_until > now() + '6 days' FROM cairn.ageing", True)
    client.sql("INSERT INTO t (at) VALUES (now() + interval '6 days')")
    client.expect("TABLE v", 4)
    client.sql("ALTER TABLE t SET (ttl_column = 'at')")
    client.expect("TABLE v", 1)
    client.sql("DROP TABLE t CASCADE")


def test_months_and_changed_periods(client):
    client.sql("SET TimeZone = 'Europe/Berlin'")
    client.sql(f"CREATE TABLE t {BY_TIME} WITH (partition_every = '1 month'); SET TimeZone = 'UTC'")
    client.sql("CREATE TABLE by_hand PARTITION OF t FOR VALUES FROM ('2020-04-10') TO ('2020-04-20')")
    client.sql("INSERT INTO t (at) VALUES ('2020-03-31 21:30+00'), ('2020-03-31 22:30+00'), ('2020-04-25')")
    assert client.sql("SELECT relname, pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname LIKE 't\\_p2020%' "
                      "AND relkind = 'r' ORDER BY 1") == [
        ("t_p202003", "FOR VALUES FROM ('2020-02-29 23:00:00+00') TO ('2020-03-31 22:00:00+00')"),
        ("t_p202004", "FOR VALUES FROM ('2020-03-31 22:00:00+00') TO ('2020-04-10 00:00:00+00')"),
        ("t_p20200420_0200", "FOR VALUES FROM ('2020-04-20 00:00:00+00') TO ('2020-04-30 22:00:00+00')")]
    assert "3 partitions with about 3 rows" in client.notices(
        "DROP TABLE by_hand; ANALYZE t; ALTER TABLE t SET (partition_every = '1 week', keep = '1 year')")
    client.expect("SELECT count(*) FROM t", 0)
    assert "is now paused" in client.notices("CALL cairn.undo('t_p202003')")
    client.await_pass()
    assert client.one("SELECT count(*) FROM t") == 1


def test_the_default_partition(client):
    client.sql(f"CREATE TABLE t {BY_TIME}; CREATE TABLE rest PARTITION OF t DEFAULT")
    client.sql("CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'a trigger has fired'; END$$")
    client.sql("INSERT INTO t (at) SELECT now() + n * interval '1 day' FROM unnest('{-50, -5, 0, 2, 50}'::int[]) n")
    client.sql("CREATE TRIGGER no BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION no()")
    assert "1 row of the default partition" in client.notices(f"ALTER TABLE t SET ({DAILY})")
    client.expect("SELECT array_agg(id ORDER BY id) FROM rest", [2, 5])
    assert client.one("SELECT array_agg(id ORDER BY id) FROM t") == [2, 3, 4, 5]


def test_writers_do_not_queue(client):
    client.sql(f"CREATE TABLE t {BY_TIME} WITH ({DAILY}); SELECT cairn.set_retention('0')")
    fill_days(client, "t", 4)
    holder = client.other()
    holder.sql("BEGIN; UPDATE t SET id = -id WHERE at < now() - interval '70 hours'")
    client.sql("SET lock_timeout = '30s'; ALTER TABLE t SET (keep = '1 day')")
    client.expect_reason("t", "can't be dropped")
    client.expect("SELECT count(*) FROM t", 3)  # a younger one has gone
    client.sql("INSERT INTO t (at) VALUES (now()), (now() - interval '3 days')")
    client.cairn("alerts", "lag", "1s")

    def alerts():
        return json.loads(client.cluster.nodes[1].http("GET", "/api/alerts")[1])
    wait_until(lambda: any(alert["labels"]["alertname"] == "AgeingBehind" and
                           'table="public.t"' in alert["annotations"]["detail"] for alert in alerts()), "the alert")
    holder.sql("COMMIT")
    client.expect("SELECT state FROM cairn.ageing", "running")
    assert client.one("SELECT count(*) FROM t") == 3


def test_rows_expire(client):
    client.sql("""CREATE TABLE t (id int PRIMARY KEY, ends timestamptz); CREATE TABLE gone (id int);
        CREATE TABLE child (id int REFERENCES t ON DELETE CASCADE); CREATE TABLE anchor (id int REFERENCES t);
        CREATE INDEX ON child (id);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
            $$BEGIN INSERT INTO gone SELECT id FROM old; RETURN NULL; END$$;
        CREATE TRIGGER note AFTER DELETE ON t REFERENCING OLD TABLE AS old EXECUTE FUNCTION note();
        INSERT INTO t SELECT n, now() - interval '1 hour' FROM generate_series(1, 300) n;
        INSERT INTO t VALUES (301, NULL), (302, now() + interval '1 hour'), (303, 'infinity');
        INSERT INTO child SELECT id FROM t; INSERT INTO anchor VALUES (7); CREATE INDEX ON t (ends DESC)""")
    holder = client.other()
    holder.sql("BEGIN; UPDATE t SET ends = now() + interval '1 day' WHERE id = 9")
    assert "is paused, and keeps 300 rows" in client.notices("ALTER TABLE t SET (ttl_column = 'ends', ageing_paused)")
    client.await_pass()
    assert client.status("state, due_rows", "t") == ("paused", 300)
    assert "will remove 300 rows at once" in client.notices("ALTER TABLE t RESET (ageing_paused)")
    client.expect("SELECT array_agg(id ORDER BY id) FROM t", [7, 9, 301, 302, 303])
    assert client.sql("SELECT (SELECT count(*) FROM gone), (SELECT count(*) FROM child)") == [(298, 5)]
    client.expect_reason("t", "an expired row stays")
    holder.sql("COMMIT")
    client.sql("DELETE FROM anchor")
    client.expect("SELECT array_agg(id ORDER BY id) FROM t", [9, 301, 302, 303])
    client.sql("CREATE TABLE made WITH (ttl_column = 'day', ttl_after = '3 days') AS "
               "SELECT current_date - n AS day FROM unnest('{1, 5}'::int[]) n")
    client.expect("SELECT array_agg(current_date - day) FROM made", [1])


def test_cut_by_time_and_spread_by_hash(client):
    for kind, tables in ("hash", 6), ("group", 1):
        client.sql(f"CREATE TABLE {kind}ed (id int, at date, ends timestamp, PRIMARY KEY (id, at)) "
                   f"PARTITION BY RANGE (at) WITH (partition_every = '1 day', partitions_ahead = 1, "
                   f"ttl_column = 'ends', partitioning = '{kind}', key = 'id', partitions = 3)")
        client.sql(f"CREATE TABLE {kind}ed_old PARTITION OF {kind}ed FOR VALUES FROM (MINVALUE) TO ('2020-01-01')")
        client.sql(f"INSERT INTO {kind}ed SELECT n, current_date - n % 4, CASE WHEN n > 900 THEN date '2020-01-01' END "
                   "FROM generate_series(1, 1000) n")
        assert client.one(f"SELECT count(DISTINCT table_name) FROM cairn.placements WHERE partitioning = '{kind}' "
                          "AND key = '{id}' AND 'partitions=3' = ANY (options)") in (tables, tables + (tables > 1))
        client.expect(f"SELECT count(*) FROM {kind}ed", 900)
    plan = "\n".join(row[0] for row in client.sql("EXPLAIN ANALYZE SELECT at, sum(id) FROM hashed GROUP BY at"))
    assert "Workers" in plan, plan
    client.refuses("ALTER TABLE hashed DROP id", "partition key")


def test_scans_of_a_parent_run_on_workers(client):
    client.sql("""CREATE TABLE t (id int, k int, v text) PARTITION BY RANGE (k); CREATE INDEX ON t (id);
        CREATE TABLE a PARTITION OF t FOR VALUES FROM (0) TO (10) WITH (key = 'id', partitions = 4);
        CREATE TABLE b PARTITION OF t FOR VALUES FROM (10) TO (20) PARTITION BY HASH (id);
        CREATE TABLE b0 PARTITION OF b FOR VALUES WITH (modulus 2, remainder 0);
        CREATE TABLE b1 PARTITION OF b FOR VALUES WITH (modulus 2, remainder 1);
        CREATE TABLE empty PARTITION OF t FOR VALUES FROM (40) TO (50); CREATE TABLE rest PARTITION OF t DEFAULT;
        INSERT INTO t SELECT n, n % 30, n::text FROM generate_series(1, 3000) n; ANALYZE t""")
    queries = ["SELECT count(*), sum(id), max(v) FROM t", "SELECT k, count(*) FROM t WHERE k < 12 GROUP BY k",
               "SELECT count(*) FROM t WHERE k > 5 AND k < 3", "SELECT sum(k) FROM t WHERE id BETWEEN 10 AND 19",
               "SELECT tableoid::regclass::text, count(*) FROM t GROUP BY tableoid",
               "SELECT count(*) FROM t x JOIN t y ON x.id = y.k WHERE x.k = 25"]
    for query in queries:
        client.sql("SET cairn.distribute = never")
        wanted = sorted(client.sql(query))
        client.sql("SET cairn.distribute = always")
        for _ in range(3):  # the later runs may read column segments
            assert sorted(client.sql(query)) == wanted, query
    assert "Workers: 0" not in str(client.sql("EXPLAIN ANALYZE " + queries[0]))
    assert "Workers" in str(client.sql("EXPLAIN ANALYZE " + queries[0]))
    client.sql("BEGIN; INSERT INTO t VALUES (0, 25, '')")
    assert client.one("SELECT count(*) FROM t") == 3001
    client.sql("ROLLBACK")


def check_is_paused_copy(copy, reason):
    """Only the pause keeps the copy's rows, once their time is shortened."""
    assert copy.status("state, keep::text, ttl_column", "t") == ("paused", "30 days", None)
    assert reason in copy.status("reason", "s")[0]
    copy.sql("ALTER TABLE t SET (keep = '1 day', partitions_ahead = 9); UPDATE s SET ends = '2020-01-01'")
    copy.expect("SELECT made_until > now() + '8 days' FROM cairn.ageing WHERE name = 't'", True)
    copy.await_pass()
    assert copy.one("SELECT (SELECT count(*) FROM t) + (SELECT count(*) FROM s)") == 5
    copy.sql("ALTER TABLE t RESET (ageing_paused); ALTER TABLE s SET (ageing_paused = false)")
    copy.expect("SELECT (SELECT count(*) FROM t) + (SELECT count(*) FROM s)", 2)


def test_copies_are_paused(client):
    cluster = client.cluster
    client.sql(f"CREATE TABLE t {BY_TIME} WITH ({DAILY}); CREATE TABLE s (ends date) WITH (ttl_column = 'ends')")
    fill_days(client, "t", 4)
    client.sql("INSERT INTO s VALUES ('2999-01-01')")
    assert f"public.t_p{client.one('SELECT to_char(min(at), $$YYYYMMDD$$) FROM t')} in database {client.database}" in \
        client.cairn("sizes", "--all").split("NEXT TO GO")[1]
    dump_and_restore(cluster.port, client.database, cluster.port, "loaded")
    with Postgres() as postgres:
        dump_and_restore(cluster.port, client.database, postgres.port, "there")
        dump_and_restore(postgres.port, "there", cluster.port, "back")
    names = Client(cluster, "back", create=False).sql("SELECT name FROM cairn.ageing ORDER BY 1")
    assert names == [("s",), ("t",)], names
    address = ["-h", "127.0.0.1", "-p", str(cluster.port), "-U", "cairn"]
    script = subprocess.run([BIN / "pg_dump", *address, "--clean", client.database], capture_output=True, check=True)
    assert b"DROP POLICY cairn_ageing" in script.stdout
    Client(cluster, "back", create=False).sql("DROP POLICY cairn_ageing ON s; DROP INDEX s_ends_idx")
    place = str(cluster.directory / "backups")
    client.cairn("backup", "create", "--to", place)
    client.cairn("backup", "restore", "--from", place, "--database", client.database, "--as", "restored")
    branch = create_branch(cluster.nodes[0], "trial")
    copies = [(Client(cluster, "loaded", create=False), "dump"), (Client(cluster, "restored", create=False), "copy"),
              (Client(cluster, client.database, create=False, **branch.login), "copy")]
    checks = [threading.Thread(target=check_is_paused_copy, args=copy) for copy in copies]
    for step in threading.Thread.start, threading.Thread.join:
        for check in checks:
            step(check)
    assert client.status("state", "t") == ("running",)


def test_an_owner_who_is_no_administrator(client):
    client.sql(f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
    client = Client(client.cluster, client.database, create=False, user="root", password=PASSWORD)
    client.sql("CREATE ROLE keeper; CREATE ROLE reader")
    client.sql(f"GRANT CONNECT ON DATABASE {client.database} TO keeper, reader")
    client.sql("GRANT ALL ON SCHEMA public TO keeper, reader; SET ROLE keeper")
    client.sql("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader")
    client.refuses(f"CREATE TABLE t {BY_TIME} WITH (partitioning = 'hash')", "permission denied")
    client.sql(f"CREATE TABLE t {BY_TIME} WITH ({DAILY}); CREATE TABLE who (name text)")
    fill_days(client, "t", 3)
    assert client.sql("SELECT DISTINCT relowner::regrole::text, has_table_privilege('reader', oid, 'SELECT') "
                      "FROM pg_class WHERE relispartition AND relkind = 'r'") == [("keeper", True)]
    client.sql("""CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
                      $$BEGIN INSERT INTO who VALUES (current_user); RETURN OLD; END$$;
                  CREATE TRIGGER note BEFORE DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();
                  ALTER TABLE t SET (ttl_column = 'at', ttl_after = '36 hours')""")
    client.expect("SELECT array_agg(name) FROM who", ["keeper"])
    client.sql("SET ROLE reader")
    client.refuses("ALTER TABLE t SET (ageing_paused)", "must be owner")
    client.refuses("DROP POLICY cairn_ageing ON t", "must be owner")


def run(cluster, name):
    globals()[name](Client(cluster, name))
    print("ok", name, flush=True)


def main():
    """They mostly wait for the upkeep, so they run together, but for those that concern the whole cluster."""
    last = ["test_copies_are_paused", "test_an_owner_who_is_no_administrator"]
    names = [name for name in globals() if name.startswith("test_") and name not in last]
    with Cluster(sys.argv[1], nodes=3) as cluster:
        threads = [threading.Thread(target=run, args=(cluster, name)) for name in names]
        for step in threading.Thread.start, threading.Thread.join:
            for thread in threads:
                step(thread)
        for name in last:
            run(cluster, name)


if __name__ == "__main__":
    main()
