#!/usr/bin/python3
"""A place's key is rotated, by hand and under a schedule whose node is killed during it. All retained backups
restore."""
# SPDX-License-Identifier: Apache-2.0
import random
import secrets
import subprocess
import sys
import time

from backup_client import ENVIRONMENT, cairn, command, keys_client, next_second, put_file, refused, request, time_text
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from schedule_client import alerts, restorable, wait_archived

OLD, NEW = secrets.token_hex(32), secrets.token_hex(32)
PICTURE = random.Random("picture").randbytes(1_000_000)


def write_keys(*keys):
    draft = key_file.with_suffix(".new")
    draft.write_text("".join(f"{key}\n" for key in keys))
    draft.rename(key_file)


def words(verb, place, *options):
    return "backup", verb, "--to" if verb == "create" else "--from", place, "--key-file", key_file, *options


def create(place, value, *options):
    keys_client(node).set("k", value)
    return cairn(node, *words("create", place, "--quiet", *options)).split(":")[0]


def restored(place, *options):
    table = "copy_" + secrets.token_hex(4)
    cairn(node, *words("restore", place, "--table", "default", "--as", table, *options))
    return keys_client(node, table).get("k").decode()


def by_hand(place):
    write_keys(OLD)
    first = create(place, "first")
    write_keys(OLD, NEW)
    create(place, "second")
    assert "needs only the first key" in cairn(node, *words("verify", place))
    write_keys(NEW, OLD)
    third = create(place, "third", "--via", "nodes")
    assert "still needs more" in cairn(node, *words("verify", place))
    for via in "client", "nodes":
        assert [restored(place, name, "--via", via) for name in (first, third)] == ["first", "third"]

    write_keys(NEW)  # too early
    cairn(node, *words("restore", place, "--bucket", "files", "--as", "again"))
    assert request(node, "GET", "/again/picture") == (200, PICTURE)
    refused("another key", node, *words("verify", place))
    assert restorable(node)["backups"] == 1
    refused("the backup is whole, but the older", node, *words("create", place, "--keep", "3"))
    write_keys(NEW, OLD)
    assert "still needs more" in cairn(node, *words("verify", place)), "the lack of a key must cost no block"
    create(place, "fifth", "--keep", "2")
    assert "needs only the first key" in cairn(node, *words("verify", place))
    for keys in [OLD] * 4, [OLD, "abc"], []:
        write_keys(*keys)
        refused("must hold 64 hexadecimal digits", node, *words("list", place))


def set_schedule(place, *options):
    cairn(node, "backup", "schedule", "set", "--to", place, "--key-file", key_file, "--every", "2s", "--verify-every",
          "1s", "--archive", *options)


def archived(value):
    keys_client(node).set("k", value)
    second = next_second()
    wait_archived(node, second)
    return value, time_text(second)


def wait_for_verified_backup():
    since_ms = 1000 * next_second()
    wait_until(lambda: restorable(node)["verified_backup_ms"] > since_ms, "a later backup is verified")


def restart():
    node.kill()
    start()


def start():
    node.start()
    node.wait_ready()


def kill_within_the_changeover(place):
    """Kills the runner when the first backup with the new key has written a block of the picture, which the old key's
    backups all share."""
    def large_blocks():
        return {path for path in place.glob("blocks/" + "[0-9a-f]" * 64) if path.stat().st_size > 100_000}

    known, deadline = large_blocks(), time.monotonic() + PATIENCE_SECONDS
    while large_blocks() == known:
        assert time.monotonic() < deadline, "no backup has used the new key"
        time.sleep(0.002)
    node.kill()
    start()


def check_every_backup(place, seconds):
    """Each has the picture, and a value that was set no earlier than that of the backup before it."""
    values, names = [value for value, _ in seconds], sorted(path.name for path in place.glob("manifests/*Z"))
    wait_for_verified_backup()
    assert restorable(node)["backups"] >= len(names) and len(restorable(node)["spans"]) == 1
    for name in names:
        assert f"{name} is whole" in cairn(node, *words("verify", place, name))
    found = [values.index(restored(place, name)) for name in names]
    assert found == sorted(found) and found[0] == 0 and found[-1] >= values.index("new"), found


def under_a_schedule(place):
    write_keys(OLD)
    keys_client(node).set("k", "old")
    set_schedule(place)
    wait_archived(node, next_second())
    seconds = [archived("old")]
    first = min(path.name for path in place.glob("manifests/2*"))
    write_keys(OLD, NEW)
    restart()
    seconds.append(archived("both"))
    write_keys(NEW, OLD)
    kill_within_the_changeover(place)
    seconds.append(archived("new"))
    wait_for_verified_backup()
    restart()
    seconds.append(archived("restarted"))
    check_every_backup(place, seconds)
    for value, second in seconds:
        assert restored(place, first, "--at", second) == value

    def needs_only_the_new_key():
        said = subprocess.run(command(node, *words("verify", place)), env=ENVIRONMENT, capture_output=True, text=True)
        return "needs only the first key" in said.stdout

    assert not needs_only_the_new_key()
    set_schedule(place, "--retain", "2s")
    wait_until(needs_only_the_new_key, "retention has removed all that has the old key")
    write_keys(NEW)
    value, _ = archived("last")
    wait_for_verified_backup()
    assert not alerts(node) and "backup.key_lost" not in node.log.read_text()
    cairn(node, "backup", "schedule", "remove")
    assert restored(place, "--at", "latest") == value


for part in by_hand, under_a_schedule:
    with Cluster(sys.argv[1], 0) as cluster:
        node, key_file = cluster.new_node(), cluster.directory / "key"
        node.options += ["--backup-places", str(cluster.directory)]
        node.start()
        node.wait_ready()
        cairn(node, "bucket", "create", "files")
        put_file(node, "/files/picture", PICTURE)
        part(cluster.directory / "place")
