#!/usr/bin/python3
"""A slot's size counts the long values that are kept for it, and not those that a row's next version shares."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys

from cluster import Cluster, wait_until
from statements import connect, run

KIB = 1024


def noise(size):
    return os.urandom(size // 2).hex()


def assert_slot_keeps(least, most, statements):
    run(sql, "SELECT pg_create_logical_replication_slot('unread', 'pgoutput')")
    for statement in statements:
        run(sql, statement)
    query = f"SELECT bytes FROM cairn.holds WHERE name = 'slot.unread' AND bytes >= {least}"
    (size,), = wait_until(lambda: run(sql, query), f"the slot keeps {least} bytes")
    assert size <= most, f"the slot is said to keep {size} bytes"
    run(sql, "SELECT pg_drop_replication_slot('unread')")


with Cluster(sys.argv[1]) as cluster:
    sql = connect(cluster.port)
    run(sql, "CREATE TABLE t (id int PRIMARY KEY, counter int, body text)")
    for key, size in (1, 512 * KIB), (2, 16 * KIB):
        run(sql, f"INSERT INTO t VALUES ({key}, 0, '{noise(size)}')")
        copies = 8 if size > 64 * KIB else 16  # the log has the new values too, unless they are very long
        assert_slot_keeps(copies * size, (copies + 1) * size,
                          [f"UPDATE t SET body = '{noise(size)}' WHERE id = {key}" for _ in range(8)])
        assert_slot_keeps(size, 2 * size, [f"UPDATE t SET counter = counter + 1 WHERE id = {key}"] * 8
                          + [f"DELETE FROM t WHERE id = {key}"])
