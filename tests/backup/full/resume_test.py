#!/usr/bin/python3
"""When the runner of a scheduled backup is killed, the next one finishes the same moment, and reads only the rest."""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import cairn, keys_client  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from mock_aws import Identities, Store, error  # noqa: E402
from schedule_client import runner  # noqa: E402

PLACE = "s3://vault"
VALUES = [random.Random(number).randbytes(20_000) for number in range(800)]
TABLE_BYTES = sum(map(len, VALUES))
NO_EXPIRY = b"\xff" * 9 + b"\x01"  # in the memo of each partition


def stored_bytes():
    return sum(len(store.objects[name]) for name in store.names("vault/blocks/"))


def stall_near_the_end(call):
    if call.command == "PUT" and "/blocks/" in call.path and stored_bytes() > 0.85 * TABLE_BYTES:
        is_stalled.set()
        may_go_on.wait()


def logs():
    return [node.log.read_text() for node in cluster.nodes]


def bytes_read_by_schedule():
    return re.findall(r"backup.made .*read_bytes=(\d+)", "".join(logs()))


def a_moment_that_is_gone_is_given_up(node):
    """A backup fails, and its successors find its moment, whose history is soon no longer kept."""
    def has_lost_history():
        keys_client(node, "large").set(0, time.time())
        return any("too old" in log or "later moment" in log for log in logs())

    store.interfere = lambda call: (error(403, "AccessDenied")
                                    if call.command == "PUT" and "/second/manifests/" in call.path else None)
    cairn(node, "backup", "schedule", "set", "--to", f"{PLACE}/second", "--every", "15s", **variables)
    wait_until(has_lost_history, "the moment can't be read")
    store.interfere = lambda call: None
    wait_until(lambda: store.names("vault/second/manifests/"), "a backup is made")


is_stalled, may_go_on = threading.Event(), threading.Event()
cluster = Cluster(sys.argv[1], 3, variables=lambda: variables)
identities = Identities(cluster.directory)
store = Store(identities)
store.interfere = stall_near_the_end
variables = store.variables | identities.issue("test").variables()
cluster.options += ["--backup-places", store.service.url]
with cluster:
    first = cluster.nodes[0]
    cairn(first, "table", "create", "large", "--partitions", 16)
    client = keys_client(first, "large")
    for number, value in enumerate(VALUES):
        client.set(number, value)
    cairn(first, "backup", "schedule", "set", "--to", PLACE, "--every", "24h", "--parallel", 1, **variables)
    wait_until(is_stalled.is_set, "the backup is near its end")
    for number in range(len(VALUES)):
        client.set(number, "later")
    wait_until(lambda: sum(store.objects[name].count(NO_EXPIRY) for name in store.names("vault/memos/")) >= 12,
               "it has saved its memos")
    dead = runner(cluster.nodes)
    dead.kill()
    may_go_on.set()
    alive = next(node for node in cluster.nodes if node is not dead)
    read, = wait_until(bytes_read_by_schedule, "another node has finished the backup")
    assert 0 < int(read) < 0.6 * TABLE_BYTES, read
    assert stored_bytes() < 1.05 * TABLE_BYTES
    cairn(alive, "backup", "restore", "--from", PLACE, "--table", "large", "--as", "copy", **variables)
    assert keys_client(alive, "copy").mget(range(len(VALUES))) == VALUES
    a_moment_that_is_gone_is_given_up(alive)
