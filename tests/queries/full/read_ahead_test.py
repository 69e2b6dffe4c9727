"""Searches all over a table that is in no cache soon stop missing the row cache."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cluster import PATIENT, Cluster  # noqa: E402
from oracle import ask, connect  # noqa: E402

ROWS, SEARCHES = 30_000, 1500


def misses(node):
    return node.metric("cairn_rows_misses_total") + node.metric("cairn_rows_scan_misses_total")


def misses_of_searches(node, first):
    """No two searches find the same row."""
    connection, before = connect(node.port), misses(node)
    for i in range(first, first + SEARCHES):
        n = i * 7919 % ROWS
        assert ask(connection, f"SELECT id FROM t WHERE span @> {10 * n}").rows == [(str(n),)]
    return misses(node) - before


def main():
    with Cluster(sys.argv[1], 1, PATIENT) as cluster:
        node = cluster.nodes[0]
        for sql in (f"CREATE TABLE t AS SELECT id, int4range(10 * id, 10 * id + 5) span "
                    f"FROM generate_series(0, {ROWS}) id", "CREATE INDEX ON t USING gist (span)", "ANALYZE t"):
            assert ask(connect(node.port), sql).sqlstate is None, sql
        node.stop()
        node.start()
        node.wait_ready()
        counts = [misses_of_searches(node, turn * SEARCHES) for turn in range(3)]
        print("misses:", counts)
        assert counts[2] < SEARCHES / 3


if __name__ == "__main__":
    main()
