#!/usr/bin/python3
"""On a full disk every protocol can read and free space, and none can add data. The log follows the live data."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import socket
import struct
import subprocess
import sys
import unittest

import boto3
import botocore.config
import cassandra.auth
import cassandra.cluster
import kafka
import psycopg2
import pymongo
import redis
from cluster import Cluster, wait_until
from kafka.admin import ConfigResource, NewTopic

CAIRN = sys.argv.pop(1)
LARGE = os.urandom(200000)  # not kept in a file's row
PASSWORD = "correct horse"
cluster = Cluster(CAIRN, aged=False)


def sql(text, database="cairn"):
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn", dbname=database)
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else cursor.statusmessage
    finally:
        connection.close()


def aws(service):
    return boto3.client(service, endpoint_url=f"http://127.0.0.1:{cluster.port}", region_name="us-east-1",
                        aws_access_key_id="none", aws_secret_access_key="none",
                        config=botocore.config.Config(retries={"max_attempts": 0}, s3={"addressing_style": "path"}))


def mongo():
    return pymongo.MongoClient("127.0.0.1", cluster.port)


def cql():
    return cassandra.cluster.Cluster(["127.0.0.1"], port=cluster.port)


def kafka_admin():
    return kafka.KafkaAdminClient(bootstrap_servers=f"127.0.0.1:{cluster.port}")


def produce(topic):
    producer = kafka.KafkaProducer(bootstrap_servers=f"127.0.0.1:{cluster.port}")
    try:
        producer.send(topic, b"record").get()
    finally:
        producer.close()


def delete_records(topic, offset):
    """Returns the error code. kafka-python lacks this request."""
    request = struct.pack(f">hhihih{len(topic)}siiqi", 21, 0, 1, -1, 1, len(topic), topic.encode(), 1, 0, offset, 10000)
    with socket.create_connection(("127.0.0.1", cluster.port)) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        answers = connection.makefile("rb")
        return struct.unpack(">h", answers.read(struct.unpack(">i", answers.read(4))[0])[-2:])[0]


def prepare_tables():
    for table in ("deleted", "truncated", "dropped", "in_block", "in_do", "altered"):
        sql(f"CREATE TABLE {table} (id serial PRIMARY KEY, name text UNIQUE, extra int); "
            f"INSERT INTO {table} (name) SELECT generate_series(1, 10)")
    sql("CREATE TABLE bare (id int PRIMARY KEY); CREATE INDEX extra ON altered (extra); CREATE SEQUENCE numbers;"
        "CREATE TABLE child (id int REFERENCES deleted ON DELETE SET NULL); INSERT INTO child VALUES (1);"
        "CREATE MATERIALIZED VIEW kept AS SELECT * FROM altered; CREATE SCHEMA whole; CREATE TABLE whole.t (id int);"
        "CREATE TABLE hashed (id int PRIMARY KEY) PARTITION BY HASH (id);"
        "CREATE TABLE hashed_0 PARTITION OF hashed FOR VALUES WITH (MODULUS 1, REMAINDER 0);"
        "INSERT INTO hashed VALUES (1)")
    sql("CREATE DATABASE a_database_with_a_name_that_is_long")
    sql("SELECT pg_create_logical_replication_slot('slot', 'pgoutput')")
    with cql() as driver:
        session = driver.connect()
        session.execute("CREATE KEYSPACE space WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        for table in ("a", "b"):
            session.execute(f"CREATE TABLE space.{table} (k int, c int, v text, PRIMARY KEY (k, c))")
            for k in range(3):
                session.execute(f"INSERT INTO space.{table} (k, c, v) VALUES ({k}, 1, 'v')")
    dynamo = aws("dynamodb")
    dynamo.create_table(TableName="items", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                        AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                        BillingMode="PAY_PER_REQUEST")
    for key in "abc":
        dynamo.put_item(TableName="items", Item={"k": {"S": key}})


def prepare_others():
    keys = redis.Redis(port=cluster.port)
    keys.mset({name: "value" for name in "abcdef"})
    keys.hset("hash", mapping={"x": 1, "y": 2, "z": 3})
    keys.rpush("list", 1, 2, 3)
    for _ in range(3):
        keys.xadd("stream", {"field": "value"})
    keys.xgroup_create("stream", "group", "0")
    with mongo() as client:
        for collection in (client.shop.a, client.shop.b, client.other.c):
            collection.insert_many([{"n": n} for n in range(5)])
            collection.create_index("n")
    kafka_admin().create_topics([NewTopic(name, 1, 1) for name in ("deleted", "trimmed", "expired")])
    for topic in ("deleted", "trimmed", "trimmed", "expired"):
        produce(topic)
    s3 = aws("s3")
    s3.create_bucket(Bucket="files")
    for name in ("a", "b", "c", "tree/d", "e"):
        s3.put_object(Bucket="files", Key=name, Body=LARGE)
    upload = s3.create_multipart_upload(Bucket="files", Key="parts")["UploadId"]
    s3.upload_part(Bucket="files", Key="parts", UploadId=upload, PartNumber=1, Body=LARGE)


def make_full(nodes):
    for node in nodes:
        node.stop()
        node.options += ["--disk-reserve", "1TiB"]
        node.start()
    for node in nodes:
        wait_until(lambda: node.status().get("partitions") and b"is full" in node.http("GET", "/health")[1],
                   "the disk counts as full")


def setUpModule():
    if shutil.disk_usage(cluster.directory).free > 2**39:
        shutil.rmtree(cluster.directory)
        raise unittest.SkipTest("the largest --disk-reserve does not make this disk count as full")


class FullDiskTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(cluster)
        prepare_tables()
        prepare_others()
        make_full(cluster.nodes)

    def refused(self):
        return self.assertRaisesRegex(Exception, "disk is full")

    def test_redis(self):
        keys = redis.Redis(port=cluster.port)
        with self.refused():
            keys.set("new", "")
        with self.refused():
            keys.eval("redis.call('DEL', 'a') redis.call('SET', 'b', 'long')", 2, "a", "b")
        with self.refused():
            keys.pipeline().delete("a").set("b", "long").execute()
        self.assertTrue(keys.expire("a", 100))
        self.assertEqual(keys.unlink("b"), 1)
        script = "return redis.call('DEL', 'c') + redis.call('HDEL', 'hash', 'x')"
        self.assertEqual(keys.eval(script, 2, "c", "hash"), 2)
        self.assertEqual(keys.pipeline().delete("d").hdel("hash", "y").lpop("list").execute(), [1, 1, b"1"])
        self.assertTrue(keys.ltrim("list", 0, 0))
        self.assertEqual(keys.blpop("list"), (b"list", b"2"))
        (_, entries), = keys.xreadgroup("group", "consumer", {"stream": ">"})
        self.assertEqual(keys.xack("stream", "group", entries[0][0]), 1)
        self.assertEqual(keys.xgroup_delconsumer("stream", "group", "consumer"), 2)
        self.assertTrue(keys.xgroup_destroy("stream", "group"))
        self.assertEqual(keys.xtrim("stream", 0, approximate=False), 3)
        self.assertTrue(keys.flushall())

    def test_sql(self):
        for statement in ("INSERT INTO bare VALUES (1)", "CREATE TABLE added (id int)", "UPDATE altered SET extra = 1",
                          "BEGIN; DROP TABLE in_block; INSERT INTO bare VALUES (1); COMMIT",
                          "WITH added AS (INSERT INTO bare VALUES (1)) DELETE FROM deleted",
                          "DO $$ BEGIN TRUNCATE in_do; INSERT INTO bare VALUES (1); END $$"):
            with self.subTest(statement), self.refused():
                sql(statement)
        for statement in ("DELETE FROM deleted", "TRUNCATE truncated RESTART IDENTITY", "DROP TABLE dropped",
                          "BEGIN; DROP TABLE in_block; COMMIT", "DO $$ BEGIN DROP TABLE in_do; END $$",
                          "REFRESH MATERIALIZED VIEW kept WITH NO DATA", "DROP MATERIALIZED VIEW kept",
                          "DROP INDEX CONCURRENTLY extra", "ALTER TABLE altered DROP COLUMN name",
                          "DROP SEQUENCE numbers", "DROP SCHEMA whole CASCADE", "TRUNCATE hashed", "DROP TABLE hashed",
                          "SELECT pg_drop_replication_slot('slot')", "SELECT cairn.set_retention('1 second')",
                          "VACUUM", "DROP DATABASE a_database_with_a_name_that_is_long"):
            with self.subTest(statement):
                sql(statement)
        self.assertEqual(sql("SELECT (SELECT count(*) FROM truncated), id FROM child"), [(0, None)])

    def test_kafka(self):
        admin = kafka_admin()
        with self.assertRaises(kafka.errors.KafkaError):
            produce("trimmed")
        consumer = kafka.KafkaConsumer("trimmed", bootstrap_servers=f"127.0.0.1:{cluster.port}", group_id="group",
                                       auto_offset_reset="earliest", consumer_timeout_ms=60000)
        self.assertEqual(next(consumer).value, b"record")
        consumer.commit()
        self.assertEqual(delete_records("trimmed", 1), 0)
        answer = admin.alter_configs([ConfigResource("topic", "expired", {"retention.ms": "1"})])
        self.assertEqual(answer.resources[0][0], 0)
        expired = kafka.TopicPartition("expired", 0)
        wait_until(lambda: consumer.beginning_offsets([expired])[expired] == 1, "the record has expired")
        consumer.close()
        admin.delete_topics(["deleted"])
        self.assertEqual(admin.delete_consumer_groups(["group"]), [("group", kafka.errors.NoError)])

    def test_mongodb(self):
        with mongo() as client:
            with self.refused():
                client.shop.a.insert_one({})
            self.assertEqual(client.shop.a.delete_one({"n": 0}).deleted_count, 1)
            self.assertEqual(client.shop.a.find_one_and_delete({"n": 1})["n"], 1)
            with client.start_session() as session, session.start_transaction():
                client.shop.a.delete_one({"n": 2}, session=session)
            self.assertEqual(client.shop.a.delete_many({}).deleted_count, 2)
            client.shop.command("collMod", "a", index={"name": "n_1", "expireAfterSeconds": 1})
            client.shop.a.drop_index("n_1")
            client.shop.b.drop()
            client.drop_database("other")
            self.assertEqual(client.shop.list_collection_names() + client.other.list_collection_names(), ["a"])

    def test_cql(self):
        with cql() as driver:
            session = driver.connect()
            with self.refused():
                session.execute("BEGIN BATCH INSERT INTO space.a (k, c) VALUES (9, 9); "
                                "DELETE FROM space.a WHERE k = 0; APPLY BATCH")
            for statement in ("DELETE FROM space.a WHERE k = 0", "DELETE FROM space.a WHERE k = 1 AND c = 1",
                              "DELETE v FROM space.a WHERE k = 2 AND c = 1", "TRUNCATE space.a", "DROP TABLE space.a",
                              "DROP KEYSPACE space"):
                with self.subTest(statement):
                    session.execute(statement)

    def test_dynamodb(self):
        dynamo = aws("dynamodb")
        with self.refused():
            dynamo.put_item(TableName="items", Item={"k": {"S": "new"}})
        dynamo.delete_item(TableName="items", Key={"k": {"S": "a"}})
        dynamo.batch_write_item(RequestItems={"items": [{"DeleteRequest": {"Key": {"k": {"S": "b"}}}}]})
        self.assertEqual(dynamo.scan(TableName="items")["Count"], 1)
        dynamo.update_time_to_live(TableName="items", TimeToLiveSpecification={"Enabled": True, "AttributeName": "t"})
        dynamo.delete_table(TableName="items")

    def test_files(self):
        s3 = aws("s3")
        with self.refused():
            s3.put_object(Bucket="files", Key="new", Body=b"small")
        self.assertEqual(s3.get_object(Bucket="files", Key="a")["Body"].read(), LARGE)
        s3.delete_object(Bucket="files", Key="a")
        self.assertNotIn("Errors", s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": "b"}]}))
        upload, = s3.list_multipart_uploads(Bucket="files")["Uploads"]
        s3.abort_multipart_upload(Bucket="files", Key="parts", UploadId=upload["UploadId"])
        s3.put_bucket_lifecycle_configuration(Bucket="files", LifecycleConfiguration={
            "Rules": [{"Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 1}}]})
        node = cluster.nodes[0]
        self.assertEqual(node.http("DELETE", "/webhdfs/v1/files/tree?op=DELETE&recursive=true")[0], 200)
        self.assertEqual([file["Key"] for file in s3.list_objects_v2(Bucket="files")["Contents"]], ["c", "e"])
        subprocess.run([CAIRN, "bucket", "drop", "files", "--force", "--address", node.address], check=True)
        self.assertEqual(s3.list_buckets()["Buckets"], [])


class ThreeFullDisksTest(unittest.TestCase):
    def test_multi_master_deletes_and_logins(self):
        with Cluster(CAIRN, 3, aged=False) as three:
            node = three.nodes[0]
            merged, agreed = (redis.Redis(port=node.port, db=db) for db in (1, 2))
            for db, conflicts in (("1", "siblings"), ("2", "paxos")):
                subprocess.run([CAIRN, "table", "create", conflicts, "--replication", "multi", "--conflicts", conflicts,
                                "--partitions", "1", "--db", db, "--address", node.address], check=True)
            three.wait_healthy()
            for keys, level in ((merged, ["AT", "all"]), (agreed, [])):
                keys.execute_command(*level, "SET", "value", LARGE)
                keys.execute_command(*level, "SADD", "set", "a", "b")
            make_full(three.nodes)
            wait_until(lambda: not any(each.status()["health"]["leaderless"] for each in three.nodes), "all are led")
            with self.assertRaisesRegex(redis.ResponseError, "disk is full"):
                merged.sadd("set", "c")
            for keys, level in ((merged, ["AT", "all"]), (agreed, [])):
                self.assertEqual(keys.get("value"), LARGE)
                self.assertEqual(keys.execute_command(*level, "DEL", "value"), 1)
                self.assertEqual(keys.execute_command(*level, "SREM", "set", "a"), 1)
                self.assertEqual((keys.get("value"), keys.smembers("set")), (None, {b"b"}))
            self.check_logins(node)

    def check_logins(self, node):
        subprocess.run([CAIRN, "user", "create", "alice", "--role", "admin", "--password-stdin", "--address",
                        node.address], input=PASSWORD, text=True, check=True)
        with self.assertRaises(redis.AuthenticationError):
            redis.Redis(port=node.port).get("key")
        self.assertIsNone(redis.Redis(port=node.port, username="alice", password=PASSWORD).get("key"))
        connection = psycopg2.connect(host=node.host, port=node.port, user="alice", password=PASSWORD, dbname="cairn")
        cursor = connection.cursor()
        cursor.execute("SELECT current_user")
        self.assertEqual(cursor.fetchall(), [("alice",)])
        connection.close()
        with pymongo.MongoClient(node.host, node.port, username="alice", password=PASSWORD) as client:
            self.assertIsNone(client.shop.a.find_one())
        login = cassandra.auth.PlainTextAuthProvider("alice", PASSWORD)
        with cassandra.cluster.Cluster([node.host], port=node.port, auth_provider=login) as driver:
            self.assertTrue(driver.connect().execute("SELECT key FROM system.local").one())
        admin = kafka.KafkaAdminClient(bootstrap_servers=node.address, security_protocol="SASL_PLAINTEXT",
                                       sasl_mechanism="SCRAM-SHA-256", sasl_plain_username="alice",
                                       sasl_plain_password=PASSWORD)
        self.assertEqual(admin.list_topics(), [])
        subprocess.run([CAIRN, "table", "drop", "siblings", "--yes", "--force", "--user", "alice", "--address",
                        node.address], env=os.environ | {"CAIRN_PASSWORD": PASSWORD}, check=True)


class ChurnTest(unittest.TestCase):
    def test_the_log_and_the_cache_follow_the_live_data(self):
        with Cluster(CAIRN, options=["--shards", "1"], aged=False) as churned:  # the bound is for each store
            keys = redis.Redis(port=churned.port)
            for i in range(300):
                keys.set(f"key{i % 10}", LARGE)
            wait_until(lambda: churned.nodes[0].disk_mib("*.seg") < 30, "the log has shrunk")
            for first in range(0, 100000, 1000):
                names = [f"{{brief}}{i}" for i in range(first, first + 1000)]
                keys.pipeline(transaction=False).mset(dict.fromkeys(names, "")).delete(*names).execute()
            self.assertLess(churned.nodes[0].status()["stores"][0]["rows"]["count"], 30000)


if __name__ == "__main__":
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    unittest.main()
