#!/usr/bin/python3
"""Batches that are stored beside their rows: what they cost, all that reads or copies them, and that they are freed."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import psycopg2
from cluster import PATIENT, WITHOUT_UNDO, Cluster, wait_until
from kafka.protocol import admin
from projects import change_projects, create_project

sys.path += [str(Path(__file__).parents[2] / name) for name in ("kafka", "backup")]
from backup_client import Archiver, cairn, next_second, sql, time_text  # noqa: E402
from kafka_client import Connection, batch, kcat  # noqa: E402
from transactional import Writer, pack  # noqa: E402

OPTIONS = ["--free-deleted-after", "1s", "--snapshot-history", "5s", *WITHOUT_UNDO, *PATIENT]  # space returns soon
DIGESTS = "SELECT md5(_value) FROM read_topic('{}') AS t (_offset bigint, _value bytea) ORDER BY _offset"
DELETE_RECORDS = 21


def text(size=300_000):
    return base64.b64encode(os.urandom(size))[:size].decode()


def digest(value):
    return (hashlib.md5(value.encode()).hexdigest(),)


def append(client, topic, count=1, size=300_000):
    values = [text(size) for _ in range(count)]
    for value in values:
        assert client.produce(topic, batch([(b"key", value.encode())]))[0] == 0
    return [digest(value) for value in values]


def consumed(node, topic):
    return [digest(line) for line in kcat(node.port, "-Ceq", "-Xcheck.crcs=true", "-t", topic).splitlines()]


def delete_records(client, topic):
    client.send_body(DELETE_RECORDS, 0, pack(1, topic, 1, 0, -1, -1, 0))
    assert client.receive_body()[-2:] == bytes(2)


def await_fragments(node, count):
    wait_until(lambda: node.status().get("files", {}).get("fragments") == count, f"there are {count} fragments")


def written(node):
    return int(Path(f"/proc/{node.process.pid}/io").read_text().split("write_bytes:")[1].split()[0])


def a_flood_is_written_once(cluster, client):
    lines = cluster.directory / "lines"
    lines.write_text("".join(text(1023) + "\n" for _ in range(1024)) * 128)
    client.create("flood", 4)
    append(client, "flood")
    before = [written(node) for node in cluster.nodes]
    kcat(cluster.port, "-P", "-Xenable.idempotence=true", "-t", "flood", "-l", str(lines))
    for node, earlier in zip(cluster.nodes, before):
        cairn(node, "checkpoint")  # it flushes
        factor = (written(node) - earlier) / lines.stat().st_size
        print(f"{node.address} has written {factor:.2f} bytes for each byte")
        assert factor <= 1.3
    assert len(kcat(cluster.port, "-Ceq", "-Xcheck.crcs=true", "-t", "flood", "-f", "x")) == 1 + 128 * 1024
    client.call(admin.DeleteTopicsRequest[0](["flood"], 0))


def duplicates_transactions_and_compaction(node, client):
    client.create("mixed", 1, {"message.timestamp.type": "LogAppendTime"})
    sql(node, "CREATE MATERIALIZED VIEW seen WITH (continuous) AS "
              "SELECT sum(length(_value)) FROM read_topic('mixed') AS t (_value bytea)")
    once, committed = text(), text()
    repeated = batch([(None, once.encode())], producer=(7, 0, 0))
    assert [client.produce("mixed", repeated) for _ in range(3)] == [(0, 0)] * 3
    writer = Writer(client, "writer")
    assert not any([writer.write("mixed", text()), writer.end(False), writer.write("mixed", committed),
                    writer.end(True)])
    assert consumed(node, "mixed") == sql(node, DIGESTS.format("mixed")) == [digest(once), digest(committed)]
    wait_until(lambda: sql(node, "TABLE seen") == [(600_000,)], "the view has both")
    sql(node, "DROP MATERIALIZED VIEW seen")
    client.create("latest", 1, {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    assert client.produce("latest", batch([(b"other", once.encode()), (b"key", b"old")]))[0] == 0
    last = append(client, "latest", 3)[-1]
    client.create("brief", 1, {"retention.ms": "1"})
    append(client, "brief", 2)
    await_fragments(node, 3 * 4)
    assert consumed(node, "latest") == [digest(once), last]
    client.call(admin.DeleteTopicsRequest[0](["latest"], 0))


def a_snapshot_keeps_them(node, client):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.set_session("REPEATABLE READ")
    cursor = connection.cursor()
    cursor.execute(DIGESTS.format("mixed"))
    before = cursor.fetchall()
    delete_records(client, "mixed")
    time.sleep(15)
    cursor.execute(DIGESTS.format("mixed"))
    assert cursor.fetchall() == before != sql(node, DIGESTS.format("mixed"))
    connection.close()
    await_fragments(node, 0)


def login_of(printed):
    return re.search(r"DATABASE_URL=.*//(?P<user>.*):(?P<password>.*)@", printed).groupdict()


def projects_keep_their_own(node, place):
    project, client = create_project(node, "shop"), Connection(node.port)
    client.call(admin.SaslHandShakeRequest[1]("PLAIN"))
    client.call(admin.SaslAuthenticateRequest[0](f"\0{project.user}\0{project.password}".encode()))
    client.create("orders")
    sql(node, "SELECT cairn.set_retention('1 hour')", user=project.user, password=project.password)
    first = append(client, "orders", 2)
    then = next_second()
    delete_records(client, "orders")
    second = append(client, "orders")
    time.sleep(10)
    cairn(node, "backup", "create", "--to", place)
    copies = [(first, cairn(node, "branch", "create", "past", "--project", "shop", "--at", time_text(then))),
              (second, cairn(node, "branch", "create", "now", "--project", "shop")),
              (second, cairn(node, "backup", "restore", "--from", place, "--project", "shop", "--as", "again"))]
    append(client, "orders")
    client.call(admin.DeleteTopicsRequest[0](["orders"], 0))
    sql(node, "SELECT cairn.set_retention('0')", user=project.user, password=project.password)
    await_fragments(node, 3 * 4)
    for wanted, printed in copies:
        assert sql(node, DIGESTS.format("orders"), **login_of(printed)) == wanted
    for name in "past", "now":
        cairn(node, "branch", "drop", name, "--project", "shop")
    change_projects(node, "drop", name="again", purge=True)
    await_fragments(node, 0)


def they_return_from_copies(cluster, client):
    first, _, last = cluster.nodes
    place = cluster.directory / "archive"
    client.create("kept", 1, {"max.message.bytes": "10000000"})
    kept = append(client, "kept", size=5_000_000) + append(client, "kept", size=10)
    with Archiver(first, place) as archiver:
        archiver.wait_for(next_second())
        kept += append(client, "kept", 2)
        archived, moment = list(kept), next_second()
        archiver.wait_for(moment)
    backup, = (manifest.name for manifest in (place / "manifests").iterdir())
    for options, wanted in ([backup], archived[:2]), (["--at", time_text(moment)], archived):
        with Cluster(sys.argv[1], options=OPTIONS) as other:
            cairn(other.nodes[0], "backup", "restore", "--from", place, *options)
            assert consumed(other.nodes[0], "kept") == wanted
            await_fragments(other.nodes[0], len(wanted))
    cairn(first, "backup", "end-archive")

    # The node of the checkpoint lacks these, as repair is slowed down.
    cairn(first, "moves", "rate", "100KiB")
    last.stop()
    kept += append(client, "kept", 12)
    last.start()
    cluster.wait_healthy()
    assert consumed(last, "kept") == kept
    checkpoint = Path(cairn(last, "checkpoint").strip())
    assert sum(path.stat().st_size for path in checkpoint.glob("extra/volumes/*")) > 300_000
    cairn(first, "moves", "rate", "100MiB")
    with Cluster(sys.argv[1], nodes=0, options=OPTIONS) as other:
        node = other.new_node()
        subprocess.run([node.binary, "restore", "--from", checkpoint, "--data", node.directory], check=True)
        node.start()
        node.wait_ready()
        assert consumed(node, "kept") == kept
        more = append(Connection(node.port), "kept")
        await_fragments(node, len(kept) + 1)
        node.kill()
        node.start()
        node.wait_ready()
        assert consumed(node, "kept") == kept + more
    return kept


def they_follow_the_nodes(cluster, client, kept):
    for node in cluster.new_node(), cluster.new_node():
        node.start()
        node.wait_ready()
    wait_until(lambda: (files := cluster.nodes[0].status()["files"])["moved"] and not files["misplaced"], "they move")
    await_fragments(cluster.nodes[0], 3 * len(kept))
    cluster.wait_healthy()
    cluster.nodes[1].process.send_signal(signal.SIGSTOP)
    more = append(client, "kept", 2)
    cluster.nodes[1].kill()
    assert consumed(cluster.nodes[4], "kept") == kept + more


with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
    producer = Connection(cluster.nodes[0].port)
    a_flood_is_written_once(cluster, producer)
    duplicates_transactions_and_compaction(cluster.nodes[2], producer)
    a_snapshot_keeps_them(cluster.nodes[2], producer)
    projects_keep_their_own(cluster.nodes[1], cluster.directory / "backups")
    they_follow_the_nodes(cluster, producer, they_return_from_copies(cluster, producer))
