#!/usr/bin/python3
"""The clients of all protocols are seen, counted and stopped through another node's SQL, without their values."""
# SPDX-License-Identifier: Apache-2.0
import socket
from concurrent.futures import ThreadPoolExecutor

import boto3
import kafka
import psycopg2
from botocore.config import Config
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import EXEC_PROFILE_DEFAULT, ExecutionProfile
from cassandra.cluster import Cluster as CqlDriver
from cassandra.policies import FallthroughRetryPolicy, WhiteListRoundRobinPolicy
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of

pool = ThreadPoolExecutor()


class Sql:
    def __init__(self, node, user="root"):
        self.connection = psycopg2.connect(host=node.host, port=node.port, user=user, password=password_of(user),
                                           dbname="cairn")
        self.connection.autocommit = True
        self.pid = self.connection.get_backend_pid()

    def __call__(self, statement, *values):
        with self.connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return cursor.fetchall() if cursor.description else None


def find(backend_type, query, state="active", wait=None):
    """The pid of the only such backend."""
    def only():
        rows = watcher("SELECT pid, usename, host(client_addr), datname, backend_start <= clock_timestamp() + '1 min' "
                       "FROM pg_stat_activity WHERE backend_type = %s AND query LIKE %s AND state = %s "
                       "AND wait_event_type IS NOT DISTINCT FROM coalesce(%s, wait_event_type)",
                       backend_type, query, state, wait)
        return len(rows) == 1 and rows[0]
    pid, *rest = wait_until(only, f"{backend_type} is {state} with {query}")
    assert rest == ["root", "127.0.0.1", None, True], rest
    return pid


def signal(verb, pid):
    return watcher(f"SELECT pg_{verb}_backend({pid})")[0][0]


def cancel(pid):
    """A request can be cancelled only once it has its session."""
    wait_until(lambda: signal("cancel", pid), f"{pid} is cancelled")


def terminate(pid):
    assert signal("terminate", pid)
    wait_until(lambda: not watcher(f"SELECT 1 FROM pg_stat_activity WHERE pid = {pid}"), f"{pid} is gone")


def blocks(blocker, waiter):
    wait_until(lambda: blocker in watcher(f"SELECT pg_blocking_pids({waiter})")[0][0], f"{blocker} blocks {waiter}")


def counted(protocol, query, calls):
    def rows():
        return watcher("SELECT calls, userid::regrole::text, dbid, rows FROM pg_stat_statements "
                       "WHERE protocol = %s AND query = %s", protocol, query)
    wait_until(lambda: rows() == [(calls, "root", None, None)], f"{query} is counted {calls} times")


def error_of(future):
    error = future.exception(PATIENCE_SECONDS)
    assert error is not None, future.result()
    return error


