"""Checks of what spans nodes: repeated writes and commits, cached definitions, expiry, read preferences and SQL."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import subprocess
import uuid
from typing import Any

from bson import Binary, Decimal128, Int64, ObjectId
from cluster import Node, wait_until
from language import fails, ids, same
from pymongo import ReadPreference
from pymongo.read_preferences import Secondary


def sql(node: Node, statement: str) -> str:
    done = subprocess.run(["psql", "-XAt", "-h", node.host, "-p", str(node.port), "-c", statement, "cairn"],
                          text=True, capture_output=True)
    return (done.stdout + done.stderr).strip()


def one_session_for_all(clients: list[Any]) -> list[Any]:
    """As if one driver had changed from node to node."""
    sessions = [client.start_session() for client in clients]
    shared = {"id": Binary(uuid.uuid4().bytes, 4)}
    for session in sessions:
        assert session.session_id != shared  # pymongo 4 makes a session's state when this is first read
        session._server_session.session_id = shared
        session._server_session.mark_dirty()
    return sessions


def check_repeated_writes(clients: list[Any]) -> None:
    def everywhere(number: int, name: str, **fields: object) -> Any:
        replies = [client.once.command(name, "c", txnNumber=Int64(number), session=session, **fields)
                   for client, session in zip(clients, sessions)]
        for reply in replies:
            del reply["operationTime"], reply["$clusterTime"]
            same(reply, replies[0])
        return replies[0]

    sessions = one_session_for_all(clients)
    reply = everywhere(1, "insert", documents=[{"_id": 1, "n": 0}, {"_id": 1}, {"made": "once"}], ordered=False)
    same((reply["n"], reply["writeErrors"][0]["code"]), (2, 11000))
    increment = {"q": {"_id": 1}, "u": {"$inc": {"n": 1}}}
    reply = everywhere(2, "update", updates=[increment, increment, {"q": {"n": 7}, "u": {"n": 8}, "upsert": True}])
    same((reply["n"], reply["nModified"]), (3, 2))
    same(everywhere(3, "findAndModify", query={"_id": 1}, update={"$inc": {"n": 1}})["value"]["n"], 2)
    same(everywhere(4, "delete", deletes=[{"q": {"_id": {"$ne": 1}}, "limit": 1}])["n"], 1)
    fails(225, everywhere, 3, "findAndModify", query={"_id": 1}, update={"$inc": {"n": 1}})
    same((clients[0].once.c.find_one(1)["n"], clients[0].once.c.count_documents({})), (3, 2))


def check_commits_elsewhere(clients: list[Any]) -> None:
    def send(at: int, number: int, name: str, value: object = 1, **fields: object) -> None:
        clients[at].moved.command(name, value, txnNumber=Int64(number), autocommit=False, session=sessions[at],
                                  **fields)

    sessions = one_session_for_all(clients)
    clients[0].moved.c.delete_many({})
    send(0, 1, "insert", "c", documents=[{"_id": 1}], startTransaction=True)
    send(0, 1, "commitTransaction")
    send(1, 1, "commitTransaction")
    send(0, 2, "insert", "c", documents=[{"_id": 2}], startTransaction=True)
    assert fails(251, send, 1, 2, "commitTransaction").has_error_label("TransientTransactionError")
    fails(251, send, 0, 2, "commitTransaction")
    same(ids(clients[2].moved.c.find()), [1])


def check_changed_definitions(clients: list[Any]) -> None:
    """The first node has the collection's definition cached, again and again, while the second changes it."""
    def cached() -> Any:
        for _ in range(6):  # its connections lie on different shards
            mine.find_one(0)
        return mine

    mine, theirs = clients[0].changed.c, clients[1].changed.c
    mine.insert_one({"_id": 1, "a": 1})
    cached()
    theirs.create_index([("a", 1), ("b", 1)], unique=True)
    fails(11000, mine.insert_one, {"_id": 2, "a": 1})
    cached()
    theirs.drop_indexes()
    mine.insert_one({"_id": 2, "a": [1, 2], "b": [1, 2]})
    theirs.create_index("a")
    cached()
    theirs.drop_indexes()
    same(ids(mine.find({"a": 1})), [1, 2])
    cached()
    theirs.rename("renamed")
    same(mine.find_one(1), None)
    mine.insert_one({"_id": 3})
    same((ids(theirs.find()), ids(theirs.database.renamed.find())), ([3], [1, 2]))


