#!/usr/bin/python3
"""A restore that sorts the archive's changes in a file gives the same as one that sorts them in memory."""
# SPDX-License-Identifier: Apache-2.0
import random
import sys

from backup_client import Archiver, cairn, keys_client, next_second, put_file, request, time_text
from cluster import Cluster, wait_until
from schedule_client import restorable, wait_archived

rng = random.Random(1)


def restore(second, *options):
    cairn(node, "backup", "restore", "--from", place, "--at", time_text(second), *options, TMPDIR=str(scratch))
    assert not list(scratch.iterdir())


def archived():
    wait_archived(node, second := next_second())
    return second


def change_keys():
    batch = keys_client(node, "mixed").pipeline(transaction=False)
    for _ in range(1500):
        key, field = rng.randrange(1000), rng.randrange(3000)
        rng.choice([lambda: batch.set(f"s{key}", rng.randbytes(rng.randrange(200))),
                    lambda: batch.delete(f"s{key}", f"h{key}"),
                    lambda: batch.hset(f"h{key % 3 + 1000}", field, rng.randbytes(300)),
                    lambda: batch.hdel(f"h{key % 3 + 1000}", field),
                    lambda: batch.hset(f"h{key}", field, key),
                    lambda: batch.zadd("z", {field: key}),
                    lambda: batch.rpush("l", key).lpop("l", key % 2)])()
    batch.set(f"s{rng.randrange(1000)}", rng.randbytes(300_000))
    batch.execute()


def content(table):
    client = keys_client(node, table)
    keys = sorted(client.scan_iter(count=1000))
    read = {"s": client.get, "h": client.hgetall, "l": lambda key: client.lrange(key, 0, -1),
            "z": lambda key: client.zrange(key, 0, -1, withscores=True)}
    return {key: read[chr(key[0])](key) for key in keys}


def fill_large_hash(name):
    keys_client(node, "mixed").hset(name, mapping={field: rng.randbytes(300) for field in range(3000)})


def all_kinds_of_changes():
    for number in range(4):
        change_keys()
        if number == 1:
            keys_client(node, "mixed").delete("h1001")
            fill_large_hash("h1001")
        for name in rng.sample(sorted(files), 2):
            files[name] = rng.randbytes(80_000)
            put_file(node, f"/files/{name}", files[name])
        second = archived()
    expected = content("mixed")
    for name, options in ("plenty", []), ("little", ["--sort-memory", "64KiB"]):
        restore(second, "--table", "mixed", "--as", name, *options)
        assert content(name) == expected, name
        restore(second, "--bucket", "files", "--as", name, *options)
        assert all(request(node, "GET", f"/{name}/{file}") == (200, files[file]) for file in files)
    said = cairn(node, "backup", "restore", "--from", place, "--at", time_text(second), "--table", "mixed", "--as",
                 "nowhere", "--sort-memory", "64KiB", code=1, TMPDIR=str(node.log))
    assert "can't be sorted in" in said, said
    assert "is for restore" in cairn(node, "backup", "verify", "--from", place, "--sort-memory", "1MiB", code=2)


with Cluster(sys.argv[1], 1, aged=False) as cluster:
    node, place, scratch = cluster.nodes[0], cluster.directory / "place", cluster.directory / "scratch"
    scratch.mkdir()
    cairn(node, "table", "create", "mixed", "--partitions", "2")
    cairn(node, "bucket", "create", "files")
    files = {f"f{number}": rng.randbytes(80_000) for number in range(10)}
    for file in files:
        put_file(node, f"/files/{file}", files[file])
    for large in "h1000", "h1001":
        fill_large_hash(large)
    change_keys()
    with Archiver(node, place):
        wait_until(lambda: restorable(node).get("spans"), "the archive has a backup")
        all_kinds_of_changes()
