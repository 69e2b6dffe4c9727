#!/usr/bin/python3
"""Faults of a disk, a clock, memory and the network each raise one alert on real nodes, which resolves by itself."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-cases: yes
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

from cluster import Cluster, free_port, wait_until

LARGE = "x" * 100_000


class Network:
    """Stands before a node. While `loses_large` is set, a connection hangs at its first large message, as it does on a
    path with a wrong MTU."""

    def __init__(self, node):
        self.node, self.loses_large = node, False
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        node.options += ["--advertise", f"127.0.0.1:{self.listener.getsockname()[1]}"]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near, _ = self.listener.accept()
            try:
                far = socket.create_connection((self.node.host, self.node.port))
            except OSError:
                near.close()
                continue
            for source, target in ((near, far), (far, near)):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.forward, args=(source, target), daemon=True).start()

    def forward(self, source, target):
        hangs = False
        with contextlib.suppress(OSError):
            while (data := source.recv(1 << 20)) and (self.loses_large or not hangs):
                hangs = hangs or (self.loses_large and b"x" * 2000 in data)
                if not hangs:
                    target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


def set_faults(node, sync_delay_s=0, clock_offset_s=0):
    file = os.open(node.variables["FAULTS_FILE"], os.O_WRONLY | os.O_CREAT)
    os.write(file, struct.pack("qq", sync_delay_s, clock_offset_s))
    os.close(file)


def cairn(node, *words):
    return subprocess.run([node.binary, words[0], "--address", node.address, *words[1:]], text=True,
                          capture_output=True).stdout


def in_database_1(node, *words):
    return subprocess.check_output(["redis-cli", "-p", str(node.port), "-n", "1", *words], text=True)


@contextlib.contextmanager
def writes(node, value="v", key="key"):
    def write():
        while not done.wait(0.2):
            cairn(node, "query", "SET", key, value)

    done = threading.Event()
    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


def alerts(node, path="/api/alerts"):
    """The machine's disk may really be short of space."""
    labels = [alert["labels"] for alert in json.loads(node.http("GET", path)[1])]
    return [(label["alertname"], label.get("node")) for label in labels
            if label["alertname"] not in ("DiskLow", "DiskRunningOut")]


class Watch:
    """What one node reports from now on. `others` are alerts that the way of injecting the fault may raise itself."""

    def __init__(self, node, name, where, others=()):
        self.node, self.alert, self.since = node, (name, where), time.monotonic()
        self.others = {"DiskSlow", *others} - {name}  # a busy machine's disk may really be slow

    def took(self, what):
        print(f"{self.alert[0]} {what} after {time.monotonic() - self.since:.1f} s", flush=True)

    def fires(self):
        wait_until(lambda: self.alert in alerts(self.node), f"{self.alert} fires")
        self.took("fired")

    def resolves(self):
        self.since = time.monotonic()
        wait_until(lambda: not alerts(self.node), "no alert fires")
        self.took("resolved")
        history = [alert for alert in alerts(self.node, "/api/alerts/history") if alert[0] not in self.others]
        assert history == [self.alert], history


def leader_of(cluster, table):
    """The node that leads the table's only partition, as the running nodes say; None during an election."""
    for node in cluster.nodes:
        if node.process is not None and node not in paused:
            status = node.status()
            tables = {entry["name"]: entry["id"] for entry in status["tables"]}
            leaders = [entry["leader_node"] for entry in status["partitions"] if entry["table"] == tables.get(table)]
            return cluster.nodes[leaders[0] - 1] if leaders and leaders[0] else None


def disk_slow(cluster):
    """Each sync ends in the end, so the node sees its disk stall and recover again and again."""
    first, _, third = cluster.nodes
    with writes(first):
        watch = Watch(first, "DiskSlow", "3")
        set_faults(third, sync_delay_s=4)
        watch.fires()
        wait_until(lambda: third.log.read_text().count("store.unstalled") >= 4, "the disk has stalled four times")
        set_faults(third)
        watch.resolves()


def clock_off(cluster):
    first, _, third = cluster.nodes
    with writes(first):
        watch = Watch(first, "ClockOff", "3")
        set_faults(third, clock_offset_s=60)
        watch.fires()
        set_faults(third)
        watch.resolves()


