#!/usr/bin/python3
"""Nodes back up and restore by themselves, with a shared directory and with S3, where their operator allows it."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from backup_client import (ENVIRONMENT, Bank, cairn, check_bank, command, keys_client, put_file, refused, restored_keys,
                           request, sql)
from cluster import Cluster, wait_until

VALUES = {f"{{{number % 50}}}:{number}": random.Random(number).randbytes(6000) for number in range(2000)}
FIELDS = {f"field {number}".encode(): random.Random(-number).randbytes(2000) for number in range(1000)}
FILE = random.Random(0).randbytes(5_000_000)
ROWS = 20_000
ORDERED = {f"key {number:05}": str(number).encode() for number in range(5000)}
PASSWORD = "the secret"
ADMIN = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}


def fill(node):
    pipeline = keys_client(node).pipeline(transaction=False)
    for key, value in VALUES.items():
        pipeline.set(key, value)
    pipeline.hset("hash", mapping=FIELDS).execute()
    cairn(node, "table", "create", "ordered", "--partitioning", "range")
    ordered = keys_client(node, "ordered")
    ordered.mset(ORDERED)
    ordered.pexpireat("key 00100", 4_000_000_000_000)
    sql(node, "CREATE TABLE items (id int PRIMARY KEY, name text UNIQUE)", "ALTER TABLE items ADD note text",
        f"INSERT INTO items SELECT n, 'item ' || n, repeat('x', CASE WHEN n % 5000 = 0 THEN 100000 ELSE 50 END) "
        f"FROM generate_series(1, {ROWS}) n")
    cairn(node, "bucket", "create", "files")
    put_file(node, "/files/large", FILE)


def check_items(node, database):
    assert sql(node, "SELECT count(*), sum(id), sum(length(note)) FROM items",
               database=database) == [(ROWS, ROWS * (ROWS + 1) // 2, (ROWS - 4) * 50 + 400_000)]
    assert sql(node, "SELECT id FROM items WHERE name = 'item 777'", database=database) == [(777, )]


def check_content(node):
    pipeline = keys_client(node).pipeline(transaction=False)
    for key in VALUES:
        pipeline.get(key)
    assert pipeline.hgetall("hash").execute() == [*VALUES.values(), FIELDS]
    assert request(node, "GET", "/files/large") == (200, FILE)
    ordered = keys_client(node, "ordered")
    assert ordered.mget(ORDERED) == list(ORDERED.values())
    assert ordered.dbsize() == len(ORDERED) and ordered.execute_command("PEXPIRETIME", "key 00100") == 4_000_000_000_000
    check_items(node, "cairn")
    check_bank(node)


def start(node, *words, **variables):
    return subprocess.Popen(command(node, *words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            env=ENVIRONMENT | variables)


def blocks(place):
    return {path.name: path.stat().st_size for path in place.glob("blocks/" + "?" * 64)}


def other_places_are_refused(node, shared, outside):
    create = ["backup", "create", "--via", "nodes", "--to"]
    outside.mkdir()
    (shared / "link").symlink_to(outside)
    (shared / "dangling").symlink_to(outside / "later")
    (shared / "inner").mkdir()
    (shared / "inner" / "blocks").symlink_to(outside)
    for place in (outside, shared / "link", shared / "link" / "below", shared / "inner", f"{shared}/../outside",
                  f"{shared}-beside"):
        refused("--backup-places does not allow", node, *create, place)
    assert not [path for path in outside.rglob("*") if path.is_file()]
    binary = {"Content-Type": "application/octet-stream"}
    statuses = {f"{shared}/new/place": 200, f"{shared}/dangling": 409, f"{shared}/new/../../outside": 409, "near": 409}
    for place, status in statuses.items():
        text = place.encode() + b"\0"
        length = [len(text)] if len(text) < 128 else [len(text) % 128 + 128, len(text) // 128]
        body = bytes(16) + bytes(length) + text + bytes(1)
        assert request(node, "POST", "/api/backup/allows", body, headers=binary)[0] == status, place
    for verb in ("allows", "reaches", "locate", "task"):
        assert request(node, "POST", f"/api/backup/{verb}", bytes(16) + b"\xff", headers=binary)[0] == 400, verb


def back_up_while_a_node_dies(cluster, place):
    first, _, third = cluster.nodes
    with start(first, "backup", "create", "--to", place, "--rate", "4MiB", "--parallel", "1") as backup:
        wait_until(lambda: blocks(place), "the backup is under way")
        third.kill()
        output = backup.communicate()[0]
    assert backup.returncode == 0 and "by 3 nodes" in output, output
    third.start()
    cluster.wait_healthy()


def who_copies_makes_no_difference(node, place):
    """The client and the nodes cut the same blocks, wherever their tasks end. Without memos they read everything."""
    shutil.rmtree(place / "memos")
    cairn(node, "backup", "create", "--to", place, "--keep", "1", "--via", "nodes", "--rate", "40MiB")
    before = blocks(place)
    shutil.rmtree(place / "memos")
    assert "by " not in cairn(node, "backup", "create", "--to", place, "--via", "client", "--rate", "0")
    added = sum(size for name, size in blocks(place).items() if name not in before)
    assert added < sum(before.values()) / 10, (added, sum(before.values()))
    assert len(before) > 40 and max(place.glob("manifests/*")).read_bytes().startswith(b"CAIRNBAK\2")
    assert not list(place.glob("blocks/witness*"))


def open_vault(node):
    cairn(node, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    cairn(node, "bucket", "create", "vault", **ADMIN)
    key = json.loads(
        request(node, "POST", "/api/users/key", '{"name":"root"}', f"root:{PASSWORD}",
                {"Content-Type": "application/json"})[1])
    return {"AWS_ENDPOINT_URL": f"http://{node.address}", "AWS_ACCESS_KEY_ID": key["key"],
            "AWS_SECRET_ACCESS_KEY": key["secret"], "AWS_EC2_METADATA_DISABLED": "true"}


def check_secret_is_nowhere(cluster, secret):
    for node in cluster.nodes:
        node.kill()
    for path in cluster.directory.rglob("*"):
        assert not path.is_file() or secret.encode() not in path.read_bytes(), path


with tempfile.TemporaryDirectory() as scratch, Cluster(sys.argv[1], 1) as vault:
    shared = Path(scratch) / "shared"
    shared.mkdir()
    place = shared / "shop"
    s3 = open_vault(vault.nodes[0])
    options = ["--backup-places", f"{shared},{s3['AWS_ENDPOINT_URL']}"]

    with Cluster(sys.argv[1], 3, options) as source:
        node = source.nodes[0]
        fill(node)
        other_places_are_refused(node, shared, Path(scratch) / "outside")
        with Bank(node):
            back_up_while_a_node_dies(source, place)
        assert "is whole" in cairn(node, "backup", "verify", "--from", place)
        assert os.stat(place / "blocks").st_mode & 0o077 == 0
        first_backup = shared / "first"
        subprocess.run(["cp", "-a", place, first_backup], check=True)
        who_copies_makes_no_difference(node, place)
        assert "by 3 nodes" in cairn(node, "backup", "create", "--to", "s3://vault/shop", **s3)
        unlisted = {"AWS_ENDPOINT_URL": f"http://{node.address}", "AWS_ACCESS_KEY_ID": "test",
                    "AWS_SECRET_ACCESS_KEY": "test-secret", "AWS_EC2_METADATA_DISABLED": "true"}
        refused("does not allow", node, "backup", "create", "--to", "s3://files/shop", "--via", "nodes", **unlisted)
        check_secret_is_nowhere(source, s3["AWS_SECRET_ACCESS_KEY"])

    with Cluster(sys.argv[1], 3, options) as target:
        node, _, third = target.nodes
        sql(node, "SELECT count(*) FROM pg_tables")  # the node has seen the database while it was empty
        restore = ["backup", "restore", "--from", first_backup]
        with start(node, *restore, "--rate", "2MiB", "--parallel", "1") as interrupted:
            wait_until(lambda: restored_keys(node) > 0, "the restore is under way")
            interrupted.kill()
        refused("add --resume", node, *restore)
        with start(node, *restore, "--resume", "--rate", "8MiB", "--parallel", "1") as resumed:
            restored = restored_keys(node)
            wait_until(lambda: restored_keys(node) > restored or resumed.poll() is not None, "it goes on")
            third.kill()
            output = resumed.communicate()[0]
        assert resumed.returncode == 0 and re.search(r"by \d nodes", output), output
        third.start()
        target.wait_healthy()
        check_content(node)

        from_s3 = ["backup", "restore", "--from", "s3://vault/shop"]
        assert "by 3 nodes" in cairn(node, *from_s3, "--database", "cairn", "--as", "again", **s3)
        check_items(node, "again")
        cairn(node, *from_s3, "--bucket", "files", "--as", "again", "--via", "nodes", **s3)
        assert request(node, "GET", "/again/large") == (200, FILE)
