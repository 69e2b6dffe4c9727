#!/usr/bin/python3
"""A database of nearly the largest size of one partition is moved, and then repaired, under pgbench: each time it is
copied once, with no election and no failed transaction. `large_partition_test.py CAIRN MIB` takes another size."""
# SPDX-License-Identifier: Apache-2.0
import base64
import os
import subprocess
import sys
import time

import pgbench
from cluster import Cluster, wait_until

MIB = int(sys.argv[2]) if len(sys.argv) > 2 else 2800  # on disk; pieces that loads make merge up to 3 GiB
ROW_BYTES = 1000
COPY_SECONDS_MAX = 3600


def load(node):
    """Rows that do not compress."""
    pgbench.run("psql", node, "-Xc", "CREATE TABLE ballast (id int PRIMARY KEY, t text)")
    copy = pgbench.command("psql", node, "-Xc", "COPY ballast FROM STDIN")
    with subprocess.Popen(copy, stdin=subprocess.PIPE) as psql:
        for row in range(MIB * 2**20 // (ROW_BYTES + 30)):
            psql.stdin.write(b"%d\t%s\n" % (row, base64.b64encode(os.urandom(ROW_BYTES * 3 // 4))))
    assert psql.returncode == 0


def partitions(node):
    return [partition for partition in node.status()["partitions"] if "from" in partition]


def holders(node):
    return {replica["node"] for replica in partitions(node)[0]["replicas"]}


def events(cluster, name):
    partition = partitions(next(node for node in cluster.nodes if node.is_started))[0]["id"]
    return [line for node in cluster.nodes for line in node.log.read_text().splitlines()
            if f"{name} partition={partition} " in line]


def copy_under_load(cluster, leader, take_away):
    """take_away is given the id of a follower's node. Ids are given in the order of joining."""
    node = cluster.nodes[leader - 1]
    while len(holders(node)) != 3:  # a move that Cairn has begun by itself is not to be counted
        pgbench.run("pgbench", node, "-n", "-T", "5")
    follower = max(holders(node) - {leader})
    elections = [line for line in events(cluster, "raft.role") if "why=elected" in line]
    sent = len(events(cluster, "snapshot.sent"))
    take_away(follower)
    deadline = time.monotonic() + COPY_SECONDS_MAX
    while follower in holders(node):
        assert time.monotonic() < deadline, "the copy does not end"
        assert "number of failed transactions: 0 " in pgbench.run("pgbench", node, "-n", "-c", "8", "-T", "5")
    assert [line for line in events(cluster, "raft.role") if "why=elected" in line] == elections
    assert len(events(cluster, "snapshot.sent")) == sent + 1, events(cluster, "snapshot.sent")


# A short replace-after, so that the repair begins soon.
with Cluster(sys.argv[1], 5, ["--replace-after", "10s"]) as cluster:
    first = cluster.nodes[0]
    pgbench.run("pgbench", first, "-i", "-s", "2")
    load(first)
    wait_until(lambda: len(partitions(first)) == 1, "the database is one partition")
    # A node that has a replica, so that only the leader has to come.
    client = min(holders(first))
    first = cluster.nodes[client - 1]
    pgbench.run("pgbench", first, "-n", "-T", "15")
    wait_until(lambda: pgbench.run("pgbench", first, "-n", "-T", "5") and partitions(first)[0]["leader_node"] == client,
               "the leader is with its clients")

    def drain(node_id):
        subprocess.run([cluster.binary, "node", "drain", str(node_id), "--no-wait", "--address", first.address],
                       check=True)

    copy_under_load(cluster, client, drain)
    copy_under_load(cluster, client, lambda node_id: cluster.nodes[node_id - 1].kill())
    pgbench.check_balances(first)
