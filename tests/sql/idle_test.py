#!/usr/bin/python3
"""Retired tables that have to wait, and partitions that nobody uses, cost an idle node nothing."""
# SPDX-License-Identifier: Apache-2.0
import sys
import time

from cluster import Cluster, wait_until
from statements import ONE_SHARD, connect, run

REFRESHES = 40
PARTITIONS = 200


def sql(statement):
    return run(connection, statement)


def rise(*metrics):
    """In two rounds of the work that a node does once a second, after two in which it can finish other work."""
    time.sleep(2)
    before = sum(map(node.metric, metrics))
    time.sleep(2)
    return sum(map(node.metric, metrics)) - before


def test_a_load_of_a_hashed_table_leaves_nothing_to_erase():
    """A garbage record is a key, which stays for the hour of undo's retention if it leads to many keys."""
    def keys():
        return node.metric("cairn_keys")

    sql("SET cairn.bulk_threshold = '64kB'")
    sql("CREATE TABLE hashed (id int PRIMARY KEY, v text) WITH (partitions = 3)")
    before = keys()
    sql("INSERT INTO hashed SELECT i, repeat('x', 40) FROM generate_series(1, 3000) i")
    wait_until(lambda: keys() <= before + 3002, "the load has left only its rows, and two in the catalog")
    assert node.metric("cairn_bulk_rows_total") == 3000


def test_retired_tables_are_not_read_again():
    sql("CREATE MATERIALIZED VIEW numbers AS SELECT generate_series(1, 2100) AS n")
    for _ in range(REFRESHES):
        sql("REFRESH MATERIALIZED VIEW numbers")
    # The collector goes over all garbage once a second for half a minute after a commit of DDL.
    for _ in range(3):
        sql("REFRESH MATERIALIZED VIEW numbers")
        if (requests := rise("cairn_reads_total", "cairn_reads_here_total", "cairn_writes_total")) < REFRESHES / 2:
            return
    raise AssertionError(f"{requests} requests for {REFRESHES} tables that may not be erased yet")


def test_alerts_pass_idle_partitions_by():
    sql(f"CREATE TABLE wide (id int PRIMARY KEY) WITH (partitions = {PARTITIONS})")
    wait_until(lambda: node.metric("cairn_alert_visits_total") > 2 * PARTITIONS, "the alerts have seen them")
    wait_until(lambda: rise("cairn_alert_visits_total") < PARTITIONS / 4, "the alerts leave them alone")


with Cluster(sys.argv[1], 1, ONE_SHARD, aged=False) as cluster:  # an aged one would split the database meanwhile
    node = cluster.nodes[0]
    connection = connect(node.port)
    test_a_load_of_a_hashed_table_leaves_nothing_to_erase()
    test_retired_tables_are_not_read_again()
    test_alerts_pass_idle_partitions_by()
