#!/usr/bin/python3
"""Nine real nodes in three regions, 30 to 80 ms apart. A region is cut off, and then lost.

That a request needs no other region is shown by cutting all others off, as a duration would depend on the machine."""
# SPDX-License-Identifier: Apache-2.0
import os
import statistics
import sys
import time
from pathlib import Path

import psycopg2
import redis
from cassandra.cluster import Cluster as Driver
from cluster import PATIENCE_SECONDS, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from far_cluster import REGIONS, FarCluster  # noqa: E402

CONTENT = os.urandom(300_000)


def client(node, table):
    connection = redis.Redis(node.host, node.port, single_connection_client=True)
    connection.execute_command("TABLE", "USE", table)
    return connection


def sql(node, database, statement):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname=database)
    connection.autocommit = True
    try:
        with connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None
    finally:
        connection.close()


def request(node, method, path, body=None):
    """A busy machine may make it time out; it is then repeated."""
    def answer():
        status, content = node.http(method, path, body)
        assert status in (200, 503), content
        if status == 503:
            print(content)
        return status == 200 and [content]
    return wait_until(answer, f"{method} {path} succeeds")[0]


def median_ms(action):
    times = []
    for _ in range(15):
        began = time.monotonic()
        action()
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times)


def regions_on_disk(cluster, content):
    """Those in whose volumes a part of the content is."""
    def has(node):
        return any(content[:4000] in path.read_bytes() for path in node.directory.rglob("*") if "volume" in str(path)
                   and path.is_file())
    return sorted(REGIONS[index % 3] for index, node in enumerate(cluster.nodes) if has(node))


def create(cluster):
    node = cluster.nodes[0]
    for options in ("local HOME eu", "safe HOME eu SURVIVE region", "remote HOME us"):
        redis.Redis(node.host, node.port).execute_command("TABLE", "CREATE", *options.split(), "PARTITIONS", "1")
    sql(node, "cairn", "CREATE DATABASE shop PRIMARY REGION eu SURVIVE REGION FAILURE")
    sql(node, "shop", "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)")
    for name, options in (("at-home", "--home us"), ("spread", "--home eu --survive region --erasure 4+2"),
                          ("moved", "--home eu")):
        printed = cluster.cairn(node, "bucket", "create", name, *options.split())
        assert "created" in printed, printed
        request(node, "PUT", f"/{name}/large", name.encode() + CONTENT)
        request(node, "PUT", f"/{name}/small", "small")
    assert set(regions_on_disk(cluster, b"at-home" + CONTENT)) == {"us"}
    assert set(regions_on_disk(cluster, b"moved" + CONTENT)) == {"eu"}
    assert "altered" in cluster.cairn(node, "bucket", "alter", "moved", "--home", "uk")
    wait_until(lambda: regions_on_disk(cluster, b"moved" + CONTENT).count("uk") == 3, "the bucket's content has moved")


def cql_session(node):
    session = Driver([node.host], port=node.port, connect_timeout=PATIENCE_SECONDS,
                     control_connection_timeout=PATIENCE_SECONDS).connect()
    session.default_timeout = PATIENCE_SECONDS
    return session


def check_status(cluster):
    def regions():
        return {region["name"]: region for region in cluster.nodes[0].status()["regions"]}

    wait_until(lambda: [trip["us"] >= least for trip, least in zip(regions()["eu"]["round_trips"], (30_000, 80_000))]
               == [True, True], "the round trips are known")
    assert regions()["eu"]["loss_stops_tables"] == ["local"] and not regions()["eu"]["loss_stops_catalog"]
    text = cluster.cairn(cluster.nodes[0], "status")
    print(text)
    assert "its loss would stop" in text and "table with a home" in text
    assert "would miss its goal" in cluster.cairn(cluster.nodes[0], "node", "drain", "4")


def check_cut(cluster):
    cluster.cut_off = "eu"
    wait_until(lambda: cluster.nodes[0].status()["regions"][2]["nodes_up"] == 0, "eu hears nothing of us")
    inside = [client(node, "local") for node in cluster.nodes_in("eu")]
    for connection in (*inside, client(cluster.nodes_in("us")[0], "remote")):
        before = connection.incr("n")
        assert connection.incr("n") == before + 1
    cluster.cut_off = None
    cluster.wait_for_goals(4)


def check_loss(cluster):
    at_home, abroad = client(cluster.nodes[0], "safe"), client(cluster.nodes_in("uk")[0], "safe")
    local = client(cluster.nodes[0], "local")
    far_ms = median_ms(lambda: at_home.incr("n"))
    assert far_ms >= 30, "a write that survives a region has been in another"
    print(f"a write with the goal zone: {median_ms(lambda: local.incr('n')):.1f} ms; region: {far_ms:.1f} ms")
    acknowledged = at_home.incr("n")
    for node in cluster.nodes_in("eu"):
        node.kill()
    lost = time.monotonic()
    assert abroad.incr("n") == acknowledged + 1
    print(f"writes resumed after {time.monotonic() - lost:.1f} s")
    node = cluster.nodes_in("us")[0]
    assert sql(node, "shop", "INSERT INTO orders VALUES (2); SELECT count(*) FROM orders") == [(2,)]
    for name in ("at-home", "spread", "moved"):
        assert request(node, "GET", f"/{name}/large") == name.encode() + CONTENT
        request(node, "PUT", f"/{name}/later", CONTENT)
    wait_until(lambda: "the goal of table 'safe' is at risk" in cluster.cairn(node, "status"), "the risk is reported")
    for node in cluster.nodes_in("eu"):
        node.start()
    cluster.wait_for_goals(4)
    assert client(cluster.nodes[0], "local").incr("n") > 1


def main():
    with FarCluster(sys.argv[1], nodes=9, options=("--memory", "32MiB")) as cluster:
        create(cluster)
        session = cql_session(cluster.nodes[0])
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'us': 3}")
        session.execute("CREATE TABLE k.t (id int PRIMARY KEY)")
        session.execute("INSERT INTO k.t (id) VALUES (1)")
        session.cluster.shutdown()
        cluster.wait_for_goals(8)
        assert "_sql.1" in cluster.nodes[0].status()["regions"][2]["loss_stops_tables"]
        check_status(cluster)
        check_cut(cluster)
        check_loss(cluster)


if __name__ == "__main__":
    main()
