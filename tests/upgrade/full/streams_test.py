#!/usr/bin/python3
"""A slot and a resume token of 0.2.0 go on after an upgrade, from the middle of a transaction."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import itertools
import sys
from pathlib import Path

import pymongo

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("lib", "upgrade")]
from cluster import wait_until  # noqa: E402
from old_directory import opened, record_if_asked  # noqa: E402
from pgoutput import follow, raw_messages  # noqa: E402
from statements import connect, run  # noqa: E402


def documents(node):
    return pymongo.MongoClient("127.0.0.1", node.port, directConnection=True).shop.things


def write(node, base):
    keys = [base + 3, base + 1, base + 2]
    run(connect(node.port), f"INSERT INTO t SELECT unnest(ARRAY{keys})")
    things = documents(node)
    with things.database.client.start_session() as session, session.start_transaction():
        things.insert_many([{"_id": key} for key in keys], session=session)
    things.replace_one({"_id": base + 1}, {"n": 1})


def read_slot(node, lsn, commits):
    cursor = follow(node.port, "old", "p", lsn=lsn)
    found = list(raw_messages(cursor, commits))
    cursor.connection.close()
    return found


def inserted(found):
    return [int(payload[13:]) for _, payload in found if payload[:1] == b"I"]


def fill(node):
    run(connect(node.port), "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR ALL TABLES")
    run(connect(node.port), "SELECT pg_create_logical_replication_slot('old', 'pgoutput')")
    documents(node).insert_one({"_id": 0})
    with documents(node).watch() as stream:
        write(node, 0)
        token = next(stream)["_id"]
    *_, (inside, _), (end, _) = read_slot(node, 0, 1)
    write(node, 10)
    return token, inside, end


def main():
    """That release kept no journal, so its changes come in the order of their keys."""
    record_if_asked("streams", fill)
    with opened("streams") as (node, (token, inside, end)):
        wait_until(lambda: node.status().get("cluster_version", 0) >= 6, "the cluster version has risen")
        node.wait_ready()
        write(node, 20)

        found = read_slot(node, inside, 3)
        assert inserted(found) == [1, 2, 3, 11, 12, 13, 23, 21, 22], found
        assert inside not in dict(found) and dict(found)[end][:1] == b"C"  # so a client skips nothing
        assert inserted(read_slot(node, end, 2)) == inserted(found)[3:]
        events = itertools.islice(documents(node).watch(resume_after=token), 11)
        seen = [f"{event['operationType'][0]}{event['documentKey']['_id']}" for event in events]
        assert seen == "i2 i3 r1 i11 i12 i13 r11 i23 i21 i22 r21".split(), seen


main()
