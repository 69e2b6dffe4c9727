#!/usr/bin/python3
"""Announced as PostgreSQL 16 or 17, Cairn has that version's catalogs and settings, and serves its programs."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
# test-cases: yes
import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from conda import conda_environment
from postgres import SETTINGS_OF_MINOR_RELEASES, Postgres

SCHEMA = (Path(__file__).resolve().parents[1] / "schema.sql").read_text() + """
CREATE ROLE team;
CREATE TABLE extra (a int PRIMARY KEY, b int, c text COLLATE "C") PARTITION BY RANGE (a);
CREATE TABLE extra_low PARTITION OF extra FOR VALUES FROM (0) TO (10);
CREATE STATISTICS pair ON a, b FROM extra_low;
CREATE COLLATION plain (locale = 'C');
CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0);
CREATE POLICY own ON extra USING (b = 1);
CREATE PUBLICATION sent FOR TABLE extra;
GRANT ALL ON extra TO team;
GRANT SELECT ON extra_low TO team;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO team;
INSERT INTO extra VALUES (1, 2, 'drei');
"""
WITH_ICU = "CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);"
COLUMNS = """SELECT relname, relkind, string_agg(attname || ' ' || format_type(atttypid, NULL), ', ' ORDER BY attnum)
  FROM pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE relnamespace = 11 AND relkind IN ('r', 'v') AND attnum > 0
  AND relname NOT IN ('pg_stat_statements', 'pg_stat_statements_info') GROUP BY 1, 2"""
# Cairn lists five more in every version.
SETTINGS = f"""SELECT name, vartype, unit, context FROM pg_settings WHERE name NOT LIKE '%.%'
  AND name NOT IN ('transaction_timeout', 'role', 'is_superuser', 'default_with_oids', 'session_authorization')
  AND name NOT IN {SETTINGS_OF_MINOR_RELEASES}"""
LISTINGS = """d da dA dAc dAf dAo dAp db dc dconfig dC dd dD ddp dE des det deu dew df dF dFd dFp dFt dg di dl dL dm dn
  do dO dp dP dPi dPt drds drg dRp dRs ds dt dT du dv dx dX dy l""".split()
COMPARED = [r"\d", r"\di", r"\d+ extra", r"\d+ extra_low", r"\d book", r"\d author", r"\dD", r"\dO", r"\dX", r"\dp",
            r"\ddp", r"\dRp+"]


class Server:
    def __init__(self, programs, port):
        self.programs, self.port = programs, port

    def run(self, program, *arguments, text=None):
        command = [self.programs / program, "-h", "127.0.0.1", "-p", str(self.port), "-U", "cairn", *arguments]
        done = subprocess.run(command, input=text, capture_output=True, text=True, env=os.environ | {"PGTZ": "UTC"})
        assert done.returncode == 0, (program, arguments, done.stderr)
        return done.stdout

    def psql(self, text, database="cairn"):
        return self.run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", database, text=text)

    def dump(self, database):
        return re.sub(r"^(--|\\restrict|\\unrestrict).*\n", "", self.run("pg_dump", database), flags=re.MULTILINE)


def differences(servers, text):
    ours, theirs = (set(server.psql(text).splitlines()) for server in servers)
    return ours ^ theirs


def compare_catalogs(cairn, postgres):
    """Only the types may differ that server_surface.txt explains for version 15: Cairn shows them as text."""
    as_text = re.compile(r"anyarray|pg_ndistinct|pg_dependencies|pg_mcv_list|pg_statistic\[\]|text(\[\])?")
    ours, theirs = (set(as_text.sub("text", server.psql(COLUMNS)).splitlines()) for server in (cairn, postgres))
    assert ours == theirs, ours ^ theirs
    assert not differences((cairn, postgres), SETTINGS), differences((cairn, postgres), SETTINGS)


def describe(cairn, postgres):
    cairn.psql("".join(f"\\{name}\n\\{name}+ *\n" for name in LISTINGS))
    for command in COMPARED:
        assert not differences((cairn, postgres), command), (command, differences((cairn, postgres), command))


def move_dumps(cairn, postgres, directory):
    """A dump of PostgreSQL loads whatever Cairn announces. One of Cairn gives PostgreSQL the original again."""
    original = postgres.run("pg_dump", "cairn")
    cairn.psql("CREATE DATABASE oldest; ALTER DATABASE oldest SET cairn.postgresql_version = 15;"
               "CREATE DATABASE restored")
    cairn.psql(original, "oldest")
    postgres.run("pg_dump", "-Fc", "-f", directory / "dump", "cairn")
    cairn.run("pg_restore", "-e", "-d", "restored", directory / "dump")
    for database in ("cairn", "restored"):
        postgres.psql(f"CREATE DATABASE from_{database}")
        postgres.psql(cairn.run("pg_dump", database), f"from_{database}")
        assert postgres.dump(f"from_{database}") == postgres.dump("cairn"), database
    cairn.psql("DROP DATABASE oldest; CREATE ROLE guest NOINHERIT IN ROLE team")
    assert "GRANT team TO guest WITH INHERIT FALSE GRANTED BY cairn;" in cairn.run("pg_dumpall", "-l", "cairn")


def subscribe(cairn, postgres):
    postgres.psql("CREATE DATABASE follower")
    postgres.psql("CREATE TABLE extra_low (a int PRIMARY KEY, b int, c text);"
                  f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={cairn.port} user=cairn dbname=cairn' "
                  "PUBLICATION sent WITH (streaming = parallel)", "follower")
    wait_until(lambda: postgres.psql("SELECT srsubstate FROM pg_subscription_rel", "follower") == "r\n", "the copy")
    cairn.psql("INSERT INTO extra VALUES (2, 3, 'vier')")
    wait_until(lambda: postgres.psql("SELECT count(*) FROM extra_low", "follower") == "2\n", "the change")
    postgres.psql("DROP SUBSCRIPTION s", "follower")


def main(binary, version):
    programs = conda_environment(f"postgresql-{version}", f"postgresql={version}") / "bin"
    with Postgres(programs=programs) as peer, Cluster(binary) as cluster:
        cairn, postgres = Server(programs, cluster.port), Server(programs, peer.port)
        cairn.psql(f"ALTER SYSTEM SET cairn.postgresql_version = {version}")
        for server in (cairn, postgres):
            server.psql(SCHEMA + (WITH_ICU if version == "17" else ""))  # conda-forge builds 16 without ICU
        compare_catalogs(cairn, postgres)
        describe(cairn, postgres)
        move_dumps(cairn, postgres, cluster.directory)
        subscribe(cairn, postgres)


if __name__ == "__main__":
    if "--cases" in sys.argv:
        print("16\n17")
    else:
        main(*sys.argv[1:])
