#!/usr/bin/python3
"""SERIALIZABLE snapshots follow the order of acknowledged commits, although one node's clock is 400 ms ahead."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import itertools
import struct
import sys

import psycopg2
from cluster import Cluster

TABLES = 6  # with one replica each, so that every node leads some


def session(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="u", dbname="cairn")
    connection.autocommit = True

    def run(statement):
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None
    return run


def a_new_table_is_in_the_snapshot(writer, reader):
    for i in range(TABLES):
        reader("SELECT count(*) FROM pg_class")
        writer(f"CREATE TABLE t{i} (id int PRIMARY KEY, v int) WITH (replicas = 1)")
        writer(f"INSERT INTO t{i} VALUES (1, 0)")
        for _ in range(10):  # the first writes are followed by statistics, which carry their time to the database
            writer(f"UPDATE t{i} SET v = v - 1 WHERE id = 1")
        reader("BEGIN ISOLATION LEVEL SERIALIZABLE")
        assert reader(f"SELECT min(v) FROM t{i}") == -10, f"an acknowledged write to t{i} is missing"
        reader("COMMIT")


def later_commits_are_not(reader):
    """Each write has a session of its own, since a session's commits follow each other whatever the clocks say."""
    for value, (first, second) in enumerate(itertools.permutations(range(TABLES), 2), 1):
        writers = [session(cluster.nodes[0]) for _ in range(2)]
        reader("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1")
        for writer, table in zip(writers, (first, second)):
            writer(f"UPDATE t{table} SET v = {value} WHERE id = 1")
        seen = [reader(f"SELECT v FROM t{table} WHERE id = 1") == value for table in (first, second)]
        assert seen == [False, False], f"of the later commits to t{first} and t{second}, the snapshot has {seen}"
        reader("COMMIT")


with Cluster(sys.argv[1], 0) as cluster:
    faults = cluster.directory / "faults"
    faults.write_bytes(struct.pack("qqq", 0, 0, 400))
    for index in range(3):
        node = cluster.new_node()
        if index == 1:
            node.variables = {"LD_PRELOAD": str(cluster.binary.with_name("faults_preload.so")),
                              "FAULTS_FILE": str(faults)}
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    reading = session(cluster.nodes[2])
    a_new_table_is_in_the_snapshot(session(cluster.nodes[0]), reading)
    later_commits_are_not(reading)
