#!/usr/bin/python3
"""A share's limits hold in every protocol, spare other users and administrators, and let deletes pass."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
from concurrent.futures import ThreadPoolExecutor

import boto3
import kafka
import psycopg2
import redis
from botocore.config import Config
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster as CqlDriver
from cluster import Cluster, wait_until
from kafka.admin import NewTopic
from secure_cluster import CAIRN, Client, password_of

ENDLESS = "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 1000000) b WHERE a + b = 0"
MIB = 1 << 20
pool = ThreadPoolExecutor()


def sql(node, user, text, database="cairn"):
    connection = psycopg2.connect(host=node.host, port=node.port, user=user, password=password_of(user),
                                  dbname=database)
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else cursor.statusmessage
    finally:
        connection.close()


def failure(action):
    """The error as text, with SQL's code; empty if there is none."""
    error = pool.submit(action).exception()
    return f"{getattr(error, 'pgcode', '')} {type(error).__name__} {error}" if error else ""


def team(node, column):
    return sql(node, "root", f"SELECT {column} FROM cairn.shares() WHERE role = 'team'")[0][0]


def create_users(nodes):
    Client(nodes[0], None).manage("create", name="root", password=password_of("root"), roles=["admin"])
    root = Client(nodes[0], "root").wait_known()
    root.manage("create", name="team", login=False)
    for name, roles in ("ann", ["team"]), ("bob", ["team"]), ("eve", ["write"]):
        root.manage("create", name=name, password=password_of(name), roles=roles)
    for kind, name in ("table", "default"), ("database", "cairn"), ("database", "shop"), ("bucket", "files"), \
            ("topic", "news"):
        root.manage("grant", name="team", level="admin", **{kind: name})
    root.manage("grant", name="root", role="team")
    return root


def set_share(root, nodes, *options):
    assert "set the share of team" in root.cairn("user", "share", "team", *options)
    listed = root.http("GET", "/api/users")
    for node in nodes:
        wait_until(lambda: Client(node, "root").http("GET", "/api/users") == listed, "all nodes know the share")


def bad_input(root, node):
    for options, text in [(["--weight", "0"], "from 1 to 100"), (["--weight", "101"], "from 1 to 100"),
                          (["--memory", "1MiB"], "at least 16 MiB"), (["--stored", "lots"], "is not a size"),
                          (["--long-statements", "-1"], "is not a whole number"), (["--table", "t"], "does not take")]:
        assert text in root.cairn("user", "share", "team", *options), options
    assert "does not exist" in root.cairn("user", "share", "nobody", "--weight", "2")
    assert "a weight but no limits" in root.cairn("user", "share", "root", "--stored", "1GiB")
    assert root.http("POST", "/api/users/share", {"name": "team", "stored_bytes": -1})[0] == 400
    assert root.http("POST", "/api/users/share", {"name": "team", "wieght": 2})[0] == 400
    assert Client(node, "ann").wait_known().http("POST", "/api/users/drop-share", {"name": "team"})[0] == 403


def long_statements(root, nodes):
    node = nodes[-1]
    set_share(root, nodes, "--weight", "3", "--long-statements", "1")
    sql(node, "ann", "CREATE TABLE doomed AS SELECT generate_series(1, 60000)")
    first = pool.submit(sql, node, "ann", ENDLESS)
    wait_until(lambda: team(node, "long_statements") == 1, "the statement counts as long")
    assert "53000" in (refusal := failure(lambda: sql(node, "bob", ENDLESS))) and "limit of 1 long" in refusal, refusal
    keys = redis.Redis(node.host, node.port, username="bob", password=password_of("bob"))
    assert "limit of 1 long" in (refusal := failure(lambda: keys.eval("while true do end", 0))), refusal
    assert keys.set("short", 1) and team(node, "refusals") >= 2
    assert sql(node, "bob", "DELETE FROM doomed") == "DELETE 60000" and sql(node, "bob", "DROP TABLE doomed")
    others = [pool.submit(sql, node, user, ENDLESS) for user in ("eve", "root")]
    wait_until(lambda: sql(node, "root", "SELECT count(*) FROM cairn.shares() WHERE role IN ('eve', 'root') AND "
                                         "running_ms > 400 AND queued_ms > 0") == [(2,)], "the others run")
    sql(node, "root", f"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = '{ENDLESS}'")
    assert [each.exception().pgcode for each in (first, *others)] == ["57014"] * 3
    wait_until(lambda: team(node, "long_statements") == 0, "the place is free again")
    assert sql(node, "bob", "SELECT role, weight FROM cairn.shares()") == [("team", 3)]
    assert "share: weight 3, 1 long statement\n" in root.cairn("user", "list")
    assert "0 of 1" in root.cairn("top")


