#!/usr/bin/python3
"""Clients that read the catalogs see the same schema in Cairn as in PostgreSQL 15, and pg_dump moves it both ways.

Both servers get schema.sql, and each client's output is compared. Further arguments name the checks to run.
"""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, dumps go to it and come from it
import difflib
import os
import re
import subprocess
import sys
import warnings
from pathlib import Path

import sqlalchemy

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))
from cluster import Cluster  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from recording import RecordedPostgres, recorded, recorded_whole  # noqa: E402

USER = "cairn"
ENVIRONMENT = {**os.environ, "PGTZ": "UTC", "PGCLIENTENCODING": "UTF8", "LC_ALL": "C.UTF-8"}
SCHEMA = (HERE / "schema.sql").read_text(encoding="utf-8")

INSPECTDB = """
import sys, django
from django.conf import settings
from django.core.management import call_command
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1",
                                          "PORT": sys.argv[1], "NAME": "cairn", "USER": sys.argv[2]}})
django.setup()
call_command("inspectdb", "author", "book", "titles", include_views=True)
"""


def run(*command, text=None):
    result = subprocess.run([str(part) for part in command], input=text, capture_output=True, encoding="utf-8",
                            env=ENVIRONMENT, check=False)
    assert result.returncode == 0, f"{command[0]} failed:\n{result.stdout[-500:]}{result.stderr[-3000:]}"
    return result.stdout


def client(program, port, *options, database="cairn", text=None):
    return run(BIN / program, "-h", "127.0.0.1", "-p", port, "-U", USER, "-d", database, *options, text=text)


def psql(port, script, database="cairn"):
    return client("psql", port, "-X", "-q", "-A", "-v", "ON_ERROR_STOP=1", database=database, text=script)


def psql_commands(port):
    commands = [r"\d", r"\dt", r"\di", r"\dv", r"\ds", r"\dt archive.*", r"\dn archive", r"\dT+", r"\df", r"\d author",
                r"\d book", r"\d archive.note", r"\d titles", r"\d ticket", r"\d book_id_seq", r"\d book_recent",
                r"\d+ archive.note", r"\dp", r"\dd"]
    return psql(port, "\n".join(commands))


def psql_databases(port):
    return psql(port, r"\l cairn")


def information_schema(port):
    queries = {
        "tables": "table_schema", "columns": "table_schema", "sequences": "sequence_schema",
        "key_column_usage": "table_schema", "constraint_column_usage": "table_schema",
        "referential_constraints": "constraint_schema", "table_constraints": "table_schema",
        "check_constraints": "constraint_schema"}
    rows = []
    for view, column in queries.items():
        query = f"SELECT * FROM information_schema.{view} WHERE {column} IN ('public', 'archive')"
        rows += sorted(re.sub(r"\d+_\d+_(\d+_not_null)", r"\1", psql(port, query)).splitlines())  # oids differ
    return "\n".join(rows)


def reflection(port):
    engine = sqlalchemy.create_engine(f"postgresql+psycopg2://{USER}@127.0.0.1:{port}/cairn")
    inspector = sqlalchemy.inspect(engine)
    facts = [sorted(inspector.get_view_names()), sorted(inspector.get_sequence_names()), inspector.get_enums()]
    warnings.simplefilter("ignore", sqlalchemy.exc.SAWarning)  # it skips indexes on expressions
    for schema in (None, "archive"):
        for table in sorted(inspector.get_table_names(schema)):
            facts += inspector.get_columns(table, schema) + inspector.get_foreign_keys(table, schema)
            facts += sorted(inspector.get_indexes(table, schema), key=str)
            facts += sorted(inspector.get_unique_constraints(table, schema), key=str)
            facts += [inspector.get_pk_constraint(table, schema), inspector.get_check_constraints(table, schema),
                      inspector.get_table_comment(table, schema)]
    engine.dispose()
    return "\n".join(map(repr, facts))


def inspectdb(port):
    return run(sys.executable, "-c", INSPECTDB, port, USER)


def jdbc(port):
    return run("java", "-XX:TieredStopAtLevel=1", "-cp", "/usr/share/java/postgresql.jar", HERE / "Metadata.java",
               f"jdbc:postgresql://127.0.0.1:{port}/cairn?user={USER}")


def dump(port, database="cairn"):
    return client("pg_dump", port, database=database)


def statements(dumped):
    return re.sub(r"^(--|\\restrict|\\unrestrict).*\n", "", dumped, flags=re.MULTILINE).splitlines()


def agree(name, expected, actual):
    difference = list(difflib.unified_diff(expected, actual, "PostgreSQL", "Cairn", n=1, lineterm=""))
    print("\n".join([f"{name}: {'differs' if difference else 'agrees'}", *difference]))
    return not difference and expected != []


def dumps_move_both_ways(postgres, cairn):
    """A dump of Cairn restores into PostgreSQL as the original; so does one that has passed through Cairn."""
    load(postgres, SCHEMA)
    original = dump(postgres)
    psql(cairn, "CREATE DATABASE restored")
    psql(cairn, original, "restored")
    results = []
    for source in ("cairn", "restored"):
        psql(postgres, f"CREATE DATABASE from_{source}")
        psql(postgres, dump(cairn, source), f"from_{source}")
        restored = dump(postgres, f"from_{source}")
        results.append(agree(f"pg_dump of {source}", statements(original), statements(restored)))
    return all(results)


CHECKS = {check.__name__: check
          for check in (psql_commands, psql_databases, information_schema, reflection, inspectdb, jdbc)}


@recorded
def load(port, script):
    psql(port, script)


@recorded_whole
def output_of(port, check):
    return CHECKS[check](port).splitlines()


def main():
    wanted = sys.argv[2:] or [*CHECKS, "pg_dump"]
    with RecordedPostgres() as oracle, Cluster(sys.argv[1], nodes=3) as cluster:
        load(oracle.port, SCHEMA)
        load(cluster.port, SCHEMA)
        cairn = cluster.nodes[2].port  # not the node that made the schema
        results = [agree(name, output_of(oracle.port, name), output_of(cairn, name))
                   for name in CHECKS if name in wanted]
        if "pg_dump" in wanted:
            with Postgres() as postgres:
                results.append(dumps_move_both_ways(postgres.port, cairn))
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
