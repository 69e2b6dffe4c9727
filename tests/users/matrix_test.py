#!/usr/bin/python3
"""Every route, command and operation of every protocol, tried by a user of every kind of grant.

The routes and commands come from the server or its source, so one that has no entry here fails the test.
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import re
import uuid
from pathlib import Path

from cluster import Cluster
from pymongo import errors
from secure_cluster import CAIRN, Client, password_of

# reader, writer and owner have their level on the objects that the probes use; stranger is admin of other objects.
ADMIN = {"root"}
CLUSTER_WRITE = ADMIN | {"writes_all"}
CLUSTER_READ = CLUSTER_WRITE | {"reads_all"}
MONITOR = CLUSTER_READ | {"watcher"}
OWN = ADMIN | {"owner"}
WRITE = OWN | CLUSTER_WRITE | {"writer"}
READ = WRITE | CLUSTER_READ | {"reader"}
LOGIN = READ | MONITOR | {"stranger"}
ANYBODY = LOGIN | {None}

ROUTES = {
    "GET /health": ANYBODY,
    **dict.fromkeys(["GET /api/tables", "GET /api/users/self", "GET /api/project"], LOGIN),
    **dict.fromkeys(["GET /metrics", "GET /status.json", "GET /hot.json", "GET /moves.json", "GET /api/rebalance",
                     "GET /api/settings", "GET /api/tenants", "GET /api/checkpoints", "GET /api/locks",
                     "GET /api/sizes", "GET /api/sizes/metrics", "GET /api/project/hot",
                     "GET /api/alerts", "GET /api/alerts/history", "GET /api/debug"], MONITOR),
    "GET /api/cluster-settings": MONITOR,
    **dict.fromkeys(["DELETE /api/settings", "POST /api/cluster-settings", "DELETE /api/cluster-settings",
                     "POST /api/upgrade/hold", "POST /api/upgrade/finish"], ADMIN),
    **dict.fromkeys(["GET /api/key", "GET /api/tables/default/changes"], READ),
    **dict.fromkeys(["POST /api/tables", "PATCH /api/tables", "DELETE /api/tables", "POST /api/repartition",
                     "DELETE /api/repartition", "POST /api/tenants", "DELETE /api/tenants", "POST /api/salted",
                     "DELETE /api/salted"], OWN),
    **dict.fromkeys([f"POST /api/{name}" for name in """
        init nodes/decommission nodes/drain nodes/undrain moves/pause moves/resume moves/cancel moves/rate
        moves/min-rate recover/meta
        recover settings partitions/split partitions/unsplit partitions/merge partitions/unmerge checkpoints
        users/create users/drop users/grant users/revoke users/password users/key users/drop-key users/share
        users/drop-share
        projects/create projects/credentials projects/drop projects/undo projects/share projects/drop-share
        projects/branch projects/draft-mask projects/enter projects/leave
        alerts/silence alerts/settings""".split()], ADMIN),
    **dict.fromkeys(["GET /api/users", "GET /api/users/cluster-key", "GET /api/projects"], ADMIN),
    **dict.fromkeys(["GET /api/projects/branches", "POST /api/projects/reset", "POST /api/projects/drop-branch",
                     "POST /api/projects/diff"], LOGIN),  # these find only the branches that the user administers
}
BODIES = {  # well-formed, and without effect
    "POST /api/projects/branch": {"name": "absent", "project": "absent"},
    "POST /api/projects/draft-mask": {"project": "absent"},
    "POST /api/tables": {"name": "default"}, "PATCH /api/tables": {"name": "absent", "retention": "1h"},
    "POST /api/repartition": {"name": "absent", "partitions": 2},
    "POST /api/tenants": {"name": "absent", "tenants": ["x"]},
    "DELETE /api/tenants": {"name": "absent", "tenants": ["x"]},
    "POST /api/salted": {"name": "absent", "key": "x", "parts": 2, "as": "counter"},
    "DELETE /api/salted": {"name": "absent", "key": "x"}, "POST /api/users/key": {"name": "absent"},
    "POST /api/users/share": {"name": "absent"}, "POST /api/users/drop-share": {"name": "absent"},
    "POST /api/users/password": {"name": "absent", "password": "x"},
    "POST /api/users/drop-key": {"name": "absent", "key": "x"},
}

# A command that is flagged readonly or write, and not named here, needs that on its table.
COMMANDS = {name: users for users, names in [
    (ANYBODY, "auth quit reset"),
    (LOGIN, """ping echo hello select time role info wait multi exec discard unwatch readonly readwrite asking at
        consistency session receipt acl|whoami command command|count command|info command|docs command|list
        command|getkeys command|getkeysandflags client|id client|info client|setname client|getname client|setinfo
        client|reply client|no-evict client|no-touch client|capa client|tracking client|trackinginfo client|getredir
        client|caching cluster|slots cluster|shards cluster|nodes cluster|info cluster|keyslot cluster|myid
        sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid sentinel|replicas
        sentinel|sentinels sentinel|slaves sentinel|ckquorum module|list
        cluster|replicas cluster|links table|use table|list table|show unsubscribe punsubscribe sunsubscribe"""),
    (READ, """watch cluster|countkeysinslot cluster|getkeysinslot table|tenants subscribe psubscribe ssubscribe
        pubsub|channels pubsub|shardchannels pubsub|numpat pubsub|numsub pubsub|shardnumsub script|load
        script|exists"""),
    (WRITE, "publish spublish"),
    (OWN, """table|create table|alter table|drop table|repartition table|cancel-repartition table|assign
        table|unassign table|salt table|unsalt table|compact"""),
    (MONITOR, "client|list config|get slowlog|len"),
    (CLUSTER_READ, "slowlog|get replconf sync function|list function|dump function|stats"),
    (CLUSTER_WRITE, "flushall"),
    (ADMIN, """swapdb client|kill client|pause client|unpause client|unblock config|set config|resetstat config|rewrite
        script|flush script|kill monitor slowlog|reset
        function|load function|restore function|delete function|flush function|kill"""),
] for name in names.split()}

S3 = {name: users for users, names in [
    (ANYBODY, "BUCKET:POST:"),  # a form, whose signature is in its body: tests/files/web_test.py
    (LOGIN, "SERVICE:GET:"),
    (READ, """BUCKET:GET:location BUCKET:GET:versioning BUCKET:GET:versions BUCKET:GET:uploads BUCKET:GET:acl
        BUCKET:GET:tagging BUCKET:GET: BUCKET:HEAD: OBJECT:GET:uploadId OBJECT:GET:attributes OBJECT:GET:acl
        OBJECT:GET:tagging OBJECT:GET: OBJECT:HEAD: BUCKET:GET:policy BUCKET:GET:policyStatus BUCKET:GET:cors
        BUCKET:GET:publicAccessBlock BUCKET:GET:ownershipControls BUCKET:GET:lifecycle BUCKET:GET:object-lock
        OBJECT:GET:retention OBJECT:GET:legal-hold BUCKET:GET:encryption BUCKET:GET:notification"""),
    (WRITE, """BUCKET:POST:delete BUCKET:PUT: OBJECT:POST:uploads OBJECT:PUT:uploadId OBJECT:POST:uploadId
        OBJECT:DELETE:uploadId OBJECT:PUT:acl OBJECT:PUT:tagging OBJECT:DELETE:tagging OBJECT:PUT: OBJECT:DELETE:
        OBJECT:PUT:retention OBJECT:PUT:legal-hold"""),
    (OWN, """BUCKET:PUT:acl BUCKET:PUT:tagging BUCKET:DELETE:tagging BUCKET:DELETE: BUCKET:PUT:versioning
        BUCKET:PUT:policy BUCKET:DELETE:policy BUCKET:PUT:cors BUCKET:DELETE:cors BUCKET:PUT:publicAccessBlock
        BUCKET:DELETE:publicAccessBlock BUCKET:PUT:ownershipControls BUCKET:DELETE:ownershipControls
        BUCKET:PUT:lifecycle BUCKET:DELETE:lifecycle BUCKET:PUT:object-lock BUCKET:PUT:home BUCKET:PUT:encryption
        BUCKET:DELETE:encryption BUCKET:PUT:notification"""),
] for name in names.split()}

WEBHDFS = {name: users for users, names in [
    (READ, """OPEN GETFILESTATUS GETFILELINKSTATUS LISTSTATUS LISTSTATUS_BATCH GETCONTENTSUMMARY GETFILEBLOCKLOCATIONS
        GETHOMEDIRECTORY GETTRASHROOT GETSERVERDEFAULTS CHECKACCESS"""),
    (WRITE, "CREATE MKDIRS RENAME SETPERMISSION SETOWNER SETTIMES SETREPLICATION APPEND DELETE"),
] for name in names.split()}

SQL = {
    **dict.fromkeys(["SELECT 1", "SHOW timezone", "SET timezone = 'UTC'", "SELECT count(*) FROM pg_class",
                     "SELECT * FROM t", "SELECT * FROM v", "COPY t TO STDOUT", "EXPLAIN SELECT * FROM t",
                     "BEGIN; DECLARE c CURSOR FOR SELECT * FROM t; COMMIT", "DISCARD ALL"], READ),
    **dict.fromkeys(["INSERT INTO t DEFAULT VALUES", "UPDATE t SET x = 1", "DELETE FROM t", "COPY t FROM STDIN",
                     "SELECT * FROM t FOR UPDATE", "WITH d AS (DELETE FROM t RETURNING *) SELECT * FROM d",
                     "PREPARE p AS DELETE FROM t; EXECUTE p", "COPY (DELETE FROM t RETURNING x) TO STDOUT",
                     "EXPLAIN ANALYZE DELETE FROM t", "SELECT nextval('t_id_seq')", "SELECT setval('t_id_seq', 999)",
                     "BEGIN; LOCK t; COMMIT"], WRITE),
    **dict.fromkeys(["CREATE TABLE t ()", "CREATE TABLE t AS SELECT 1", "SELECT 1 INTO t", "CREATE INDEX ON t (gone)",
                     "CREATE VIEW v AS SELECT 1", "CREATE SEQUENCE t", "ALTER SEQUENCE t_id_seq INCREMENT 0",
                     "CREATE SCHEMA public", "CREATE TYPE t AS ENUM ()", "COMMENT ON COLUMN t.gone IS ''",
                     "DROP TABLE t", "ALTER TABLE t ADD x int", "ALTER TABLE t RENAME TO v", "BEGIN; TRUNCATE t",
                     "ALTER TABLE t SET SCHEMA public", "BEGIN; CREATE TEMPORARY TABLE scratch ()", "CLUSTER t",
                     "ALTER TABLE t OWNER TO gone", "CREATE DATABASE cairn",
                     "ALTER DATABASE cairn SET PRIMARY REGION nowhere"], OWN),
    "SELECT * FROM cairn.entries('default')": READ,
    "SELECT * FROM cairn.describe_key('_sql.1', '')": READ,
    "SELECT * FROM read_text('/bucket/kept')": READ,
    "BEGIN; COPY t TO '/bucket/exported'": WRITE,
    "BEGIN; COPY t TO '/private/exported'": CLUSTER_WRITE,
    **dict.fromkeys(["SELECT * FROM read_text('/private/kept')", "TABLE private_lines"], CLUSTER_READ),
    "SELECT cairn.set_collection_retention('0')": ADMIN,
    "ALTER SYSTEM RESET lock_timeout": ADMIN,
    "ALTER SYSTEM RESET cairn.hold_limit": ADMIN,
    "SELECT pg_reload_conf()": ADMIN,
    **dict.fromkeys(["SELECT cairn.register_bucket('far', 'http://127.0.0.1:1', '', '', '')",
                     "SELECT cairn.unregister_bucket('far')", "SELECT * FROM cairn.registered_buckets()"], ADMIN),
    **dict.fromkeys(["SELECT cairn.undo_database('cairn')", "SELECT cairn.undo_collection('cairn.absent')"], OWN),
    **dict.fromkeys(["TABLE cairn.jobs", "TABLE cairn.job_attempts", "TABLE cairn.job_counters"], ADMIN),
    **dict.fromkeys(["CREATE PUBLICATION p FOR TABLE gone", "DROP PUBLICATION gone", "CALL cairn.undo('-')",
                     "CALL cairn.replace_view('gone', 'SELECT')", "CALL cairn.refresh_view('gone')",
                     "SELECT cairn.set_retention('0')", "SELECT * FROM cairn.undoable()",
                     "SELECT pg_create_logical_replication_slot('-', 'pgoutput')",
                     "SELECT pg_replication_slot_advance('-', '0/1')", "SELECT pg_drop_replication_slot('-')"], OWN),
    **dict.fromkeys(["REINDEX TABLE t", "SELECT * FROM cairn.check_table('t')", "SELECT pg_stat_reset()",
                     "SELECT pg_stat_reset_single_table_counters(0)",
                     "SELECT * FROM cairn.collection_size('cairn', 'absent')",
                     "SELECT * FROM cairn.check_collection('cairn', 'absent')"], OWN),
    "SELECT * FROM cairn.documents('cairn', 'absent')": READ,
    "SELECT * FROM cairn.documents('other', 'absent')": CLUSTER_READ,
    **dict.fromkeys(["SELECT * FROM cairn.locks", "SELECT * FROM cairn.entries('bucket')", "TABLE other_entries"],
                    CLUSTER_READ),
    **dict.fromkeys(["DROP DATABASE gone", "CREATE ROLE root", "ALTER ROLE gone PASSWORD 'x'", "DROP ROLE gone",
                     "GRANT CONNECT ON DATABASE cairn TO gone", "GRANT root TO gone",
                     "DROP SUBSCRIPTION gone", "ALTER SUBSCRIPTION gone ENABLE",
                     "CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p", "SELECT pg_cancel_backend(1)"], ADMIN),
}

MONGO = {name: users for users, names in [
    (ANYBODY, "hello isMaster ismaster buildInfo buildinfo ping endSessions saslStart saslContinue"),
    (LOGIN, "killCursors commitTransaction abortTransaction listDatabases"),
    (READ, "find getMore aggregate count distinct explain listIndexes listCollections"),
    (WRITE, "insert update delete findAndModify findandmodify bulkWrite applyOps"),
    (OWN, "create collMod drop dropDatabase renameCollection createIndexes dropIndexes reIndex deleteIndexes"),
    (ANYBODY, "connectionStatus whatsmyuri authenticate logout"),
    (LOGIN, "getParameter killOp killSessions killAllSessions startSession refreshSessions fsync"),
    (READ, "collStats collstats dbStats dbstats"),
    (OWN, "validate compact _mergeAuthzCollections"),
    (ADMIN, "currentOp"),  # without $ownOps, it shows other users' commands
    (MONITOR, "serverStatus hostInfo getCmdLineOpts getLog replSetGetStatus replSetGetConfig"),
    (ADMIN, """usersInfo createUser updateUser grantRolesToUser revokeRolesFromUser dropUser dropAllUsersFromDatabase
               rolesInfo createRole updateRole grantRolesToRole revokeRolesFromRole grantPrivilegesToRole
               revokePrivilegesFromRole dropRole dropAllRolesFromDatabase"""),
] for name in names.split()}

mistakes = []
tried = 0


def judge(what, allowed, clients, is_refused):
    global tried
    for user, client in clients.items():
        tried += 1
        if is_refused(client) == (user in allowed):
            mistakes.append(f"{what}: {user} is {'refused' if user in allowed else 'allowed'}")


def rows(path, pattern):
    found = re.findall(pattern, Path(path).read_text())
    assert len(found) > 15, f"the table of {path} was not found"
    return found


def walk_http(clients):
    routes = [f"{method} {path}" for path, method in rows("src/node/admin/node_http.c", r'\{"(/[^"]*)", "(\w+)",')]
    assert set(routes) | {"GET /api/tables/default/changes"} == set(ROUTES), set(routes) ^ set(ROUTES)
    for route, allowed in ROUTES.items():
        method, path = route.split()
        target = f"{path}?name=absent&key=k&id=999&from=never"
        judge(route, allowed, clients, lambda c: c.http(method, target, BODIES.get(route))[0] in (401, 403))
    for route in ("GET /api/jobs", "POST /api/jobs", "GET /api/jobs/9", "GET /api/jobs/9/logs",
                  "POST /api/jobs/9/pause", "POST /api/jobs/9/resume", "POST /api/jobs/9/replace",
                  "POST /api/jobs/9/cancel"):  # where jobs are not allowed, an administrator gets 403 too
        method, path = route.split()
        judge(route, ADMIN, clients,
              lambda c: bool(re.search(b"needs a login|lacks the grant", c.http(method, path, {})[1])))
    judge("an unknown route", LOGIN, clients, lambda c: c.http("GET", "/api/absent")[0] == 401)


def walk_redis(clients):
    def is_refused(client):
        reply = client.redis().call(*words)
        return isinstance(reply, str) and reply.startswith(("-NOAUTH", "-NOPERM"))

    root = clients["root"].redis()
    names = root.call("COMMAND", "LIST")
    assert not set(COMMANDS) - set(names), set(COMMANDS) - set(names)
    for name in names:
        if name != "command" and any(other.startswith(name + "|") for other in names):
            continue
        _, arity, flags, *_ = root.call("COMMAND", "INFO", name)[0]
        by_flags = WRITE if "write" in flags else READ if "readonly" in flags else None
        allowed = COMMANDS.get(name, LOGIN if name.endswith("|help") else by_flags)
        assert allowed is not None, f"the command {name} has no entry"
        words = name.split("|")
        words += ["absent"] * (abs(int(arity)) - len(words)) + ["absent"] * (name == "table|create")
        words += ["absent"] * 2 * (name == "auth")  # a syntax error rather than a failed login
        judge(name, allowed, clients, is_refused)


def walk_files(clients):
    amazon = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    for bucket in ("bucket", "private"):
        assert clients["root"].http("PUT", f"/{bucket}", headers=amazon)[0] == 200
        assert clients["root"].http("PUT", f"/{bucket}/kept", "x", amazon)[0] == 200
    routes = rows("src/wire/s3/s3_request.c", r', ON_(\w+), "(\w+)", (?:NULL|"([\w-]+)"),')
    assert {":".join(route) for route in routes} == set(S3)
    for target, method, subresource in routes:
        path = {"SERVICE": "/", "BUCKET": "/bucket", "OBJECT": "/bucket/key"}[target] + f"?{subresource}"
        judge(f"S3 {method} {path}", S3[f"{target}:{method}:{subresource}"], clients,
              lambda c: c.http(method, path, headers=amazon)[0] == 403)
    judge("S3 copy", CLUSTER_WRITE, clients,
          lambda c: c.http("PUT", "/bucket/copy", headers={"x-amz-copy-source": "private/kept"})[0] == 403)
    judge("S3 list", CLUSTER_READ | {"stranger"}, clients,
          lambda c: b"private" not in c.http("GET", "/", None, amazon)[1])

    def is_refused(method, target):
        return lambda c: b"AccessControlException" in c.http(method, f"/webhdfs/v1{target}")[1]

    operations = rows("src/wire/hdfs/hdfs_request.c", r'\{"(\w+)", "(\w+)", hdfs_')
    assert {name for _, name in operations} == set(WEBHDFS)
    for method, name in operations:
        judge(name, WEBHDFS[name], clients, is_refused(method, f"/bucket/{uuid.uuid4()}?op={name}"))
    judge("RENAME out", CLUSTER_WRITE, clients, is_refused("PUT", "/bucket/x?op=RENAME&destination=/private/x"))
    judge("DELETE a bucket", OWN, clients, is_refused("DELETE", "/bucket?op=DELETE"))
    judge("summary of all", CLUSTER_READ, clients, is_refused("GET", "/?op=GETCONTENTSUMMARY"))
    judge("list all", CLUSTER_READ | {"stranger"}, clients,
          lambda c: b"private" not in c.http("GET", "/webhdfs/v1/?op=LISTSTATUS")[1])


def walk_sql(clients):
    assert "CREATE VIEW" in clients["root"].psql("CREATE TABLE t (id serial, x int)", "CREATE VIEW v AS TABLE t")
    assert "CREATE VIEW" in clients["root"].psql("CREATE VIEW other_entries AS SELECT key FROM cairn.entries('bucket')")
    assert "CREATE VIEW" in clients["root"].psql("CREATE VIEW private_lines AS SELECT * FROM read_text('/private')")
    for user, client in clients.items():
        output = client.psql(*(text for statement in SQL for text in (statement, "ROLLBACK", r"\warn ====")))
        answers = output.split("====")[:-1] if user in READ else ["42501"] * len(SQL)
        assert user in READ or "permission denied" in output or "no password supplied" in output, output
        assert len(answers) == len(SQL), output
        for (statement, allowed), answer in zip(SQL.items(), answers):
            judge(statement, allowed, {user: client}, lambda _: "42501" in answer)
    root, guest = clients["root"], clients["watcher"]
    root.psql("GRANT CONNECT ON DATABASE cairn TO watcher")
    last_value = "SELECT last_value IS NOT NULL FROM pg_sequences"
    assert (root.psql(last_value), guest.psql(last_value)) == ("t\n", "f\n")


def walk_mongo(clients):
    def is_refused(connection):
        on_admin = {"renameCollection": {"value": "cairn.absent", "to": "cairn.other"},
                    "applyOps": {"value": [{"op": "d", "ns": "cairn.absent", "o": {"_id": 1}}]},
                    "bulkWrite": {"ops": [{"delete": 0, "filter": {}}], "nsInfo": [{"ns": "cairn.absent"}]}}
        arguments = on_admin.get(name, {"value": "absent"})
        try:
            connection["admin" if name in on_admin else "cairn"].command(name, **arguments)
        except errors.OperationFailure as error:
            return error.code == 13
        return False

    names = " ".join(rows("src/wire/mongo/mongo_command.c", r'\n    \{"([\w ]+)", \w+,')).split()
    assert set(names) == set(MONGO), set(names) ^ set(MONGO)
    connections = {user: client.mongo() for user, client in clients.items()}
    for name in names:
        judge(f"MongoDB's {name}", MONGO[name], connections, is_refused)


def create_users(node):
    Client(node, None).manage("create", name="root", password=password_of("root"), roles=["admin"])
    root = Client(node, "root")
    roles = {"writes_all": ["write"], "reads_all": ["read"], "watcher": ["monitor"]}
    for user in LOGIN - ADMIN:
        root.manage("create", name=user, password=password_of(user), roles=roles.get(user, []))
    for user, level in [("reader", "read"), ("writer", "write"), ("owner", "admin")]:
        for scope in [{"table": "default"}, {"table": "absent"}, {"database": "cairn"}, {"bucket": "bucket"},
                      {"channels": True}]:
            root.manage("grant", name=user, level=level, **scope)
    for scope in [{"table": "bucket"}, {"database": "default"}, {"bucket": "private"}]:
        root.manage("grant", name="stranger", level="admin", **scope)


with Cluster(CAIRN) as cluster:
    create_users(cluster.nodes[0])
    for walk in (walk_http, walk_redis, walk_files, walk_sql, walk_mongo):
        walk({user: Client(cluster.nodes[0], user) for user in ANYBODY})
    assert not mistakes, "\n".join(mistakes)
    cluster.nodes[0].stop()
print(f"{tried} pairs of operation and user")
