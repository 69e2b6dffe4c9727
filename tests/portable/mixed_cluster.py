"""mixed_cluster.py CAIRN OTHER: two builds in one cluster compute the same, and find each other's keys and entries."""
# SPDX-License-Identifier: Apache-2.0
import random
import subprocess
import sys
from pathlib import Path
from typing import Any

import psycopg2
import pymongo
import redis  # type: ignore[import]
from bson import Decimal128, Int64

from cluster import PATIENT, Cluster, Node

SCHEMA = """
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE mixed (name text PRIMARY KEY, x float8, y float4, exact numeric, doc jsonb, label text COLLATE caseless,
    line float8 GENERATED ALWAYS AS (x * y + 0.1) STORED, nothing float8 GENERATED ALWAYS AS (x - x) STORED)
    PARTITION BY HASH (name);
CREATE TABLE even PARTITION OF mixed FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF mixed FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON mixed (x, y, exact);
CREATE INDEX ON mixed (label, lower(name), (x - x), width_bucket(x, -0.3, 9.7, 100));
CREATE INDEX ON mixed USING gin (doc);
CREATE INDEX ON mixed USING gin (to_tsvector('german', name));
"""
ROWS = """
INSERT INTO mixed SELECT repeat('Größe ÿ ', n %% 60) || n,
    CASE WHEN n %% 50 = 0 THEN 'inf' ELSE n %% 100 / 10::float8 END,
    n / 7.0, n / 3.0, jsonb_build_object('é' || n, n / 9.0), 'É' || n FROM generate_series(%s, 300, 3) n
"""
EDGES = ["0.1", "1E-4960", "-1E-4940", "1E+4932", "-9E+6000", "4611686018427387904.25", "9007199254740993", "NaN"]


def sql(node: Node, text: str, *parameters: Any) -> str:
    with psycopg2.connect(host=node.host, port=node.port, dbname="cairn", user="cairn") as connection:
        cursor = connection.cursor()
        cursor.execute(text, parameters)
        return str(cursor.fetchall()) if cursor.description else ""


def documents(node: Node) -> Any:
    return pymongo.MongoClient(node.host, node.port, directConnection=True).mixed.numbers


def numbers() -> list[Any]:
    draw = random.Random(1)
    decimals = EDGES + [f"{draw.randrange(-10**30, 10**30)}E{draw.randrange(-40, 5)}" for _ in range(100)]
    return [*map(Decimal128, decimals), *(Int64(draw.getrandbits(63)) for _ in range(50)),
            *(draw.uniform(-1, 1) * 10**draw.randrange(20) for _ in range(150))]


def answers(node: Node) -> list[str]:
    collection = documents(node)
    for number in numbers():
        assert collection.count_documents({"_id": number}) == collection.count_documents({"n": number}) == 1, number
    sums = [{"$sort": {"n": 1}}, {"$project": {"sum": {"$sum": ["$n", 0.1, 1e-7, 3]}, "real": {"$toBool": "$n"}}}]
    return [sql(node, "SELECT * FROM mixed ORDER BY label"), *map(str, collection.aggregate(sums))]


def results_of_ops(binary: str) -> list[Any]:
    """Leaders and replicas compute these, so each build needs a cluster of its own."""
    draw = random.Random(2)
    with Cluster(binary, options=PATIENT, aged=False) as cluster:
        client = redis.Redis(port=cluster.port)
        client.response_callbacks.clear()
        commands: Any = client.pipeline(transaction=False)
        for i in range(300):
            x = draw.uniform(-80, 80)
            for command in (f"INCRBYFLOAT sum {x * 1e3}", f"HINCRBYFLOAT sums é {x:.1f}", f"ZINCRBY {{z}} {x} é{i % 9}",
                            "ZUNIONSTORE {z}2 2 {z} {z}2 WEIGHTS 0.3 0.7", "ZRANGE {z}2 0 -1 WITHSCORES",
                            f"GEOADD places {2 * x} {x} {i}", f"GEOPOS places {i}", f"PFADD seen é{i}", "PFCOUNT seen"):
                commands.execute_command(*command.split())
        return list(commands.execute())


def assert_same(first: list[Any], second: list[Any]) -> None:
    for one, other in zip(first, second, strict=True):
        assert one == other, (one, other)


def main(binary: str, other: str) -> None:
    assert_same(results_of_ops(binary), results_of_ops(other))
    with Cluster(binary, nodes=0, options=PATIENT, aged=False) as cluster:
        for build in binary, other, binary:
            node = cluster.new_node()
            node.binary = Path(build).resolve()
            node.start()
            node.wait_ready()
        cluster.wait_healthy()
        sql(cluster.nodes[1], SCHEMA)
        documents(cluster.nodes[1]).create_index("n", unique=True)
        documents(cluster.nodes[1]).create_index([("n", "hashed")])
        for position, node in enumerate(cluster.nodes):
            sql(node, ROWS, position)
            documents(node).insert_many({"_id": number, "n": number} for number in numbers()[position::3])
        cluster.nodes[2].stop()  # every majority now has both builds
        assert_same(answers(cluster.nodes[0]), answers(cluster.nodes[1]))
        for node in cluster.nodes[:2]:
            subprocess.run([node.binary, "check", "--address", node.address], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
