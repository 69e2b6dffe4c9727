#!/usr/bin/python3
"""The copy from Redis on several connections: an EXEC that arrives late, and partitions that split under it."""
# SPDX-License-Identifier: Apache-2.0
import binascii
import contextlib
import queue
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, free_port, wait_until

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from redis_move import Connection, do, fill_all, move_from, redis_server  # noqa: E402

CAIRN, EXEC = sys.argv[1], b"*1\r\n$4\r\nEXEC\r\n"


def add_lists(redis, count):
    redis("EVAL", f"for i = 1, {count} do redis.call('RPUSH', 'list' .. i, 1, 2, 3, 4, 5, 6, 7, i) end", 0)


class Relay:
    """Stands between the command and Cairn, and keeps one EXEC of a lane back."""

    def __init__(self, move, passed):
        self.held, self.turns = queue.Queue(), iter([False] * passed + [True])
        listener = socket.create_server(("127.0.0.1", free_port()))
        move.variables["CAIRN_ADDRESS"] = f"127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self.accept, args=(listener, move.node.port), daemon=True).start()

    def accept(self, listener, port):
        while True:
            ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port)), bytearray()
            for direction in self.pass_commands, self.pass_replies:
                threading.Thread(target=direction, args=ends, daemon=True).start()

    def pass_commands(self, client, server, replies):
        is_lane = False
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 20):
                if is_lane and EXEC in data and next(self.turns, False):
                    self.held.put((client, server, data[:data.index(EXEC)] + EXEC, replies))
                    return
                is_lane = is_lane or b"WATCH" in data and b":permit:" in data
                server.sendall(data)

    def pass_replies(self, client, server, replies):
        with contextlib.suppress(OSError):
            while data := server.recv(1 << 20):
                replies += data
                with contextlib.suppress(OSError):
                    client.sendall(data)


def assert_refused(server, commands, replies):
    server.sendall(commands + b"PING\r\n")
    wait_until(lambda: replies.endswith(b"+PONG\r\n"), "the late EXEC is answered")
    assert replies.endswith(b"*-1\r\n+PONG\r\n"), replies[-100:]


def lane_breaks(move):
    fill_all(move.source)
    add_lists(move.source, 20000)
    do(move.source, "SELECT 3")
    add_lists(move.source, 2000)
    relay = Relay(move, 36)
    with move.running(until="") as command:
        client, *late = relay.held.get(timeout=PATIENCE_SECONDS)
        client.shutdown(socket.SHUT_RDWR)
        for text in "one connection for a while", "follows the source":
            assert any(text in line for line in command.stdout)
    assert_refused(*late)
    move.run("--cutover")


def file_resumes(move):
    add_lists(move.source, 60000)
    move.address = str(move.save())
    relay = Relay(move, 135)
    with move.running(until=""):
        _, *late = relay.held.get(timeout=PATIENCE_SECONDS)
    assert "begins again" not in move.run()
    assert_refused(*late)
    move.run("--cutover")


def abandoned(move):
    add_lists(move.source, 2000)
    relay = Relay(move, 8)
    with move.running(until=""):
        _, *late = relay.held.get(timeout=PATIENCE_SECONDS)
    move.run("--abandon")
    assert_refused(*late)
    assert move.target("KEYS", "cairn:*") == []


def under_splits(node):
    with redis_server("redis-server", "--repl-diskless-sync-delay", "0") as port:
        add_lists(Connection(port), 60000)
        target, words = Connection(node.port), [CAIRN, "import", f"redis://127.0.0.1:{port}", "--address", node.address]
        with subprocess.Popen([*words, "--no-follow"]) as command:
            wait_until(lambda: target("DBSIZE") > 1000, "the lanes are open")
            for partition in range(2, 10):
                subprocess.run([CAIRN, "partition", "split", str(partition), "--address", node.address], check=True)
        assert command.returncode == 0
        subprocess.run([*words, "--cutover"], check=True)


def count_in_lane(port, lane, stop):
    """Sends what a lane would, with commands that show whether each EXEC was applied whole and once."""
    names = (b"count%d" % number for number in range(1000))
    keys = [name for name in names if binascii.crc_hqx(name, 0) % 16384 // 1024 == lane]
    commands = b"WATCH %s\r\nMULTI\r\n" % keys[0] + b"".join(b"INCR %s\r\n" % key for key in keys) + EXEC
    assert len(keys) >= 32
    with socket.create_connection(("127.0.0.1", port)) as server, server.makefile("rb") as replies:
        server.sendall(b"CLIENT CAPA unordered\r\n")
        assert replies.readline() == b"+OK\r\n"
        count = 0
        while not stop.is_set():
            server.sendall(commands)
            *_, answer = (replies.readline() for _ in range(len(keys) + 3))
            count += 1
            assert answer == b"*%d\r\n" % len(keys), answer
            assert {replies.readline() for _ in keys} == {b":%d\r\n" % count}


def counts_under_splits(node):
    for lane in range(8, 16):
        with ThreadPoolExecutor() as pool:
            stop = threading.Event()
            counter = pool.submit(count_in_lane, node.port, lane, stop)
            split = subprocess.run([CAIRN, "partition", "split", str(lane + 2), "--address", node.address])
            stop.set()
            counter.result()
            assert split.returncode == 0


SIXTEEN = ["--partitions", "16"]  # one for each lane, to be split under it
with Cluster(CAIRN, 1, SIXTEEN) as one:
    for case in lane_breaks, file_resumes, abandoned:
        with move_from(one.nodes[0]) as current:
            case(current)
with Cluster(CAIRN, 3, SIXTEEN) as three:
    under_splits(three.nodes[-1])
    counts_under_splits(three.nodes[-1])
