"""Real clients with the settings of docs/guides/connect.md. Each function connects, and returns one that writes."""
# SPDX-License-Identifier: Apache-2.0
import json
import ssl
import subprocess
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Callable

import boto3
import confluent_kafka
import psycopg2
import pymongo
import redis  # type: ignore[import]
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster
from cassandra.connection import DefaultEndPoint
from deployment import Deployment

Write = Callable[[int], object]
Writer = Callable[[Deployment, ExitStack], Write]


def connect_sql(to: Deployment, options: str = "") -> Any:
    connection = psycopg2.connect(f"postgresql://{to.hosts}/cairn{options}", user=to.login.user,
                                  password=to.login.password, sslmode="verify-full", sslrootcert=to.authority)
    connection.autocommit = True
    return connection


def sql(to: Deployment, stack: ExitStack) -> Write:
    connection = connect_sql(to)
    connection.cursor().execute("CREATE TABLE IF NOT EXISTS written (number int PRIMARY KEY)")

    def write(number: int) -> None:
        nonlocal connection
        if connection.closed:  # as a pool does
            connection = connect_sql(to, "?connect_timeout=2")
        connection.cursor().execute("INSERT INTO written VALUES (%s)", [number])

    return write


def redis_login(to: Deployment) -> dict[str, Any]:
    return {"username": to.login.user, "password": to.login.password, "ssl": True, "ssl_ca_certs": to.authority}


def redis_plain(to: Deployment, stack: ExitStack) -> Write:
    client = redis.Redis("localhost", to.ports[0], **redis_login(to))
    return lambda number: client.set(f"plain{number}", 1)


def redis_sentinel(to: Deployment, stack: ExitStack) -> Write:
    options = redis_login(to) | {"socket_timeout": 2}
    sentinel = redis.Sentinel([("localhost", port) for port in to.ports], sentinel_kwargs=options, **options)
    client = sentinel.master_for("mymaster")
    return lambda number: client.set(f"sentinel{number}", 1)


def mongo(to: Deployment, stack: ExitStack) -> Write:
    client = pymongo.MongoClient(f"mongodb://{to.hosts}/?connectTimeoutMS=2000&socketTimeoutMS=5000", tls=True,
                                 tlsCAFile=to.authority, username=to.login.user, password=to.login.password)
    stack.callback(client.close)
    return lambda number: client.shop.python.insert_one({"_id": number})


def kafka(to: Deployment, stack: ExitStack) -> Write:
    def write(number: int) -> None:
        errors = []
        producer.produce("written", str(number), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        assert errors == [None], errors

    timeouts = {} if to.is_balanced else {"socket.timeout.ms": 3000, "topic.metadata.refresh.interval.ms": 3000}
    producer = confluent_kafka.Producer({
        "bootstrap.servers": to.hosts, "security.protocol": "SASL_SSL", "ssl.ca.location": to.authority,
        "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": to.login.user, "sasl.password": to.login.password,
        "broker.address.family": "v4", "log_level": 0, "reconnect.backoff.max.ms": 1000, **timeouts})
    assert {broker.port for broker in producer.list_topics().brokers.values()} == set(to.node_ports)
    return write


def cql(to: Deployment, stack: ExitStack) -> Write:
    driver = Cluster([DefaultEndPoint("127.0.0.1", port) for port in to.node_ports[:2]],
                     auth_provider=PlainTextAuthProvider(to.login.user, to.login.password),
                     ssl_context=ssl.create_default_context(cafile=to.authority),
                     ssl_options={"server_hostname": "localhost"}, idle_heartbeat_interval=2, idle_heartbeat_timeout=2)
    stack.callback(driver.shutdown)
    session = driver.connect()
    assert {host.endpoint.port for host in driver.metadata.all_hosts()} == set(to.node_ports)
    session.execute("CREATE KEYSPACE IF NOT EXISTS shop "
                    "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    session.execute("CREATE TABLE IF NOT EXISTS shop.written (number int PRIMARY KEY)")
    return lambda number: session.execute("INSERT INTO shop.written (number) VALUES (%s)", [number])


def s3(to: Deployment, stack: ExitStack) -> Write:
    client = boto3.client("s3", "us-east-1", endpoint_url=f"https://{to.hosts}", verify=to.authority,
                          aws_access_key_id=to.login.key, aws_secret_access_key=to.login.secret)
    client.create_bucket(Bucket="written")
    return lambda number: client.put_object(Bucket="written", Key=str(number), Body=b"1")


def of_node_js(name: str, to: Deployment, stack: ExitStack) -> Write:
    def write(number: int) -> None:
        assert process.stdout is not None
        print(number, file=process.stdin, flush=True)
        answer = process.stdout.readline()
        assert answer == "done\n", answer

    settings = {"ports": to.ports, "nodePorts": to.node_ports, "authority": to.authority,
                "username": to.login.user, "password": to.login.password}
    process = subprocess.Popen(["node", Path(__file__).with_suffix(".mjs"), name, json.dumps(settings)],
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return write


def writers_of(to: Deployment) -> dict[str, Writer]:
    writers: dict[str, Writer] = {"psycopg2": sql, "redis-py, Sentinel": redis_sentinel, "librdkafka": kafka,
                                  "cassandra-driver": cql}
    writers |= {"redis-py": redis_plain, "boto3": s3} if to.is_balanced else {"pymongo": mongo}
    in_node_js = ["ioredis, Sentinel", "node-redis, Sentinel", "ioredis, Cluster"]
    if to.is_balanced:
        in_node_js.append("mongodb, loadBalanced")
    return writers | {name: partial(of_node_js, name) for name in in_node_js}