def check_redis():
    first, second = root.redis(), Client(cluster.nodes[2], "root").redis()
    assert first.call("CLIENT", "SETNAME", "worker") == "OK"
    for client in (first, second):
        assert client.call("SET", "secret", "secret") == "OK" and client.call("GET", "secret") == "secret"
    assert first.call("INCR", "secret").startswith("-ERR")
    counted("redis", "GET", 2)
    counted("redis", "CLIENT SETNAME", 1)
    assert not watcher("SELECT 1 FROM pg_stat_statements WHERE query = 'INCR'")

    first.send("BLPOP", "secret list", 0)
    pid = find("redis", "BLPOP", wait="IPC")
    assert watcher(f"SELECT application_name FROM pg_stat_activity WHERE pid = {pid}") == [("worker",)]
    assert [str(pid), "root", "redis", "active"] in [line.split()[:4] for line in root.cairn("top").splitlines()]
    assert signal("cancel", pid) and first.receive() == "-UNBLOCKED the request was cancelled"
    assert find("redis", "BLPOP", "idle") == pid and signal("cancel", pid) and first.call("PING") == "PONG"

    def interrupt_script():
        """False if the script has run out of time first."""
        first.send("EVAL", "redis.call('SET', KEYS[1], 'changed') while true do end", 1, "secret")
        script = pool.submit(first.receive)
        wait_until(lambda: script.done() or watcher(f"SELECT 1 FROM pg_locks WHERE pid = {pid}"), "it wants its lock")
        second.send("EVAL", "return redis.call('GET', KEYS[1]) .. redis.call('SET', KEYS[1], 'secret').ok", 1, "secret")
        waiters = f"SELECT 1 FROM pg_stat_activity WHERE {pid} = ANY (pg_blocking_pids(pid)) AND query = 'EVAL'"
        seen = wait_until(lambda: "late" if script.done() else watcher(waiters), "the other script waits")
        signal("cancel", pid)
        assert second.receive() == "secretOK"
        return script.result() == "-ERR not executed: the request was cancelled" and seen != "late"
    wait_until(interrupt_script, "a script is cancelled")

    def interrupt_write(send):
        first.send("EVAL", "redis.call('SET', KEYS[1], 'changed') while true do end", 1, "secret")
        script = pool.submit(first.receive)
        wait_until(lambda: script.done() or watcher(f"SELECT 1 FROM pg_locks WHERE pid = {pid}"), "it wants its lock")
        assert second.call("DEL", "other")
        transaction = pool.submit(send)
        cancel_waiter = f"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE {pid} = ANY (pg_blocking_pids(pid))"
        wait_until(lambda: transaction.done() or watcher(cancel_waiter), "the transaction ends or waits")
        cancelled = transaction.result() == "-ERR not executed: the request was cancelled"
        signal("cancel", pid)
        script.result()
        return cancelled and second.call("EXISTS", "other") == "0"

    def multi():
        assert second.call("MULTI") == "OK"
        assert second.call("APPEND", "secret", "") == second.call("SET", "other", "written") == "QUEUED"
        return second.call("EXEC")
    wait_until(lambda: interrupt_write(multi), "a transaction is cancelled")
    wait_until(lambda: interrupt_write(lambda: second.call("MSET", "secret", "secret", "other", "written")),
               "an MSET is cancelled")

    first.send("BLPOP", "secret list", 0)
    terminate(find("redis", "BLPOP"))
    assert first.receive() is None


def check_mongo():
    mongo = root.mongo()
    orders = mongo.shop.orders
    orders.insert_one({"_id": 1, "status": "secret"})
    for status in ("secret", "another secret"):
        list(orders.find({"status": status, "$or": [{"n": {"$in": [1, status]}}, {"é": None}]}))
    counted("mongodb", "find shop.orders {status: ?, $or: [{n: {$in: ?}}, {é: ?}]}", 2)
    list(orders.find({"a": {"secret": 1}, "b": {"$ne": {"secret": 1}}}))
    counted("mongodb", "find shop.orders {a: ?, b: {$ne: ?}}", 1)
    counted("mongodb", "insert shop.orders", 1)
    mongo.shop.items.insert_many([{} for _ in range(5)])
    assert len(list(mongo.shop.items.find(batch_size=2))) == 5
    counted("mongodb", "getMore shop.items", 2)

    endless = "$$value"
    for _ in range(4):
        endless = {"$reduce": {"input": {"$range": [0, 1000]}, "initialValue": 0, "in": endless}}
    pipeline = [{"$match": {"status": "secret"}}, {"$project": {"n": endless}}]
    aggregation = pool.submit(orders.aggregate, pipeline)
    cancel(find("mongodb", "aggregate shop.orders [{$match: {status: ?}}, {$project: %"))
    assert error_of(aggregation).code == 11601

    for _ in range(4):  # A transaction runs on the shard of its session, which may not be its connection's.
        sessions.append(mongo.start_session())  # An ended one would be used again.
        session = sessions[-1]
        session.start_transaction()
        aggregation = pool.submit(orders.aggregate, pipeline, session=session)
        find("mongodb transaction", "aggregate shop.orders %")
        cancel(find("mongodb", "aggregate shop.orders %"))
        assert error_of(aggregation).code == 11601

    with mongo.start_session() as session:
        session.start_transaction()
        orders.update_one({"_id": 1}, {"$set": {"status": "lost secret"}}, session=session)
        holder = find("mongodb transaction", "update shop.orders {_id: ?}", "idle in transaction")
        other = Client(cluster.nodes[2], "root").mongo().shop.orders
        update = pool.submit(other.find_one_and_update, {"_id": 1}, {"$set": {"n": 1}})
        blocks(holder, find("mongodb", "findAndModify shop.orders {_id: ?}", wait="Lock"))
        assert not signal("cancel", holder) and "cannot be cancelled" in watcher.connection.notices[-1]
        terminate(holder)
        assert update.result()["status"] == "secret"
        assert error_of(pool.submit(session.commit_transaction)).code == 251


