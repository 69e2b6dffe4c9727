#!/usr/bin/python3
"""A third of the data is deleted. Its space comes back on all three nodes: at once on request, and else by itself."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import os
import sys
import threading
import time

CASES = ["on_request", "by_itself"]
if sys.argv[1] == "--cases":
    print("\n".join(CASES))
    sys.exit(0)

import pymongo  # noqa: E402
import redis  # noqa: E402
from cluster import PATIENT, WITHOUT_UNDO, Cluster, wait_until  # noqa: E402
from statements import connect, run  # noqa: E402

MIB = 1 << 20
ROW_BYTES = 1600
DATA_MIB = 24


def size_of(node):
    """None while a compaction runs, whose output lies beside its input."""
    was_busy = node.metric("cairn_engine_compactions_running")
    mib = node.disk_mib("*.sst")
    time.sleep(0.2)
    return None if was_busy or node.metric("cairn_engine_compactions_running") or node.disk_mib("*.sst") != mib else mib


def sizes():
    return [wait_until(lambda: size_of(node), "no compaction runs") for node in cluster.nodes]


def load(table, options="", row_bytes=ROW_BYTES):
    run(session, f"CREATE TABLE {table} (id int PRIMARY KEY, data bytea) {options}")
    rows = MIB // row_bytes
    for batch in range(DATA_MIB):
        session.cursor().execute(
            f"INSERT INTO {table} SELECT {batch * rows} + i, substr(noise, i * {row_bytes} + 1, {row_bytes}) "
            f"FROM (SELECT %s::bytea) n (noise), generate_series(0, {rows - 1}) i", (os.urandom(MIB),))
    run(session, f"VACUUM FULL {table}")


def digest(table):
    return run(session, f"SELECT count(*), sum(hashtext(md5(data))::bigint) FROM {table} WHERE id % 3 <> 0")


def has_a_third_back(before):
    return all(now < then - DATA_MIB * 0.28 for now, then in zip(sizes(), before))


def check_request(delete, request):
    before = sizes()
    delete()
    answer = request()
    print(before, sizes(), answer, flush=True)
    assert has_a_third_back(before)
    return answer


def tables():
    kinds = {"plain": (), "hashed": ("WITH (partitions = 3)",), "long_values": ("", 200000)}
    for table, options in kinds.items():
        load(table, *options)
    kept, before = [digest(table) for table in kinds], sizes()
    for table in kinds:
        run(session, f"DELETE FROM {table} WHERE id % 3 = 0")
    run(session, "VACUUM FULL")
    print(before, sizes(), flush=True)
    assert has_a_third_back([mib - DATA_MIB * 2 / 3 for mib in before])
    assert [digest(table) for table in kinds] == kept


def a_snapshot_keeps_its_rows():
    reader = connect(cluster.nodes[1].port)
    count = run(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(data) FROM plain")
    run(session, "DELETE FROM plain")
    vacuum = threading.Thread(target=run, args=(session, "VACUUM FULL plain"))
    vacuum.start()
    assert run(reader, "SELECT count(data) FROM plain") == count
    vacuum.join()
    assert any("cairn.holds" in notice for notice in session.notices), session.notices
    assert run(reader, "SELECT count(data) FROM plain") == count
    check_request(reader.close, lambda: run(session, "VACUUM FULL plain"))


def documents():
    database = pymongo.MongoClient(node.host, node.port, directConnection=True).shop
    rows = MIB // ROW_BYTES
    for batch in range(DATA_MIB):
        database.items.insert_many([{"_id": batch * rows + i, "data": os.urandom(ROW_BYTES)} for i in range(rows)])
    database.command("compact", "items")
    answer = check_request(lambda: database.items.delete_many({"_id": {"$mod": [3, 0]}}),
                           lambda: database.command("compact", "items"))
    assert answer["bytesFreed"] > DATA_MIB * MIB // 4


def keys():
    client = redis.Redis(node.host, node.port)
    count = DATA_MIB * MIB // ROW_BYTES
    pipeline = client.pipeline(transaction=False)
    for key in range(count):
        pipeline.set(key, os.urandom(ROW_BYTES))
    pipeline.execute()
    client.execute_command("TABLE", "COMPACT", "default")
    for key in range(0, count, 3):
        pipeline.delete(key)
    freed = check_request(pipeline.execute, lambda: client.execute_command("TABLE", "COMPACT", "default"))
    assert freed > DATA_MIB * MIB // 4


def on_request():
    tables()
    a_snapshot_keeps_its_rows()
    documents()
    keys()


def by_itself():
    """A node that was down meanwhile, and has restarted, finds the dead rows too."""
    load("plain")
    kept, before = digest("plain"), sizes()
    cluster.nodes[1].stop()
    run(session, "DELETE FROM plain WHERE id % 3 = 0")
    cluster.nodes[1].start()
    wait_until(lambda: has_a_third_back(before), "the space is back")
    assert digest("plain") == kept


with Cluster(sys.argv[1], 3, [*PATIENT, *WITHOUT_UNDO], aged=False) as cluster:
    node = cluster.nodes[2]
    session = connect(node.port)
    globals()[sys.argv[2]]()
