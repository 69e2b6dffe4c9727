"""Dumps all that a cluster stores, as its clients see it, so that two states can be compared whole.

A dump has a part for each database, table, bucket and topic, and one for what belongs to the cluster. A part maps the
names of its items to their text. No item has its part's name, so that a part can be compared with a copy of it.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import json
import os
import re
import socket
import subprocess
import urllib.parse
from typing import Any, Callable, Iterator, NamedTuple
from xml.etree import ElementTree

import cassandra.auth
import cassandra.cluster
import kafka
import psycopg2
import pymongo
from bson import json_util
from cluster import PATIENCE_SECONDS, Node
from kafka.admin import ConfigResource
from postgres import BIN
from steps import encode_command, must_run, read_reply, run_dynamo

Items = dict[str, str]


class Part(NamedTuple):
    kind: str  # a key of DUMPERS
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}".strip()


def login(node: Node) -> tuple[str, str]:
    assert node.login is not None
    return node.login


# ---- SQL ----

# What pg_dump leaves out.
DATABASE_QUERIES = {
    "placements": "SELECT schema_name, name, partitioning, key, colocated_with, options FROM cairn.placements",
    "index placements": "TABLE cairn.index_placements",
    "jobs of continuous views": "SELECT schema_name, name, (SELECT state FROM cairn.jobs WHERE id = job) "
                                "FROM cairn.continuous_views",
    "slots": "SELECT slot_name, plugin, wal_status FROM pg_replication_slots WHERE database = current_database()",
    "subscribed tables": "SELECT subscription, schema_name, name, copied FROM cairn.subscribed_tables",
}
CLUSTER_QUERIES = {
    "roles": "SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolconnlimit, "
             "rolbypassrls FROM pg_roles",
    "memberships": "SELECT roleid::regrole, member::regrole FROM pg_auth_members",
    "settings": "SELECT (SELECT datname FROM pg_database WHERE oid = setdatabase), setrole::regrole, setconfig "
                "FROM pg_db_role_setting",
    "shares": "SELECT role, weight, long_statements_limit, memory_limit, stored_limit FROM cairn.shares() "
              "WHERE (weight, long_statements_limit, memory_limit, stored_limit) <> (1, 0, 0, 0)",
    "registered buckets": "SELECT * FROM cairn.registered_buckets()",
    "branches": "SELECT branch, state, kind, source, name, redis_database, branched_at, expires_at, creator "
                "FROM cairn.branches()",
    "homes": "SELECT DISTINCT coalesce(database, table_name), some_keys, home, survive, every_region FROM cairn.homes",
    "retentions and streams": "SELECT name, retention FROM cairn.holds WHERE retention IS NOT NULL",
    "finished jobs": "SELECT id, type, state, input, output FROM cairn.jobs WHERE state = 'succeeded'",
}


@contextlib.contextmanager
def sql_session(node: Node, database: str = "cairn") -> Iterator[Callable[[str], list[Any]]]:
    def query(text: str) -> list[Any]:
        cursor.execute(text)
        return list(cursor.fetchall()) if cursor.description else []

    user, password = login(node)
    connection = psycopg2.connect(host=node.host, port=node.port, user=user, password=password, dbname=database)
    with contextlib.closing(connection):
        connection.autocommit = True
        cursor = connection.cursor()
        yield query


def rows_of(query: Callable[[str], list[Any]], text: str) -> str:
    try:
        return "\n".join(sorted(row for row, in query(f"SELECT whole::text FROM ({text}) whole")))
    except psycopg2.errors.ObjectNotInPrerequisiteState as error:  # a view that has stopped, or was never filled
        return f"error {error.pgcode}"


def dump_database(node: Node, name: str) -> Items:
    user, password = login(node)
    done = subprocess.run([BIN / "pg_dump", "--create", "-h", node.host, "-p", str(node.port), "-U", user, name],
                          capture_output=True, text=True, env=os.environ | {"PGPASSWORD": password},
                          timeout=4 * PATIENCE_SECONDS)  # it sends hundreds of queries
    assert done.returncode == 0, f"pg_dump {name}: {done.stderr}"
    script = re.sub(r"(?m)^(\\(un)?restrict|\\connect|SET default_table\w+ =) .*\n", "", done.stdout)
    pieces = re.split(r"(?m)^--\n-- (?:Data for )?Name: (.*); Type: (.*); Schema: (.*); Owner: (.*)\n--\n", script)
    items: Items = {}
    for title, kind, schema, owner, text in zip(*(pieces[i::5] for i in range(1, 6))):
        lines = [line for line in text.splitlines() if line and not line.startswith("--")]
        text = "\n".join(sorted(lines) if kind == "TABLE DATA" else lines)
        if kind.startswith("DATABASE") or title.startswith("DATABASE "):
            title, text = (re.sub(rf"(^|DATABASE ){name}\b", r"\1this", each) for each in (title, text))
        item = f"{kind} {title}" if schema == "-" else f"{kind} {schema}.{title}"
        items[item] = items.get(item, "") + f"owner {owner}\n{text}\n"
    with sql_session(node, name) as query:
        views = query("SELECT format('%I.%I', schemaname, matviewname) FROM pg_matviews")
        items |= {f"rows of {view}": rows_of(query, f"TABLE {view}") for view, in views}
        return items | {title: rows_of(query, text) for title, text in DATABASE_QUERIES.items()}


def dump_cluster(node: Node, _name: str) -> Items:
    with sql_session(node) as query:
        items = {title: rows_of(query, text) for title, text in CLUSTER_QUERIES.items()}
    for entry in re.split(r"\n(?=\S)", must_run(node, "cairn user list --address $address").strip()):
        title, *grants = entry.splitlines()
        items[title] = "\n".join(sorted(grants))
    return items


# ---- keys ----

VALUE_READS = {"string": "GET", "hash": "HGETALL", "set": "SMEMBERS", "list": "LRANGE 0 -1",
               "zset": "ZRANGE 0 -1 WITHSCORES", "stream": "XRANGE - +", "ReJSON-RL": "JSON.GET"}
TABLE_STATE = ("name", "id", "epoch")  # the other members of a table's description are its options


def tables_of(node: Node) -> dict[str, dict[str, Any]]:
    return {table["name"]: table for table in json.loads(must_run(node, "http GET /api/tables"))["tables"]}


def dump_table(node: Node, name: str) -> Items:
    def ask(*words: str) -> Any:
        peer.sendall(encode_command(list(words)))
        return read_reply(stream)

    def read_key(key: str) -> list[Any]:
        kind = ask("TYPE", key)
        if isinstance(kind, dict):  # a multi-master table has no TYPE, and two of these reads fail
            return [sorted(reply) if isinstance(reply, list) else reply
                    for reply in (ask(command, key) for command in ("GET", "SMEMBERS", "HGETALL"))]
        command, *arguments = VALUE_READS.get(kind, "GET").split()
        value = ask(command, key, *arguments)
        if kind == "hash":
            fields = sorted(value[::2])
            deadlines = ask("HPEXPIRETIME", key, "FIELDS", str(len(fields)), *fields)
            value = [sorted(zip(value[::2], value[1::2])), deadlines]
        elif kind == "set":
            value.sort()
        elif kind == "stream" and isinstance(groups := ask("XINFO", "GROUPS", key), list):
            value = [value, [(group, ask("XPENDING", key, group[1])) for group in groups]]
        return [kind, ask("PEXPIRETIME", key), value]

    items = {f"option {option}": re.sub(r", 'table': \d+", "", str(value))  # the id of a salted key's parts
             for option, value in tables_of(node)[name].items() if option not in TABLE_STATE}
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer, peer.makefile("rb") as stream:
        assert [ask("AUTH", *login(node)), ask("TABLE", "USE", name)] == ["OK", "OK"]
        keys = ask("KEYS", "*")
        assert isinstance(keys, list), f"the table {name}: {keys}"
        return items | {f"key {key}": json.dumps(read_key(key)) for key in keys}


# ---- documents ----

def mongo_client(node: Node) -> Any:
    user, password = login(node)
    return pymongo.MongoClient(node.host, node.port, username=user, password=password, directConnection=True,
                               serverSelectionTimeoutMS=1000 * PATIENCE_SECONDS)


def dump_documents(node: Node, name: str) -> Items:
    def lines(documents: Any) -> str:
        return "\n".join(json_util.dumps(each, json_options=json_util.CANONICAL_JSON_OPTIONS) for each in documents)

    items = {}
    with mongo_client(node) as client:
        for collection in client[name].list_collections():
            title = collection["name"]
            items[f"options of {title}"] = lines([collection["type"], collection["options"]])
            items[f"documents of {title}"] = lines(client[name][title].find())
            if collection["type"] != "view":
                items[f"indexes of {title}"] = lines(client[name][title].list_indexes())
    return items


# ---- files ----

BUCKET_SETTINGS = ("acl", "cors", "lifecycle", "object-lock", "ownershipControls", "policy", "publicAccessBlock",
                   "tagging", "versioning")
OBJECT_SETTINGS = ("acl", "legal-hold", "retention", "tagging")


def s3_listing(node: Node, path: str, *tags: str) -> list[dict[str, Any]]:
    root = ElementTree.fromstring(must_run(node, f"http GET '{path}'").encode("latin-1"))
    assert root.findtext("{*}IsTruncated") != "true", f"{path} has more than one page"
    return [{field.tag.partition("}")[2]: field.text for field in entry}
            for tag in tags for entry in root.iterfind(f".//{{*}}{tag}")]


def dump_bucket(node: Node, name: str) -> Items:
    def get(path: str) -> str:
        code, body = node.http("GET", f"/{name}{path}")
        assert code < 500, f"GET /{name}{path}: {code}: {body!r}"
        return body.decode("latin-1") if code == 200 else f"http {code}"

    items = {setting: get(f"?{setting}").replace(f":::{name}", ":::this") for setting in BUCKET_SETTINGS}
    shown = must_run(node, f"cairn bucket show {name} --address $address")
    facts = (line.split(None, 1) for line in shown.splitlines())
    items |= {fact: value for fact, value in facts if fact not in ("name", "created")}
    for version in s3_listing(node, f"/{name}?versions", "Version", "DeleteMarker"):
        path = f"/{urllib.parse.quote(version['Key'])}?versionId={version['VersionId']}"
        items[f"file {path}"] = "\n".join([json.dumps(version), hashlib.sha256(get(path).encode()).hexdigest(),
                                           *(get(f"{path}&{setting}") for setting in OBJECT_SETTINGS)])
    for upload in s3_listing(node, f"/{name}?uploads", "Upload"):
        parts = s3_listing(node, f"/{name}/{upload['Key']}?uploadId={upload['UploadId']}", "Part")
        items[f"upload {upload['Key']}"] = json.dumps([upload, parts])
    return items


# ---- topics ----

@contextlib.contextmanager
def kafka_admin(node: Node) -> Iterator[Any]:
    user, password = login(node)
    with contextlib.closing(kafka.KafkaAdminClient(
            bootstrap_servers=node.address, security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
            sasl_plain_username=user, sasl_plain_password=password, api_version=(2, 0, 0))) as admin:
        yield admin


def dump_topic(node: Node, name: str) -> Items:
    with kafka_admin(node) as admin, sql_session(node) as query:
        (*_, settings), = admin.describe_configs([ConfigResource("topic", name)])[0].resources
        columns = "_partition int, _offset bigint, _time timestamptz, _key bytea, _value bytea, _headers jsonb"
        return {"settings": "\n".join(f"{setting} {value}" for setting, value, *_ in settings),
                "partitions": str(len(admin.describe_topics([name])[0]["partitions"])),
                "records": rows_of(query, f"SELECT * FROM read_topic('{name}') AS records ({columns})")}


def dump_groups(node: Node, _name: str) -> Items:
    with kafka_admin(node) as admin:
        return {group: f"{protocol} {sorted(admin.list_consumer_group_offsets(group).items())}"
                for group, protocol in admin.list_consumer_groups()}


# ---- CQL and DynamoDB, whose rows pg_dump has too ----

def dump_cql(node: Node, _name: str) -> Items:
    items = {}
    provider = cassandra.auth.PlainTextAuthProvider(*login(node))
    with cassandra.cluster.Cluster([node.host], port=node.port, auth_provider=provider, protocol_version=4,
                                   connect_timeout=PATIENCE_SECONDS,
                                   control_connection_timeout=PATIENCE_SECONDS) as driver:
        session = driver.connect()
        for name, keyspace in driver.metadata.keyspaces.items():
            if not name.startswith("system"):
                items[f"keyspace {name}"] = keyspace.export_as_string()
                for table in (*keyspace.tables, *keyspace.views):
                    rows = session.execute(f"SELECT JSON * FROM {name}.{table}", timeout=PATIENCE_SECONDS)
                    items[f"rows of {name}.{table}"] = "\n".join(row[0] for row in rows)
    return items


def dump_dynamo(node: Node, _name: str) -> Items:
    def ask(operation: str, **request: Any) -> Any:
        outcome = run_dynamo(node, operation, json.dumps(request))
        return {"error": json.loads(outcome.output)["__type"]} if outcome.failed else json.loads(outcome.output)

    def read_stream(arn: str) -> Any:
        shard, = ask("DescribeStream", StreamArn=arn)["StreamDescription"]["Shards"]
        start = ask("GetShardIterator", StreamArn=arn, ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")
        return start if "error" in start else ask("GetRecords", ShardIterator=start["ShardIterator"]).get("Records")

    items = {}
    for name in ask("ListTables")["TableNames"]:
        table = ask("DescribeTable", TableName=name)["Table"]
        del table["ItemCount"], table["TableSizeBytes"]  # estimates
        items[f"table {name}"] = [table, ask("DescribeTimeToLive", TableName=name),
                                  ask("ListTagsOfResource", ResourceArn=table["TableArn"])]
        items[f"items of {name}"] = ask("Scan", TableName=name, ConsistentRead=True)["Items"]
        if "LatestStreamArn" in table:
            items[f"stream of {name}"] = read_stream(table["LatestStreamArn"])
    return {title: json.dumps(value) for title, value in items.items()}


DUMPERS: dict[str, Callable[[Node, str], Items]] = {
    "cluster": dump_cluster, "database": dump_database, "table": dump_table, "mongo-database": dump_documents,
    "bucket": dump_bucket, "topic": dump_topic, "groups": dump_groups, "cql": dump_cql, "dynamo": dump_dynamo,
}


def parts_of(node: Node) -> list[Part]:
    buckets = json.loads(must_run(node, "http GET /webhdfs/v1/?op=LISTSTATUS"))
    with sql_session(node) as query, mongo_client(node) as mongo, kafka_admin(node) as admin:
        names = {"database": [name for name, in query("SELECT datname FROM pg_database WHERE NOT datistemplate")],
                 "table": list(tables_of(node)),
                 "mongo-database": mongo.list_database_names(),
                 "bucket": [bucket["pathSuffix"] for bucket in buckets["FileStatuses"]["FileStatus"]],
                 "topic": admin.list_topics()}
    return [Part(kind, name) for kind in DUMPERS for name in sorted(names.get(kind, [""]))]


def dump_part(node: Node, part: Part) -> Items:
    return DUMPERS[part.kind](node, part.name)