def check_cql():
    profile = ExecutionProfile(WhiteListRoundRobinPolicy([node.host]), FallthroughRetryPolicy(),
                               request_timeout=PATIENCE_SECONDS)
    driver = CqlDriver([node.host], port=node.port, execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                       protocol_version=4, auth_provider=PlainTextAuthProvider("root", password_of("root")),
                       connect_timeout=PATIENCE_SECONDS, control_connection_timeout=PATIENCE_SECONDS)
    cql = driver.connect(wait_for_all_pools=True)
    cql.execute("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    cql.execute("CREATE TABLE shop.t (k int PRIMARY KEY, v text)")
    cql.execute("INSERT INTO shop.t (k, v) /* secret */ VALUES (1,  'secret''s')")
    cql.execute(cql.prepare("INSERT INTO shop.t (k, v) VALUES (?, $$secret$$)"), [1])
    counted("cql", "INSERT INTO shop.t (k, v) VALUES (?, ?)", 2)

    (stored,), = watcher("SELECT oid::regclass::text FROM pg_class WHERE relname LIKE 't$%' AND relkind = 'r'")
    holder = Sql(cluster.nodes[2])
    holder(f"BEGIN; SELECT 1 FROM {stored} FOR UPDATE")
    update = pool.submit(cql.execute, "UPDATE shop.t SET v = 'lost secret' WHERE k = 1 IF EXISTS")
    pid = find("cql", "UPDATE shop.t SET v = ? WHERE k = ? IF EXISTS", wait="Lock")
    blocks(holder.pid, pid)
    assert signal("cancel", pid) and "cancel" in str(error_of(update))
    holder("ROLLBACK")
    assert cql.execute("SELECT v FROM shop.t WHERE k = 1").one().v == "secret"
    terminate(pid)
    driver.shutdown()


def aws(service):
    key, secret = (line.split("=")[1] for line in root.cairn("user", "key", "root").split()[:2])
    client = boto3.client(service, endpoint_url=f"http://{node.address}", region_name="us-east-1",
                          aws_access_key_id=key, aws_secret_access_key=secret,
                          config=Config(retries={"total_max_attempts": 1}, read_timeout=PATIENCE_SECONDS))
    probe = client.list_buckets if service == "s3" else client.list_tables
    wait_until(lambda: pool.submit(probe).exception() is None, "the key is known")
    return client


def check_dynamo():
    dynamo = aws("dynamodb")
    tables = ["first", "second"]
    for table in tables:
        dynamo.create_table(TableName=table, KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
                            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
                            BillingMode="PAY_PER_REQUEST")
        dynamo.put_item(TableName=table, Item={"id": {"S": "secret"}})
    counted("dynamodb", "PutItem first", 1)
    holder, waiter = Sql(cluster.nodes[2]), Sql(cluster.nodes[0])

    def holds_one_while_it_waits():
        """The transaction locks the tables in an order of its own."""
        tables.reverse()
        holder(f"BEGIN; SELECT 1 FROM dynamodb.{tables[0]} FOR UPDATE")
        deletes = [{"Delete": {"TableName": table, "Key": {"id": {"S": "secret"}}}} for table in tables]
        transaction = pool.submit(dynamo.transact_write_items, TransactItems=deletes)
        pid = find("dynamodb", "TransactWriteItems", wait="Lock")
        blocks(holder.pid, pid)
        select = pool.submit(waiter, f"SELECT pk FROM dynamodb.{tables[1]} FOR UPDATE")
        blockers = wait_until(lambda: [0] if select.done() else watcher(f"SELECT pg_blocking_pids({waiter.pid})")[0][0],
                              "the statement ends or waits")
        assert signal("cancel", pid)
        assert error_of(transaction).response["Error"] == {"Code": "ValidationException",
                                                           "Message": "The request was cancelled"}
        assert select.result() == [("secret",)]
        holder("ROLLBACK")
        return blockers == [pid]
    wait_until(holds_one_while_it_waits, "a DynamoDB transaction blocks a SQL statement")
    assert dynamo.scan(TableName="first")["Count"] == 1


def check_files_and_http():
    s3 = aws("s3")
    s3.create_bucket(Bucket="pictures")
    s3.put_object(Bucket="pictures", Key="secret", Body=b"secret")
    counted("s3", "PutObject pictures", 1)
    assert root.http("GET", "/webhdfs/v1/pictures/secret?op=GETFILESTATUS")[0] == 200
    counted("webhdfs", "GETFILESTATUS pictures", 1)
    assert root.http("GET", "/hot.json?secret=1")[0] == root.http("GET", "/api/jobs")[0] == 200
    counted("http", "GET /hot.json", 1)
    counted("http", "GET /api/jobs", 1)

    unread = root.http("GET", "/webhdfs/v1/%ff%c3?op=LISTSTATUS", read=False)
    find("webhdfs", "LISTSTATUS ??", "idle")
    unread.close()

    url = s3.generate_presigned_url("put_object", {"Bucket": "pictures", "Key": "half a secret"})
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as upload:
        upload.sendall(f"PUT /{url.split('/', 3)[3]} HTTP/1.1\r\nHost: {node.address}\r\n"
                       "Content-Length: 10\r\n\r\nhalf".encode())
        pid = find("s3", "PutObject pictures")
        assert not signal("cancel", pid) and "cannot be cancelled" in watcher.connection.notices[-1]
        terminate(pid)
        assert upload.recv(1) == b""
    assert s3.list_objects_v2(Bucket="pictures")["KeyCount"] == 1


def check_kafka():
    options = {"bootstrap_servers": node.address, "api_version": (2, 4), "security_protocol": "SASL_PLAINTEXT",
               "sasl_mechanism": "PLAIN", "sasl_plain_username": "root", "sasl_plain_password": password_of("root")}
    producer = kafka.KafkaProducer(**options)
    producer.send("news", b"secret", partition=0).get(PATIENCE_SECONDS)
    producer.close()
    counted("kafka", "Produce news", 1)
    consumer = kafka.KafkaConsumer(fetch_max_wait_ms=200_000, **options)
    consumer.assign([kafka.TopicPartition("news", 0)])
    waiting = "SELECT pid FROM pg_stat_activity WHERE query = 'Fetch news' AND wait_event_type = 'IPC'"
    (pid,), = wait_until(lambda: consumer.poll(50) or watcher(waiting), "the fetch waits")
    assert not signal("cancel", pid)
    terminate(pid)
    consumer.close()


def check_privacy():
    texts = watcher("SELECT query FROM pg_stat_activity WHERE datname IS NULL UNION "
                    "SELECT query FROM pg_stat_statements WHERE protocol <> 'postgresql'")
    assert ("AUTH",) in texts and not [text for text, in texts if "secret" in text], texts
    assert watcher("SELECT 1 FROM pg_stat_activity WHERE (backend_type = 'client backend') = (datname IS NULL)") == []

    root.manage("create", name="ada", password=password_of("ada"))
    root.cairn("user", "grant", "ada", "read", "--database", "cairn")
    hers, others = Client(node, "ada").wait_known().redis(), root.redis()
    assert hers.call("PING") == others.call("PING") == "PONG"
    ada = wait_until(lambda: (future := pool.submit(Sql, cluster.nodes[0], "ada")).exception() is None
                     and future.result(), "ada may connect")
    assert ada("SELECT usename, query FROM pg_stat_activity WHERE backend_type = 'redis'") == [("ada", "PING")]
    assert ada("SELECT query, calls FROM pg_stat_statements WHERE protocol = 'redis' ORDER BY 1") == [
        ("AUTH", 1), ("PING", 1)]
    watcher("SELECT pg_stat_statements_reset()")
    assert watcher("SELECT 1 FROM pg_stat_statements WHERE protocol = 'redis'") == []


# Two shards on any machine, so that clients meet on different ones.
with Cluster(CAIRN, 3, ["--shards", "2"]) as cluster:
    node = cluster.nodes[1]
    Client(node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin=password_of("root"))
    for each in cluster.nodes:
        Client(each, "root").wait_known()
    root, watcher, sessions = Client(node, "root"), Sql(cluster.nodes[0]), []
    for check in (check_redis, check_mongo, check_cql, check_dynamo, check_files_and_http, check_kafka, check_privacy):
        check()
        print(check.__name__, "passed", flush=True)
