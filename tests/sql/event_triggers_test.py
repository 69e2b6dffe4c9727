#!/usr/bin/python3
"""Event triggers are told what PostgreSQL tells them. They survive a dump, a branch and a backup, and so do the comment
of a database and grants to predefined roles."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it restores Cairn's dump
import subprocess
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from recording import RecordedPostgres, recorded_whole  # noqa: E402
from scripts import statements  # noqa: E402
from statements import connect, fails, run  # noqa: E402

SCRIPT = statements(Path(__file__).with_name("testdata").joinpath("event_triggers.sql").read_text())
AFTERWARDS = [SCRIPT[-1], "CREATE SEQUENCE later", "DROP VIEW v2",
              "SELECT relacl::text FROM pg_class WHERE relname IN ('child', 'later') ORDER BY relname",
              "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = current_database()"]


def outcome(session, statement):
    try:
        result = run(session, statement)
    except psycopg2.Error as error:
        result = error.pgcode
    return result, run(session, "WITH gone AS (DELETE FROM log RETURNING *) SELECT event, line FROM gone ORDER BY n")


@recorded_whole
def observe(port, script, database="cairn"):
    session = connect(port, database)
    return [outcome(session, statement) for statement in script]


def compare(script, got, wanted):
    wrong = [f"{text}\n  Cairn:      {a}\n  PostgreSQL: {b}" for text, a, b in zip(script, got, wanted) if a != b]
    assert not wrong, "\n".join(wrong)


def client(name, port, *arguments, text=None):
    return subprocess.check_output([BIN / name, "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", *arguments],
                                   input=text, text=True)


def backup(cluster, *arguments):
    subprocess.run([sys.argv[1], "backup", *arguments, "--address", cluster.nodes[0].address], check=True)


with Cluster(sys.argv[1]) as cluster, RecordedPostgres() as oracle, Postgres() as postgres:
    compare(SCRIPT, observe(cluster.port, SCRIPT), observe(oracle.port, SCRIPT))
    expected, sql = observe(oracle.port, AFTERWARDS), connect(cluster.port)
    assert fails(sql, "CREATE EVENT TRIGGER e ON table_rewrite EXECUTE FUNCTION note()") == "0A000"

    twig = "twig"
    run(sql, f"CREATE DATABASE {twig} TEMPLATE cairn")
    run(sql, f"COMMENT ON DATABASE {twig} IS 'the first'")  # as in PostgreSQL, a template does not give its own
    dump = client("pg_dump", cluster.port, "--create", twig).replace(twig, "reloaded")
    compare(AFTERWARDS, observe(cluster.port, AFTERWARDS, twig), expected)
    for port in cluster.port, postgres.port:
        client("psql", port, "-Xq", "-v", "ON_ERROR_STOP=1", "cairn", text=dump)
        compare(AFTERWARDS, observe(port, AFTERWARDS, "reloaded"), expected)

    backup(cluster, "create", "--to", cluster.directory / "backups")
    with Cluster(sys.argv[1], aged=False) as restored:
        backup(restored, "restore", "--from", cluster.directory / "backups")
        compare(AFTERWARDS, observe(restored.port, AFTERWARDS), expected)
