#!/usr/bin/python3
"""The health check and the login option that lead SQL clients to their database's leader, and never lock one out."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import sys
from contextlib import closing
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402


def option(nodes):
    return "-ccairn.leader_among=" + ",".join(node.address for node in nodes)


def connect(addresses, options="", database="cairn"):
    connection = psycopg2.connect(f"postgresql://cairn@{','.join(addresses)}/{database}", options=options)
    connection.autocommit = True
    return closing(connection)


def reached(nodes, database="cairn", unreachable=None):
    addresses = [f"127.0.0.1:{free_port()}" if node is unreachable else node.address for node in nodes]
    with connect(addresses, option(nodes), database) as connection:
        return cluster.nodes[(connection.get_backend_pid() >> 24) - 1]


def passing(database="cairn"):
    return [node for node in cluster.nodes
            if node.is_started and node.http("GET", f"/health?leads={database}")[0] == 200]


def leader_of(database="cairn"):
    return wait_until(lambda: len(nodes := passing(database)) == 1 and nodes[0], f"one node leads {database}")


def steadily(check, database="cairn"):
    """The planner may move a leader at any time, and a check that met that is repeated."""
    def attempt():
        leader = leader_of(database)
        try:
            check(leader, [node for node in cluster.nodes if node is not leader])
        except AssertionError:
            if passing(database) == [leader]:
                raise
            return False
        return True

    wait_until(attempt, "the leader stays")


def check_every_order(leader, others):
    for nodes in itertools.permutations(cluster.nodes):
        assert reached(nodes) is (nodes[0] if nodes[-1] is leader else leader)
        assert reached(nodes, unreachable=leader) is not leader
    assert reached(others) is others[0]
    assert reached([others[0], leader, others[0]]) is others[0]
    for nonsense in ("", ",,", "x" * 5000, f"{others[0].address},{leader.address},nowhere:1",
                     f"{others[0].address},nowhere:1,{leader.address},{others[1].address}"):
        with connect([others[0].address], f"-ccairn.leader_among={nonsense}"):
            pass


def check_answers(leader, others):
    assert [node.http("GET", "/health?leaving=drain&leads=cairn")[0] for node in (leader, *others)] == [200, 404, 404]
    try:
        with connect([others[0].address], option([others[0], leader, others[1]])):
            raise AssertionError("the login was accepted")
    except psycopg2.OperationalError as error:
        assert 'leads database "cairn": try the next host' in str(error) and "remove that option" in str(error), error


def check_other_database(leader, others):
    assert reached([others[0], leader, others[1]], "other") is leader


# An aged cluster would split the database.
with Cluster(sys.argv[1], nodes=3, aged=False) as cluster:
    assert passing("missing") == passing("") == cluster.nodes
    with connect([cluster.nodes[0].address]) as first:
        first.cursor().execute("CREATE DATABASE other")
    steadily(check_every_order)
    steadily(check_answers)
    steadily(check_other_database, "other")

    with connect([cluster.nodes[0].address], database="other") as other:
        other.cursor().execute("CREATE TABLE spread (id int PRIMARY KEY) WITH (partitioning = 'hash', partitions = 6)")
    wait_until(lambda: passing("other") == cluster.nodes, "a database that is spread is served everywhere")

    killed = leader_of()
    before, after = (node for node in cluster.nodes if node is not killed)
    killed.kill()
    assert reached([before, killed, after]) is not killed
    leader = leader_of()
    follower = before if leader is after else after
    assert reached([follower, leader, killed]) is follower
