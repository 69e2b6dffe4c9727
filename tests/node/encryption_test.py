#!/usr/bin/python3
"""Encryption at rest: what is written through every protocol is in no file of the node, not in a temporary one either.
A node without a key shows that the search finds it."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "upgrade"))
from steps import must_run, run_step  # noqa: E402

# No four bytes are in two markers, or compression would hide one of them.
chance = random.Random(1)
MARKERS = {name: "m" + chance.randbytes(10).hex() for name in
           ("redis", "sql", "table", "bulk", "mongo", "cql", "dynamo", "kafka", "small", "large", "spill", "sort",
            "batch")}
WRITES = """
redis default SET key {redis}
redis default SET long {redis}*20000
cairn table create {table} --address $address
cairn sql --address $address "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t VALUES (0, '{sql}')"
cairn sql --address $address "CREATE TABLE bulk AS SELECT g, '{bulk}' || g AS v FROM generate_series(1, 5000) g"
cairn sql --address $address "CREATE INDEX ON bulk (v)"
mongo shop '{{"insert": "c", "documents": [{{"_id": 1, "v": "{mongo}"}}]}}'
cql "CREATE KEYSPACE shop WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}"
cql "CREATE TABLE shop.t (k int PRIMARY KEY, v text)"
cql "INSERT INTO shop.t (k, v) VALUES (1, '{cql}')"
dynamo CreateTable '{{"TableName": "items", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{{"AttributeName": "id", \
"KeyType": "HASH"}}], "AttributeDefinitions": [{{"AttributeName": "id", "AttributeType": "S"}}]}}'
dynamo PutItem '{{"TableName": "items", "Item": {{"id": {{"S": "1"}}, "v": {{"S": "{dynamo}"}}}}}}'
kafka create events
kafka append events '{{"v": "{kafka}"}}'
kafka create batches
kafka append batches {batch}*20000
http PUT /bucket
http PUT /bucket/small {small}
http PUT /bucket/large {large}*50000
""".format(**MARKERS)
READS = {
    "redis": "redis default GET long",
    "sql": "cairn sql --address $address 'TABLE t'",
    "bulk": "cairn sql --address $address \"SELECT v FROM bulk WHERE v = '{bulk}7'\"".format(**MARKERS),
    "mongo": """mongo shop '{"find": "c"}'""",
    "cql": "cql 'SELECT v FROM shop.t'",
    "dynamo": """dynamo Scan '{"TableName": "items"}'""",
    "kafka": "cairn sql --address $address \"SELECT v FROM read_topic('events') AS e (v text)\"",
    "batch": "cairn sql --address $address \"SELECT encode(substr(_value, 1, 99), 'escape') "
             "FROM read_topic('batches') AS e (_value bytea)\"",
    "small": "http GET /bucket/small",
    "large": "http GET /bucket/large",
}


def output_of(node, step):
    """For a step that may be repeated: a checkpoint is refused during a split, and a read just after a start."""
    return wait_until(lambda: not (outcome := run_step(node, step)).failed and outcome, f"{step} succeeds").output


def files_of(node):
    """The names and contents of the files in its directory, and of those that it has open and has removed."""
    paths = [path for path in node.directory.rglob("*") if not path.is_dir()]
    for path in paths + list(Path(f"/proc/{node.process.pid}/fd").iterdir()):
        try:
            name = os.readlink(path) if path.is_symlink() else str(path)
            if path in paths or name.endswith(" (deleted)"):
                yield name, path.read_bytes()
        except OSError:
            pass  # gone meanwhile


def places_of_markers(node):
    """Pairs of a marker's name and a kind of file. A transaction and a sort have spilled, and are still open."""
    for step in WRITES.strip().splitlines():
        must_run(node, step)
    checkpoint = output_of(node, "cairn checkpoint --address $address").strip()  # it flushes
    connection = psycopg2.connect(host=node.host, port=node.port, user="u", dbname="cairn")
    cursor = connection.cursor()
    for key in range(1, 41):
        cursor.execute("INSERT INTO t VALUES (%s, repeat(%s, 20000))", [key, MARKERS["spill"]])
    cursor.execute("DECLARE c CURSOR FOR SELECT repeat(%s, 20) || g FROM generate_series(1, 8000) g ORDER BY 1",
                   [MARKERS["sort"]])
    cursor.execute("FETCH 1 FROM c")
    found, temporary = set(), 0
    for name, content in files_of(node):
        path = Path(name)
        kind = "temporary" if path.parent == node.directory / "tmp" else path.suffix or path.name
        temporary += kind == "temporary" and len(content) > 100_000
        found |= {(model, kind) for model, marker in MARKERS.items() if marker.encode() in content}
    assert temporary >= 2, found
    cursor.execute("FETCH ALL FROM c")
    assert len(cursor.fetchall()) == 7999
    cursor.execute("SELECT count(*) FROM t WHERE v = repeat(%s, 20000)", [MARKERS["spill"]])
    assert cursor.fetchone() == (40,)
    connection.close()
    return found, checkpoint


def assert_readable(node, but=None):
    for model, step in READS.items():
        assert model == but or MARKERS[model] in output_of(node, step), model


OPTIONS = ["--query-memory", "1MiB", "--log-segment", "1MiB"]
with Cluster(sys.argv[1], options=OPTIONS, aged=False) as cluster:
    plain = places_of_markers(cluster.nodes[0])[0]
assert {model for model, _ in plain} == set(MARKERS), plain
assert {("redis", ".seg"), ("redis", ".sst"), ("bulk", ".sst"), ("table", "catalog"), ("spill", "temporary"),
        ("sort", "temporary")} <= plain, plain

with Cluster(sys.argv[1], nodes=0, options=OPTIONS, aged=False) as cluster:
    key = cluster.directory / "key"
    key.write_text(os.urandom(32).hex())
    node = cluster.new_node()
    node.options += ["--encryption-key-file", str(key), "--backup-places", str(cluster.directory)]
    node.start()
    node.wait_ready()
    found, checkpoint = places_of_markers(node)
    assert not found, found
    must_run(node, "cairn table create ranged --partitioning range --address $address")
    output_of(node, f"cairn partition split ranged {MARKERS['redis']} --address $address")
    wait_until(lambda: " at=(hidden) child=" in node.log.read_text(), "the split is logged without its key")
    assert MARKERS["redis"] not in node.log.read_text()
    unencrypted = {Path(name).name for name, content in files_of(node) if content[:8] not in (b"CAIRNENC", b"")
                   and not name.endswith(".tmp")}  # a log segment that is being made
    assert unencrypted <= {"encryption", "LOCK", "ballast"}, unencrypted
    node.kill()
    node.start()
    node.wait_ready()
    assert_readable(node)

    # A backup that the node writes does not need the node's key.
    must_run(node, f"cairn backup create --to {cluster.directory}/backups --via nodes --address $address")
    must_run(node, f"cairn backup verify --from {cluster.directory}/backups")

    node.stop()
    node.directory = cluster.directory / "restored"
    must_run(node, f"cairn restore --from {checkpoint} --data {node.directory} --without-large-files "
                   f"--encryption-key-file {key}")
    node.start()
    node.wait_ready()
    assert_readable(node, but="large")  # a checkpoint need not have large files
    assert not any(marker.encode() in content for _, content in files_of(node) for marker in MARKERS.values())
