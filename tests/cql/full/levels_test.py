"""A read at ONE sees a write at ALL, also on the last of three nodes. A replication factor raises the replicas."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

from cassandra import ConsistencyLevel, Unavailable
from cassandra.cluster import NoHostAvailable
from cassandra.query import SimpleStatement
from cluster import PATIENT, Cluster, wait_until

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cql_client import KEYSPACE, connect, fails, same  # noqa: E402

ALL, ONE, THREE = ConsistencyLevel.ALL, ConsistencyLevel.ONE, ConsistencyLevel.THREE
REPLICATION = "KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {}}}"


def at(level, text):
    return SimpleStatement(text, consistency_level=level)


def host_of(session, node):
    return next(host for host in session.cluster.metadata.all_hosts() if host.endpoint.port == node.port)


def database_partitions(node):
    """The database is the newest table."""
    partitions = node.status()["partitions"]
    newest = max(partition["table"] for partition in partitions if partition["id"] != 1)
    return [partition for partition in partitions if partition["table"] == newest]


def down_count(node):
    return sum(other["state"] == "down" for other in node.status()["nodes"])


def check_factors(cluster, session):
    def wait_for(count):
        wait_until(lambda: all(each["voters_wanted"] == each["voters"] == count
                               for each in database_partitions(cluster.nodes[0])), f"the database has {count} replicas")

    session.execute("CREATE " + REPLICATION.format("few", 1))
    wait_for(2)
    same(session.execute(KEYSPACE.format("shop")).response_future.warnings, None)
    wait_for(3)
    session.execute("ALTER " + REPLICATION.format("shop", 1))
    wait_for(2)
    warning, = session.execute("ALTER " + REPLICATION.format("shop", 2**40)).response_future.warnings
    assert "only 3 replicas" in warning, warning
    wait_for(3)
    session.execute("ALTER " + REPLICATION.format("shop", 3))
    cluster.wait_healthy()


def check_fresh_reads(session):
    session.execute("CREATE TABLE shop.latest (k int PRIMARY KEY, v int)")
    for value in range(100):
        session.execute(at(ALL, f"UPDATE shop.latest SET v = {value} WHERE k = 1"))
        for pending in [session.execute_async(at(ONE, "SELECT v FROM shop.latest WHERE k = 1"), host=host)
                        for host in session.cluster.metadata.all_hosts()]:
            same(list(pending.result()), [(value,)])


def check_dead_nodes(cluster, session):
    """The survivor has served nothing from the table, and may not have read its definition."""
    writer, other, survivor = cluster.nodes
    host = host_of(session, writer)
    session.execute("CREATE TABLE shop.last (p int, c int, v int, PRIMARY KEY (p, c))", host=host)
    session.execute("CREATE INDEX ON shop.last (v)", host=host)
    session.execute(at(ALL, "UPDATE shop.last SET v = 7 WHERE p = 1 AND c IN (1, 2)"), host=host)
    other.kill()
    wait_until(lambda: down_count(writer) == 1, "the death is noticed")
    for level in ALL, THREE:
        fails(Unavailable, "is down", session.execute, at(level, "DELETE FROM shop.last WHERE p = 1"), host=host)
    session.execute(at(ONE, "UPDATE shop.latest SET v = 0 WHERE k = 1"), host=host)
    session.cluster.shutdown()
    writer.kill()
    wait_until(lambda: down_count(survivor) == 2 or not database_partitions(survivor)[0]["leader_node"],
               "the loss of the majority is noticed")

    session = connect(survivor)
    assert "last" in session.cluster.metadata.keyspaces["shop"].tables
    session.set_keyspace("shop")
    for where in "", "WHERE p = 1", "WHERE v = 7", "WHERE p = 1 AND c IN (1, 2)":
        read = session.prepare(f"SELECT c, v FROM last {where}")
        read.consistency_level, read.fetch_size = ConsistencyLevel.LOCAL_ONE, 1
        same(list(session.execute(read)), [(1, 7), (2, 7)])
    write = session.execute_async(at(ONE, "UPDATE last SET v = 8 WHERE p = 1 AND c = 1"))
    other.start()
    try:
        write.result()
    except (Unavailable, NoHostAvailable):  # the node took longer to start than a request may
        session.execute("UPDATE last SET v = 8 WHERE p = 1 AND c = 1")
    same(list(session.execute("SELECT c FROM last WHERE v = 8")), [(1,)])
    session.cluster.shutdown()


def main():
    options = ["--shards", "2", "--partitions", "2", *PATIENT]
    with Cluster(sys.argv[1], nodes=3, options=options) as cluster:
        subprocess.run([cluster.binary, "table", "alter", "default", "--replicas", "2", "--address",
                        cluster.nodes[0].address], check=True)
        session = connect(cluster.nodes[0])
        check_factors(cluster, session)
        check_fresh_reads(session)
        check_dead_nodes(cluster, session)


main()
