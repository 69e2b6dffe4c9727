#!/usr/bin/python3
"""Idle readers go on after a frozen node, a dropped table, a restore, a branch, and a
window of changes that shrinks."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, only the clock tells a view that was woken from one whose rest ran out
import json
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

import pymongo
from cluster import WITHOUT_UNDO, Cluster, wait_until
from projects import Project, create_project
from statements import connect, run

sys.path.insert(0, str(Path(__file__).parent.parent))
from stream_client import Client  # noqa: E402

CAIRN = sys.argv[1]
REST_SECONDS = 60  # at least
VIEW = "CREATE TABLE t (n int); CREATE MATERIALIZED VIEW v WITH (continuous) AS TABLE t"


def cairn(node, *arguments):
    return subprocess.check_output([CAIRN, *arguments, "--address", node.address], text=True)


def let_rest():
    time.sleep(5)


def soon(sql, query, what):
    began = time.monotonic()
    wait_until(lambda: run(sql, query), what)
    print(f"{time.monotonic() - began:.2f} s: {what}", flush=True)
    assert time.monotonic() - began < REST_SECONDS / 2, what


def follows(sql, number, what):
    run(sql, f"INSERT INTO t VALUES ({number})")
    soon(sql, f"SELECT n FROM v WHERE n = {number}", what)


def test_freeze_and_restore():
    with Cluster(CAIRN, 3) as cluster:
        client = Client(cluster.nodes[0])
        client.sql(VIEW)
        job = client.job_of("v")
        let_rest()
        cairn(client.node, "backup", "create", "--to", cluster.directory / "backups", "--quiet")
        holder = client.job(job)["node"] - 1
        cluster.nodes[holder].process.send_signal(signal.SIGSTOP)
        let_rest()
        follows(connect(cluster.nodes[holder - 1].port), 1, "another node takes over")
        cluster.nodes[holder].process.send_signal(signal.SIGCONT)
        let_rest()
        follows(connect(cluster.nodes[holder].port), 2, "the view goes on after the thaw")
        with Cluster(CAIRN) as restored:
            cairn(restored.nodes[0], "backup", "restore", "--from", cluster.directory / "backups", "--quiet")
            follows(connect(restored.port), 3, "the restored view goes on")


def test_branch():
    with Cluster(CAIRN) as cluster:
        def session(project):
            return connect(cluster.port, user=project.user, password=project.password)

        node = cluster.nodes[0]
        parent = session(create_project(node, "shop"))
        run(parent, VIEW)
        let_rest()
        branch = Project.from_answer(json.loads(cairn(node, "branch", "create", "b", "--project", "shop", "--json")))
        follows(session(branch), 1, "the branch's view goes on")
        let_rest()
        cairn(node, "branch", "reset", "b")
        follows(session(branch), 2, "it does after a reset")
        follows(parent, 3, "so does the parent's")
        node.stop()


def test_a_stream_table_is_replaced():
    """The archive that has stopped keeps the dropped table's partitions."""
    with Cluster(CAIRN) as cluster:
        client, place = Client(cluster.nodes[0]), cluster.directory / "backups"
        client.redis.execute_command("TABLE", "CREATE", "events")
        client.sql("CREATE MATERIALIZED VIEW v WITH (continuous) AS "
                   "SELECT n FROM read_stream('s', in_table => 'events') AS s (n int)")
        cairn(client.node, "backup", "create", "--to", place, "--quiet")
        with subprocess.Popen([CAIRN, "backup", "archive", "--to", place, "--address", client.node.address]) as archive:
            let_rest()
            archive.kill()
        for verb in "DROP", "CREATE", "USE":
            client.redis.execute_command("TABLE", verb, "events")
        assert "_dropped" in str(client.sql("TABLE cairn.holds"))
        client.add("s", [{"n": 1}])
        soon(client.cursor.connection, "TABLE v", "the view reads the new table")


def test_a_rest_is_no_lag():
    with Cluster(CAIRN) as cluster:
        client = Client(cluster.nodes[0])
        client.sql("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT 1 / n AS q FROM t")
        cairn(client.node, "alerts", "lag", "20s")
        time.sleep(25)
        began = time.monotonic()
        client.sql("INSERT INTO t VALUES (0)")
        wait_until(lambda: b"ViewLagging" in client.node.http("GET", "/api/alerts")[1], "the stopped view lags")
        assert time.monotonic() - began > 19


def test_the_window_shrinks():
    options = ["--hold-limit", "1MiB", "--split-keys", "200", "--snapshot-history", "5s", *WITHOUT_UNDO]
    with Cluster(CAIRN, options=options) as cluster:
        node = cluster.nodes[0]
        things = pymongo.MongoClient(node.host, node.port, directConnection=True).shop.things
        things.insert_many({"_id": number} for number in range(2000))
        wait_until(lambda: node.log.read_text().count(" partition.split ") >= 10, "the table is wide")
        let_rest()
        with things.watch() as stream:
            for _ in range(3):
                things.update_many({}, {"$set": {"noise": random.randbytes(500)}})
            assert all(next(stream)["operationType"] == "update" for _ in range(6000))
            for _ in range(25):
                assert stream.try_next() is None
            things.insert_one({"_id": "last"})
            assert next(stream)["documentKey"] == {"_id": "last"}


if __name__ == "__main__":
    test_freeze_and_restore()
    test_branch()
    test_a_stream_table_is_replaced()
    test_a_rest_is_no_lag()
    test_the_window_shrinks()
