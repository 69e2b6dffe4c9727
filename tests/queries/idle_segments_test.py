#!/usr/bin/python3
"""An idle node gives a large table its files of segments, on the shards that a report uses, and checks them after a
restart. It leaves clients, caches, statistics and branches alone."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it looks at one node's files
import contextlib
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, wait_until
from oracle import ask, connect

ROWS = 600000  # two pieces
BUSY_SECONDS = 4.5  # longer than a node takes to notice a load and to call itself idle
DIGEST = "SELECT count(*), sum(id::bigint * kind) FROM sales"


def run(node, *statements):
    with contextlib.closing(connect(node.port)) as connection:
        answers = [ask(connection, statement) for statement in statements]
    assert all(answer.sqlstate is None for answer in answers), answers
    return answers[-1].rows


def files(node):
    return sorted(node.directory.glob("columns/*/*"))


def events(node, name):
    return node.log.read_text().count(f"columns.{name}")


def load_and_expect_no_files(node):
    run(node, "CREATE TABLE sales (id int PRIMARY KEY, kind int)",
        f"INSERT INTO sales SELECT g, g % 7 FROM generate_series(1, {ROWS}) g", "ANALYZE",
        "CREATE DATABASE copied TEMPLATE cairn")
    time.sleep(BUSY_SECONDS)
    assert not files(node)


def a_busy_node_makes_no_files(node):
    """The client is busy during the load too: a node whose only statement waits for a slow disk is idle."""
    with contextlib.closing(connect(node.port)) as connection, ThreadPoolExecutor(1) as pool:
        load = pool.submit(load_and_expect_no_files, node)
        while not load.done():
            ask(connection, "SELECT 1")
            time.sleep(0.002)
        load.result()


def first_report_reads_files(node):
    before = files(node), events(node, "compared")
    plan = run(node, "EXPLAIN ANALYZE " + DIGEST)
    assert sum(map(int, re.findall(r"Rows From Cache: (\d+)", str(plan)))) > ROWS * 0.9, plan
    assert (files(node), events(node, "compared")) == before
    assert run(node, DIGEST) == run(node, "SET cairn.cache_tables = never", DIGEST)


def main():
    # Not aged: its partitions would be too small for files.
    with Cluster(sys.argv[1], 1, ["--shards", "2", "--log-level", "debug"], aged=False) as cluster:
        node = cluster.nodes[0]
        a_busy_node_makes_no_files(node)

        wait_until(lambda: events(node, "prepared"), "the idle node has made the files")
        assert {path.parent.name for path in files(node)} == {"0", "1"}
        assert sum(map(int, re.findall(r"columns.packed .*rows=(\d+)", node.log.read_text()))) < ROWS * 1.2
        assert not run(node, "TABLE cairn.column_cache")
        assert int(run(node, "SELECT seq_scan + idx_scan + seq_tup_read FROM pg_stat_user_tables")[0][0]) == 0
        run(node, "UPDATE sales SET kind = 9 WHERE id IN (5, 400000)", "DELETE FROM sales WHERE id = 6")
        first_report_reads_files(node)

        node.stop()
        prepared, (lost, *kept) = events(node, "prepared"), files(node)
        lost.unlink()
        node.start()
        wait_until(lambda: events(node, "prepared") > prepared, "the restarted node has checked its files")
        assert set(kept) < set(files(node))
        first_report_reads_files(node)


if __name__ == "__main__":
    main()
