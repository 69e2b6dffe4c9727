#!/usr/bin/python3
"""More data than their disks hold passes through three nodes into SeaweedFS, while nodes and the store are killed.

All of it reads back, also from a branch, from a standby, and after a restore into equally small disks. Then a cold file
and a cold topic are streamed with 50 ms of delay to the store, and the rates are printed.

Usage: cold_disks_test.py CAIRN [MIB [PART …]]
Half of the data is in files, and half in a topic; each disk has 1 GiB. The parts are those of PARTS.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it needs root, and several GiB of memory for its disks
import contextlib
import json
import os
import queue
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("files", "backup")]
import botocore.exceptions  # noqa: E402
import confluent_kafka  # noqa: E402
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, Node, free_port, wait_until  # noqa: E402
from cold_clients import create_topic, figures, object_names, set_store, set_transition  # noqa: E402
from conda import conda_environment  # noqa: E402
from file_clients import MIB, cairn, content, s3_client  # noqa: E402
from projects import create_branch  # noqa: E402
from standby_client import wait_applied  # noqa: E402

DATA_MIB = int(sys.argv[2]) if len(sys.argv) > 2 else 4096
PARTS = sys.argv[3:] or ["standby", "restore", "stream", "replace", "branch"]
DISK_MIB, STEP_MIB, AHEAD_MIB = 1024, 32, 128
STEPS = DATA_MIB // (2 * STEP_MIB)
RECORD_BYTES = 16384
STEP_RECORDS = STEP_MIB * MIB // RECORD_BYTES
DELAY_SECONDS = 0.05
NOISE = content(STEP_MIB * MIB)
FAILURES = (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)


def file_of(step):
    return step.to_bytes(8, "big") + NOISE[step:] + NOISE[:step]


def record_of(offset):
    return offset.to_bytes(8, "big") + NOISE[(at := offset * 4099 % (len(NOISE) - RECORD_BYTES)):at + RECORD_BYTES - 8]


def succeeds(call, **arguments):
    try:
        call(**arguments)
    except FAILURES:
        return False
    return True


class Seaweed:
    def __init__(self, directory):
        self.directory = directory
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        ports = [f"-{part}.port{kind}={free_port()}"
                 for part in ("master", "volume", "filer") for kind in ("", ".grpc")]
        key = {"accessKey": os.environ["AWS_ACCESS_KEY_ID"], "secretKey": os.environ["AWS_SECRET_ACCESS_KEY"]}
        (directory / "s3.json").write_text(json.dumps(
            {"identities": [{"name": "test", "credentials": [key], "actions": ["Admin"]}]}))
        self.command = [conda_environment("seaweedfs", "seaweedfs") / "bin" / "weed", "server", f"-dir={directory}",
                        "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-volume.max=100",
                        "-master.volumeSizeLimitMB=4000", *ports, "-s3", f"-s3.config={directory}/s3.json",
                        f"-s3.port={self.port}", f"-s3.port.grpc={free_port()}", "-s3.port.iceberg=0",
                        f"-s3.localSocket={directory}/s3.sock", f"-filer.localSocket={directory}/filer.sock"]
        self.s3 = s3_client(self)
        self.process = None

    def start(self):
        with (self.directory / "log").open("ab") as log:
            self.process = subprocess.Popen(self.command, cwd=self.directory, stdout=log, stderr=log)
        wait_until(lambda: succeeds(self.s3.head_bucket, Bucket="vault") or
                   succeeds(self.s3.create_bucket, Bucket="vault"), "SeaweedFS answers")
        wait_until(lambda: succeeds(self.s3.put_object, Bucket="vault", Key="trial", Body=NOISE[:MIB]), "it stores")

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()


class Relay:
    """Passes connections on to the store. What clients send is held for `delay` seconds."""

    def __init__(self, port):
        self.target, self.delay = ("127.0.0.1", port), 0
        self.listener = socket.create_server(("127.0.0.1", free_port()), backlog=128)
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.answered_bytes = 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, _ = self.listener.accept()
            try:
                server = socket.create_connection(self.target)
            except OSError:
                client.close()
                continue
            held = queue.Queue(64)
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for work, *ends in ((self.hold, client, held), (self.release, held, server), (self.answer, server, client)):
                threading.Thread(target=work, args=ends, daemon=True).start()

    def hold(self, client, held):
        with contextlib.suppress(OSError):
            while data := client.recv(MIB):
                held.put((time.monotonic() + self.delay, data))
        held.put((0, b""))

    def release(self, held, server):
        with contextlib.suppress(OSError):
            while (item := held.get())[1]:
                time.sleep(max(item[0] - time.monotonic(), 0))
                server.sendall(item[1])
            server.shutdown(socket.SHUT_WR)

    def answer(self, server, client):
        with contextlib.suppress(OSError):
            while data := server.recv(MIB):
                self.answered_bytes += len(data)
                client.sendall(data)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def small_cluster(prefix):
    """With a cold store of its own. Without undo, the rows of packed batches leave the disks within minutes."""
    cluster = Cluster(sys.argv[1], 3, ["--backup-places", f"{endpoint},{backups}", "--undo-retention", "0s",
                                       "--snapshot-history", "5s", "--free-deleted-after", "5s", *PATIENT])
    with contextlib.ExitStack() as stack:
        for number in (1, 2, 3):
            path = cluster.directory / f"node-{number}"
            path.mkdir()
            if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m,mode=700", "tmpfs", path]).returncode:
                shutil.rmtree(cluster.directory)
                sys.exit(77)
            stack.callback(subprocess.run, ["umount", "--lazy", path], stderr=subprocess.DEVNULL)
        with cluster:
            try:
                set_store(cluster.nodes[0], f"s3://vault/{prefix}", endpoint)
                yield cluster
            finally:
                print(prefix, figures(cluster.nodes[0]), "free MiB:",
                      [shutil.disk_usage(node.directory).free >> 20 for node in cluster.nodes], flush=True)
                for node in cluster.nodes:
                    node.kill()
                stack.close()


def write_steps(cluster):
    """The writers wait while too much is not cold yet, as they would for a full disk."""
    node = cluster.nodes[0]
    s3 = s3_client(node)
    s3.create_bucket(Bucket="files")
    set_transition(s3, "files", "GLACIER_IR")
    create_topic(node, "events", {"remote.storage.enable": "true", "local.retention.ms": "0", "retention.ms": "-1"})
    producer = confluent_kafka.Producer({"bootstrap.servers": node.address, "enable.idempotence": True, "log_level": 0})
    failures = []
    for step in range(STEPS):
        wait_until(lambda: 2 * step * STEP_MIB - figures(node).get("cold_bytes", 0) / MIB <= AHEAD_MIB, "data moves")
        wait_until(lambda: succeeds(s3.put_object, Bucket="files", Key=str(step), Body=file_of(step)), "it is stored")
        for offset in range(step * STEP_RECORDS, (step + 1) * STEP_RECORDS):
            producer.produce("events", record_of(offset), on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(PATIENCE_SECONDS) == 0 and not failures, failures
        if step % max(STEPS // 4, 1) == 1:
            victim = [cluster.nodes[1], seaweed, cluster.nodes[2], seaweed][4 * step // STEPS]
            victim.kill()
            victim.start()
            print(f"step {step} of {STEPS}: killed the {'node' if isinstance(victim, Node) else 'store'}", flush=True)
    wait_until(lambda: figures(node)["cold_bytes"] >= 2 * STEPS * STEP_MIB * MIB - 65536, "all is cold")


def read_topic(node, count, **login):
    """With its default queue, the client would pause for a second whenever Python lags."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": node.address, "group.id": "reader", "log_level": 0,
                                         "queued.max.messages.kbytes": 1 << 20,
                                         "enable.auto.commit": False, "auto.offset.reset": "error"} | login)
    consumer.assign([confluent_kafka.TopicPartition("events", 0, 0)])
    while count > 0:
        messages = consumer.consume(min(count, 256), PATIENCE_SECONDS)
        assert messages and not messages[-1].error()
        count -= len(messages)
        yield from messages
    consumer.close()


