"""Clusters with users and TLS, and a client of each model that writes numbered items to them."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import logging
import random
import secrets
import ssl
import subprocess
import threading
import time

import boto3
import botocore.config
import kafka
import psycopg2
import pymongo
import redis  # type: ignore[import]
from backup_client import cairn
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster as CassandraDriver

USER, PASSWORD = "alice", "correct horse"
TIMEOUT_SECONDS = 20
logging.disable(logging.CRITICAL)


class Site:
    """A cluster with an authority and a key of its own."""

    def __init__(self, cluster, count, *options, **variables):
        subprocess.run([cluster.binary, "cert", "127.0.0.1"], cwd=cluster.directory, check=True, capture_output=True)
        self.tls = cluster.directory / "certs" / "127.0.0.1"
        self.authority = str(self.tls / "ca.crt")
        disk_key = cluster.directory / "disk-key"
        disk_key.write_text(secrets.token_hex(32))
        disk_key.chmod(0o600)
        cluster.options = ["--tls", str(self.tls), "--encryption-key-file", str(disk_key), *options]
        cluster.variables = lambda: variables
        self.access_key = []
        self.nodes = [cluster.new_node() for _ in range(count)]
        for node in self.nodes:
            node.start()
            node.wait_ready()
        cluster.wait_healthy()

    def any_node(self):
        return random.choice([node for node in self.nodes if node.is_started])

    def cairn(self, *words, **variables):
        return cairn(self.any_node(), *words, "--tls", self.tls, **variables)

    def create_administrator(self):
        self.cairn("user", "create", USER, "--role", "admin", "--password-stdin", stdin=PASSWORD)
        self.access_key = [line.split("=")[1] for line in self.cairn("user", "key", USER).split()[:2]]


class Model:
    """Subclasses have put and numbers too, and close unless their client has it."""

    def __init__(self, site):
        self.site, self.node = site, site.any_node()
        self.client = self.connect()

    def connect(self):
        raise NotImplementedError

    def create(self):
        pass

    def close(self):
        self.client.close()


class Keys(Model):
    def connect(self):
        return redis.Redis(self.node.host, self.node.port, username=USER, password=PASSWORD, ssl=True,
                           ssl_ca_certs=self.site.authority, socket_timeout=TIMEOUT_SECONDS)

    def put(self, number):
        self.client.sadd("items", number)

    def numbers(self):
        return map(int, self.client.smembers("items"))


class Rows(Model):
    def connect(self):
        client = psycopg2.connect(host=self.node.host, port=self.node.port, dbname="cairn", user=USER,
                                  password=PASSWORD, sslmode="verify-full", sslrootcert=self.site.authority)
        client.autocommit = True
        self.cursor = client.cursor()
        return client

    def create(self):
        self.cursor.execute("CREATE TABLE items (id serial PRIMARY KEY, number int UNIQUE)")

    def put(self, number):
        self.cursor.execute("INSERT INTO items (number) VALUES (%s)", [number])

    def numbers(self):
        self.cursor.execute("SELECT number FROM items")
        return [number for number, in self.cursor]


class Documents(Model):
    def connect(self):
        return pymongo.MongoClient(self.node.address, directConnection=True, username=USER, password=PASSWORD, tls=True,
                                   tlsCAFile=self.site.authority, serverSelectionTimeoutMS=3000)

    def put(self, number):
        self.client.shop.items.insert_one({"_id": number})

    def numbers(self):
        return [document["_id"] for document in self.client.shop.items.find()]


class WideRows(Model):
    def connect(self):
        driver = CassandraDriver([self.node.host], self.node.port, protocol_version=4, schema_metadata_enabled=False,
                                 ssl_context=ssl.create_default_context(cafile=self.site.authority),
                                 ssl_options={"server_hostname": self.node.host}, connect_timeout=TIMEOUT_SECONDS,
                                 control_connection_timeout=TIMEOUT_SECONDS,
                                 auth_provider=PlainTextAuthProvider(USER, PASSWORD))
        return driver.connect()

    def close(self):
        self.client.cluster.shutdown()

    def create(self):
        self.client.execute("CREATE KEYSPACE wide WITH replication = {'class': 'SimpleStrategy', "
                            "'replication_factor': 3}", timeout=TIMEOUT_SECONDS)
        self.client.execute("CREATE TABLE wide.items (number int PRIMARY KEY)", timeout=TIMEOUT_SECONDS)

    def put(self, number):
        self.client.execute("INSERT INTO wide.items (number) VALUES (%s)", [number])

    def numbers(self):
        return [row.number for row in self.client.execute("SELECT number FROM wide.items")]


class Topic(Model):
    def options(self):
        return {"bootstrap_servers": self.node.address, "api_version": (2, 4), "security_protocol": "SASL_SSL",
                "ssl_cafile": self.site.authority, "sasl_mechanism": "PLAIN", "sasl_plain_username": USER,
                "sasl_plain_password": PASSWORD}

    def connect(self):
        return kafka.KafkaProducer(acks="all", max_block_ms=5000, **self.options())

    def close(self):
        self.client.close(0)

    def put(self, number):
        self.client.send("items", b"%d" % number, partition=0).get(5)

    def numbers(self):
        with contextlib.closing(kafka.KafkaConsumer(auto_offset_reset="earliest", **self.options())) as consumer:
            partition, found = kafka.TopicPartition("items", 0), []
            consumer.assign([partition])
            end = consumer.end_offsets([partition])[partition]
            while consumer.position(partition) < end:
                found += [int(record.value) for record in consumer.poll(1000).get(partition, [])]
            return found


class AwsModel(Model):
    SERVICE: str

    def connect(self):
        config = botocore.config.Config(s3={"addressing_style": "path"}, read_timeout=TIMEOUT_SECONDS, proxies={},
                                        retries={"total_max_attempts": 1})
        return boto3.session.Session(*self.site.access_key, region_name="us-east-1").client(
            self.SERVICE, endpoint_url=f"https://{self.node.address}", verify=self.site.authority, config=config)


class Items(AwsModel):
    SERVICE = "dynamodb"

    def create(self):
        self.client.create_table(TableName="things", BillingMode="PAY_PER_REQUEST",
                                 AttributeDefinitions=[{"AttributeName": "n", "AttributeType": "N"}],
                                 KeySchema=[{"AttributeName": "n", "KeyType": "HASH"}])

    def put(self, number):
        self.client.put_item(TableName="things", Item={"n": {"N": str(number)}})

    def numbers(self):
        pages = self.client.get_paginator("scan").paginate(TableName="things", ConsistentRead=True)
        return [int(item["n"]["N"]) for page in pages for item in page["Items"]]


class Files(AwsModel):
    SERVICE = "s3"

    @staticmethod
    def content(number):
        return random.Random(number).randbytes(100_000 if number % 5 == 0 else 100)

    def create(self):
        self.client.create_bucket(Bucket="items")

    def put(self, number):
        self.client.put_object(Bucket="items", Key=str(number), Body=self.content(number))

    def numbers(self):
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket="items")
        found = [int(entry["Key"]) for page in pages for entry in page.get("Contents", [])]
        for number in found:
            assert self.client.get_object(Bucket="items", Key=str(number))["Body"].read() == self.content(number)
        return found


MODELS = (Keys, Rows, Documents, WideRows, Topic, Items, Files)


class Writer(threading.Thread):
    def __init__(self, model, site):
        super().__init__(daemon=True)
        self.model, self.site = model, site
        self.acknowledged = {}  # the time, by the item's number
        self.stopping = threading.Event()
        with contextlib.closing(model(site)) as client:
            client.create()

    def run(self):
        number = 0
        while not self.stopping.wait(0.5):
            # Nodes die under the clients, and each driver has errors of its own for that.
            with contextlib.suppress(Exception), contextlib.closing(self.model(self.site)) as client:
                while not self.stopping.wait(0.5):
                    number += 1
                    client.put(number)
                    self.acknowledged[number] = time.time()

    def has_written_since(self, moment):
        return any(when > moment for when in list(self.acknowledged.values()))
