#!/usr/bin/python3
"""A cancelled reset keeps its branch. A branch may have many tables, or be of a time before an undone drop."""
# SPDX-License-Identifier: Apache-2.0
import sys

import pymongo
import redis
from cluster import Cluster, wait_until
from statements import connect, fails, run


def contents():
    keys = redis.Redis(port=node.port, db=15)
    return (run(connect(node.port, "shop_t"), "SELECT count(*) FROM orders")[0][0], sorted(keys.keys()),
            sorted(mongo.shop_t.list_collection_names()), mongo.shop_t.carts.count_documents({}))


def check_cancelled_reset():
    """The time limit grows until the reset succeeds, so it ends the reset in many of its steps."""
    run(connect(node.port, "shop"), "CREATE TABLE orders AS SELECT generate_series(1, 5000) AS id")
    parent.set("copied", 1)
    mongo.shop.carts.insert_one({})
    run(sql, "SELECT cairn.create_branch('t', 'shop', 'shop', tables => '{default}')")
    fresh = contents()
    run(connect(node.port, "shop_t"), "DELETE FROM orders WHERE id > 7")
    redis.Redis(port=node.port, db=15).set("own", 1)
    mongo.shop_t.carts.insert_one({})
    mongo.shop_t.own.insert_one({})
    limit_ms = 1
    while state := fails(connect(node.port, options=f"-cstatement_timeout={limit_ms}"),
                         "SELECT cairn.reset_branch('t')"):
        assert state == "57014", state
        assert contents() == (7, [b"copied", b"own"], ["carts", "own"], 2), limit_ms
        limit_ms += 1 + limit_ms // 2
    assert limit_ms > 1
    assert contents() == fresh == (5000, [b"copied"], ["carts"], 1)
    wait_until(lambda: "reset." not in str(node.status()), "no staged table is left")


def check_time_before_undone_drop():
    run(connect(node.port, "shop"), "SELECT cairn.set_retention('1 hour')")  # a new cluster's default begins later
    before = run(sql, "SELECT clock_timestamp()::text")[0][0]
    run(sql, "SELECT pg_sleep(0.01)")
    run(connect(node.port, "shop"), "DELETE FROM orders WHERE id > 1")
    run(sql, "DROP DATABASE shop")
    run(sql, "SELECT cairn.undo_database('shop')")
    run(sql, f"SELECT cairn.create_branch('past', 'shop', at => '{before}')")
    assert run(connect(node.port, "shop_past"), "SELECT count(*) FROM orders") == [(5000,)]
    run(sql, "CREATE DATABASE later")
    assert fails(sql, f"SELECT cairn.create_branch('early', 'later', at => '{before}')") == "42704"


def check_many_tables():
    names = [f"t{number}" for number in range(66)]
    for name in names:
        parent.execute_command("TABLE", "CREATE", name, "partitions", 1)
        run(sql, f"SELECT cairn.set_key('{name}', 'name', '{name}')")
    run(sql, f"SELECT cairn.create_branch('wide', tables => ARRAY{names})")
    client = redis.Redis(port=node.port, single_connection_client=True)
    for name in names:
        client.execute_command("TABLE", "USE", f"{name}_wide")
        assert client.get("name") == name.encode()


with Cluster(sys.argv[1], aged=False) as cluster:  # an aged cluster keeps too little history
    node = cluster.nodes[0]
    sql, mongo, parent = connect(node.port), pymongo.MongoClient(node.address), redis.Redis(port=node.port)
    run(sql, "CREATE DATABASE shop")
    check_cancelled_reset()
    check_time_before_undone_drop()
    check_many_tables()