def start_expiry(db: Any) -> None:
    now, day = datetime.datetime.utcnow(), datetime.timedelta(days=1)
    db.c.create_index("at", expireAfterSeconds=10**6, partialFilterExpression={"guest": True})
    fails(85, db.c.create_index, "at", expireAfterSeconds=1, partialFilterExpression={"guest": True})
    fails(67, db.c.create_index, [("a", 1), ("b", 1)], expireAfterSeconds=1)
    kept: list[Any] = [{"at": now, "guest": True}, {"at": now - day}, {"at": 0, "guest": True}, {"guest": True}]
    db.c.insert_many([{"_id": i, **fields} for i, fields in enumerate(kept)])
    db.c.insert_many([{"at": now - day, "guest": True} for _ in range(1200)])
    db.c.insert_one({"at": [now, now - day], "guest": True})
    db.command("collMod", "c", index={"name": "at_1", "expireAfterSeconds": 3600})


def check_expiry(db: Any) -> None:
    wait_until(lambda: db.c.count_documents({}) <= 4, "the documents have expired")
    same(ids(db.c.find()), [0, 1, 2, 3])


def check_read_preferences(clients: list[Any]) -> None:
    clients[0].near.c.create_index("n")
    with clients[0].start_session() as writer, clients[1].start_session() as reader:
        for number in range(10):
            clients[0].near.c.replace_one({"_id": 1}, {"n": number}, upsert=True, session=writer)
            reader.advance_operation_time(writer.operation_time)
            for preference in (ReadPreference.NEAREST, Secondary(max_staleness=90)):
                nearby = clients[1].near.c.with_options(read_preference=preference)
                same(nearby.find_one({"n": number}, session=reader), {"_id": 1, "n": number})


def check_sql(client: Any, node: Node) -> None:
    client.shop.kinds.insert_one({
        "_id": ObjectId("ab" * 12), "at": datetime.datetime(2020, 1, 2, 3, 4, 5, 6000), "price": Decimal128("1.50"),
        "tags": ["a\0", None, True, 2**40, 0.1, float("inf")], "data": b"\1\2", "key": Binary(bytes(range(16)), 4)})
    same(sql(node, "SELECT id, document - '_id' FROM cairn.documents('shop', 'kinds')"),
         "ab" * 12 + '|{"at": "2020-01-02T03:04:05.006Z", "key": "00010203-0405-0607-0809-0a0b0c0d0e0f", '
         '"data": "\\\\x0102", "tags": ["a\ufffd", null, true, 1099511627776, 0.1, "Infinity"], "price": 1.50}')
    same(sql(node, """SELECT count(*) FROM cairn.documents('shop', 'kinds',
                      '{"at": {"$gt": {"$date": "2020-01-02"}}, "_id": {"$oid": "%s"}}')""" % ("ab" * 12)), "1")
    client.shop.pages.insert_many([{"_id": i, "text": "x" * 30000} for i in range(100)])
    same(sql(node, "SELECT count(*), sum(id::int) FROM cairn.documents('shop', 'pages')"), "100|4950")
    client.shop.many.insert_many([{"_id": i, "text": "x" * (i // 100)} for i in range(12000)])
    for name, error in ("kinds", 0), ("pages", 0.01), ("many", 0.3):
        stats = client.shop.command("collStats", name)
        estimates = sql(node, f"SELECT * FROM cairn.collection_size('shop', '{name}')").split("|")
        for estimate, field in zip(estimates, ("count", "size", "totalIndexSize"), strict=True):
            assert abs(int(estimate) - stats[field]) <= error * stats[field], (name, estimates, stats)
    client.shop.pages.update_many({}, [{"$set": {"k": {"$multiply": ["$_id", -1]}}}])
    client.shop.pages.create_index("k")
    same(sql(node, """SELECT sum(id::int) FROM cairn.documents('shop', 'pages', '{"k": {"$lt": -1}}')"""), "4949")
    same(sql(node, """SELECT string_agg(id, ',') FROM generate_series(98, 101) n,
                      cairn.documents('shop', 'pages', jsonb_build_object('_id', n))"""), "98,99")
    assert 'collection "shop.absent" does not exist' in sql(node, "SELECT * FROM cairn.documents('shop', 'absent')")
    assert "$nearby" in sql(node, """SELECT * FROM cairn.documents('shop', 'pages', '{"a": {"$nearby": 1}}')""")
