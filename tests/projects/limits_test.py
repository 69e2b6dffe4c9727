#!/usr/bin/python3
"""One project exhausts each resource that projects share, and its neighbour loses nothing.

A row of RESOURCES takes all that it can get, and checks the refusal. While it holds that, the neighbour does what
needs the same resource. full/small_disk_test.py fills a real disk with history."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import itertools
import json
import socket
import struct
import sys
from functools import partial

import boto3
import botocore.config
import botocore.exceptions
import psycopg2
import pymongo
import redis
from cluster import PATIENCE_SECONDS, Cluster, by_tier, wait_until
from projects import Project, change_projects, create_project
from statements import ONE_SHARD, connect, fails, run

MIB = 1 << 20
CLIENTS_MAX = 60
FULL = "max number of clients reached"
ROWS = "SELECT g, (SELECT string_agg(md5(g::text || i), '') FROM generate_series(1, 2) i) AS filler " \
       "FROM generate_series(1, {}) g"
SORT = "SELECT count(*) FROM (SELECT repeat(md5(g::text), 30) AS v FROM generate_series(1, 10000) g ORDER BY 1) s " \
       "WHERE v <> ''"
aws = boto3.session.Session(region_name="us-east-1")
numbers = itertools.count()


class Refused(Exception):
    pass


# ---- a logged-in connection of each protocol ----

def open_sql(login):
    try:
        return connect(node.port, user=login.user, password=login.password)
    except psycopg2.OperationalError as error:
        raise Refused(error) from error


def open_redis(login):
    client = redis.Connection(node.host, node.port, username=login.user, password=login.password)
    try:
        client.connect()
    except redis.RedisError as error:
        raise Refused(error) from error
    client.close = client.disconnect
    return client


def open_mongo(login):
    client = pymongo.MongoClient(node.host, node.port, username=login.user, password=login.password,
                                 authMechanism="SCRAM-SHA-256", directConnection=True, retryReads=False)
    try:
        client.admin.command("ping")
    except pymongo.errors.PyMongoError as error:
        client.close()
        raise Refused(error) from error
    return client


def plain_token(login):
    token = f"\0{login.user}\0{login.password}".encode()
    return struct.pack(">i", len(token)) + token


def open_cql(login):
    client = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
    for opcode, body in (1, b"\0\1\0\13CQL_VERSION\0\0053.0.0"), (15, plain_token(login)):
        client.sendall(struct.pack(">BBhBi", 4, 0, 1, opcode, len(body)) + body)
        _, _, _, answer, size = struct.unpack(">BBhBi", client.recv(9, socket.MSG_WAITALL))
        body = client.recv(size, socket.MSG_WAITALL) if size else b""
        if answer == 0:
            client.close()
            raise Refused(body)
    return client


def open_kafka(login):
    client = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
    for key, version, body in (17, 1, b"\0\5PLAIN"), (36, 0, plain_token(login)):
        client.sendall(struct.pack(">ihhih", 10 + len(body), key, version, 1, 0) + body)
        if not (size := client.recv(4, socket.MSG_WAITALL)):
            client.close()
            raise Refused(f"{FULL}, for which Kafka has no error")
        assert client.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL)[4:6] == b"\0\0"
    return client


def open_http(login, path="/api/tables"):
    client = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    secret = base64.b64encode(f"{login.user}:{login.password}".encode()).decode()
    client.request("GET", path, headers={"Authorization": f"Basic {secret}"})
    response = client.getresponse()
    body = response.read()
    if response.status != 200:
        assert response.status in (429, 503) and response.will_close, (response.status, body)
        raise Refused(body)
    return client


def open_aws(service, request, code, login):
    client = aws.client(service, endpoint_url=f"http://{node.address}", aws_access_key_id=login.key,
                        aws_secret_access_key=login.secret, config=botocore.config.Config(retries={"max_attempts": 0}))
    try:
        getattr(client, request)()
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == code, error
        raise Refused(error) from error
    return client


CLIENTS = {"SQL": open_sql, "Redis": open_redis, "MongoDB": open_mongo, "CQL": open_cql, "Kafka": open_kafka}
PROTOCOLS = CLIENTS | {"HTTP": open_http, "WebHDFS": partial(open_http, path="/webhdfs/v1/?op=LISTSTATUS"),
                       "S3": partial(open_aws, "s3", "list_buckets", "SlowDown"),
                       "DynamoDB": partial(open_aws, "dynamodb", "list_tables", "ThrottlingException")}


def take_all(held, open_one, login, words=FULL):
    """Returns how many connections it got."""
    for count in range(2 * CLIENTS_MAX):
        try:
            held.callback(open_one(login).close)
        except Refused as refusal:
            assert words in str(refusal), refusal
            return count
    raise AssertionError("no connection was refused")


# ---- helpers ----

def listed(project):
    return next(each for each in json.loads(node.http("GET", "/api/projects")[1])["projects"]
                if each["name"] == project.name and each["state"] == "open")


def share(project, **limits):
    change_projects(node, "share", name=project.name, **limits)


def session_of(held, login):
    return held.enter_context(contextlib.closing(open_sql(login)))


def refusal(session, statement):
    try:
        run(session, statement)
    except psycopg2.Error as error:
        return f"{error.pgcode} {error}"
    return ""


def branch_of(project, by=None):
    node.login = (by or root).user, (by or root).password
    try:
        name = f"branch{next(numbers)}"
        return Project.from_answer(change_projects(node, "branch", name=name, project=project.name))
    finally:
        node.login = root.user, root.password


def neighbour_runs(*statements):
    def check():
        with contextlib.closing(open_sql(neighbour)) as session:
            for statement in statements:
                run(session, statement.replace("NUMBER", str(next(numbers))))
    return check


def others_connect():
    for open_one in PROTOCOLS.values():
        open_one(neighbour).close()
    open_sql(root).close()


# ---- the resources ----

def connections(protocol, held, hog):
    share(hog, connections=2)
    with contextlib.ExitStack() as first:
        assert take_all(first, PROTOCOLS[protocol], hog) == 2
        assert listed(hog)["use"]["connections"] == listed(hog)["limits"]["connections"] == 2
    wait_until(lambda: listed(hog)["use"]["connections"] == 0, "the places are free again")
    held.callback(open_redis(hog).close)
    assert take_all(held, PROTOCOLS[protocol], hog) == 1, "all protocols count together"


def strangers(held, hog):
    """They name the project, and never log in."""
    share(hog, connections=2)
    for _ in range(3):
        client = held.enter_context(socket.create_connection((node.host, node.port), PATIENCE_SECONDS))
        startup = f"user\0{hog.user}\0\0".encode()
        client.sendall(struct.pack(">ii", 8 + len(startup), 3 << 16) + startup)
        assert client.recv(1) == b"R"
        forged = f"AWSAccessKeyId={hog.key}&Expires=4000000000&Signature=AAAA"
        for path in f"/files~{hog.name}/a", f"/files/a?{forged}":
            client = held.enter_context(contextlib.closing(http.client.HTTPConnection(node.host, node.port)))
            client.request("GET", path)
            assert client.getresponse().status == 403
    assert listed(hog)["use"]["connections"] == 0
    held.callback(open_sql(hog).close)
    assert take_all(held, PROTOCOLS["S3"], hog) == 1


def all_places(protocol, held, hog):
    assert CLIENTS_MAX // 2 < take_all(held, CLIENTS[protocol], hog) <= CLIENTS_MAX * 5 // 6


def places_by_branches(held, hog):
    first, second = branch_of(hog), branch_of(hog)
    assert take_all(held, open_redis, first, "must leave the last places") > CLIENTS_MAX // 2
    assert take_all(held, open_redis, second) <= 1, "branches count together"
    held.callback(open_redis(hog).close)


def stored_bytes(held, hog):
    share(hog, stored_bytes=MIB)
    session = session_of(held, hog)
    run(session, f"CREATE TABLE big AS {ROWS.format(1000)}")
    fill(session, 'project "')
    assert listed(hog)["limits"]["stored_bytes"] == MIB <= wait_until(
        lambda: (live := listed(hog)["use"]["live_bytes"]) >= MIB and live, "the list shows it")


def fill(session, words):
    for _ in range(3):
        refusal(session, f"INSERT INTO big {ROWS.format(6000)}")
    said = wait_until(lambda: refusal(session, "INSERT INTO big VALUES (0, '')"), "writes are refused")
    assert said.startswith("53400") and words in said, said


def branch(held, hog):
    share(hog, stored_bytes=MIB, branch_stored_bytes=MIB)
    production = session_of(held, hog)
    run(production, f"CREATE TABLE big AS {ROWS.format(1000)}")
    trial, second = branch_of(hog, by=hog), branch_of(hog, by=hog)
    session = session_of(held, trial)
    fill(session, f'branch "{trial.name}" has reached its limit')
    assert listed(trial)["limits"]["stored_bytes"] == MIB
    for other in production, session_of(held, second):
        run(other, "INSERT INTO big VALUES (0, '')")
    counted = wait_until(lambda: run(production, "SELECT stored_bytes FROM cairn.shares()")[0][0], "it is measured")
    assert counted < MIB // 4
    run(session, "TRUNCATE big")
    wait_until(lambda: not refusal(session, "INSERT INTO big VALUES (0, '')"), "the branch has room again")
    status, body = node.http("POST", "/api/projects/share", json.dumps({"name": trial.name, "branch_stored_bytes": 1}))
    assert status == 400 and b"is a branch" in body, body
    share(second, connections=5)
    change_projects(node, "reset", name=second.name)
    assert listed(second)["limits"] == {"stored_bytes": 0, "spill_bytes": 0, "connections": 5}
    change_projects(node, "drop-share", name=second.name)
    assert listed(second)["limits"] == {"stored_bytes": MIB, "spill_bytes": 0, "connections": 0}


def history(held, hog):
    session = session_of(held, hog)
    run(session, "CREATE TABLE big AS SELECT ''::text AS v; SELECT cairn.set_retention('1 day')")
    run(session, "SELECT pg_create_logical_replication_slot('unread', 'pgoutput')")
    for _ in range(8):
        run(session, "UPDATE big SET v = (SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 8192))")
    wait_until(lambda: (use := listed(hog)["use"])["history_bytes"] > MIB // 2 and use["held_bytes"] > 0 and
               use["live_bytes"] < MIB // 2, "the history and the slot count for the project")
    assert listed(neighbour)["use"]["history_bytes"] < MIB // 4


def slots(held, hog):
    session = session_of(held, hog)
    made = next(count for count in range(600)
                if fails(session, f"SELECT pg_create_logical_replication_slot('s{count}', 'pgoutput')"))
    assert 30 <= made <= 32, made


def spill(held, hog):
    share(hog, spill_bytes=4 * MIB)
    session, holder = session_of(held, hog), session_of(held, hog)
    for each in session, holder:
        run(each, "SET cairn.statement_memory = '1MB'")
    said = refusal(session, SORT)
    assert said.startswith("53400") and "limit of 4MiB of temporary files" in said, said
    assert listed(hog)["use"]["spill_bytes"] == 0
    half = SORT.replace("10000", "2800")
    run(session, half)
    run(holder, "BEGIN; DECLARE c CURSOR FOR SELECT repeat(md5(g::text), 30) FROM generate_series(1, 2800) g "
                "ORDER BY 1; FETCH c")
    assert listed(hog)["use"]["spill_bytes"] > 2 * MIB and listed(hog)["limits"]["spill_bytes"] == 4 * MIB
    assert node.metric("cairn_project_spill_bytes") > 2 * MIB
    assert fails(session, half) == "53400", "sessions count together"


def temp_file_limit(held, hog):
    session = session_of(held, hog)
    run(session, "SET cairn.statement_memory = '1MB'")
    wide = "SELECT g, repeat(md5(g::text), 30) AS v FROM generate_series(1, 10000) g"
    statements = [SORT, f"SELECT count(*) FROM (SELECT DISTINCT v FROM ({wide}) w) d",
                  f"SELECT count(*) FROM ({wide}) a JOIN ({wide}) b USING (v)",
                  f"WITH w AS MATERIALIZED ({wide}) SELECT max(a.v), max(b.v) FROM w a, (SELECT max(v) v FROM w) b"]
    for statement in statements:
        said = refusal(session, f"SET temp_file_limit = '1MB'; {statement}")
        assert said.startswith("53400 temporary file size exceeds temp_file_limit (1024kB)"), (statement, said)
    run(session, "SET temp_file_limit = '16MB'")
    for _ in range(3):
        assert run(session, SORT) == [(10000,)], "a statement's files no longer count once it has ended"
    run(session, "CREATE USER clerk PASSWORD 'pen'; GRANT CONNECT ON DATABASE cairn TO clerk")
    run(session, "ALTER ROLE clerk SET temp_file_limit = 0")
    clerk = session_of(held, Project(hog.name, f"clerk~{hog.name}", "pen", "", ""))
    assert fails(clerk, "SET temp_file_limit = -1") == "42501"
    assert fails(clerk, f"SET cairn.statement_memory = '1MB'; {SORT}") == "53400"


LARGE_VALUE = "SELECT length(string_agg(repeat('x', 1000), '')) FROM generate_series(1, 30000)"


def memory(held, hog):
    share(hog, memory_bytes=16 * MIB)
    assert fails(session_of(held, hog), LARGE_VALUE) == "53200"


def users(held, hog):
    session = session_of(held, hog)
    batches = (";".join(f"CREATE ROLE {'r' * 50}{next(numbers)}" for _ in range(250)) for _ in range(40))
    assert next(filter(None, (fails(session, batch) for batch in batches))) == "54000"


def tables(held, hog):
    client = redis.Redis(node.host, node.port, username=hog.user, password=hog.password)
    held.callback(client.connection_pool.disconnect)
    with contextlib.suppress(redis.ResponseError):
        for number in range(600):
            client.execute_command("TABLE", "CREATE", f"t{number}", "PARTITIONS", 1)
    assert listed(hog)["tables"] == 512


INSERTS = neighbour_runs(f"INSERT INTO notes {ROWS.format(100)}")
SORTS = neighbour_runs("SET cairn.statement_memory = '1MB'", SORT)
RESOURCES = [
    *((f"connections of {name}", partial(connections, name), lambda name=name: PROTOCOLS[name](neighbour).close())
      for name in PROTOCOLS),
    ("connections of strangers", strangers, others_connect),
    *((f"clients-max, by {name}", partial(all_places, name), others_connect) for name in ("Redis", "SQL", "Kafka")),
    ("clients-max, by branches", places_by_branches, others_connect),
    ("stored bytes", stored_bytes, INSERTS),
    ("a branch", branch, INSERTS),
    ("history", history, INSERTS),
    ("slots", slots, neighbour_runs("SELECT pg_create_logical_replication_slot('own', 'pgoutput')",
                                    "SELECT pg_drop_replication_slot('own')")),
    ("temporary files", spill, SORTS),
    ("temp_file_limit", temp_file_limit, SORTS),
    ("memory", memory, neighbour_runs(LARGE_VALUE)),
    ("users", users, neighbour_runs("CREATE ROLE rNUMBER")),
    *by_tier([], [("tables", tables, neighbour_runs("CREATE DATABASE dNUMBER"))]),
]


def administrators_have_a_reserve():
    """Without projects, users may take all of clients-max. Clients that never log in do not keep the reserve."""
    with contextlib.ExitStack() as held:
        administrator = session_of(held, root)
        run(administrator, "CREATE USER clerk PASSWORD 'pen'; GRANT CONNECT ON DATABASE cairn TO clerk")
        clerk = Project("default", "clerk", "pen", "", "")
        assert take_all(held, open_redis, clerk, "reserved for administrators") == CLIENTS_MAX
        for open_one in CLIENTS.values():
            assert take_all(held, open_one, clerk) == 0
        for _ in range(20):
            anonymous = held.enter_context(socket.create_connection((node.host, node.port), PATIENCE_SECONDS))
            anonymous.sendall(b"PING\r\n")
            assert anonymous.recv(100).startswith(b"-")
        for name in "SQL", "Redis", "CQL", "Kafka":
            held.callback(CLIENTS[name](root).close)
    return clerk


def default_project(clerk):
    with contextlib.ExitStack() as held:
        assert take_all(held, open_redis, clerk, 'project "default" must leave') > CLIENTS_MAX // 2
        others_connect()


def projects_that_may_take_all():
    """One that has the cluster to itself, and one whose own limit allows it."""
    alone = create_project(node, "alone")
    for has_limit in False, True:
        await_free_places()
        with contextlib.ExitStack() as held:
            assert CLIENTS_MAX <= take_all(held, open_redis, alone) <= CLIENTS_MAX + 1  # a shard rounds its part up
            open_sql(root).close()
        if not has_limit:
            create_project(node, "beside")
            share(alone, connections=CLIENTS_MAX)


def await_free_places():
    wait_until(lambda: node.metric("cairn_project_connections") == 1, "only this request has a connection")


# Few places, so that they are soon taken; one shard, because each has its own; history counts once it is flushed.
OPTIONS = [*ONE_SHARD, "--clients-max", str(CLIENTS_MAX), "--engine-flush-interval", "500ms"]
with Cluster(sys.argv[1], options=OPTIONS) as cluster:
    node = cluster.nodes[0]
    root = Project("default", "root", "a password", "", "")
    with contextlib.closing(connect(node.port)) as founder:
        run(founder, "CREATE USER root SUPERUSER PASSWORD 'a password'")
    node.login = root.user, root.password
    await_free_places()
    user = administrators_have_a_reserve()
    await_free_places()
    with contextlib.closing(open_sql(root)) as session:
        run(session, "ALTER USER clerk NOLOGIN")
    projects_that_may_take_all()
    with contextlib.closing(open_sql(root)) as session:
        run(session, "ALTER USER clerk LOGIN")
    await_free_places()
    neighbour = create_project(node, "neighbour")
    neighbour_runs(f"CREATE TABLE notes AS {ROWS.format(1)}")()
    default_project(user)
    for name, exhaust, neighbour_goes_on in RESOURCES:
        print(name, flush=True)
        await_free_places()
        with contextlib.ExitStack() as taken:
            exhaust(taken, create_project(node, f"hog{next(numbers)}"))
            neighbour_goes_on()
    assert node.metric("cairn_project_spill_bytes") == 0
