"""librdkafka's transactions of large batches, through checkpoints, kills, moves, a repair and a lost majority."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from confluent_kafka import Producer

sys.path += [str(Path(__file__).parents[2] / name) for name in ("kafka", "backup")]
from backup_client import cairn, command, sql  # noqa: E402
from kafka_client import Connection, kcat  # noqa: E402

PARTITIONS, VALUE_BYTES = 3, 300_000


class Writer(threading.Thread):
    """Each transaction writes its number to every partition, and every third is aborted."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.committed, self.stops = [], False
        self.producer = Producer({"bootstrap.servers": ",".join(node.address for node in cluster.nodes), "log_level": 0,
                                  "transactional.id": "writer", "transaction.timeout.ms": 600000,
                                  "reconnect.backoff.max.ms": 500})
        self.start()

    def run(self):
        self.producer.init_transactions(PATIENCE_SECONDS)
        number = 0
        while not self.stops:
            number += 1
            self.producer.begin_transaction()
            for partition in range(PARTITIONS):
                self.producer.produce("large", os.urandom(VALUE_BYTES), str(number), partition)
            self.producer.flush(PATIENCE_SECONDS)
            if number % 3 == 0:
                self.producer.abort_transaction(PATIENCE_SECONDS)
                time.sleep(0.3)  # bounds the data
            else:
                self.producer.commit_transaction(PATIENCE_SECONDS)
                self.committed.append(number)

    def wait_progress(self):
        before = len(self.committed)
        wait_until(lambda: len(self.committed) > before + 2 or not self.is_alive(), "it commits")
        assert self.is_alive()


def consumed(node):
    return sorted(map(int, kcat(node.port, "-Ceq", "-Xcheck.crcs=true", "-t", "large", "-f", "%k ").split()))


def checkpoint(node):
    def attempt():
        done = subprocess.run(command(node, "checkpoint"), capture_output=True, text=True)
        assert done.returncode == 0 or "try again" in done.stderr or "no leader" in done.stderr, done
        return done.stdout.strip()
    return Path(wait_until(attempt, "a checkpoint is made"))


def restored(directory):
    with Cluster(sys.argv[1], nodes=0, options=PATIENT) as other:
        node = other.new_node()
        subprocess.run([node.binary, "restore", "--from", directory, "--data", node.directory], check=True)
        node.start()
        node.wait_ready()
        numbers = consumed(node)
        node.stop()
        node.options += ["--disk-reserve", "1TiB"]  # a full disk still takes a checkpoint
        node.start()
        wait_until(lambda: node.status().get("partitions"), "the node serves")
        assert consumed(node) == numbers and any(checkpoint(node).glob("volumes/*"))
        return numbers


def wait_repaired(cluster):
    def is_repaired():
        files = cluster.nodes[0].status()["files"]
        return files["checked_percent"] == 100 and files["degraded"] + files["misplaced"] + files["unreadable"] == 0
    cluster.wait_healthy()
    wait_until(is_repaired, "all batches are in their places")


with Cluster(sys.argv[1], 3, PATIENT) as cluster:
    first = cluster.nodes[0]
    Connection(first.port).create("large", PARTITIONS)
    writer = Writer(cluster)
    writer.wait_progress()
    during_writes = checkpoint(cluster.nodes[2])
    print("kills", flush=True)
    for node in cluster.nodes[:2]:
        node.kill()
        writer.wait_progress()
        node.start()
        cluster.wait_healthy()

    print("moves", flush=True)
    for node in cluster.new_node(), cluster.new_node():
        node.start()
        node.wait_ready()
    cairn(first, "node", "drain", 2)
    writer.wait_progress()
    # It can't be restored, so it must not fill the node's disk with the batches of the whole cluster.
    fetched = sum(path.stat().st_size for path in checkpoint(cluster.nodes[1]).glob("extra/volumes/*"))
    assert fetched == 0, fetched

    print("a repair", flush=True)
    cluster.nodes[2].kill()
    cairn(first, "node", "decommission", 3, "--wait")
    writer.wait_progress()
    writer.stops = True
    writer.join()
    wanted = sorted(writer.committed * PARTITIONS)
    assert consumed(cluster.nodes[4]) == wanted
    assert sql(first, "SELECT count(DISTINCT md5(_value)) FROM read_topic('large') AS t (_value bytea)") == \
        [(len(wanted),)]
    wait_repaired(cluster)

    print(f"a lost majority, after {len(writer.committed)} commits", flush=True)
    for node in cluster.nodes[1:]:
        node.kill()
    alone = checkpoint(first)
    first.kill()
    assert restored(alone) == wanted
    early = restored(during_writes)
    assert early and early == wanted[:len(early)] and len(early) % PARTITIONS == 0