def memory(root, nodes):
    node = nodes[-1]
    set_share(root, nodes, "--long-statements", "0", "--memory", "16MiB")
    large_value = "SELECT length(string_agg(repeat('x', 1000), '')) FROM generate_series(1, 60000)"
    assert "53200" in (refusal := failure(lambda: sql(node, "ann", large_value))) and "share" in refusal, refusal
    assert sql(node, "eve", large_value) == sql(node, "root", large_value) == [(60000000,)]
    sort = "EXPLAIN ANALYZE SELECT repeat('x', 200) || g FROM generate_series(1, 200000) g ORDER BY 1 OFFSET 199999"
    assert ["Spilled" in str(sql(node, user, sort)) for user in ("ann", "eve")] == [True, False]
    assert team(node, "memory_bytes") == 0


class Protocols:
    """One user's clients."""

    def __init__(self, root, node, user):
        self.node, self.user, password = node, user, password_of(user)
        key = root.manage("key", name=user)
        self.s3, self.dynamo = (boto3.client(
            service, endpoint_url=f"http://{node.address}", region_name="us-east-1", aws_access_key_id=key["key"],
            aws_secret_access_key=key["secret"], config=Config(retries={"total_max_attempts": 1}))
            for service in ("s3", "dynamodb"))
        wait_until(lambda: not failure(self.dynamo.list_tables), "the key is known")
        self.keys = redis.Redis(node.host, node.port, username=user, password=password)
        self.documents = Client(node, user).mongo().shop.orders
        self.cql = CqlDriver([node.host], port=node.port, auth_provider=PlainTextAuthProvider(user, password)).connect()
        self.kafka = {"bootstrap_servers": node.address, "security_protocol": "SASL_PLAINTEXT",
                      "sasl_mechanism": "PLAIN", "sasl_plain_username": user, "sasl_plain_password": password}

    def sql(self, text):
        return sql(self.node, self.user, text)

    def produce(self, *records):
        producer = kafka.KafkaProducer(**self.kafka)
        try:
            for record in records:
                producer.send("news", record).get()
        finally:
            producer.close()

    def append_file(self):
        path = "/webhdfs/v1/files/h?op=CREATE&overwrite=true&data=true"
        status, body = Client(self.node, self.user).http("PUT", path, b"x")
        assert status == 201, json.loads(body)

    def writes(self):
        """Each with the error that its protocol has for a limit."""
        upsert = "INSERT INTO notes VALUES (0, '') ON CONFLICT (id) DO UPDATE SET body = ''"
        return [("53400", lambda: self.sql(upsert)),
                ("OOM", lambda: self.keys.set("small", 1)),
                ("OOM", lambda: self.keys.eval("return redis.call('SET', KEYS[1], 1)", 1, "small")),
                ("QuotaExceeded", lambda: self.documents.insert_one({})),
                ("QuotaExceeded", lambda: self.s3.put_object(Bucket="files", Key="small", Body=b"x")),
                ("DSQuotaExceededException", self.append_file),
                ("InvalidRequest", lambda: self.cql.execute("INSERT INTO space.t (k, v) VALUES (1, 'v')")),
                ("LimitExceededException", lambda: self.dynamo.put_item(TableName="items", Item={"k": {"S": "a"}})),
                ("errno=44|PolicyViolation", lambda: self.produce(b"x"))]


