#!/usr/bin/python3
"""What databases, keyspaces and buckets say of regions, and what is refused, on one node in each of three regions."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys

import psycopg2
from cassandra.cluster import Cluster as Driver
from cassandra.protocol import ConfigurationException
from cluster import PATIENCE_SECONDS, wait_until
from far_cluster import FarCluster


def check_databases(cluster):
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    cursor = connection.cursor()

    def rows(query):
        cursor.execute(query)
        return cursor.fetchall()

    def home():
        return rows("SELECT home, survive, every_region FROM cairn.homes WHERE database = 'shop'")

    assert rows("SHOW REGIONS") == [("eu", 1, 1, 1), ("uk", 1, 1, 1), ("us", 1, 1, 1)]
    cursor.execute('CREATE DATABASE shop /* ; */ PRIMARY REGION "uk" REGIONS eu, US SURVIVE REGION FAILURE')
    assert home() == [("uk", "region", False)]
    for statement, state, words in (
            ("CREATE DATABASE no PRIMARY REGION eu", "22023", "needs 3 nodes in 3 zones"),
            ("CREATE DATABASE no PRIMARY REGION mars", "22023", "the regions are eu, uk, us"),
            ("CREATE DATABASE no PRIMARY REGION eu REGIONS uk SURVIVE REGION FAILURE", "0A000", "leaves one out"),
            ("CREATE DATABASE no PRIMARY REGION eu PRIMARY REGION uk", "42601", "redundant"),
            ("CREATE DATABASE no PRIMARY REGION", "42601", "syntax error"),
            ("ALTER DATABASE no SURVIVE REGION FAILURE", "3D000", "does not exist"),
            ("ALTER DATABASE shop SURVIVE ZONE FAILURE", "22023", "needs 3 nodes"),
            ("ALTER DATABASE shop DROP REGION us", "0A000", "DROP REGION"),
            ("ALTER DATABASE shop ADD REGION mars", "22023", "no node"),
            ("SELECT 1; ALTER DATABASE shop SET PRIMARY REGION us", "25001", "transaction block")):
        try:
            cursor.execute(statement)
            raise AssertionError(f"{statement} did not fail")
        except psycopg2.Error as error:
            assert error.pgcode == state and words in str(error), f"{statement}: {error.pgcode} {error}"
    cursor.execute("ALTER DATABASE shop ADD REGION us")
    cursor.execute("alter database shop set primary region us placement default;")
    assert home() == [("us", "region", True)]
    connection.close()


def check_keyspaces(cluster):
    driver = Driver(["127.0.0.1"], port=cluster.port, connect_timeout=PATIENCE_SECONDS,
                    control_connection_timeout=PATIENCE_SECONDS)
    session = driver.connect()
    session.default_timeout = PATIENCE_SECONDS
    assert sorted(host.datacenter for host in driver.metadata.all_hosts()) == ["eu", "uk", "us"]
    create = "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', %s"
    for rest, words in (("'eu': 3}", "needs 3 nodes"), ("'eu': 1, 'us': 1}", "or in all 3"), ("'mars': 1}", "no node"),
                        ("'eu': 1, 'datacenter1': 1}", "not both"), ("'eu': 1} AND home = 'us'", "has its home there")):
        try:
            session.execute(create % rest)
            raise AssertionError(f"{rest} did not fail")
        except ConfigurationException as error:
            assert words in str(error), error
    session.execute(create % "'eu': 1, 'uk': 1, 'us': 1} AND home = 'eu'")
    session.execute("CREATE TABLE k.t (id int PRIMARY KEY)")
    session.execute("INSERT INTO k.t (id) VALUES (1)")
    session.execute("ALTER KEYSPACE k WITH home = 'uk'")
    assert list(session.execute("SELECT id FROM k.t")) == [(1,)]
    driver.shutdown()


def check_buckets(cluster):
    node = cluster.nodes[0]
    assert "needs 3 nodes" in cluster.cairn(node, "bucket", "create", "photos", "--home", "eu")
    assert "can't survive" in cluster.cairn(node, "bucket", "create", "photos", "--survive", "region",
                                            "--replicas", "1")
    assert "created" in cluster.cairn(node, "bucket", "create", "photos")
    assert "altered" in cluster.cairn(node, "bucket", "alter", "photos", "--home", "eu", "--survive", "region")
    assert "home        eu\nsurvive     region" in cluster.cairn(node, "bucket", "show", "photos")


def check_status(cluster):
    def names_all():
        printed = cluster.cairn(cluster.nodes[0], "status")
        return re.search(r"_sql\.\d+\.\d+ .*  shop\.public\.a\\x1bb\n", printed) and \
            re.search(r"\n  database shop +us +region", printed)

    cluster.cairn(cluster.nodes[0], "sql", "--database", "shop", 'CREATE TABLE "a\x1bb" (id int PRIMARY KEY) '
                  "WITH (partitions = 2)")
    wait_until(names_all, "the status names a database and its table")


def main():
    with FarCluster(sys.argv[1], nodes=3, delays=False) as cluster:
        check_databases(cluster)
        check_keyspaces(cluster)
        check_buckets(cluster)
        wait_until(lambda: [(goal["some_keys"], goal["home"]) for goal in cluster.nodes[0].status()["goals"]]
                   == [(True, "uk"), (False, "us"), (True, "eu")], "each has its goal")
        check_status(cluster)


if __name__ == "__main__":
    main()
