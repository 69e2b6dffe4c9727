#!/usr/bin/python3
"""A backup reads no partition that has not changed, and goes on from one that has failed."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import random
import re
import secrets
import sys

from backup_client import Meter, cairn, keys_client, put_file, request, sql
from cluster import Cluster, wait_until
from mock_aws import Identities, Store, error

KEYS, VALUE_BYTES, PARTITIONS = 400, 20_000, 4
TABLE_BYTES = KEYS * VALUE_BYTES
NOTHING = TABLE_BYTES // 50  # inventories, and the answers' headers
copies = (f"copy{number}" for number in itertools.count())


def create(*options, place="s3://vault/shop", code=0):
    """Returns how many bytes it has read."""
    store.served.clear()
    return meter.bytes_of("backup", "create", "--to", place, "--keep", "1", *options, code=code, **variables)


def restore(option, name, place="s3://vault/shop"):
    copy = next(copies)
    cairn(node, "backup", "restore", "--from", place, option, name, "--as", copy, **variables)
    return copy


def content(table):
    return keys_client(node, table).mget(range(KEYS))


def uploaded():
    return [name for method, name, _ in list(store.served)
            if method == "PUT" and re.search("/blocks/[0-9a-f]{64}", name) and len(store.objects.get(name, b"")) > 9000]


def only_written_keys_are_read():
    assert create() > TABLE_BYTES
    assert create() < NOTHING and not uploaded()
    for write in (["SET", 7, "new"], ["DEL", 8], ["PEXPIRE", 9, 10**9]):
        keys_client(node, "large").execute_command(*write)
        assert create() < NOTHING, write
    assert create() < NOTHING
    assert content(restore("--table", "large")) == content("large")
    assert len(store.names("vault/shop/memos/")) == 1


def a_restart_changes_nothing():
    create()
    node.stop()
    node.start()
    node.wait_ready()
    assert create() < NOTHING
    keys_client(node, "large").set(10, "before the kill")
    node.kill()
    node.start()
    node.wait_ready()
    assert create() < NOTHING
    assert content(restore("--table", "large")) == content("large")


def loads_and_range_deletions_are_noticed():
    sql(node, "CREATE DATABASE shop")
    for statement in ("CREATE TABLE items (id int PRIMARY KEY, n int)",
                      "INSERT INTO items SELECT n, n FROM generate_series(1, 20000) n", "CREATE INDEX ON items (n)",
                      "TRUNCATE items"):
        create()
        sql(node, statement, database="shop")
        create()
        query = "SELECT count(*), sum(id), (SELECT id FROM items WHERE n = 5) FROM items"
        assert sql(node, query, database=restore("--database", "shop")) == sql(node, query, database="shop"), statement


def an_expired_key_is_left_out():
    """It counts all keys of the cluster, so it runs before any SQL: a table's statistics are stored seconds later."""
    def keys_of_backup():
        return re.search(r"([\d,]+) keys", cairn(node, "backup", "create", "--to", "s3://vault/shop", **variables))[1]

    before = keys_of_backup()
    keys_client(node).set("brief", 1, px=1500)
    create()
    wait_until(lambda: not keys_client(node).exists("brief"), "the key has expired")
    assert keys_of_backup() == before


def what_can_not_be_trusted_is_read():
    assert create("--full") > TABLE_BYTES
    memos, = store.names("vault/shop/memos/")
    store.objects[memos] = store.objects[memos][:-1] + b"?!"
    assert create() > TABLE_BYTES
    old, new = secrets.token_hex(32), secrets.token_hex(32)
    key_file = cluster.directory / "key"
    for keys, is_read in (([old], True), ([old, new], False), ([new, old], True), ([new], False)):
        key_file.write_text("".join(f"{key}\n" for key in keys))
        assert (create("--key-file", key_file, place="s3://vault/sealed") > TABLE_BYTES) == is_read, keys
    assert "is whole" in cairn(node, "backup", "verify", "--from", "s3://vault/sealed", "--key-file", key_file,
                               **variables)


def a_failed_backup_is_resumed():
    """The store refuses once it has three quarters of the table, and then three quarters of the files."""
    def refuse_beyond(size):
        def is_full():
            return sum(len(store.objects[name]) for name in store.names("vault/resumed/blocks/")) > size

        store.interfere = lambda call: (error(403, "AccessDenied")
                                        if call.command == "PUT" and "/blocks/" in call.path and is_full() else None)

    files = [random.Random(f"file {number}").randbytes(TABLE_BYTES // 20) for number in range(20)]
    cairn(node, "bucket", "create", "files")
    for number, file in enumerate(files):
        put_file(node, f"/files/{number}", file)
    read, blocks = 0, []
    for share, code in ((0.8, 1), (1.75, 1), (3, 0)):
        refuse_beyond(share * TABLE_BYTES)
        read += create("--parallel", "1", place="s3://vault/resumed", code=code)
        blocks += uploaded()
    store.interfere = lambda call: None
    assert read < 2.5 * TABLE_BYTES and len(blocks) == len(set(blocks)), (read, blocks)
    bucket = restore("--bucket", "files", "s3://vault/resumed")
    assert [request(node, "GET", f"/{bucket}/{number}")[1] for number in range(20)] == files
    assert content(restore("--table", "large", "s3://vault/resumed")) == content("large")


with Cluster(sys.argv[1], 0) as cluster:
    identities = Identities(cluster.directory)
    store = Store(identities)
    variables = store.variables | identities.issue("test").variables()
    node = cluster.new_node()
    meter = Meter(node)
    node.start()
    node.wait_ready()
    cairn(node, "moves", "pause")  # a partition that has moved to another store is read in full
    keys_client(node).execute_command("TABLE", "CREATE", "large", "PARTITIONS", PARTITIONS)
    client = keys_client(node, "large")
    for number in range(KEYS):
        client.set(number, random.Random(number).randbytes(VALUE_BYTES))
    a_failed_backup_is_resumed()
    only_written_keys_are_read()
    a_restart_changes_nothing()
    an_expired_key_is_left_out()
    loads_and_range_deletions_are_noticed()
    what_can_not_be_trusted_is_read()
