"""Collations, special indexes, validators, views, capped collections and the larger stages, on three nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: aged
import socket
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

from bson import Int64, Timestamp, decode, encode
from shared_cluster import shared_cluster
from features import CHECKS
from language import fails, ids, same
from mongod import connect
from pymongo import CursorType
from pymongo.errors import OperationFailure


def check_concurrent_tail(clients):
    """A reader that follows a capped collection sees each document once, whichever writer commits first."""
    def write(number):
        for i in range(15):
            clients[number].tail.log.insert_one({"_id": f"{number}.{i}"})

    log = clients[0].tail.create_collection("log", capped=True, size=1 << 20)
    tail, seen = log.find(cursor_type=CursorType.TAILABLE_AWAIT).max_await_time_ms(10), []
    with ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write, number) for number in range(3)]
        while not all(writer.done() for writer in writers):
            seen += ids(tail)
    same(seen + ids(tail), ids(log.find()))
    same(log.count_documents({}), 45)


def check_changed_options(clients):
    """Each node has cached the descriptor when another one changes it."""
    mine, theirs = clients[0].changed, clients[1].changed
    mine.c.insert_one({"_id": "a", "t": "word"})
    mine.c.find_one({"_id": "a"})
    theirs.command("collMod", "c", validator={"t": {"$exists": True}})
    fails(121, mine.c.insert_one, {})
    theirs.command("collMod", "c", validator={})
    mine.c.insert_one({})
    theirs.c.create_index([("t", "text")])
    same(ids(mine.c.find({"$text": {"$search": "word"}})), ["a"])
    theirs.c.drop()
    theirs.command("create", "c", viewOn="other", pipeline=[])
    theirs.other.insert_one({"_id": 1})
    same(ids(mine.c.find()), [1])
    theirs.c.drop()
    mine.c.insert_one({})


def check_score_of_another_id(db):
    """No document gets the score of the one whose _id it has taken."""
    db.c.create_index([("t", "text")])
    db.c.insert_many([{"_id": 1, "t": "tea", "other": 2}, {"_id": 2, "t": "tea tea pot", "other": 1}])
    match, score = {"$match": {"$text": {"$search": "tea"}}}, {"$set": {"score": {"$meta": "textScore"}}}
    for stage in ({"$set": {"_id": "$other"}}, {"$group": {"_id": "$other"}}, {"$replaceWith": {"_id": "$other"}}):
        fails(238, db.c.aggregate, [match, stage, score])
        fails(238, db.c.aggregate, [match, {"$facet": {"all": [stage, score]}}])
        same(len(list(db.c.aggregate([match, score, stage, {"$sort": {"textScore": 1}}]))), 2)


def check_snapshot_reads(connections):
    def read(db, command, concern, **options):
        return db.command(command, "c", readConcern={"level": "snapshot", **concern}, **options)

    mine, theirs = connections[0].snapshots, connections[1].snapshots
    mine.c.insert_many([{"_id": i} for i in range(3)])
    with connections[0].start_session() as session:
        first = read(mine, "find", {}, batchSize=1, session=session)["cursor"]
        theirs.c.delete_one({"_id": 2})
        same(ids(mine.command("getMore", first["id"], collection="c", session=session)["cursor"]["nextBatch"]), [1, 2])
    try:
        same(read(theirs, "distinct", {"atClusterTime": first["atClusterTime"]}, key="_id")["values"], [0, 1, 2])
    except OperationFailure as error:  # this cluster keeps five seconds of history
        same(error.code, 239)
    same(read(theirs, "distinct", {}, key="_id")["values"], [0, 1])
    fails(239, read, mine, "find", {"atClusterTime": Timestamp(1000, 0)})
    fails(72, read, mine, "find", {"atClusterTime": Timestamp(2**32 - 1, 0)})
    fails(72, read, mine, "insert", {}, documents=[{}])


def check_statements_at_once(connection):
    """As Parse Server sends them."""
    def run(name, value=1, **fields):
        with connection.start_session() as own:
            own._server_session.session_id = session.session_id
            return (connection.admin if value == 1 else db).command(name, value, txnNumber=Int64(1), autocommit=False,
                                                                    session=own, **fields)

    db = connection.at_once
    with connection.start_session() as session, ThreadPoolExecutor(8) as pool:
        run("insert", "c", documents=[{}], startTransaction=True)
        list(pool.map(lambda _: run("insert", "c", documents=[{}] * 50), range(16)))
        run("commitTransaction")
    same(db.c.count_documents({}), 801)


def check_sessions(connection):
    db = connection.sessions
    with connection.start_session() as session:
        with session.start_transaction():
            db.c.create_index("a", unique=True, session=session)
            db.c.insert_one({"a": 1}, session=session)
        assert session.cluster_time["clusterTime"] >= session.operation_time
        assert session.session_id["id"][:] in [s["_id"]["id"].bytes for s in db.aggregate([{"$listLocalSessions": {}}])]
        fails(11000, db.c.insert_one, {"a": 1})
        with session.start_transaction():
            fails(263, db.c.create_index, "b", session=session)
            session.abort_transaction()


def check_messages(db, port):
    """bulkWrite comes with two sequences, and an exhaust cursor gives all its batches for one request."""
    def send(body, flags=0, **sequences):
        message = struct.pack("<IB", flags, 0) + encode(body)
        for name, documents in sequences.items():
            section = name.encode() + b"\0" + b"".join(map(encode, documents))
            message += struct.pack("<BI", 1, len(section) + 4) + section
        link.sendall(struct.pack("<4I", len(message) + 16, 1, 0, 2013) + message)

    def receive():
        size, _, _, _, flags = struct.unpack("<5I", replies.read(20))
        return flags, decode(replies.read(size - 20)[1:])

    with socket.create_connection(("127.0.0.1", port)) as link, link.makefile("rb") as replies:
        send({"ping": 1, "$db": db})  # a connection's first message must be short
        receive()
        send({"bulkWrite": 1, "$db": "admin"}, nsInfo=[{"ns": f"{db}.c"}],
             ops=[{"insert": 0, "document": {"_id": i}} for i in range(150)])
        same(len(receive()[1]["cursor"]["firstBatch"]), 150)
        send({"find": "c", "batchSize": 1, "$db": db})
        send({"getMore": receive()[1]["cursor"]["id"], "collection": "c", "batchSize": 60, "$db": db}, flags=1 << 16)
        same([(flags, len(reply["cursor"]["nextBatch"])) for flags, reply in (receive(), receive(), receive())],
             [(2, 60), (2, 60), (0, 29)])
        send({"count": "c", "$db": db})
        same(receive()[1]["n"], 150)


with shared_cluster(sys.argv[1]) as cluster:
    connections = [connect(node.port) for node in cluster.nodes]
    for turn, check in enumerate(CHECKS):
        db = connections[turn % 3][check.__name__]
        check(db)
        for name in db.list_collection_names(filter={"type": "collection"}):
            assert db.validate_collection(name)["valid"], name
    check_messages("messages", cluster.port)
    check_concurrent_tail(connections)
    check_changed_options(connections)
    check_snapshot_reads(connections)
    check_sessions(connections[2])
    check_statements_at_once(connect(cluster.port))
    check_score_of_another_id(connections[0].scores)