def disk_damaged(cluster):
    first, _, third = cluster.nodes
    assert "OK" in cairn(third, "query", "SET", "key", "value")
    third.stop()
    file = max((third.directory / "store-0" / "engine").glob("*.sst"), key=lambda path: path.stat().st_size)
    content = bytearray(file.read_bytes())
    content[-2] ^= 1
    file.write_bytes(content)
    watch = Watch(first, "DiskDamaged", "3", others=["NodeDown"])
    third.start()
    watch.fires()
    watch.resolves()


def flip_bit_in_memory(node, text):
    """Changes the last letter of each copy of the text in the node's memory. Returns how many there were."""
    flipped = 0
    with open(f"/proc/{node.process.pid}/maps") as maps, open(f"/proc/{node.process.pid}/mem", "r+b", 0) as memory:
        for addresses, access, *_ in [line.split() for line in maps]:
            start, end = (int(address, 16) for address in addresses.split("-"))
            for piece in range(start, end, 1 << 22) if access == "rw-p" else ():
                with contextlib.suppress(OSError):  # the node may have unmapped it
                    content, at = os.pread(memory.fileno(), min(end - piece, 1 << 22), piece), -1
                    while (at := content.find(text, at + 1)) >= 0:
                        flipped += os.pwrite(memory.fileno(), bytes([text[-1] ^ 1]), piece + at + len(text) - 1)
    return flipped


def replica_diverged(cluster):
    first, _, third = cluster.nodes
    value = os.urandom(16).hex()
    assert "OK" in cairn(first, "query", "SET", "key", value)
    wait_until(lambda: value in cairn(third, "query", "AT", "eventual", "GET", "key"), "the third node has the value")
    assert flip_bit_in_memory(third, value.encode()) > 0
    watch = Watch(first, "ReplicaDiverged", "3")
    cairn(first, "query", "APPEND", "key", "!")  # each replica computes the new value from its own
    watch.fires()
    watch.resolves()
    assert value + "!" in cairn(third, "query", "AT", "eventual", "GET", "key")


def replica_lagging(cluster):
    cairn(cluster.nodes[0], "moves", "pause")
    leader = wait_until(lambda: leader_of(cluster, "default"), "the table has a leader")
    follower = next(node for node in reversed(cluster.nodes) if node is not leader)
    watch = Watch(leader, "ReplicaLagging", str(cluster.nodes.index(follower) + 1))
    with writes(leader, LARGE):
        networks[follower].loses_large = True
        watch.fires()
        networks[follower].loses_large = False
        watch.resolves()


def asynchronous_loss(cluster):
    """The alert lasts a day, so all clocks are put forward."""
    cairn(cluster.nodes[0], "table", "create", "fast", "--replication", "primary:async", "--partitions", "1",
          "--db", "1")
    cluster.wait_healthy()
    leader = wait_until(lambda: leader_of(cluster, "fast"), "the table has a leader")
    wait_until(lambda: "OK" in in_database_1(leader, "SET", "key", "kept"), "the table serves")
    cairn(leader, "moves", "pause")
    leader = wait_until(lambda: leader_of(cluster, "fast"), "the table has a leader")
    for network in networks.values():
        network.loses_large = True
    assert "OK" in in_database_1(leader, "SET", "key", LARGE)
    watch = Watch(next(node for node in cluster.nodes if node is not leader), "AsynchronousLoss", None, ["NodeDown"])
    leader.process.send_signal(signal.SIGSTOP)
    paused.append(leader)
    wait_until(lambda: leader_of(cluster, "fast") not in (None, leader), "another node leads")
    leader.process.send_signal(signal.SIGCONT)
    for network in networks.values():
        network.loses_large = False
    watch.fires()
    assert "kept" in in_database_1(watch.node, "GET", "key")
    for node in cluster.nodes:
        set_faults(node, clock_offset_s=25 * 3600)
    watch.resolves()


CASES = [disk_slow, clock_off, disk_damaged, replica_diverged, replica_lagging, asynchronous_loss]
if sys.argv[1] == "--cases":
    print(*(case.__name__ for case in CASES))
    sys.exit()

networks, paused = {}, []
with Cluster(sys.argv[1], nodes=0, options=["--shards", "1", "--partitions", "1", "--scrub-interval", "3s"]) as three:
    for _ in range(3):
        member = three.new_node()
        member.variables = {"LD_PRELOAD": str(three.binary.with_name("faults_preload.so")),
                            "FAULTS_FILE": str(member.directory.with_suffix(".faults"))}
        set_faults(member)
        networks[member] = Network(member)
        member.start()
        member.wait_ready()
    three.wait_healthy()
    {case.__name__: case for case in CASES}[sys.argv[2]](three)
