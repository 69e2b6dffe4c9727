#!/usr/bin/python3
"""Extensions that are made of SQL files: versions, requirements, members, dumps, and bad files."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from scripts import dump_and_restore  # noqa: E402
from statements import connect, fails, run  # noqa: E402

VERSIONS = """SELECT extname, extversion, extnamespace::regnamespace::text FROM pg_extension
    WHERE extname IN ('units', 'maps') ORDER BY 1"""
LEFT = """SELECT relname FROM pg_class WHERE oid >= 16384
    UNION SELECT proname FROM pg_proc WHERE proname IN ('half', 'obsolete')"""

# Each statement gives these rows, fails with this SQLSTATE, or just succeeds.
INSTALL = [
    ("SELECT default_version, installed_version, comment FROM pg_available_extensions WHERE name = 'units'",
     [("1.1", None, "units of length")]),
    ("SELECT version, requires::text FROM pg_available_extension_versions WHERE name = 'maps'", [("1", "{units}")]),
    ("SELECT path FROM pg_extension_update_paths('units') WHERE source = '1.0' ORDER BY 1",
     [("1.0--1.1",), ("1.0--1.1--broken",)]),
    ("CREATE EXTENSION units", "42704"),
    ("CREATE EXTENSION units VERSION '7' CASCADE", "22023"),
    ("CREATE EXTENSION units VERSION broken CASCADE", "22012"),
    ('CREATE EXTENSION "./units"', "0A000"),
    (LEFT, []),
    ("CREATE EXTENSION units VERSION '1.0' CASCADE; SELECT half::int, current_setting('search_path') FROM halves",
     [(333, '"$user", public')]),
    ("ALTER EXTENSION units UPDATE; ALTER EXTENSION units UPDATE; SELECT half::int FROM halves", [(500,)]),
    ("SELECT obsolete()", "42883"),
    ("ALTER EXTENSION units UPDATE TO '1.0'", "22023"),
    ("SELECT pg_extension_config_dump('units', '')", "0A000"),
    ("CREATE EXTENSION maps SCHEMA public", "0A000"),
    ("CREATE SCHEMA atlas; CREATE FUNCTION atlas.scale() RETURNS factor RETURN 1; CREATE EXTENSION maps", "55000"),
    ("CREATE SCHEMA lib; ALTER EXTENSION units SET SCHEMA lib; CREATE EXTENSION maps; SELECT atlas.scale()", [(5,)]),
    ("ALTER EXTENSION maps SET SCHEMA lib", "0A000"),
    ("INSERT INTO lib.units (name, meters) VALUES ('chain', 20); CREATE TABLE roads (id int, width lib.factor)", None),
]
INSTALLED = [
    (VERSIONS, [("maps", "1", "atlas"), ("units", "1.1", "lib")]),
    ("SELECT name, half::int FROM lib.halves ORDER BY 1", [("chain", 10), ("km", 500)]),
    ("SELECT nextval('lib.units_id_seq') > 2", [(True,)]),
]
REMOVE = [
    ("DROP VIEW lib.halves CASCADE", "2BP01"),
    ("DROP FUNCTION lib.half CASCADE", "2BP01"),
    ("DROP EXTENSION citext", "2BP01"),
    ("DROP EXTENSION units, maps", "2BP01"),
    ("ALTER EXTENSION units DROP TABLE roads", "55000"),
    ("ALTER EXTENSION maps ADD FUNCTION lib.half", "55000"),
    (f"BEGIN; DROP SCHEMA lib CASCADE; {VERSIONS}", []),
    (f"ROLLBACK; BEGIN; ALTER TABLE lib.units DROP meters CASCADE; {VERSIONS}", []),
    (f"ROLLBACK; BEGIN; DROP EXTENSION citext CASCADE; {LEFT}", [("roads",)]),
    ("ROLLBACK; ALTER EXTENSION maps ADD TABLE roads; ALTER EXTENSION units DROP FUNCTION lib.half", None),
    (f"DROP EXTENSION units, maps; {LEFT}", [("half",)]),
]
BAD_FILES = [("default_version = 'open", "", "42601"), ("colour = red", "", "42601"), ("requires = bad", "", "42P19"),
             ("relocatable = maybe", "", "22023"), ("directory = elsewhere", "", "0A000"), ("", "COMMIT", "0A000"),
             ("", "CREATE EXTENSION hstore", "0A000"), ("", "DROP EXTENSION bad", "55000"),
             ("", "SELECT '\0'", "22021"),
             ("", "CREATE FUNCTION f() RETURNS int LANGUAGE c AS 'MODULE_PATHNAME'", "0A000")]


def check(connection, steps):
    for statement, wanted in steps:
        got = fails(connection, statement) if isinstance(wanted, str) else run(connection, statement)
        assert got == wanted, (statement, got)


with tempfile.TemporaryDirectory() as directory, Cluster(sys.argv[1], 1, ["--extension-dir", directory]) as cluster:
    shutil.copytree(Path(__file__).parent / "testdata" / "extensions", directory, dirs_exist_ok=True)
    cairn = connect(cluster.port)
    check(cairn, INSTALL + INSTALLED)
    dump_and_restore(cluster.port, "cairn", cluster.port, "restored")
    check(cairn, REMOVE)
    run(cairn, "CREATE ROLE app; GRANT CREATE ON DATABASE cairn TO app; GRANT CREATE ON SCHEMA public TO app")
    check(cairn, [("SET ROLE app; CREATE EXTENSION units", "42501"),
                  ("CREATE EXTENSION units; DROP SCHEMA atlas", None),
                  ("SET LOCAL ROLE app; CREATE EXTENSION maps", None)])
    for control, script, sqlstate in BAD_FILES:
        Path(directory, "bad.control").write_text(f"default_version = 1\n{control}")
        Path(directory, "bad--1.sql").write_text(script)
        assert fails(cairn, "CREATE EXTENSION bad CASCADE") == sqlstate, (control, script)
    for file in Path(directory).iterdir():
        file.unlink()
    cluster.nodes[0].stop()
    cluster.nodes[0].start()
    cluster.wait_healthy()
    check(connect(cluster.port, "restored"), INSTALLED + REMOVE)
