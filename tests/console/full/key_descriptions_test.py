#!/usr/bin/python3
"""cairn.describe_key decodes the keys that locks and hot keys show, and takes any other bytes without harm."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "upgrade"))
from steps import must_run  # noqa: E402

SCHEMA = """
CREATE TABLE "Mixed" (a int, b text, c date, d timestamptz, e uuid, f bool, g time, h bytea, i numeric,
    PRIMARY KEY (a, b, c, d, e, f, g, h, i));
CREATE TABLE plain (n int, s text);
CREATE UNIQUE INDEX by_s ON plain (s DESC, abs(n));
CREATE TABLE hashed (k text PRIMARY KEY, v int) WITH (partitioning = 'hash', partitions = 2);
CREATE UNIQUE INDEX by_v ON hashed (v) WITH (buckets = 4);
CREATE TABLE ranged (k int PRIMARY KEY) WITH (partitioning = 'range')"""
ROWS = """
INSERT INTO "Mixed" VALUES (-7, E'é\\n', '2024-02-29', '2024-01-01 12:00Z', '00000000-0000-0000-0000-000000000001',
    true, '01:02', 'a', 1.5);
INSERT INTO plain VALUES (-3, 'x'); INSERT INTO hashed VALUES ('k', 9); INSERT INTO ranged VALUES (5)"""
DESCRIBED = {
    ('table public."Mixed"', "a = -7, b = 'é\\x0a', c = 2024-02-29, d = 2024-01-01 12:00:00+00, "
     "e = 00000000-0000-0000-0000-000000000001, f = t, g = 01:02:00, h = \\x61, i = …"),
    ("index by_s of table public.plain", "s = 'x', (expression) = 3"),
    ("table public.hashed", "k = 'k'"),
    ("index by_v of table public.hashed", "v = 9"),
    ("table public.ranged", "k = 5"),
}


def connect(**login):
    connection = psycopg2.connect(host=node.host, port=node.port, **{"user": "u", "dbname": "cairn"} | login)
    connection.autocommit = True
    return connection.cursor()


def describe(cursor, table, keys):
    cursor.execute("SELECT object, key FROM unnest(%s::bytea[]) k, cairn.describe_key(%s, k)", [keys, table])
    return cursor.fetchall()


def hot_key(step, table, wanted):
    """Repeats the step until a hot key of the table is described so."""
    def find():
        for _ in range(20):
            must_run(node, step)
        keys = [key["key"].encode().decode("unicode_escape").encode("latin-1")
                for key in json.loads(node.http("GET", "/hot.json")[1])["keys"]]
        return [key for key, found in zip(keys, describe(cursor, table, keys)) if found == wanted]

    return table, wait_until(find, f"{wanted} is hot")[0]


def damaged(key, chance):
    yield from (key[:length] for length in range(len(key)))
    for _ in range(150):
        at = chance.randrange(len(key))
        noise = chance.choice([chance.randbytes(3), b"\0", b"\xff", b"\x88" + chance.randbytes(8)])
        yield key[:at] + noise + key[at + 1:]


with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    cursor, writer = connect(), connect()
    cursor.execute(SCHEMA)
    writer.execute("BEGIN;" + ROWS)
    cursor.execute("SELECT table_name, l.key, d.* FROM cairn.locks l, cairn.describe_key(table_name, l.key) d")
    locks = cursor.fetchall()
    writer.execute("ROLLBACK")
    assert DESCRIBED <= {lock[2:] for lock in locks}, [lock[2:] for lock in locks]
    samples = [(table, bytes(key)) for table, key, *_ in locks]
    table, key = next(lock[:2] for lock in locks if lock[3] == "k = 'k'")
    assert describe(cursor, table, [bytes(key)[:bytes(key).rindex(b"k") + 1]]) == [("table public.hashed", "k = 'k'…")]

    must_run(node, """mongo shop '{"insert": "items", "documents": [{"_id": -2.5}]}'""")
    must_run(node, "kafka create events")
    must_run(node, "http PUT /bucket")
    document = hot_key("""mongo shop '{"find": "items", "filter": {"_id": -2.5}}'""", "_documents",
                       ("collection shop.items", "_id = -2.5"))
    topic = hot_key("kafka append events x", "_topics", ("topic events", "partition 0"))
    samples += [document, topic, hot_key("http PUT /bucket/a/b content", "_files", ("bucket bucket", "a/b"))]

    for table, key in samples:
        keys = list(damaged(key, random.Random(1)))
        assert len(describe(cursor, table, keys)) == len(keys)
    for table in ("default", "_sql.16", "_sql.1.", "_sql.1.99999999999", ""):
        assert describe(cursor, table, [samples[0][1]]) == [(None, None)], table

    cursor.execute("CREATE USER root SUPERUSER PASSWORD 'a password'")
    connect(user="root", password="a password").execute(
        "CREATE USER guest PASSWORD 'a password'; GRANT CONNECT ON DATABASE cairn TO guest")
    guest = connect(user="guest", password="a password")
    for table, key in document, topic:
        assert describe(guest, table, [key]) == [(None, None)], table
