"""Subscriptions to PostgreSQL 18, from conda-forge, which publishes generated columns and skips lost publications."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import sys
from pathlib import Path

from cluster import Cluster
from conda import conda_environment
from postgres import Postgres
from statements import run

sys.path.insert(0, str(Path(__file__).parent.parent))
from publications import CHECKS, Link  # noqa: E402


def generated_columns(link):
    tables = {"stored": 2, "listed": 2, "computed": 2, "unsent": 0}  # how many times n each ends up with
    for table in tables:
        run(link.source, f"CREATE TABLE {table} (n int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * n) STORED, "
                         f"unstored int GENERATED ALWAYS AS (n) VIRTUAL); INSERT INTO {table} VALUES (1), (2)")
        rule = "GENERATED ALWAYS AS (2 * n) STORED" if table == "computed" else "DEFAULT 0"
        run(link.target, f"CREATE TABLE {table} (n int PRIMARY KEY, twice int {rule})")
    run(link.source, "CREATE PUBLICATION p FOR TABLE stored, computed WITH (publish_generated_columns = stored);"
                     "CREATE PUBLICATION q FOR TABLE listed (n, twice), unsent")
    link.subscribe("p, q")
    for table, factor in tables.items():
        link.comes_to(f"TABLE {table}", [(n, factor * n) for n in (1, 2)])
        run(link.source, f"INSERT INTO {table} VALUES (3); UPDATE {table} SET n = 4 WHERE n = 2")
        link.comes_to(f"TABLE {table}", [(n, factor * n) for n in (1, 3, 4)])


def added_while_behind(link):
    """The source warns of the new publication, but the copy has all that it leaves out."""
    link.on_both("CREATE TABLE a (n int PRIMARY KEY); CREATE TABLE b (n int)")
    run(link.source, "INSERT INTO a VALUES (1); CREATE PUBLICATION p FOR TABLE a")
    link.subscribe("p")
    link.comes_to("TABLE a", [(1,)])
    assert link.alter("DISABLE") is None
    run(link.source, "INSERT INTO a VALUES (2); INSERT INTO b VALUES (1)")
    run(link.source, "CREATE PUBLICATION q FOR TABLE b")
    assert link.alter(f"ENABLE; ALTER SUBSCRIPTION {link.name} ADD PUBLICATION q") is None
    link.comes_to("TABLE a", [(1,), (2,)])
    run(link.source, "INSERT INTO b VALUES (2)")
    link.comes_to("TABLE b", [(1,), (2,)])


programs = conda_environment("postgresql-18", "postgresql=18") / "bin"
with Cluster(sys.argv[1]) as cluster, Postgres(["fsync=off", "wal_level=logical"], programs=programs) as postgres:
    for check in generated_columns, added_while_behind, *CHECKS:
        check(Link(postgres.port, cluster.port, check.__name__))
