#!/usr/bin/python3
"""A branch shares its rows' bytes on each node, also if those are encrypted, and needs nothing else of its parent."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from contextlib import closing
from pathlib import Path

from cluster import Cluster, by_tier, wait_until
from projects import Project
from statements import connect, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn  # noqa: E402

ROWS = by_tier(6000, 20_000)
TABLES = ("plain", "wide", "spread")
NOISE = "(SELECT string_agg(encode(sha512((n * 10000 + i)::text::bytea), 'base64'), '') FROM generate_series(1, {}) i)"
SCHEMA = ["CREATE TABLE plain (id int PRIMARY KEY, tag text UNIQUE, noise text)",
          "CREATE TABLE dropped AS SELECT generate_series(1, 3000)",
          "CREATE TABLE wide (id int PRIMARY KEY, noise text)",
          "CREATE TABLE spread (id int PRIMARY KEY, noise text) WITH (partitions = 2)",
          f"INSERT INTO plain SELECT n, n, {NOISE.format(10)} FROM generate_series(1, {ROWS}) n",
          f"INSERT INTO wide SELECT n, {NOISE.format(1500)} FROM generate_series(1, {ROWS // 200}) n",
          "INSERT INTO spread SELECT id, noise FROM plain",
          "DROP TABLE dropped"]
CHANGES = """UPDATE plain SET tag = tag || '+' WHERE id % 500 = 0; DELETE FROM plain WHERE id % 700 = 0;
UPDATE wide SET noise = reverse(noise) WHERE id = 3; DELETE FROM spread WHERE id = (SELECT min(id) FROM spread)"""


def execute(database, *statements, **login):
    with closing(connect(node.port, database, **login)) as connection:
        return [run(connection, statement) for statement in statements]


def content(database, **login):
    return execute(database, *(f"SELECT count(*), sum(hashtext(t::text)) FROM {table} t" for table in TABLES),
                   **login)


def check_own_files_are_small(branches):
    """Blocks that are not shared would be in the files that have maps, or in tables without one."""
    for each in cluster.nodes:
        maps = list(each.directory.rglob("*.sst.map"))
        own_mib = sum(path.with_suffix("").stat().st_size for path in maps) / 2**20
        assert len(maps) >= 2 * branches and own_mib < branches * each.disk_mib("*.sst.[0-9]*") / 5, (maps, own_mib)


with Cluster(sys.argv[1], 0, ["--shards", "2", "--undo-retention", "0s"], aged=False) as cluster:
    key_file = cluster.directory / "key"
    key_file.write_text("0123456789abcdef" * 4)
    for number in range(3):
        node = cluster.new_node()
        node.options += ["--encryption-key-file", str(key_file)] if number == 2 else []
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    execute("cairn", "SELECT cairn.set_retention('1h')", "CREATE DATABASE shop")
    execute("shop", "SELECT cairn.set_retention('1h')", *SCHEMA)
    before = content("shop")
    [[(moment, _)], _] = execute("shop", "SELECT clock_timestamp()::text, pg_sleep(0.01)", CHANGES)

    past = Project.from_answer(json.loads(cairn(node, "branch", "create", "past", "--at", moment, "--json"))).login
    check_own_files_are_small(1)
    assert content("shop", **past) == before != content("shop")
    execute("cairn", "CREATE DATABASE second TEMPLATE shop", **past)
    check_own_files_are_small(2)
    execute("shop", CHANGES, **past)
    assert content("shop", **past) == content("shop")

    execute("shop", "SELECT cairn.set_retention('0')")
    for login in {}, past:
        execute("cairn", "DROP DATABASE shop", **login)
    for each in cluster.nodes:
        each.kill()
    for each in cluster.nodes:
        each.start()
    cluster.wait_healthy()
    assert content("second", **past) == before
    assert "Checked 3 tables and 0 collections: 0 problems" in cairn(
        node, "check", "--database", "second", CAIRN_USER=past["user"], CAIRN_PASSWORD=past["password"])
    cairn(node, "branch", "drop", "past")
    wait_until(lambda: max(each.disk_mib("*.sst*") for each in cluster.nodes) < 2, "the space is back")
