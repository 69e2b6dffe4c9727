"""An application that knows only its environment. It stores its argument, if any, and prints what each model has."""
# SPDX-License-Identifier: Apache-2.0
import os
import ssl
import sys

import boto3
import cassandra.auth
import cassandra.cluster
import confluent_kafka.admin
import psycopg2
import pymongo
import redis  # type: ignore[import]

env = os.environ
assert "://127.0.0.1:" in env["AWS_ENDPOINT_URL"]
marker = "".join(sys.argv[1:])
connection = psycopg2.connect(env["DATABASE_URL"])
connection.autocommit = True
rows = connection.cursor()
keys = redis.Redis.from_url(env["REDIS_URL"], decode_responses=True)
documents = pymongo.MongoClient(env["MONGODB_URI"]).get_default_database().things
s3 = boto3.client("s3", endpoint_url=env["AWS_ENDPOINT_URL_S3"])
dynamo = boto3.client("dynamodb", endpoint_url=env["AWS_ENDPOINT_URL_DYNAMODB"])
topics = confluent_kafka.admin.AdminClient({name.removeprefix("KAFKA_").lower().replace("_", "."): value
                                            for name, value in env.items() if name.startswith("KAFKA_")})
host = env["CASSANDRA_CONTACT_POINTS"]
tls = {"ssl_context": ssl.create_default_context(), "ssl_options": {"server_hostname": host}}
login = cassandra.auth.PlainTextAuthProvider(env["CASSANDRA_USERNAME"], env["CASSANDRA_PASSWORD"])
cql = cassandra.cluster.Cluster([host], int(env["CASSANDRA_PORT"]), auth_provider=login, protocol_version=4,
                                **(tls if env["CASSANDRA_SSL"] == "true" else {})).connect()
if marker:
    rows.execute("CREATE TABLE things AS SELECT %s::text", [marker])
    keys.set("thing", marker)
    documents.insert_one({"_id": marker})
    s3.create_bucket(Bucket="things")
    s3.put_object(Bucket="things", Key="thing", Body=marker)
    dynamo.create_table(TableName=marker, KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                        AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                        BillingMode="PAY_PER_REQUEST")
    topics.create_topics([confluent_kafka.admin.NewTopic(marker, 1, 1)])[marker].result()
    cql.execute("CREATE KEYSPACE space WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    cql.execute("CREATE TABLE space.things (k text PRIMARY KEY)")
    cql.execute("INSERT INTO space.things (k) VALUES (%s)", [marker])
rows.execute("TABLE things")
print(*rows.fetchall()[0], keys.get("thing"), *documents.distinct("_id"),
      s3.get_object(Bucket="things", Key="thing")["Body"].read().decode(), *dynamo.list_tables()["TableNames"],
      *topics.list_topics().topics, *cql.execute("SELECT k FROM space.things").one())
cql.cluster.shutdown()
