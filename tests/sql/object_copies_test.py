#!/usr/bin/python3
"""Heirs, range types, statistics objects and cubes survive pg_dump, a backup, a branch and cairn.undo."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, dumps go to it and come from it
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("lib", "backup")]
from backup_client import cairn  # noqa: E402
from cluster import Cluster  # noqa: E402
from postgres import Postgres  # noqa: E402
from projects import create_branch  # noqa: E402
from scripts import dump_and_restore  # noqa: E402
from statements import connect, run  # noqa: E402

SCHEMA = """CREATE EXTENSION earthdistance CASCADE;
    CREATE TYPE depths AS RANGE (subtype = float8);
    CREATE TABLE site (id serial PRIMARY KEY CHECK (id > 0), place earth, CONSTRAINT few CHECK (id < 2) NO INHERIT);
    CREATE TABLE mine (depth depths DEFAULT depths(0, 1), seams depths_multirange, PRIMARY KEY (id)) INHERITS (site);
    CREATE TABLE cave (length int, LIKE site INCLUDING DEFAULTS) INHERITS (site);
    ALTER TABLE site ADD name text NOT NULL DEFAULT 'none';
    ALTER TABLE mine ALTER name SET DEFAULT 'pit';
    CREATE INDEX ON mine USING gist (depth);
    CREATE INDEX ON site USING gist (place);
    CREATE VIEW near AS SELECT name FROM site WHERE earth_box(ll_to_earth(1, 1), 500000) @> place;
    CREATE STATISTICS gaps (mcv) ON (place IS NULL), name FROM site;
    ALTER STATISTICS gaps SET STATISTICS 5;
    COMMENT ON STATISTICS gaps IS 'few';
    INSERT INTO site (place) VALUES (ll_to_earth(0, 0));
    INSERT INTO mine (place, seams) VALUES (ll_to_earth(1, 2), '{[0.1,0.2]}');
    INSERT INTO cave (length) VALUES (9)"""
QUESTIONS = [
    "SELECT tableoid::regclass::text, id, name FROM site ORDER BY id",
    "TABLE near ORDER BY 1",
    "SELECT depth::text, (seams + depths_multirange(depths(2, 3)))::text FROM mine",
    """SELECT attrelid::regclass::text, attname, attislocal, attinhcount FROM pg_attribute
       JOIN pg_inherits ON inhrelid = attrelid WHERE attnum > 0 ORDER BY 1, 2""",
    """SELECT conname, conislocal, connoinherit FROM pg_constraint
       WHERE connamespace = 'public'::regnamespace ORDER BY 1, 2""",
    "SELECT pg_get_statisticsobjdef(oid), stxstattarget, obj_description(oid) FROM pg_statistic_ext",
]


def answers(port, database, **login):
    connection = connect(port, database, **login)
    return [run(connection, question) for question in QUESTIONS]


def check(port, database, **login):
    got = answers(port, database, **login)
    assert got == wanted, (database, got, wanted)


with Cluster(sys.argv[1], 1) as cluster, Postgres() as postgres:
    node, place = cluster.nodes[0], cluster.directory / "backups"
    session = connect(node.port)
    run(session, "SELECT cairn.set_retention('1h')")
    run(session, SCHEMA)
    run(connect(postgres.port), SCHEMA)
    wanted = answers(postgres.port, "cairn")
    check(node.port, "cairn")

    cairn(node, "backup", "create", "--to", place)
    with Cluster(sys.argv[1], 1) as other:
        cairn(other.nodes[0], "backup", "restore", "--from", place)
        check(other.port, "cairn")

    for source, target in (node.port, postgres.port), (postgres.port, node.port):
        dump_and_restore(source, "cairn", target, "restored")
        check(target, "restored")

    trial = create_branch(node, "trial")
    check(node.port, "cairn", **trial.login)
    run(connect(node.port, **trial.login), "ALTER TABLE cave NO INHERIT site; DROP STATISTICS gaps")
    differences = str(cairn(node, "branch", "diff", "trial"))
    assert "parents of public.cave" in differences and "statistics public.gaps" in differences, differences

    view = run(session, "SELECT pg_get_viewdef('near')")[0][0]
    for loss, table in [("DROP TABLE cave", "cave"), ("TRUNCATE site", "site"), ("TRUNCATE ONLY site", "site"),
                        ("DROP TABLE site CASCADE", "site")]:
        run(session, loss)
        run(session, f"CALL cairn.undo('public.{table}')")
        run(session, f"CREATE OR REPLACE VIEW near AS {view}")
        check(node.port, "cairn")
