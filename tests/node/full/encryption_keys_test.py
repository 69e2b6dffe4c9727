#!/usr/bin/python3
"""An encrypted node is killed under writes and its key is rotated. A start with a wrong key changes nothing."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import subprocess
import sys
import threading

import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until


def value_of(number):
    return b"%d," % number * (40_000 if number % 50 == 0 else 200)


def write_until_killed(node, acknowledged):
    def write():
        client = redis.Redis(node.host, node.port)
        try:
            for number in itertools.count(len(acknowledged)):
                client.set(number, value_of(number))
                acknowledged.append(number)
        except redis.ConnectionError:
            pass

    wanted = len(acknowledged) + 200
    writer = threading.Thread(target=write)
    writer.start()
    wait_until(lambda: len(acknowledged) >= wanted, "enough is written")
    node.kill()
    writer.join()


def start_and_check(node, acknowledged):
    node.start()
    node.wait_ready()
    assert redis.Redis(node.host, node.port).mget(acknowledged) == [value_of(number) for number in acknowledged]


def contents(node):
    return {path: path.read_bytes() for path in node.directory.rglob("*") if path.is_file() and path.name != "LOCK"}


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def assert_refused(node, reason):
    before = contents(node)
    done = run(*node.command())
    assert done.returncode == 1 and reason in done.stderr, done
    assert contents(node) == before


OPTIONS = ["--shards", "1", "--partitions", "1", "--log-segment", "1MiB", *PATIENT]
with Cluster(sys.argv[1], nodes=0, options=OPTIONS) as cluster:
    key_file = cluster.directory / "key"
    keys = [os.urandom(32).hex() for _ in range(3)]
    with_key = [*OPTIONS, "--encryption-key-file", str(key_file)]
    key_file.write_text(keys[0])
    node = cluster.new_node()
    node.options = with_key
    node.start()
    node.wait_ready()
    checkpoint = wait_until(lambda: run(node.binary, "checkpoint", "--address", node.address).stdout.strip(),
                            "a checkpoint is made")
    acknowledged = []
    for old, new in zip(keys, keys[1:]):
        write_until_killed(node, acknowledged)
        key_file.write_text(new)
        assert_refused(node, "no key in --encryption-key-file opens")
        (node.directory / "encryption.new").write_text("of a rotation that was killed")
        key_file.write_text(f"# the new one first\n{new}\n\n{old}\n")
        start_and_check(node, acknowledged)
    write_until_killed(node, acknowledged)
    assert node.log.read_text().count("node.encrypted key=rotated") == 2

    restore = [node.binary, "restore", "--from", checkpoint, "--data", cluster.directory / "restored"]
    assert "is encrypted" in run(*restore).stderr
    for text, reason in [("\n".join(keys[:2]), "no key in"), ("", "has no key"), (keys[2][:-1], "line 1 is not 64")]:
        key_file.write_text(text)
        assert_refused(node, reason)
        assert reason in run(*restore, "--encryption-key-file", key_file).stderr
    key_file.unlink()
    assert_refused(node, "No such file")
    node.options = OPTIONS
    assert_refused(node, "is encrypted: give its key")

    key_file.write_text(keys[2])
    assert run(*restore, "--encryption-key-file", key_file).returncode == 0
    wrapped = node.directory / "encryption"
    intact = wrapped.read_bytes()
    wrapped.unlink()
    assert_refused(node, "identity")
    node.options = with_key
    assert_refused(node, "is not encrypted, or has lost its file")
    wrapped.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
    assert_refused(node, "is damaged")
    wrapped.write_bytes(intact)
    start_and_check(node, acknowledged)
    assert not any(key in node.log.read_text() for key in keys)
