#!/usr/bin/python3
"""The disk space of dropped and truncated tables and collections comes back without further writes."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
from pathlib import Path

import psycopg2
from pymongo import MongoClient

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import PATIENT, WITHOUT_UNDO, Cluster, wait_until  # noqa: E402

ROWS = 40000
FILL = f"""SELECT i, (SELECT string_agg(md5(i || '.' || k), '') FROM generate_series(1, 8) k)
           FROM generate_series(1, {ROWS}) i"""
OPTIONS = ["--snapshot-history", "5s", "--engine-write-buffer", "4MiB", *WITHOUT_UNDO]

with Cluster(sys.argv[1], 1, [*PATIENT, *OPTIONS]) as cluster:
    node = cluster.nodes[0]
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    sql = connection.cursor()
    sql.execute("CREATE TABLE kept (id int PRIMARY KEY); INSERT INTO kept SELECT generate_series(1, 100)")
    sql.execute("CREATE TABLE plain (id int PRIMARY KEY, t text); CREATE INDEX ON plain (t)")
    sql.execute("CREATE TABLE placed (id int PRIMARY KEY, t text) WITH (partitioning = 'hash', partitions = 3)")
    for table in ("plain", "placed"):
        sql.execute(f"INSERT INTO {table} {FILL}")
    documents = MongoClient(f"mongodb://{node.address}").test.documents
    documents.insert_many({"_id": i, "data": os.urandom(300)} for i in range(ROWS))
    wait_until(lambda: node.disk_mib("*.sst") > 20, "the rows to reach table files")

    sql.execute("DROP TABLE plain; TRUNCATE placed")
    sql.execute("INSERT INTO placed SELECT i, 'new' FROM generate_series(1, 10) i")
    documents.drop()
    documents.insert_one({"_id": 1})
    wait_until(lambda: node.disk_mib("*.sst") < 2, "the space to come back")

    sql.execute("SELECT (SELECT count(*) FROM kept), (SELECT count(*) FROM placed WHERE t = 'new')")
    assert sql.fetchone() == (100, 10)
    assert list(documents.find()) == [{"_id": 1}]

    # The node dies before it has deleted anything, and returns with a disk that counts as full. No client connects.
    sql.execute(f"CREATE TABLE last (id int PRIMARY KEY, t text); INSERT INTO last {FILL}")
    wait_until(lambda: node.disk_mib("*.sst") > 4, "the rows to reach table files")
    sql.execute("DROP TABLE last")
    node.kill()
    node.options += ["--disk-reserve", "1TiB"]
    node.start()
    wait_until(lambda: node.disk_mib("*.sst") < 2, "the space to come back after a restart")
