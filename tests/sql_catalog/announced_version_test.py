#!/usr/bin/python3
"""cairn.postgresql_version decides what a session is told, and its catalogs. Stored SQL keeps its meaning."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

import psycopg2
from cluster import Cluster
from projects import create_branch
from projects import create_project

SETTING = "cairn.postgresql_version"


class Session:
    def __init__(self, port, version=None, **options):
        options = {"user": "cairn", "dbname": "cairn", "options": f"-c {SETTING}={version}" if version else "",
                   **options}
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, **options)
        self.connection.autocommit = True

    def rows(self, sql):
        with self.connection.cursor() as cursor:
            cursor.execute(sql)
            self.names = [column.name for column in cursor.description or []]
            return cursor.fetchall() if cursor.description else None

    def one(self, sql):
        return self.rows(sql)[0][0]

    def refusal(self, sql):
        try:
            self.rows(sql)
        except psycopg2.Error as error:
            return error.pgcode
        raise AssertionError(f"accepted: {sql}")

    def told(self):
        """The major version, on which all ways to learn it must agree."""
        major = int(self.connection.get_parameter_status("server_version").split(".")[0])
        assert self.one("SHOW server_version_num") == f"{major}0000"
        assert self.one("SHOW server_version").startswith(f"{major}.0 (Cairn ")
        assert self.one("SELECT version()").startswith(f"PostgreSQL {major}.0 (Cairn ")
        assert self.rows("SELECT setting, boot_val, max_val FROM pg_settings WHERE name = 'server_version_num'") == \
            [(f"{major}0000",) * 3]
        return major


def scopes(cluster):
    port, admin = cluster.port, Session(cluster.port)
    assert admin.told() == 15
    assert admin.refusal(f"SET {SETTING} = 18") == "22023"
    admin.rows(f"BEGIN; SET LOCAL {SETTING} = 17")
    assert admin.told() == 17
    admin.rows("ROLLBACK")
    assert admin.told() == 15
    for sql in ("CREATE DATABASE newer", f"ALTER DATABASE newer SET {SETTING} = 17",
                f"ALTER SYSTEM SET {SETTING} = 16"):
        admin.rows(sql)
    assert [Session(port).told(), Session(port, dbname="newer").told(), Session(port, 15, dbname="newer").told()] == \
        [16, 17, 15]
    admin.rows(f"ALTER SYSTEM RESET {SETTING}")
    admin.rows("ALTER DATABASE newer SET transaction_timeout = '1h'")
    assert Session(port, dbname="newer").one("SHOW transaction_timeout") == "1h"
    assert admin.refusal("ALTER DATABASE newer SET transaction_read_only = on") == "0A000"

    project = create_project(cluster.nodes[0], "shop")
    login = {"user": project.user, "password": project.password}
    Session(port, **login).rows(f"ALTER DATABASE cairn SET {SETTING} = 17")
    assert (Session(port, **login).told(), Session(port).told()) == (17, 15)
    Session(port, **login).rows(f"ALTER ROLE CURRENT_USER SET {SETTING} = 16")
    assert Session(port, **login).told() == 16


def own_commands(cluster):
    """They read the catalogs of a database that announces 17, here beside a branch that announces 15."""
    def cairn(*words):
        done = subprocess.run([cluster.binary, *words, "--address", cluster.nodes[0].address], capture_output=True,
                              text=True)
        assert done.returncode == 0, done

    Session(cluster.port, dbname="newer").rows("CREATE VIEW locales AS SELECT datlocale FROM pg_database")
    twig = create_branch(cluster.nodes[0], "twig")
    Session(cluster.port, **twig.login).rows(f"ALTER DATABASE newer SET {SETTING} = 15")
    cairn("branch", "diff", "twig")
    cairn("check")


def in_cairn_run(binary):
    setup = f'psql -X "$DATABASE_URL" -qc "ALTER SYSTEM SET {SETTING} = 17"'
    done = subprocess.run([binary, "run", "--setup", setup, "--", "sh", "-c",
                           'psql -XAt "$DATABASE_URL" -c "SHOW server_version_num"'], capture_output=True, text=True)
    assert done.stdout == "170000\n", done


def shapes(sessions):
    locale = {15: ["daticulocale"], 16: ["daticulocale", "daticurules"], 17: ["datlocale", "daticurules"]}
    for _ in range(3):  # the text enters the shard's cache, with a plan
        for version, session in sessions.items():
            session.rows("SELECT * FROM pg_database")
            assert session.names[session.names.index("datctype") + 1:-2] == locale[version]
    for version, session in sessions.items():
        catalogs = session.rows(
            "SELECT relname, array_agg(attname::text ORDER BY attnum) FROM pg_class c "
            "JOIN pg_attribute ON attrelid = c.oid WHERE relnamespace = 11 AND attnum > 0 "
            "AND relname <> 'pg_statistic' GROUP BY 1")
        for name, columns in catalogs:
            session.rows(f"SELECT * FROM {name} LIMIT 1")
            assert session.names == columns, (version, name)
        added = {"pg_stat_io": 16, "pg_stat_checkpointer": 17, "pg_wait_events": 17}
        for name, since in added.items():
            assert (name in dict(catalogs)) == (version >= since)
            assert session.one(f"SELECT to_regclass('{name}')::text") == (name if version >= since else None)
            assert session.one(f"SELECT count(*) FROM pg_class WHERE relname = '{name}'") == (version >= since)
        listed = session.rows("SELECT name FROM pg_settings "
                              "WHERE name IN ('lc_collate', 'scram_iterations', 'event_triggers')")
        assert [name for name, in listed] == \
            {15: ["lc_collate"], 16: ["scram_iterations"], 17: ["event_triggers", "scram_iterations"]}[version]
        session.rows("SET enable_presorted_aggregate = off")  # as a dump of a later version may
        assert session.rows("SELECT DISTINCT tableoid::regclass::text FROM pg_collation") == [("pg_collation",)]
        session.rows("DO $$ DECLARE a pg_attribute; b pg_attribute%ROWTYPE; BEGIN "
                     "SELECT * INTO a FROM pg_attribute WHERE attrelid = 1259 AND attname = 'relname'; "
                     "SELECT * INTO b FROM pg_attribute WHERE attrelid = 1259 AND attname = 'relname'; "
                     "ASSERT a.attnum = 2 AND b.attnum = 2; END $$")
    assert sessions[17].one("SELECT has_column_privilege('pg_database', 'datlocale', 'SELECT')")
    assert sessions[15].refusal("TABLE pg_stat_io") == "42P01"
    assert sessions[17].refusal("SELECT daticulocale FROM pg_database") == "42703"


def values(sessions):
    old, new = sessions[15], sessions[17]
    old.rows("CREATE TABLE t (a int, b int); CREATE STATISTICS s ON a, b FROM t;"
             "CREATE COLLATION de (provider = icu, locale = de);"
             "CREATE ROLE team; CREATE ROLE heir IN ROLE team; CREATE ROLE guest NOINHERIT IN ROLE team")
    targets = ("SELECT attstattarget, stxstattarget FROM pg_attribute, pg_statistic_ext "
               "WHERE attrelid = 't'::regclass AND attnum = 1")
    assert [session.rows(targets) for session in sessions.values()] == [[(-1, -1)], [(-1, -1)], [(None, None)]]
    assert new.one("SELECT colllocale FROM pg_collation WHERE collname = 'de'") == "de"
    assert new.rows("SELECT member::regrole::text, inherit_option, set_option FROM pg_auth_members "
                    "WHERE roleid = 'team'::regrole ORDER BY 1") == [("guest", False, True), ("heir", True, True)]
    assert new.one("SELECT count(DISTINCT oid) = count(*) FROM pg_auth_members")

    old.rows("GRANT ALL ON t TO heir")
    new.rows("GRANT ALL ON t TO guest")
    assert new.rows("SELECT has_table_privilege(r, 't', 'MAINTAIN') FROM unnest('{heir,guest}'::name[]) r") == \
        [(False,), (True,)]
    acl = "SELECT relacl[1]::text, acldefault('r', relowner)::text FROM pg_class WHERE relname = 't'"
    assert sessions[16].rows(acl) == [("cairn=arwdDxt/cairn", "{cairn=arwdDxt/cairn}")]
    assert new.rows(acl) == [("cairn=arwdDxtm/cairn", "{cairn=arwdDxtm/cairn}")]
    assert new.one("SELECT count(*) FROM information_schema.table_privileges WHERE privilege_type = 'MAINTAIN'") == 0

    old.rows("CREATE FUNCTION veto() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no'; END $$;"
             "CREATE EVENT TRIGGER veto ON ddl_command_start EXECUTE FUNCTION veto()")
    assert new.refusal("CREATE TABLE u ()") == "P0001"
    new.rows("SET event_triggers = off; CREATE TABLE u (); DROP EVENT TRIGGER veto; RESET event_triggers")


def stored_sql(sessions):
    """Each object names a column that the other version lacks, and one whose type and value differ."""
    old, new = sessions[15], sessions[17]
    for maker, other, column, expected in ((old, new, "colliculocale", -1), (new, old, "colllocale", None)):
        query = (f"SELECT {column} AS locale, attstattarget AS target FROM pg_collation, pg_attribute, base "
                 "WHERE collname = 'de' AND attrelid = 'base'::regclass AND attnum = base.n")
        maker.rows(f"CREATE TABLE base (n int, spare int); INSERT INTO base VALUES (1); CREATE VIEW v AS {query};"
                   f"CREATE MATERIALIZED VIEW m AS {query};"
                   f"CREATE FUNCTION f() RETURNS TABLE (locale text, target int) BEGIN ATOMIC {query}; END;"
                   f"CREATE POLICY p ON base USING (EXISTS (SELECT FROM pg_collation WHERE {column} = 'de'));"
                   "ALTER TABLE base ENABLE ROW LEVEL SECURITY; GRANT SELECT ON base TO team")
        other.rows("ALTER TABLE base RENAME n TO number; ALTER TABLE base DROP spare; REFRESH MATERIALIZED VIEW m;"
                   "ALTER POLICY p ON base WITH CHECK (number > 0)")
        for session in sessions.values():
            for source in ("v", "m", "f()"):
                assert session.rows(f"SELECT * FROM {source}") == [("de", expected)], source
            assert session.one("SET ROLE team; SELECT count(*) FROM base") == 1
            session.rows("RESET ROLE")
        assert "pg_catalog_" not in new.one("SELECT pg_get_viewdef('v')")
        if maker is new:  # what an older reader is shown loads in its own version
            old.rows("CREATE VIEW again AS " + old.one("SELECT pg_get_viewdef('v')"))
            assert old.rows("TABLE again") == [("de", None)]
        other.rows("DROP TABLE base CASCADE")
    new.rows("CREATE VIEW waits AS SELECT name FROM pg_wait_events")
    assert ("ClientRead",) in old.rows("TABLE waits")


def shipped_plans(sessions):
    sessions[15].rows("CREATE TABLE wide AS SELECT generate_series(1, 100) n")
    for version, session in sessions.items():
        session.rows("SET cairn.distribute = always")
        assert session.one(f"SELECT count(*) FROM wide WHERE version() || n LIKE 'PostgreSQL {version}.%'") == 100
        session.rows("RESET cairn.distribute")


def what_newer_peers_send(session):
    session.rows("CREATE COLLATION points (provider = builtin, locale = 'C.UTF-8');"
                 "CREATE TABLE named (a text COLLATE pg_catalog.unicode, b text COLLATE pg_catalog.pg_c_utf8)")
    assert session.rows("SELECT 'a' < 'B' COLLATE unicode, 'a' < 'B' COLLATE pg_c_utf8, upper('é' COLLATE points)") == \
        [(True, False, "É")]
    assert session.refusal("CREATE COLLATION x (provider = builtin, locale = 'de_DE')") == "42809"
    assert session.refusal("CREATE COLLATION x (provider = icu, locale = de, rules = '&a < g')") == "0A000"
    session.rows("CREATE DATABASE points LOCALE_PROVIDER = builtin LOCALE = 'en_US.UTF-8' BUILTIN_LOCALE = 'C.UTF-8'")
    assert session.one("SELECT datcollate FROM pg_database WHERE datname = 'points'") == "C.UTF-8"
    session.rows("CREATE TABLE root (n int) PARTITION BY LIST (n); CREATE TABLE leaf PARTITION OF root DEFAULT;"
                 "CREATE PUBLICATION leaves FOR TABLE root, named;"
                 "CREATE PUBLICATION roots FOR TABLE root WITH (publish_via_partition_root)")
    assert session.rows("SELECT relid::regclass::text FROM "
                        "(SELECT (pg_get_publication_tables(VARIADIC array_agg(pubname::text))).* "
                        "FROM pg_publication) t ORDER BY 1") == [("named",), ("root",)]


def main(binary):
    # It changes the cluster's settings, so the cluster is its own. One shard makes all sessions share their plans.
    with Cluster(binary, nodes=2, options=["--shards", "1"]) as cluster:
        sessions = {version: Session(cluster.port, version) for version in (15, 16, 17)}
        assert [session.told() for session in sessions.values()] == [15, 16, 17]
        shapes(sessions)
        values(sessions)
        stored_sql(sessions)
        shipped_plans(sessions)
        what_newer_peers_send(sessions[15])
        scopes(cluster)
        own_commands(cluster)
    in_cairn_run(binary)


if __name__ == "__main__":
    main(*sys.argv[1:])
