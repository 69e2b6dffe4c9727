#!/usr/bin/python3
"""What one call of each function does not show: edge cases beside PostgreSQL's, and Cairn's own answers."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from recording import RecordedPostgres
from server_surface import Server

MORE_OBJECTS = """
CREATE TABLE ranged (a int, b text) PARTITION BY RANGE (a, b);
CREATE TABLE ranged_1 PARTITION OF ranged FOR VALUES FROM (1, 'a,)') TO (5, MAXVALUE) PARTITION BY LIST (lower(b));
CREATE TABLE listed_1 PARTITION OF ranged_1 FOR VALUES IN ('x', NULL, 'y');
CREATE TABLE listed_2 PARTITION OF ranged_1 FOR VALUES IN ('z');
CREATE TABLE positions (at pg_lsn PRIMARY KEY, seen pg_snapshot);
INSERT INTO positions VALUES ('A/0', '3:9:4,4,8'), ('10/1', '5:5:'), ('9/FFFFFFFF', NULL);
CREATE VIEW nested AS WITH w AS (SELECT id, title FROM sample.book) SELECT title, 1 one, id FROM (TABLE w) s;
"""
OBJECTS = """(SELECT DISTINCT classid c, objid o, objsubid s FROM pg_depend WHERE objid > 16383 AND (objsubid = 0 OR
    objid = 'sample.author'::regclass) AND classid IN (1247, 1255, 1259, 2604, 2606, 2618, 2620, 3256, 3456)
    AND pg_describe_object(classid, objid, objsubid) !~ 'pg_toast|RI_Constraint') objects"""
ALIKE = [
    f"""SELECT pg_describe_object(c, o, s), i.*, a.*, (c, o, s) = (b.classid, b.objid, b.objsubid) FROM {OBJECTS},
        pg_identify_object(c, o, s) i, pg_identify_object_as_address(c, o, s) a,
        pg_get_object_address(a.type, a.object_names, a.object_args) b WHERE a.type <> 'composite type' ORDER BY 1""",
    "SELECT pg_describe_object(1259, 99, 0), objid::regclass FROM pg_get_object_address('table', '{ranged}', '{}')",
    "SELECT relname, pg_get_partition_constraintdef(oid) FROM pg_class WHERE relispartition ORDER BY 1",
    "SELECT *, at - '1/0', at + 16, 1.5 + at, at - 1, at > 'A/0', max(at) OVER () FROM positions ORDER BY at",
    "SELECT 'FFFFFFFF/FFFFFFFF'::pg_lsn - '0/0', pg_wal_lsn_diff('0/1', '1/0'), pg_typeof(pg_current_wal_lsn())",
    "SELECT 'FFFFFFFF/FFFFFFFF'::pg_lsn + 1", "SELECT '0/0'::pg_lsn - 1", "SELECT '0/0'::pg_lsn + 'NaN'::numeric",
    *(f"SELECT '{text}'::pg_lsn" for text in ("", "1", "1/", "123456789/0", "g/0")),
    *(f"SELECT '{text}'::txid_snapshot" for text in ("", "1:2", "0:2:", "3:2:", "2:5:5", "2:5:1", "2:5:4,3", "2:5:3,")),
    "SELECT txid_visible_in_snapshot(i, '3:6:4') FROM generate_series(1, 7) i",
    "SELECT to_regoper('+'), to_regoperator('-(NONE, int)'), to_regoperator('+(int, text)'), pg_lsn('0/0')",
    "SELECT 'a'::information_schema.sql_identifier, '2'::information_schema.cardinal_number",
    "SELECT rolreplication FROM pg_roles WHERE rolname IN ('cairn', 'sample_clerk') ORDER BY rolname",
    "SELECT at || '!', quote_literal(at), at + '16', pg_typeof(coalesce(at, '0/0', NULL)) FROM positions ORDER BY at",
    "SELECT extversion, extrelocatable, v.* FROM pg_extension, pg_available_extension_versions v "
    "WHERE extname = name AND name = 'plpgsql'",
    "SELECT collversion = pg_collation_actual_version(oid) FROM pg_collation WHERE collname = 'de-x-icu'",
    "SELECT pronamespace::regnamespace FROM pg_proc WHERE proname = '_pg_expandarray'",
    "SELECT reltuples FROM pg_class WHERE relname = 'book'",
    "SELECT pg_sequence_last_value('sample.book')",
    "SELECT relacl @> makeaclitem('sample_readers'::regrole, relowner, p, false) FROM pg_class, "
    "unnest('{select,insert}'::text[]) p WHERE relname = 'book' ORDER BY p",
    "SELECT set_config('temp_buffers', '1000', true), set_config('vacuum_cost_delay', '0.5', true), "
    "set_config('synchronous_commit', 'false', true), set_config('tcp_keepalives_count', '5', true)",
    "SET random_page_cost = 'dear'", "SET work_mem = '1s'", "SET geqo_seed = 2", "SET port = 1"]
USES_OF_TEXT = [
    "at || at", "at <> ''", "coalesce(at, 'none')", "coalesce('a'::varchar, at)", "nullif(at, '')", "at IN ('a', 'b')",
    "CASE WHEN true THEN at ELSE 'n/a' END", "ARRAY[at] || 'a'::text", "ARRAY[at] = ARRAY['a']", 'at COLLATE "C"',
    "at::bytea", "at IS DISTINCT FROM ''", "lag(at, 1, '') OVER ()", "echo(at)",
    "'x' UNION ALL SELECT at"]


def view_sources(server, view):
    tree = server.rows(f"SELECT ev_action FROM pg_rewrite WHERE ev_class = '{view}'::regclass")[0][0]
    return [server.rows(f"SELECT {table}::regclass, {column}")
            for table, column in re.findall(r":resorigtbl (\d+) :resorigcol (\d+)", tree)][-3:]


def check_node(cairn, port):
    assert cairn.rows("SELECT inet_server_port(), current_setting('port')") == [(str(port), str(port))]
    assert Path(cairn.rows("SHOW data_directory")[0][0]).is_dir()
    assert cairn.rows("""SELECT client_port = inet_client_port(), state_change >= backend_start,
        pg_postmaster_start_time() BETWEEN now() - interval '1 hour' AND now()
        FROM pg_stat_activity WHERE pid = pg_backend_pid()""") == [("t", "t", "t")]
    assert cairn.rows("SELECT pg_basetype('sample.code'), to_regtypemod('varchar(7)'), to_regtypemod('absent'), "
                      "pg_get_acl(1259, 'sample.author'::regclass, 3)") == [
        ("character varying", "11", None, "{sample_clerk=w/cairn}")]


def check_programs_of_earlier_releases(cairn):
    """They divide by counts that were NULL, and take LSNs for text."""
    for view, part, rest in (("pg_stat_database", "blks_hit", "blks_read"),
                             ("pg_statio_user_tables", "heap_blks_hit", "heap_blks_read"),
                             ("pg_statio_user_indexes", "idx_blks_hit", "idx_blks_read"),
                             ("pg_stat_user_tables", "n_dead_tup", "n_live_tup"),
                             ("pg_stat_user_tables", "n_tup_hot_upd", "n_tup_upd")):
        assert cairn.rows(f"SELECT sum({part}) / (sum({part}) + sum({rest})) FROM {view}") == [(None,)], part
    cairn.rows("CREATE FUNCTION echo(varchar) RETURNS text LANGUAGE sql AS 'SELECT $1'")
    for use in USES_OF_TEXT:
        query = f"SELECT {use} AS used FROM (SELECT '68B3485/06D00001'::pg_lsn AS at) s"
        stored = cairn.ask_and_undo(f"CREATE VIEW used AS {query}", "TABLE used")
        assert cairn.rows(query) == stored.rows == cairn.rows(query.replace("pg_lsn", "text")), (use, stored)
    assert cairn.ask_and_undo("INSERT INTO positions VALUES ('0/1'::text) RETURNING at").rows == [("0/1",)]
    assert cairn.rows("SELECT length(pg_current_wal_lsn()), "
                      "pg_wal_lsn_diff(pg_current_wal_lsn(), '0/0'::text) > 0") == [("16", "t")]


def check_rights(cairn):
    denied = cairn.ask_and_undo("SET LOCAL ROLE sample_readers", "SELECT pg_sequence_last_value('sample.ticket')")
    assert denied.sqlstate == "42501", denied
    shadowed = cairn.ask_and_undo("CREATE TEMPORARY TABLE pg_namespace AS SELECT 11::oid oid, 'mine' nspname",
                                  "SELECT pg_describe_object(2615, 11, 0)")
    assert shadowed.rows == [("schema pg_catalog",)], shadowed


def check_ends_of_sessions(cairn, port):
    def count(column):
        return cairn.rows(f"SELECT {column} FROM pg_stat_database WHERE datname = 'cairn'")[0][0]

    busy, idle, spared = Server(port), Server(port), Server(port)
    spared.rows("SET transaction_timeout = '1h'; RESET ALL")
    assert spared.rows("SHOW transaction_timeout") == [("0",)]
    spared.rows("BEGIN; SET LOCAL transaction_timeout = '1s'; COMMIT")
    failed = Server(port)
    assert failed.ask("BEGIN; SET transaction_timeout = '1s'; SELECT 1 / 0").sqlstate == "22012"
    spared.rows("DO $$ BEGIN SET LOCAL transaction_timeout = '1s'; COMMIT; PERFORM pg_sleep(1.1); END $$")
    idle.rows("BEGIN; DELETE FROM positions; SET transaction_timeout = '1s'")
    busy.connection.pgconn.send_query(b"SET transaction_timeout = 20; SELECT pg_sleep(600)")
    _, ended = (busy.connection.pgconn.get_result() for _ in range(2))
    assert ended.error_field(ord("C")) == b"25P04"
    wait_until(lambda: count("sessions_fatal") == "2", "the idle transaction has ended")
    assert spared.rows("SELECT count(*) FROM positions") == [("3",)]
    failed.rows("ROLLBACK")
    assert failed.rows("SHOW transaction_timeout") == [("0",)]
    pid = spared.connection.info.backend_pid
    assert cairn.rows(f"SELECT pg_terminate_backend({pid}, 600000)") == [("t",)]
    assert cairn.rows(f"SELECT FROM pg_stat_activity WHERE pid = {pid}") == []
    assert count("(sessions >= 4, sessions_killed, active_time > 0)") == "(t,1,t)"


def main():
    # It makes roles and counts sessions, so the cluster is its own.
    with Cluster(sys.argv[1]) as cluster, RecordedPostgres() as peer:
        cairn, postgres = Server(cluster.port), Server(peer.port)
        for statement in ((Path(__file__).parent / "server_surface.sql").read_text() + MORE_OBJECTS).split(";\n")[:-1]:
            cairn.rows(statement)
            postgres.rows(statement)
        answers = [(sql, cairn.ask(sql), postgres.ask(sql)) for sql in ALIKE]
        unlike = [(sql, ours.message, theirs.message, set(ours.rows) ^ set(theirs.rows))
                  for sql, ours, theirs in answers if (ours.sqlstate, ours.rows) != (theirs.sqlstate, theirs.rows)]
        assert not unlike, "\n".join(map(str, unlike))
        for view in ("sample.titles", "sample.writers", "nested"):
            assert view_sources(cairn, view) == view_sources(postgres, view) != [], view
        assert cairn.ask("SELECT sample.twice(true)").message == postgres.ask("SELECT sample.twice(true)").message
        check_node(cairn, cluster.port)
        check_programs_of_earlier_releases(cairn)
        check_rights(cairn)
        check_ends_of_sessions(cairn, cluster.port)


if __name__ == "__main__":
    main()