def read_all(what, node, key=None, **login):
    s3 = s3_client(node, key)
    for step in range(STEPS):
        assert s3.get_object(Bucket="files", Key=str(step))["Body"].read() == file_of(step), step
    for offset, message in enumerate(read_topic(node, STEPS * STEP_RECORDS, **login)):
        assert message.offset() == offset and message.value() == record_of(offset), offset
    print(f"{what} has all {2 * STEPS * STEP_MIB} MiB", flush=True)


def print_rate(what, mib, read):
    began = time.monotonic()
    read()
    print(f"{what}, with {relay.delay} s of delay: {mib / (time.monotonic() - began):.0f} MiB/s", flush=True)


def stream(node):
    mib = min(STEPS * STEP_MIB, 256)
    s3, plain = s3_client(node), s3_client(relay)
    data = NOISE * (mib // STEP_MIB)
    before = figures(node)["cold_bytes"]
    s3.put_object(Bucket="files", Key="long", Body=data)
    plain.put_object(Bucket="vault", Key="long", Body=data)
    wait_until(lambda: figures(node)["cold_bytes"] >= before + len(data), "the long file is cold")

    def download(client, bucket):
        assert sum(map(len, client.get_object(Bucket=bucket, Key="long")["Body"].iter_chunks(MIB))) == len(data)

    for relay.delay in (0, DELAY_SECONDS, DELAY_SECONDS, DELAY_SECONDS):
        print_rate("one GET from the store", mib, lambda: download(plain, "vault"))
        print_rate("the cold file", mib, lambda: download(s3, "files"))
        print_rate("the cold topic", mib, lambda: all(read_topic(node, mib * MIB // RECORD_BYTES)))
    relay.delay = 0


def replace_a_node(cluster):
    node, before = cluster.nodes[0], relay.answered_bytes
    added = cluster.new_node()
    added.start()
    added.wait_ready()
    cluster.nodes[2].kill()
    cairn(node, "node", "decommission", "3", "--force")
    wait_until(lambda: (figures(node)["checked_percent"], figures(node)["degraded"]) == (100, 0), "all is repaired")
    assert relay.answered_bytes - before < 2 * MIB, "more than listings came from the store"
    print("a node was replaced", flush=True)


def write_with_standby(primary):
    first = primary.nodes[0]
    cairn(first, "backup", "schedule", "set", "--to", backups, "--every", "24h", "--archive")
    wait_until(lambda: b"can restore" in (shown := cairn(first, "backup", "schedule", "show")) and
               b"nothing" not in shown, "the first backup is made")
    with small_cluster("standby") as standby:
        cairn(standby.nodes[0], "standby", "start", "--from", backups)
        write_steps(primary)
        wait_applied(standby.nodes[1])
        wait_until(lambda: figures(standby.nodes[1])["cold_bytes"] >= figures(first)["cold_bytes"], "it is cold there")
        read_all("the standby", standby.nodes[1])
    cairn(first, "backup", "schedule", "remove")


def restore(node):
    cairn(node, "backup", "create", "--to", backups)
    with small_cluster("restored") as restored:
        cairn(restored.nodes[0], "backup", "restore", "--from", backups)
        read_all("the restored cluster", restored.nodes[2])


def read_a_branch(node):
    objects = len(object_names(seaweed.s3, "vault", "primary"))
    branch = create_branch(node, "trial")
    s3_client(node).delete_object(Bucket="files", Key="0")
    read_all("the branch", node, {"key": branch.key, "secret": branch.secret},
             **{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                "sasl.username": branch.user, "sasl.password": branch.password})
    assert len(object_names(seaweed.s3, "vault", "primary")) <= objects, "the branch has copied objects"


with tempfile.TemporaryDirectory(prefix="cairn-test-") as directory:
    backups = Path(directory, "backups")
    backups.mkdir()
    Path(directory, "store").mkdir()
    seaweed = Seaweed(Path(directory, "store"))
    relay = Relay(seaweed.port)
    endpoint = f"http://{relay.address}"
    try:
        seaweed.start()
        with small_cluster("primary") as primary:
            first = primary.nodes[0]
            (write_with_standby if "standby" in PARTS else write_steps)(primary)
            read_all("the primary", primary.nodes[1])
            if "restore" in PARTS:
                restore(first)
            if "stream" in PARTS:
                stream(first)
            if "replace" in PARTS:
                replace_a_node(primary)
            if "branch" in PARTS:
                read_a_branch(first)
    finally:
        seaweed.kill()
