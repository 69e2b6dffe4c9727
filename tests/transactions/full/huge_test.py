#!/usr/bin/python3
"""A transaction of many times the nodes' memory: that stays bounded, other rows stay in use, its partition splits."""
# SPDX-License-Identifier: Apache-2.0
import sys
import threading
import unittest
from pathlib import Path

import psycopg2
from cluster import PATIENT, Cluster, wait_until

ROWS = 100_000
ROW_BYTES = 4000
PEAK_MIB = 380  # less than the transaction, of which each node has a replica


def connect(node):
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user="u", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def sql(cursor, statement):
    cursor.execute(statement)
    return cursor.fetchone() if cursor.description else cursor.rowcount


def peak_mib(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) >> 10


class Huge(unittest.TestCase):
    def test_it(self):
        main, other = connect(0), connect(1)
        sql(main, "CREATE TABLE t (k int PRIMARY KEY, n int CHECK (n >= 0), pad text)")
        sql(main, f"INSERT INTO t VALUES ({ROWS + 1}, 0, ''), ({2 * ROWS + 1}, 0, '')")
        done, increments = threading.Event(), []

        def increment():
            while not done.wait(0.05):
                increments.append(sql(other, f"UPDATE t SET n = n + 1 WHERE k = {ROWS + 1}"))

        thread = threading.Thread(target=increment)
        thread.start()
        try:
            sql(main, f"INSERT INTO t SELECT 2 * g, 0, repeat(md5(g::text), {ROW_BYTES // 32}) "
                      f"FROM generate_series(1, {ROWS}) g")
            print("INSERT", [peak_mib(node) for node in cluster.nodes], len(increments), flush=True)
            self.assertEqual(sql(main, "UPDATE t SET n = 1 WHERE k % 2 = 0"), ROWS)
            print("UPDATE", [peak_mib(node) for node in cluster.nodes], len(increments), flush=True)
            self.assertRaises(psycopg2.errors.UniqueViolation, sql, main,
                              f"INSERT INTO t SELECT -g, 0, repeat('x', {ROW_BYTES}) "
                              f"FROM generate_series(1, {ROWS // 4}) g UNION ALL SELECT {2 * ROWS + 1}, 0, ''")
        finally:
            done.set()
            thread.join()
        self.assertEqual(sql(main, "SELECT count(*), sum(n) FROM t"), (ROWS + 2, ROWS + len(increments)))
        self.assertLess(max(peak_mib(node) for node in cluster.nodes), PEAK_MIB)
        wait_until(lambda: any("partition.split" in node.log.read_text() for node in cluster.nodes), "a split")


OPTIONS = [*PATIENT, "--memory", "64MiB", "--split-keys", str(ROWS // 2)]
with Cluster(sys.argv[1], 3, OPTIONS) as cluster:
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
