"""Reports that start together pack a table once, and a new leader makes nobody read it again."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import re
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, wait_until
from oracle import ask, connect

ROWS, REPORTS = 20000, 8
SETTINGS = "SET cairn.cache_tables = always; SET cairn.distribute = never"


def run(node, sql):
    with contextlib.closing(connect(node.port)) as connection:
        answers = [ask(connection, statement) for statement in (SETTINGS, sql)]
    assert all(answer.sqlstate is None for answer in answers), answers
    return answers[-1].rows


def total(node):
    return int(run(node, "SELECT sum(n) FROM t")[0][0])


def events(node):
    return re.findall(r"columns\.(packed|compared)", node.log.read_text())


def leader():
    """Of the database."""
    def find():
        [(node_id,)] = run(cluster.nodes[0], "SELECT leader FROM cairn.partitions WHERE table_name = '_sql.1'")
        return next((node for node in cluster.nodes if str(node.status()["node"]) == node_id), None)

    return wait_until(find, "the database has a leader")


# One shard of a node has all its segments, and the database stays one partition.
with Cluster(sys.argv[1], 3, ["--shards", "1", "--log-level", "debug"], aged=False) as cluster:
    run(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY, n int)")
    cluster.wait_healthy()
    run(cluster.nodes[0], f"INSERT INTO t SELECT generate_series(1, {ROWS}), 0")
    with ThreadPoolExecutor(REPORTS) as pool:
        assert list(pool.map(total, [cluster.nodes[0]] * REPORTS)) == [0] * REPORTS
    assert events(cluster.nodes[0]).count("packed") < REPORTS / 2  # a report does not wait for a very slow one

    for node in cluster.nodes:
        assert total(node) == 0
    run(cluster.nodes[0], "UPDATE t SET n = 1 WHERE id = 5")
    assert [total(node) for node in cluster.nodes] == [1] * 3
    run(cluster.nodes[0], "UPDATE t SET n = 10 WHERE id = 6; DELETE FROM t WHERE id = 5")
    victim = leader()
    reader = next(node for node in cluster.nodes if node is not victim)
    before = events(reader)
    with contextlib.closing(connect(reader.port)) as connection:
        victim.kill()
        wait_until(lambda: ask(connection, "UPDATE t SET n = 100 WHERE id = 7").sqlstate is None, "another node leads")
    assert total(reader) == 110
    assert events(reader) == before