def stored_bytes(root, nodes):
    node = nodes[-1]
    ann, eve = Protocols(root, node, "ann"), Protocols(root, node, "eve")
    ann.sql("CREATE TABLE notes (id int PRIMARY KEY, body text); CREATE TABLE spread (id int PRIMARY KEY, body text) "
            "WITH (partitions = 2)")
    ann.s3.create_bucket(Bucket="files")
    eve.s3.create_bucket(Bucket="others")
    ann.cql.execute("CREATE KEYSPACE space WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    ann.cql.execute("CREATE TABLE space.t (k int PRIMARY KEY, v text)")
    ann.dynamo.create_table(TableName="items", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                            AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                            BillingMode="PAY_PER_REQUEST")
    kafka.KafkaAdminClient(**ann.kafka).create_topics([NewTopic("news", 1, 1)])
    set_share(root, nodes, "--memory", "0", "--stored", "5632KiB")
    assert "this write alone" in failure(lambda: ann.s3.put_object(Bucket="files", Key="a", Body=bytes(6 * MIB)))
    assert "53400" in failure(lambda: ann.sql("CREATE TABLE large AS SELECT repeat(md5(g::text), 30) "
                                              "FROM generate_series(1, 10000) g"))
    assert [failure(write) for _, write in ann.writes()] == [""] * len(ann.writes())

    noise = random.Random(1).randbytes(MIB // 16)
    eve.s3.put_object(Bucket="others", Key="not the team's", Body=bytes(8 * MIB))
    eve.s3.put_object(Bucket="files", Key="large", Body=noise * 16)
    eve.keys.mset({f"large{number}": noise for number in range(16)})
    eve.documents.insert_many({"large": noise} for _ in range(16))
    eve.produce(*[noise] * 16)
    for table in ("notes", "spread"):
        eve.sql(f"INSERT INTO {table} SELECT g, repeat(md5(g::text), 32) FROM generate_series(1, 1024) g")
    wait_until(lambda: (team(node, "stored_bytes") or 0) > 5632 << 10, "all six MiB are counted")
    assert team(node, "stored_bytes") < 7 * MIB
    for expected, write in ann.writes():
        refusal = failure(write)
        assert any(text in refusal for text in expected.split("|")), (expected, refusal)
    assert [failure(write) for _, write in eve.writes()] == [""] * len(eve.writes())
    assert sql(node, "root", "INSERT INTO notes VALUES (-1, '')") == "INSERT 0 1"
    assert ann.sql("SELECT count(*) FROM notes") == [(1026,)] and ann.keys.get("large1") == noise

    ann.cql.execute("DELETE FROM space.t WHERE k = 1")
    ann.dynamo.delete_item(TableName="items", Key={"k": {"S": "a"}})
    ann.s3.delete_object(Bucket="files", Key="small")
    assert ann.keys.delete("small") == 1 and ann.documents.delete_one({"large": None}).deleted_count == 1
    ann.sql("ALTER TABLE notes ALTER body DROP DEFAULT, ALTER body DROP NOT NULL")
    ann.sql("DROP TABLE spread; DELETE FROM notes WHERE id > 500")
    wait_until(lambda: team(node, "stored_bytes") < 5 * MIB, "the deletes are counted")
    assert [failure(write) for _, write in ann.writes()] == [""] * len(ann.writes())
    assert "dropped the share" in root.cairn("user", "drop-share", "team")
    assert "share:" not in root.cairn("user", "list")
    for each in ann, eve:
        each.cql.cluster.shutdown()


def main():
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    with Cluster(CAIRN, nodes=3) as cluster:
        root = create_users(cluster.nodes)
        bad_input(root, cluster.nodes[-1])
        for part in long_statements, memory, stored_bytes:
            part(root, cluster.nodes)


if __name__ == "__main__":
    main()
