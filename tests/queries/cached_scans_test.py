#!/usr/bin/python3
"""Scans of thousands of cached rows need neither a worker nor the engine, and one that ends short is asked again."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from oracle import connect
from reads import run

ROWS, OWNERS = 9000, 150
EACH = ROWS // OWNERS
# Statements, their answers, and how many requests they may take. On another shard a page has about 240 rows.
COUNTED = [
    ("SELECT count(*), sum(id) FROM item WHERE owner < 100", (100 * EACH, sum(range(100 * EACH))), 40),
    ("SELECT id, owner FROM item ORDER BY owner DESC, id DESC LIMIT 1 OFFSET 3000", (ROWS - 3001, 99), 25),
    (f"""SELECT count(*), sum((SELECT sum(id) FROM item WHERE owner = g)) FROM generate_series(0, {OWNERS - 1}) g""",
     (OWNERS, sum(range(ROWS))), 90),
]


def main():
    with Cluster(sys.argv[1], nodes=1, aged=False) as cluster:  # splits and other tests would add requests
        node = cluster.nodes[0]
        sessions = [connect(node.port) for _ in range(4)]

        def counters():
            return [node.metric(f"cairn_{name}_total")
                    for name in ("reads_fetched", "rows_scan_misses", "transaction_reads")]

        def costs(session, sql, answer):
            before = counters()
            assert run(session, sql) == [tuple(map(str, answer))], sql
            return [after - earlier for after, earlier in zip(counters(), before)]

        run(sessions[0], f"""CREATE TABLE item (id int PRIMARY KEY, owner int); CREATE INDEX ON item (owner);
                             INSERT INTO item SELECT g, g / {EACH} FROM generate_series(0, {ROWS - 1}) g""")
        run(sessions[0], "ANALYZE item")
        for session in sessions:
            run(session, "SET enable_seqscan = off")
            for sql, answer, requests_max in COUNTED:
                # The least of some runs: the first fill the cache, and the node's own work counts too.
                fetched, misses, requests = map(min, zip(*(costs(session, sql, answer) for _ in range(4))))
                assert (fetched, misses) == (0, 0) and requests <= requests_max, (sql, fetched, misses, requests)


if __name__ == "__main__":
    main()
