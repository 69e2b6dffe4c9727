#!/usr/bin/python3
"""Three nodes with default settings fill disks of 700 MiB. Each way to free space brings them back, with no restart."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import contextlib
import os
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

CASES = ["topic", "retention", "table", "one_of_two_tables", "restart", "one_disk_of_three", "holds",
         "archive", "files"]
if sys.argv[1] == "--cases":
    print("\n".join(CASES))
    sys.exit(0)

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "backup"))
import backup_client  # noqa: E402
import confluent_kafka  # noqa: E402
import kafka  # noqa: E402
import psycopg2  # noqa: E402
import pymongo  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from kafka.admin import ConfigResource, NewTopic  # noqa: E402

DISK_MIB = 700
FREE_DELETED_AFTER_SECONDS = 120
REFUSALS = 5  # a second apart: then the disks are full, and not only behind with their flushes


class Disks:
    """A small file system for each node, and the least space that any has had."""

    def __init__(self, cluster, sizes_mib):
        self.paths = [cluster.directory / f"node-{i + 1}" for i in range(len(sizes_mib))]
        self.sizes_mib = sizes_mib
        self.least_mib = max(sizes_mib)
        self.done = threading.Event()

    def free_mib(self):
        return [shutil.disk_usage(path).free >> 20 for path in self.paths]

    def watch(self):
        while not self.done.wait(0.02):
            self.least_mib = min(self.least_mib, *self.free_mib())

    def mount(self):
        for path, size in zip(self.paths, self.sizes_mib):
            path.mkdir()
            if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}m,mode=700", "tmpfs", path]).returncode != 0:
                shutil.rmtree(path.parent)
                sys.exit(77)
        self.watcher = threading.Thread(target=self.watch, daemon=True)
        self.watcher.start()

    def unmount(self):
        self.done.set()
        self.watcher.join()
        for path in self.paths:
            subprocess.run(["umount", "--lazy", path], check=True)


@contextlib.contextmanager
def small_cluster(sizes_mib=(DISK_MIB,) * 3):
    cluster = Cluster(sys.argv[1], 3)
    disks = Disks(cluster, sizes_mib)
    disks.mount()
    with cluster:
        try:
            yield cluster, disks
            assert disks.least_mib > 0, "a disk has had no space left at all"
        finally:
            print("free MiB:", disks.free_mib(), "least:", disks.least_mib, flush=True)
            for node in cluster.nodes:
                node.kill()
            disks.unmount()


def sql(node, text, *parameters):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    with contextlib.closing(connection):
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(text, parameters or None)
        return cursor.fetchall() if cursor.description else None


def succeeds(write):
    try:
        write()
    except (psycopg2.Error, kafka.errors.KafkaError, pymongo.errors.PyMongoError) as error:
        print("refused:", str(error).strip()[:150], flush=True)
        return False
    return True


def fill(cluster, disks, write):
    """Returns how many writes were taken."""
    taken = refusals = 0
    while refusals < REFUSALS:
        if succeeds(write):
            taken, refusals = taken + 1, 0
        else:
            refusals += 1
            time.sleep(1)
    assert any(b"is full" in node.http("GET", "/health")[1] for node in cluster.nodes)
    print(f"full after {taken} writes; free MiB: {disks.free_mib()}", flush=True)
    return taken


def comes_back(cluster, disks, write, free_mib):
    began = time.monotonic()
    wait_until(lambda: min(disks.free_mib()) > free_mib, f"each disk has {free_mib} MiB free")
    wait_until(lambda: succeeds(write), "writes are taken")
    wait_until(lambda: all(node.http("GET", "/health")[0] == 200 for node in cluster.nodes), "all nodes are healthy")
    print(f"back after {time.monotonic() - began:.0f} s", flush=True)
    cluster.wait_healthy()


def topic_writer(node):
    admin = kafka.KafkaAdminClient(bootstrap_servers=node.address)
    admin.create_topics([NewTopic("large", 3, 3), NewTopic("small", 1, 3)])
    producer = confluent_kafka.Producer({"bootstrap.servers": node.address, "message.timeout.ms": 5000})

    def write(topic="large"):
        errors = []
        for _ in range(16):
            producer.produce(topic, os.urandom(500000), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if any(errors):
            raise kafka.errors.KafkaError(next(error for error in errors if error))
    return admin, write


def table_writer(node, *tables):
    for table in tables:
        sql(node, f"CREATE TABLE {table} (id bigserial PRIMARY KEY, data bytea)")

    def write(tables=tables):
        sql(node, ";".join(f"INSERT INTO {table} (data) SELECT substr(random, i * 2000 + 1, 2000) "
                           "FROM (SELECT %s::bytea) r (random), generate_series(0, 499) i" for table in tables),
            *(os.urandom(1000000) for _ in tables))
    return write


def topic():
    with small_cluster() as (cluster, disks):
        admin, write = topic_writer(cluster.nodes[0])
        fill(cluster, disks, write)
        admin.delete_topics(["large"])
        comes_back(cluster, disks, lambda: write("small"), 500)


def retention():
    with small_cluster() as (cluster, disks):
        admin, write = topic_writer(cluster.nodes[0])
        fill(cluster, disks, write)
        answer = admin.alter_configs([ConfigResource("topic", "large", {"retention.ms": "1000"})])
        assert answer.resources[0][0] == 0, answer
        comes_back(cluster, disks, lambda: write("small"), 400)


def table(restarts=False):
    with small_cluster() as (cluster, disks):
        node = cluster.nodes[0]
        write_small = table_writer(node, "small")
        taken = fill(cluster, disks, table_writer(node, "large"))
        for each in cluster.nodes if restarts else []:
            each.kill()
        for each in cluster.nodes if restarts else []:
            each.start()
        wait_until(lambda: succeeds(lambda: sql(node, "SELECT count(*) FROM small")), "the cluster serves reads")
        assert sql(node, "SELECT count(*) FROM large")[0][0] >= taken * 500
        sql(node, "DROP TABLE large")
        comes_back(cluster, disks, write_small, 500)


def restart():
    table(restarts=True)


def one_of_two_tables():
    """The rows that remain are in every file, and are several times the free space."""
    with small_cluster() as (cluster, disks):
        node = cluster.nodes[0]
        write = table_writer(node, "kept", "dropped")
        fill(cluster, disks, write)
        digest = "SELECT count(*), sum(hashtext(md5(data))::bigint) FROM kept"
        before = sql(node, digest)
        sql(node, "VACUUM FULL kept")
        sql(node, "DROP TABLE dropped")
        wait_until(lambda: min(disks.free_mib()) > 300, "half of the space is back")
        assert sql(node, digest) == before
        comes_back(cluster, disks, lambda: write(["kept"]), 300)


def one_disk_of_three():
    with small_cluster((DISK_MIB, DISK_MIB, 250)) as (cluster, disks):
        admin, write = topic_writer(cluster.nodes[0])
        for _ in range(45):
            wait_until(lambda: succeeds(write), "the two nodes that have room take writes")
        assert "store.full" in cluster.nodes[2].log.read_text()
        admin.delete_topics(["large"])
        comes_back(cluster, disks, lambda: write("small"), 170)


def holds():
    with small_cluster() as (cluster, disks):
        node = cluster.nodes[0]
        database = pymongo.MongoClient(node.host, node.port, directConnection=True).shop
        database.large.insert_one({})
        with database.large.watch() as stream:
            database.large.insert_one({})
            token = stream.next()["_id"]
        write = table_writer(node, "large")
        sql(node, "SELECT pg_create_logical_replication_slot('behind', 'pgoutput')")
        for _ in range(20):
            write()
        sql(node, "DROP TABLE large")

        def insert():
            database.large.insert_many([{"data": os.urandom(100000)} for _ in range(20)])

        def slot_is_lost():
            """The other holds give way first, and what that frees must be filled again."""
            if not succeeds(insert):
                time.sleep(1)
            return any("hold.lost" in each.log.read_text() for each in cluster.nodes)

        fill(cluster, disks, insert)
        wait_until(slot_is_lost, "the slot has given way")
        database.large.drop()
        comes_back(cluster, disks, lambda: database.small.insert_one({}), 500)

        events = sorted(line for each in cluster.nodes for line in each.log.read_text().splitlines())
        order = ["alert.firing name=HoldGrowing", "hold.shortened name=retention",
                 "hold.shortened name=change-streams", "hold.lost name="]
        for text in order:
            assert any(text in line for line in events), f"no node has logged {text}"
        firsts = [next(i for i, line in enumerate(events) if text in line) for text in order]
        assert firsts[1:] == sorted(firsts[1:]) and firsts[0] < firsts[-1], firsts
        assert sql(node, "SELECT wal_status FROM pg_replication_slots") == [("lost",)]
        try:
            database.large.watch(resume_after=token).next()
        except pymongo.errors.OperationFailure as error:
            assert error.code == 286, error  # ChangeStreamHistoryLost
        else:
            raise AssertionError("a change stream has resumed behind a gap")


def archive():
    """Nobody archives while the disks fill."""
    with small_cluster((300,) * 3) as (cluster, disks):
        node, place = cluster.nodes[0], cluster.directory / "backups"
        write_small, write = table_writer(node, "small"), table_writer(node, "large")
        with backup_client.Archiver(node, place) as archiver:
            archiver.wait_for(time.time())
        write()
        lost = backup_client.time_text(backup_client.next_second())
        fill(cluster, disks, write)
        sql(node, "DROP TABLE large")
        comes_back(cluster, disks, write_small, 200)

        events = sorted(line for each in cluster.nodes for line in each.log.read_text().splitlines())
        alerted, given_up = (next(i for i, line in enumerate(events) if text in line)
                             for text in ("alert.firing name=HoldGrowing", "hold.lost name="))
        assert alerted < given_up
        assert sql(node, "SELECT state FROM cairn.holds WHERE name <> 'retention'") == [("lost",)]
        with backup_client.Archiver(node, place) as archiver:
            archiver.wait_for(time.time())
        backup_client.refused("does not reach", node, "backup", "restore", "--from", place, "--at", lost)


def files():
    """A third of each volume file is deleted, and does not wait for free-deleted-after."""
    with small_cluster() as (cluster, disks):
        node, content = cluster.nodes[0], os.urandom(2000000)
        backup_client.cairn(node, "bucket", "create", "files")

        def write(name):
            return node.http("PUT", f"/webhdfs/v1/files/{name}?op=CREATE&data=true", content)[0] == 201

        count = 0
        while write(count):
            count += 1
        free_mib = min(disks.free_mib())
        assert count > 30 and free_mib < 600, count
        began = time.monotonic()
        for name in range(0, count, 3):
            assert node.http("DELETE", f"/webhdfs/v1/files/{name}?op=DELETE")[0] == 200
        wait_until(lambda: min(disks.free_mib()) > free_mib + 15, "the deleted files' space is back")
        print(f"back after {time.monotonic() - began:.0f} s", flush=True)
        assert time.monotonic() - began < FREE_DELETED_AFTER_SECONDS
        wait_until(lambda: write("another"), "files are taken")
        assert node.http("GET", "/webhdfs/v1/files/1?op=OPEN&data=true") == (200, content)


globals()[sys.argv[2]]()
