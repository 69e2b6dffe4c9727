"""Every MongoDB command and stage stays within its project, on three nodes with three shards each."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import re
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import pymongo
from bson import Binary, Int64
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from enumeration import OWN, Enumeration, drop_project, partition_count, source_between

UNAUTHORIZED, LOGIN_FAILED, NO_CURSOR, NO_COMMAND, NO_TRANSACTION = 13, 18, 43, 59, 251
FINDING = [{"resource": {"db": "app", "collection": ""}, "actions": ["find"]}]
# The same in all projects. Together they reach every shard.
SESSIONS = [{"id": Binary(uuid.UUID(int=number).bytes, 4)} for number in range(8)]
STAGES = [
    {"$match": {}}, {"$project": {"v": 1}}, {"$set": {"a": 1}}, {"$addFields": {"a": 1}}, {"$unset": "n"}, {"$skip": 1},
    {"$replaceRoot": {"newRoot": "$$ROOT"}}, {"$replaceWith": "$$ROOT"}, {"$limit": 9}, {"$unwind": "$v"},
    {"$sort": {"v": 1}}, {"$count": OWN}, {"$group": {"_id": "$v"}}, {"$sortByCount": "$v"}, {"$redact": "$$KEEP"},
    {"$bucket": {"groupBy": "$n", "boundaries": [0, 9], "output": {"v": {"$push": "$v"}}}}, {"$sample": {"size": 9}},
    {"$bucketAuto": {"groupBy": "$v", "buckets": 3}}, {"$setWindowFields": {"output": {"all": {"$push": "$v"}}}},
    {"$lookup": {"from": "items", "localField": "n", "foreignField": "n", "as": "found"}}, {"$unionWith": "view"},
    {"$graphLookup": {"from": "items", "startWith": 1, "connectFromField": "n", "connectToField": "n", "as": "found"}},
    {"$facet": {"all": [{"$unionWith": "items"}]}}, {"$geoNear": {"near": [0, 0], "distanceField": "far"}},
    {"$indexStats": {}}, {"$collStats": {"storageStats": {}}}]
READS = [
    {"find": "items"}, {"distinct": "items", "key": "v"}, {"explain": {"find": "items", "filter": {"n": 1}}},
    {"listIndexes": "items"}, {"listCollections": 1}, {"listDatabases": 1}, {"collStats": "items"},
    {"collstats": "items"}, {"rolesInfo": 1}]
PLAIN = """dbStats dbstats getCmdLineOpts startSession fsync connectionStatus whatsmyuri hello isMaster ismaster
           buildInfo buildinfo ping""".split()
CHANGES = [
    {"getLog": "startupWarnings"}, {"getParameter": "*"}, {"refreshSessions": SESSIONS}, {"endSessions": SESSIONS},
    {"killSessions": SESSIONS}, {"killAllSessions": []}, {"validate": "items"}, {"reIndex": "items"},
    {"compact": "items"},
    {"update": "items", "updates": [{"q": {}, "u": {"$inc": {"n": 1}}, "multi": True}]},
    {"findAndModify": "items", "update": {"$inc": {"n": 1}}}, {"findandmodify": "items", "remove": True},
    {"delete": "items", "deletes": [{"q": {}, "limit": 0}]}, {"create": "new"},
    {"collMod": "items", "validator": {"v": OWN}},
    {"createIndexes": "items", "indexes": [{"key": {"w": 1}, "name": "w"}]},
    {"dropIndexes": "items", "index": "w"}, {"deleteIndexes": "items", "index": "*"},
    {"createRole": "extra", "privileges": [], "roles": []}, {"updateRole": "team", "roles": ["extra"]},
    {"grantRolesToRole": "team", "roles": ["read"]}, {"revokeRolesFromRole": "team", "roles": ["extra"]},
    {"grantPrivilegesToRole": "extra", "privileges": FINDING},
    {"revokePrivilegesFromRole": "team", "privileges": FINDING},
    {"createUser": "new", "pwd": "secret", "roles": []}, {"updateUser": "clerk", "roles": ["read"]},
    {"grantRolesToUser": "clerk", "roles": ["extra"]}, {"revokeRolesFromUser": "clerk", "roles": ["read"]},
    {"usersInfo": {"forAllDBs": True}}]
OF_ADMIN = [
    {"bulkWrite": 1, "ops": [{"insert": 0, "document": {"v": OWN}}], "nsInfo": [{"ns": "app.items"}]},
    {"applyOps": [{"op": "i", "ns": "app.items", "o": {"_id": 77, "v": OWN}}]},
    {"_mergeAuthzCollections": 1, "tempUsersCollection": "admin.tempusers"},
    {"renameCollection": "app.items", "to": "app.renamed"}]
DROPS = [{"dropUser": "clerk"}, {"dropAllUsersFromDatabase": 1}, {"dropRole": "team"}, {"dropAllRolesFromDatabase": 1},
         {"drop": "view"}, {"dropDatabase": 1}]


def connect(node, user=None, password=None):
    return pymongo.MongoClient(node.address, username=user, password=password, retryReads=False)


def send(client, command, database="app"):
    """As it is, since the driver would put in a session of its own."""
    with client._socket_for_writes(None) as connection:
        return connection.command(database, dict(command), check=False)


def run(command, database="app", code=None, client=None):
    answer = test.note(next(iter(command)), send(client or test.own, command, database))
    assert answer.get("code") == code and "writeErrors" not in answer and not answer.get("nErrors"), (command, answer)
    return answer


def aggregate(stage, source="items", database="app"):
    return test.note(next(iter(stage)), run({"aggregate": source, "pipeline": [stage], "cursor": {}}, database))


def in_transaction(session, command):
    return command | {"lsid": session, "txnNumber": Int64(2), "autocommit": False}


def fill(client, marker):
    for number, session in enumerate(SESSIONS[:3]):  # no write may count as the retry of another project's
        document = {"_id": number, "n": number, "v": marker, "at": [0, 0]}
        assert send(client, {"insert": "items", "documents": [document], "lsid": session, "txnNumber": Int64(1)})["n"]
    client.app.items.create_indexes([pymongo.IndexModel("n", name=marker), pymongo.IndexModel([("at", "2d")])])
    client.app.command("create", "view", viewOn="items", pipeline=[{"$set": {"by": marker}}])
    client[marker].pending.insert_one({})
    for role in ("team", marker):
        client.app.command("createRole", role, privileges=FINDING, roles=[])
    if marker in test.projects:  # the default project stays without users
        client.app.command("createUser", "clerk", pwd=marker, roles=[marker])
        wait_until(lambda: client.app.command("usersInfo")["users"], "the user is known")


def look(client):
    app = client.app
    return (client.list_database_names(), list(app.list_collections()), list(app.view.find()),
            app.items.index_information(), app.command("usersInfo")["users"],
            app.command("rolesInfo", showPrivileges=True)["roles"])


def check_reads():
    for command in READS:
        assert OWN in repr(run(command)), command
    for name in PLAIN:
        run({name: 1})
    assert run({"count": "items"})["n"] == 3
    for stage in STAGES:
        assert OWN in repr(aggregate(stage)), stage
    aggregate({"$documents": [{}]}, 1)
    aggregate({"$out": {"db": "copies", "coll": "out"}})
    aggregate({"$merge": {"into": {"db": "copies", "coll": "merged"}}})
    assert "hostInfo concerns the whole cluster" in run({"hostInfo": 1}, code=UNAUTHORIZED)["errmsg"]
    run({"replSetGetStatus": 1}, code=NO_COMMAND)
    run({"replSetGetConfig": 1}, code=NO_COMMAND)


def wait_for_change(client, cursor, comment=""):
    return send(client, {"getMore": cursor["id"], "collection": "$cmd.aggregate", "comment": comment,
                         "maxTimeMS": PATIENCE_SECONDS * 1000}, "admin")


def watch(client):
    stage = {"$changeStream": {"allChangesForCluster": True}}
    return send(client, {"aggregate": 1, "pipeline": [stage], "cursor": {}}, "admin")["cursor"]


def start_work(client, marker):
    """Leaves a cursor, a running command and transactions open."""
    cursor = send(client, {"find": "items", "batchSize": 1})["cursor"]["id"]
    waiting = pool.submit(wait_for_change, client, watch(client), marker)
    running, = wait_until(lambda: client.admin.command("currentOp")["inprog"], "getMore runs")
    for session in SESSIONS:
        insert = {"insert": "pending", "documents": [{"v": marker}], "startTransaction": True}
        assert send(client, in_transaction(session, insert), marker)["n"] == 1
    return cursor, waiting, running["opid"]


def check_work_of(other, marker):
    counters = run({"serverStatus": 1})["opcounters"]
    cursor, waiting, operation = start_work(other, marker)
    status = run({"serverStatus": 1})
    assert status["opcounters"] == counters | {"command": counters["command"] + 1} and "mem" not in status, status
    assert status["connections"] == {"current": 1, "totalCreated": 1}, status
    assert status["metrics"]["cursor"]["open"]["total"] == 0
    run({"getMore": cursor, "collection": "items"}, code=NO_CURSOR)
    assert run({"killCursors": "items", "cursors": [cursor]})["cursorsNotFound"] == [cursor]
    assert run({"currentOp": 1}, "admin")["inprog"] == []
    aggregate({"$currentOp": {"allUsers": True}}, 1, "admin")
    assert aggregate({"$listLocalSessions": {}}, 1)["cursor"]["firstBatch"] == []
    for command in ({"killOp": 1, "op": operation}, {"killSessions": SESSIONS}, {"killAllSessions": []}):
        run(command, "admin")
    stream = watch(test.own)
    for session in SESSIONS:
        run(in_transaction(session, {"abortTransaction": 1}), "admin", NO_TRANSACTION)
        run(in_transaction(session, {"commitTransaction": 1}), "admin", NO_TRANSACTION)
        assert send(other, in_transaction(session, {"commitTransaction": 1}), "admin")["ok"]
    assert other[marker].pending.count_documents({"v": marker}) == len(SESSIONS)
    assert marker in repr(waiting.result()["cursor"]["nextBatch"])
    assert marker in repr(send(other, {"getMore": cursor, "collection": "items"}))
    run({"insert": "items", "documents": [{"v": OWN}]})
    assert OWN in repr(test.note("$changeStream", wait_for_change(test.own, stream)))
    run({"killCursors": "$cmd.aggregate", "cursors": [stream["id"]]}, "admin")


def check_logins():
    for each in cluster.nodes:
        with connect(each, "clerk~shop", OWN) as clerk:
            assert OWN in repr(run({"find": "items"}, client=clerk))
            run({"drop": "items"}, code=UNAUTHORIZED, client=clerk)
            run({"logout": 1}, client=clerk)
            run({"find": "items"}, code=UNAUTHORIZED, client=clerk)
    start = {"saslStart": 1, "mechanism": "SCRAM-SHA-256", "payload": b"n,,n=app~shop,r=nonce"}
    with connect(node) as client:
        for command, code in [(start, None), ({"saslContinue": 1, "payload": b"wrong"}, LOGIN_FAILED),
                              ({"authenticate": 1, "mechanism": "MONGODB-X509"}, LOGIN_FAILED), ({"logout": 1}, None)]:
            run(command, code=code, client=client)
            run({"find": "items"}, code=UNAUTHORIZED, client=client)


def check_drop():
    """Commands on other shards, transactions and change streams are under way."""
    _, waiting, _ = start_work(test.own, OWN)
    streams = [watch(test.own) for _ in range(5)]
    calls = [waiting] + [pool.submit(wait_for_change, test.own, stream) for stream in streams[1:]]
    wait_until(lambda: len(test.own.admin.command("currentOp")["inprog"]) == len(calls), "all calls wait")
    drop_project(cluster, "shop")
    for call in calls:
        assert isinstance(call.exception(), pymongo.errors.AutoReconnect) or not call.result()["ok"]
    test.check_others()


def names_in(path, table):
    return " ".join(re.findall(r'^    \{"([^"]+)"', source_between(path, table), re.MULTILINE)).split()


with ThreadPoolExecutor(8) as pool, Cluster(sys.argv[1], 3, ["--shards", "3", *PATIENT]) as cluster:
    node = cluster.nodes[2]
    partitions = partition_count(node)
    test = Enumeration(node, lambda login: connect(node, login and login.user, login and login.password))
    assert test.own.list_database_names() == test.own.app.list_collection_names() == []
    assert partition_count(node) == partitions
    test.fill(fill, look)
    test.own.aging.items.create_index("at", expireAfterSeconds=0)
    test.own.aging.items.insert_one({"at": datetime.datetime(2000, 1, 1)})
    check_reads()
    wait_until(lambda: test.own.aging.items.find_one() is None, "the document has expired")
    for marker, other in test.others.items():
        check_work_of(other, marker)
    check_logins()
    for commands, database in ((CHANGES, "app"), (OF_ADMIN, "admin"), (DROPS, "app")):
        for command in commands:
            run(command, database)
        test.check_others()
    test.finish(names_in("wire/mongo/mongo_command.c", "} kinds[]")
                + names_in("document/language/pipeline.c", "} stage_kinds[]")
                + source_between("wire/mongo/mongo_read.c", 'SERVER_SOURCES "', '"').split() + ["$changeStream"])
    check_drop()
