#!/usr/bin/python3
"""A backup reads and stores about what has changed, wherever that lies, and each backup restores exactly."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import random
import re
import sys

from backup_client import Archiver, Meter, cairn, keys_client, next_second, sql, time_text
from cluster import Cluster, wait_until

ROW_BYTES, CHANGES = 1600, 50
OVERHEAD = 60_000  # inventories, manifests, memos, and the small partitions that are read whole
TEXT = "(SELECT string_agg(md5(random()::text || n || i), '') FROM generate_series(1, 50) i)"
copies = (f"copy{number}" for number in itertools.count())


def stored():
    return {path: path.stat().st_size for path in (place / "blocks").iterdir()}


def create(*options):
    """Returns the bytes that it has read, and those that it has stored."""
    before = stored() if place.exists() else {}
    read = meter.bytes_of("backup", "create", "--to", place, *options)
    return read, sum(size for path, size in stored().items() if path not in before)


def check_cost(what, changed_bytes):
    read, added = create()
    print(f"{what}: {read} bytes read and {added} stored, for {changed_bytes}")
    assert max(read, added) < 1.5 * changed_bytes + OVERHEAD, what


def restore(option, name, *options):
    copy = next(copies)
    cairn(node, "backup", "restore", "--from", place, option, name, "--as", copy, *options)
    return copy


def shop(*statements):
    return sql(node, *statements, database="shop")


def rows(database):
    return [sql(node, query, database=database) for query in (
        "SELECT count(*), md5(string_agg(id || ' ' || n || body, '' ORDER BY id)) FROM items",
        "SELECT id FROM items WHERE n = 1 ORDER BY id",
        "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")]


def add_items(first, last):
    shop(f"INSERT INTO items SELECT n, 0, {TEXT} FROM generate_series({first}, {last}) n")


def scattered_rows_cost_the_same_at_two_sizes():
    sql(node, "CREATE DATABASE shop")
    shop("CREATE TABLE items (id int PRIMARY KEY, n int, body text)", "CREATE INDEX ON items (n)")
    for first, last in ((1, 2000), (2001, 8000)):
        add_items(first, last)
        create()  # which waits for a large commit's last pieces; those that are written during a backup are listed
        create("--full")
        shop(f"UPDATE items SET n = n + 1 WHERE id % {last // CHANGES} = 0")
        check_cost(f"updates of {last} rows", CHANGES * ROW_BYTES)
    shop("DELETE FROM items WHERE id % 101 = 0")
    check_cost("scattered deletions", 0)
    shop("DELETE FROM items WHERE id BETWEEN 3000 AND 5500")
    check_cost("the deletion of a range", 2500 * 60)
    add_items(3100, 3100 + CHANGES)
    shop("CREATE TABLE later (id int PRIMARY KEY)")
    check_cost("insertions", CHANGES * ROW_BYTES)
    assert rows(restore("--database", "shop")) == rows("shop")
    cairn(node, "backup", "restore", "--from", place, "--database", "shop", "--table", "later", "--as", "later_then")


def loads_and_range_deletions_are_listed_as_spans():
    def check(what, changed_bytes):
        check_cost(what, changed_bytes)
        query = "SELECT count(*), sum(id), (SELECT sum(id) FROM more) FROM loaded"
        assert sql(node, query, database=restore("--database", "shop")) == shop(query), what
        create()

    shop("SET cairn.bulk_threshold = 0", "CREATE TABLE loaded (id int PRIMARY KEY, body text)",
         "INSERT INTO loaded SELECT n, md5(n::text) FROM generate_series(1, 200000) n")
    create("--full")
    shop("SET cairn.bulk_threshold = 0", "CREATE TABLE more AS SELECT * FROM loaded WHERE id <= 30000")
    check("a load", 30000 * 80)
    shop("DELETE FROM loaded WHERE id BETWEEN 100 AND 80000", "INSERT INTO loaded VALUES (70000), (70001)")
    check("a large deletion", 80000 * 15)  # its first pieces are listed key by key


def values(table):
    client = keys_client(node, table)
    return {key: client.dump(key) for key in client.scan_iter(count=1000)}


def keys_of_every_type():
    keys_client(node).execute_command("TABLE", "CREATE", "keys", "PARTITIONS", 2)
    client = keys_client(node, "keys")
    client.mset({number: random.randbytes(ROW_BYTES) for number in range(2000)})
    client.rpush("list", *range(100))
    client.zadd("sorted", {"a": 1})
    client.set("long", random.randbytes(200_000))
    create()
    for _ in range(2000):
        client.incr("hot")
    client.lpop("list")
    client.rename("sorted", "renamed")
    client.delete("long", 7)
    client.set(8, "expires", ex=3600)
    check_cost("keys", 0)
    client.append("long", random.randbytes(200_000))
    node.kill()
    node.start()
    node.wait_ready()
    check_cost("a long string, and a restart", 200_000)
    assert values(restore("--table", "keys")) == values("keys")


def primary_replication_has_layers_too():
    keys_client(node).execute_command("TABLE", "CREATE", "quick", "PARTITIONS", 1, "REPLICATION", "primary:async")
    client = keys_client(node, "quick")
    client.mset({number: random.randbytes(ROW_BYTES) for number in range(2000)})
    create()
    client.mset({number: random.randbytes(ROW_BYTES) for number in random.sample(range(2000), CHANGES)})
    client.delete(*range(10))
    check_cost("an asynchronous table", CHANGES * ROW_BYTES)
    copy = keys_client(node, restore("--table", "quick"))
    assert [copy.get(number) for number in range(2000)] == [client.get(number) for number in range(2000)]


def multi_master_tables_have_layers_too():
    for table, options in (("merged", ("PARTITIONS", 2)), ("agreed", ("PARTITIONS", 1, "CONFLICTS", "paxos"))):
        keys_client(node).execute_command("TABLE", "CREATE", table, "REPLICAS", 1, "REPLICATION", "multi", *options)
        client = keys_client(node, table)
        with client.pipeline(transaction=False) as pipeline:
            for number in range(2000):
                pipeline.set(number, random.randbytes(ROW_BYTES))
            pipeline.execute()
        create()
        check_cost(f"the unchanged table {table}", 0)
        for number in random.sample(range(2100), CHANGES):
            client.set(number, random.randbytes(ROW_BYTES))
        client.delete(7)
        read, added = create()  # a replica's keys are read with their next neighbours
        assert added < 1.5 * CHANGES * ROW_BYTES + OVERHEAD and read < 8 * CHANGES * ROW_BYTES, (table, read, added)
        copy = keys_client(node, restore("--table", table))
        assert [copy.get(number) for number in range(2100)] == [client.get(number) for number in range(2100)]
        create()


def partitions(table):
    status = node.status()
    table_id, = (each["id"] for each in status["tables"] if each["name"] == table)
    return [each["id"] for each in status["partitions"] if each["table"] == table_id]


def splits_moves_and_merges_cost_nothing():
    client = keys_client(node, "keys")
    create()
    # Both merges first move a replica to the other store. It has been split, so that takes a snapshot.
    for verb, which, count in (("split", 1, 3), ("merge", 0, 2), ("merge", 0, 1)):
        client.mset({number: verb for number in random.sample(range(2000), CHANGES)})
        cairn(node, "partition", verb, partitions("keys")[which])
        wait_until(lambda: len(partitions("keys")) == count, f"the {verb} is done")
        client.delete(*random.sample(range(2000), 10))
        check_cost(f"a {verb}", 0)
    assert values(restore("--table", "keys")) == values("keys")


def layers_stay_few_and_old_ones_go():
    client = keys_client(node, "keys")
    sizes = []
    for turn in range(36):
        client.mset({random.randrange(2000): turn for _ in range(6)})
        client.delete(random.randrange(2000))
        create("--keep", "2")
        sizes.append(max(path.stat().st_size for path in (place / "manifests").iterdir()))
    assert max(sizes[18:]) < max(sizes[:18]) + 500, sizes
    assert "is whole" in cairn(node, "backup", "verify", "--from", place)
    assert values(restore("--table", "keys")) == values("keys")


def a_damaged_layer_is_found_and_replaced():
    create()
    before = stored()
    keys_client(node, "keys").delete(*range(20, 30))
    create()
    for path in stored().keys() - before.keys():
        path.write_bytes(b"damaged")
    assert "fails its checksum" in cairn(node, "backup", "verify", "--from", place, code=1)
    create("--keep", "1")
    assert "is whole" in cairn(node, "backup", "verify", "--from", place)
    assert values(restore("--table", "keys")) == values("keys")


def the_archive_goes_on_from_layers():
    with Archiver(node, place) as archiver:
        archiver.wait_for(next_second())
        shop("UPDATE items SET n = 1 WHERE id % 50 = 0", "DELETE FROM items WHERE id % 77 = 0")
        create()
        shop("UPDATE items SET n = 2 WHERE id % 400 = 0", "DELETE FROM items WHERE id % 450 = 0")
        add_items(77, 77)
        second = next_second()
        archiver.wait_for(second)
    assert rows(restore("--database", "shop", "--at", time_text(second))) == rows("shop")


def the_count_of_keys_is_right():
    def count(*options):
        return re.search(r"([\d,]+) keys", cairn(node, "backup", "create", "--to", place, *options))[1]

    keys_client(node).execute_command("TABLE", "CREATE", "counted", "PARTITIONS", 1)
    client = keys_client(node, "counted")
    client.mset({number: random.randbytes(ROW_BYTES) for number in range(500)})
    create()
    client.mset({number: "new" for number in range(480, 530)})
    client.delete(*range(5))
    assert count() == count("--full")


# An aged node would split its tables at 2,000 keys, into parts that are too small for layers.
with Cluster(sys.argv[1], 0, aged=False) as cluster:
    place = cluster.directory / "place"
    node = cluster.new_node()
    meter = Meter(node)
    node.start()
    node.wait_ready()
    the_count_of_keys_is_right()
    keys_of_every_type()
    splits_moves_and_merges_cost_nothing()
    layers_stay_few_and_old_ones_go()
    a_damaged_layer_is_found_and_replaced()
    scattered_rows_cost_the_same_at_two_sizes()
    the_archive_goes_on_from_layers()
    loads_and_range_deletions_are_listed_as_spans()
    primary_replication_has_layers_too()
    multi_master_tables_have_layers_too()
