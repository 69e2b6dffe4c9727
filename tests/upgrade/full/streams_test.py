#!/usr/bin/python3
"""A slot and a resume token of the last release go on after an upgrade, from the middle of a transaction."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import itertools
import sys
from pathlib import Path

import pymongo

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("lib", "upgrade")]
from cluster import Cluster, wait_until  # noqa: E402
from pgoutput import follow, raw_messages  # noqa: E402
from released import RELEASE_COMMITS, released_binary  # noqa: E402
from statements import connect, fails, run  # noqa: E402

EMIT = "SELECT pg_logical_emit_message(true, '', '')"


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


def main(binary):
    with Cluster(str(released_binary(RELEASE_COMMITS[3])), 3) as cluster:
        first = cluster.nodes[0]
        run(connect(first.port), "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR ALL TABLES")
        run(connect(first.port), "SELECT pg_create_logical_replication_slot('old', 'pgoutput')")
        documents(first).insert_one({"_id": 0})
        with documents(first).watch() as stream:
            write(first, 0)
            token = next(stream)["_id"]
        *_, (inside, _), (end, _) = read_slot(first, 0, 1)
        for node in cluster.nodes:
            node.stop()
            node.binary = Path(binary).resolve()
            node.start()
            cluster.wait_healthy()
            if node is first:  # the others would not understand a journal
                assert fails(connect(first.port), EMIT) == "0A000"
                write(first, 10)
                assert inserted(read_slot(first, end, 1)) == [11, 12, 13]
        wait_until(lambda: fails(connect(first.port), EMIT) is None, "the cluster version has risen")
        write(first, 20)

        found = read_slot(first, inside, 3)
        assert inserted(found) == [1, 2, 3, 11, 12, 13, 23, 21, 22], found
        assert inside not in dict(found) and dict(found)[end][:1] == b"C"  # so a client skips nothing
        assert inserted(read_slot(first, end, 2)) == inserted(found)[3:]
        events = itertools.islice(documents(first).watch(resume_after=token), 11)
        seen = [f"{event['operationType'][0]}{event['documentKey']['_id']}" for event in events]
        assert seen == "i2 i3 r1 i11 i12 i13 r11 i23 i21 i22 r21".split(), seen


main(sys.argv[1])
