#!/usr/bin/python3
"""What PostgreSQL's monitors ask: pg_stat_statements, auto_explain, pg_stats and the lag of replication.

The checks that take a port hold on PostgreSQL too. The others are of what only Cairn has."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from pgoutput import follow, raw_messages  # noqa: E402
from recording import RecordedPostgres, recorded  # noqa: E402
from statements import connect, fails, run  # noqa: E402

SETTINGS = ("fsync=off", "wal_level=logical", "shared_preload_libraries=pg_stat_statements")


def check_statements(port):
    sql = connect(port)
    run(sql, "CREATE EXTENSION pg_stat_statements; CREATE TABLE counted (id int PRIMARY KEY, pad text)")
    run(sql, "INSERT INTO counted SELECT i, repeat('x', 100) FROM generate_series(1, 5000) i")
    [(before,)] = run(sql, "SELECT stats_reset FROM pg_stat_statements_info")
    run(sql, "SELECT pg_stat_statements_reset()")
    assert run(sql, f"SELECT dealloc, stats_reset > '{before}' FROM pg_stat_statements_info") == [(0, True)]

    def calls():
        return [row[0] for row in run(sql, "SELECT calls FROM pg_stat_statements WHERE query ~ 'FROM counted' "
                                           "AND query !~ 'pg_stat' ORDER BY query")]

    run(sql, "SET cairn.cache_tables = never")
    for _ in range(2):
        run(sql, "SELECT max(pad) FROM counted")
    run(sql, "SELECT pad FROM counted WHERE id = 7")
    (scan, scanned), (_, looked_up) = run(
        sql, "SELECT queryid, shared_blks_hit + shared_blks_read FROM pg_stat_statements "
             "WHERE query ~ '^SELECT (max|pad)' ORDER BY query")
    assert 120 <= scanned <= 200 and 1 <= looked_up <= 20, (scanned, looked_up)
    assert run(sql, f"SELECT calls, query FROM pg_stat_statements(false) WHERE queryid = {scan}") == [(2, None)]
    assert run(sql, f"SELECT query FROM pg_stat_statements(showtext := true) WHERE queryid = {scan}") == [
        ("SELECT max(pad) FROM counted",)]
    for other in (f"0, 4242, {scan}", f"4242, 0, {scan}", "queryid => 42"):
        run(sql, f"SELECT pg_stat_statements_reset({other})")
        assert calls() == [2, 1], other
    run(sql, f"SELECT pg_stat_statements_reset(userid, dbid, queryid) FROM pg_stat_statements WHERE queryid = {scan}")
    assert calls() == [1]
    run(sql, "SELECT pg_stat_statements_reset(dbid => oid) FROM pg_database WHERE datname = 'cairn'")
    assert calls() == []
    run(sql, "SELECT * FROM pg_stat_statements LIMIT 0")
    return sorted(row[0] for row in run(sql, "SELECT attname FROM pg_attribute WHERE attnum > 0 "
                                             "AND attrelid = 'pg_stat_statements'::regclass"))


def check_auto_explain(port):
    sql = connect(port)
    run(sql, "CREATE FUNCTION inside() RETURNS int LANGUAGE plpgsql AS "
             "'BEGIN RETURN (SELECT count(*) FROM counted); END'")

    def plans(statement):
        del sql.notices[:]
        run(sql, statement)
        return list(sql.notices)

    run(sql, "LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0")
    assert plans("SELECT pad FROM counted WHERE id < 4") == []
    run(sql, "SET client_min_messages = log")
    [plan] = plans("SELECT pad FROM counted WHERE id < 4")
    assert plan.startswith("LOG:  duration: ") and "ms  plan:\nQuery Text: SELECT pad FROM counted" in plan, plan
    assert "counted_pkey" in plan and "actual" not in plan, plan
    run(sql, "RESET client_min_messages; SET auto_explain.log_level = notice; SET auto_explain.log_analyze = on")
    [plan] = plans("SELECT pad FROM counted WHERE id < 4")
    assert "actual time=" in plan and "rows=3 loops=1" in plan, plan
    assert len(plans("SELECT inside()")) == 1
    run(sql, "SET auto_explain.log_nested_statements = on; SET auto_explain.log_timing = off")
    inner, _ = plans("SELECT inside()")
    assert "on counted" in inner and "actual rows=" in inner, inner
    run(sql, "SET auto_explain.log_format = json")
    [plan] = plans("UPDATE counted SET pad = pad WHERE id = 1")
    assert '"Actual Rows": 1' in json.dumps(json.loads(plan.split("plan:\n", 1)[1])), plan
    run(sql, "SET auto_explain.sample_rate = 0")
    assert plans("TABLE counted") == []
    run(sql, "RESET auto_explain.sample_rate; SET auto_explain.log_min_duration = '1h'")
    assert plans("TABLE counted") == []
    assert fails(sql, "SET auto_explain.log_min_duration = 'soon'") == "22023"


def check_statistics(port):
    sql = connect(port)
    run(sql, """CREATE TYPE mood AS ENUM ('low', 'high');
        CREATE TABLE sampled (id int, day date, price numeric, ratio float8, name text, kind text, mood mood, tag uuid);
        INSERT INTO sampled SELECT i, '2020-01-01'::date + i, (i - 500) / 4.0, i * 0.5, 'né ' || (1000 + i),
            CASE WHEN i % 10 < 6 THEN 'a, b' WHEN i % 10 < 9 THEN 'c' END,
            CASE WHEN i % 4 = 0 THEN 'low' ELSE 'high' END::mood, md5(i::text)::uuid FROM generate_series(1, 1000) i""")
    run(sql, "ANALYZE sampled")
    shown = {}
    for column, kind in (("id", "int"), ("day", "date"), ("price", "numeric"), ("ratio", "float8"), ("name", "text"),
                         ("tag", "uuid")):
        plain = "float8" if kind == "numeric" else kind  # a number's scale is not kept
        [shown[column]] = run(sql, f"""SELECT b[1]::{plain}, b[cardinality(b)]::{plain},
                most_common_vals::text, cardinality(b) > 50,
                b = ARRAY(SELECT {column} FROM sampled WHERE {column} = ANY (b) ORDER BY 1)
            FROM (SELECT *, histogram_bounds::text::{kind}[] b FROM pg_stats) s
            WHERE tablename = 'sampled' AND attname = '{column}'""")
    shown["common"] = run(sql, "SELECT most_common_vals::text, most_common_freqs, histogram_bounds::text FROM pg_stats "
                               "WHERE tablename = 'sampled' AND attname IN ('kind', 'mood') ORDER BY attname")
    run(sql, "CREATE ROLE reader")
    for grant in ("SELECT 1", "GRANT SELECT (name) ON sampled TO reader", "GRANT SELECT ON sampled TO reader",
                  "ALTER TABLE sampled ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON sampled USING (id < 3)"):
        run(sql, f"RESET ROLE; {grant}")
        run(sql, "SET ROLE reader")
        shown[grant] = run(sql, "SELECT attname FROM pg_stats WHERE tablename = 'sampled' ORDER BY 1")
    return sorted(shown.items())


def check_senders(port, sender_port):
    run(connect(port), "CREATE DATABASE quiet")  # where no table is being sampled
    sql = connect(port, "quiet")
    run(sql, "CREATE TABLE followed (id int PRIMARY KEY, pad text); CREATE PUBLICATION news FOR TABLE followed")
    run(sql, "SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
    assert run(sql, "SELECT active_pid FROM pg_replication_slots") == [(None,)]
    stream = follow(sender_port, "reader", "news", "quiet")
    pid = stream.connection.get_backend_pid()
    run(sql, "INSERT INTO followed VALUES (0)")
    *_, (lsn, _) = raw_messages(stream, 1)
    stream.send_feedback(write_lsn=lsn, flush_lsn=lsn, apply_lsn=lsn, force=True)
    wait_until(lambda: run(sql, f"""SELECT 1 FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
        WHERE pid = {pid} AND usename = 'cairn' AND state = 'streaming' AND client_addr = '127.0.0.1'
        AND replay_lsn = '{lsn >> 32:X}/{lsn & 0xffffffff:X}' AND sent_lsn >= flush_lsn AND write_lsn = flush_lsn
        AND reply_time >= backend_start AND sync_state = 'async'"""), "the sender shows the reply")
    return stream


def check_lag(cluster, stream):
    """A difference of LSNs is the bytes that a reader has yet to confirm."""
    sql = connect(cluster.nodes[1].port, "quiet")
    of_sender = "SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), replay_lsn), replay_lag FROM pg_stat_replication"
    of_slot = ("SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), confirmed_flush_lsn), restart_lsn - pg_current_wal_lsn() "
               "FROM pg_replication_slots WHERE slot_name = 'idle'")
    run(sql, "SELECT pg_create_logical_replication_slot('idle', 'pgoutput')")
    assert run(sql, of_slot) == [(0, 0)]
    assert run(sql, of_sender) == [(0, None)], run(sql, of_sender)
    run(sql, "INSERT INTO followed SELECT i, repeat(md5(i::text), 30) FROM generate_series(1, 100) i")
    [(behind, ahead)] = run(sql, of_slot)
    assert 96000 < behind < 400000 and ahead == -behind, (behind, ahead)
    *_, (lsn, _) = raw_messages(stream, 1)
    [(unconfirmed, lag)] = run(sql, of_sender)
    assert unconfirmed == behind and lag is not None, (unconfirmed, lag)
    stream.send_feedback(write_lsn=lsn, flush_lsn=lsn, apply_lsn=lsn, force=True)
    wait_until(lambda: run(sql, of_sender) == [(0, None)], "the reader has caught up")
    run(sql, "SELECT pg_replication_slot_advance('idle', pg_current_wal_lsn())")
    assert run(sql, of_slot) == [(0, 0)]
    assert run(sql, "SELECT pg_wal_lsn_diff('0/30', '0/10'), '0/10'::pg_lsn - '0/30'::pg_lsn") == [(32, -32)]


def check_stored_differences(cluster):
    """What a table stores or checks is a plain difference, whatever else the statement reads."""
    sql = connect(cluster.nodes[1].port, "quiet")
    run(sql, """CREATE FUNCTION apart(a pg_lsn, b pg_lsn) RETURNS numeric IMMUTABLE LANGUAGE plpgsql
            AS 'BEGIN RETURN pg_wal_lsn_diff(a, b); END';
        CREATE TABLE marks (a pg_lsn, b pg_lsn, lag numeric, plain numeric GENERATED ALWAYS AS (a - b) STORED,
            CHECK (b + (a - b) = a));
        CREATE INDEX ON marks ((a - b)); CREATE INDEX ON marks (apart(a, b))""")
    run(sql, """INSERT INTO marks SELECT pg_current_wal_lsn(), restart_lsn, pg_current_wal_lsn() - restart_lsn
        FROM pg_replication_slots, generate_series(1, 2) WHERE slot_name = 'idle'""")
    run(sql, """DO $$BEGIN PERFORM pg_current_wal_lsn(); CREATE INDEX ON marks ((b - a));
        ALTER TABLE marks ADD CHECK (a - b = plain), ADD later numeric GENERATED ALWAYS AS (b - a) STORED; END$$""")
    assert run(sql, "SELECT plain = a - b, later = b - a, lag < plain FROM marks") == [(True, True, True)] * 2
    assert run(sql, "SELECT * FROM cairn.check_table('marks')") == []
    assert run(sql, "SELECT pg_current_wal_lsn() > a, a - b = plain FROM marks") == [(True, True)] * 2
    for setting in "enable_seqscan", "enable_indexscan":  # no index stands in for a lag
        assert run(sql, f"""RESET ALL; SET {setting} = off; SELECT count(*) FROM marks, pg_replication_slots
            WHERE slot_name = 'idle' AND a - b < (SELECT min(plain) FROM marks)""") == [(2,)]


def check_work(cluster):
    """Reads and spills count wherever they happen."""
    sql = connect(cluster.port)
    run(sql, "CREATE TABLE spread (id int PRIMARY KEY, pad text) WITH (partitioning = 'hash', partitions = 6)")
    run(sql, "INSERT INTO spread SELECT i, repeat(md5(i::text), 10) FROM generate_series(1, 6000) i")
    query = "SELECT count(*) FROM (SELECT pad FROM spread GROUP BY pad) g"
    run(sql, "SET cairn.statement_memory = '256kB'; SET cairn.cache_tables = never")
    for distribute in ("never", "always"):
        run(sql, f"SET cairn.distribute = {distribute}; SELECT pg_stat_statements_reset()")
        assert ("Gather" in str(run(sql, f"EXPLAIN {query}"))) == (distribute == "always")
        assert run(sql, query) == [(6000,)]
        run(sql, "RESET cairn.distribute")
        counts = run(sql, "SELECT rows_read, shared_blks_hit + shared_blks_read > 230, temp_blks_written > 0, "
                          f"temp_blks_read > 0 FROM pg_stat_statements WHERE query = '{query}'")
        assert counts == [(6000, True, True, True)], (distribute, counts)


def check_logged_plans(cluster):
    sql = connect(cluster.nodes[0].port)
    run(sql, "SET auto_explain.log_min_duration = 0")
    run(sql, "SELECT id AS password FROM counted WHERE pad = 'marked value'")
    log = cluster.directory / f"{cluster.nodes[0].directory.name}.log"
    wait_until(lambda: "pad = ?" in log.read_text(), "the plan is logged without its value")
    assert " sql.plan ms=" in log.read_text() and "marked value" not in log.read_text()
    assert fails(sql, "SET auto_explain.log_format = xml") == fails(sql, "LOAD 'other'") == "0A000"


@recorded
def ask_postgres(port):
    columns = check_statements(port)
    check_auto_explain(port)
    check_senders(port, port).connection.close()
    return columns, check_statistics(port)


with RecordedPostgres(SETTINGS) as postgres:
    wanted = ask_postgres(postgres.port)
with Cluster(sys.argv[1], 3) as cluster:
    columns = check_statements(cluster.port)
    check_auto_explain(cluster.port)
    check_work(cluster)
    check_logged_plans(cluster)
    check_lag(cluster, check_senders(cluster.port, cluster.nodes[0].port))
    check_stored_differences(cluster)
    got = [name for name in columns if name not in ("protocol", "rows_read")], check_statistics(cluster.port)
    assert got == wanted, (got, wanted)
