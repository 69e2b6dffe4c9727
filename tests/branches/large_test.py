#!/usr/bin/python3
"""While a node is down, a database is copied instead of shared: in several ranges, as it exceeds the memory."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from cluster import Cluster, by_tier
from statements import connect, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn  # noqa: E402

ROWS = by_tier(6000, 60_000)
TABLES = ("dense", "skewed")
# The rows of `dropped` lie between those of the others, and are left out.
SCHEMA = f"""
CREATE TABLE dense (id int PRIMARY KEY, tag text UNIQUE, filler text);
CREATE TABLE dropped AS SELECT generate_series(1, {ROWS});
CREATE TABLE skewed (id bigint PRIMARY KEY, filler text);
INSERT INTO dense SELECT n, md5(n::text), repeat(md5(n::text), 20) FROM generate_series(1, {ROWS}) n;
INSERT INTO skewed SELECT id::bigint * id * id, filler FROM dense"""


def content(database):
    connection = connect(node.port, database)
    return [run(connection, f"SELECT count(*), sum(hashtext(t::text)) FROM {table} t") for table in TABLES]


with Cluster(sys.argv[1], 3) as cluster:
    node = cluster.nodes[0]
    run(connect(node.port), "CREATE DATABASE shop")
    shop = connect(node.port, "shop")
    run(shop, SCHEMA)
    run(shop, "DROP TABLE dropped")
    cluster.nodes[2].stop()
    run(shop, "SET cairn.statement_memory = '4MB'")
    run(shop, "CREATE DATABASE shop_copy TEMPLATE shop")
    assert content("shop_copy") == content("shop")
    assert node.disk_mib("*.sst.map") == 0
    assert "Checked 2 tables and 0 collections: 0 problems" in cairn(node, "check", "--database", "shop_copy")
