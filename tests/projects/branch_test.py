"""A project is branched whole, reset, masked and dropped, and its parent notices nothing."""
# SPDX-License-Identifier: Apache-2.0
import dataclasses
import http.client
import json
import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import boto3
import psycopg2
import pymongo
import redis
from cassandra.auth import PlainTextAuthProvider
from cluster import PATIENT, Cluster, by_tier, wait_until
from kafka.admin import KafkaAdminClient, NewTopic
from projects import Project, change_projects, create_project
from statements import run

sys.path.append(str(Path(__file__).parents[1] / "cql"))
import cql_client  # noqa: E402

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
KEY_TABLES = [f"keys{number}" for number in range(by_tier(2, 70))]
SCHEMA = ["CREATE TABLE people (id serial PRIMARY KEY, name text)",
          "INSERT INTO people (name) SELECT 'secret' FROM generate_series(1, 1000)", "ANALYZE people",
          "CREATE TABLE spread (id int PRIMARY KEY) WITH (partitions = 2); INSERT INTO spread VALUES (1), (2), (3)",
          "CREATE TABLE years (n int) PARTITION BY LIST (n); CREATE TABLE y1 PARTITION OF years FOR VALUES IN (1)",
          "INSERT INTO years VALUES (1); SELECT lo_from_bytea(7, 'large')",
          "CREATE ROLE reader LOGIN PASSWORD 'of the parent'", "GRANT SELECT ON spread TO reader",
          "ALTER DATABASE store SET lock_timeout = '77s'",
          "SELECT cairn.produce('events', 'k', 'secret') FROM generate_series(1, 3)",
          "SELECT cairn.commit_offset('workers', 'events', 0, 0, 2)",
          "CREATE MATERIALIZED VIEW names WITH (continuous, topic = 'names') AS "
          "SELECT name, count(*) FROM people GROUP BY 1",
          "CREATE MATERIALIZED VIEW seen WITH (continuous) AS "
          "SELECT count(*) FROM read_topic('events') AS t (_value text)"]
NAMES, RECORDS = "SELECT DISTINCT name FROM people", "SELECT _value FROM read_topic('{}') AS t (_value text)"
QUERIES = ["SELECT count(*), max(name) FROM people", "SELECT sum(id) FROM spread", "TABLE years",
           "SELECT lo_get(7)::text", "SHOW lock_timeout", RECORDS.format("events"),
           "SELECT cairn.committed_offset('workers', 'events', 0)",
           "SELECT has_table_privilege('reader', 'spread', 'SELECT')", "SELECT datname FROM pg_database ORDER BY 1",
           *(f"SELECT cairn.get_key('{table}', 'k')" for table in KEY_TABLES)]
MASK = r"""SELECT cairn.set_key('default', 'k', current_user), cairn.put_file('/uploads/a', 'masked');
SELECT cairn.update_document('app', 'items', '{}', '{"$set": {"v": "masked"}}');
DELETE FROM dynamodb.items;
\connect store
UPDATE people SET name = 'masked';
DROP TABLE spread;
"""
CONFLICTING_VIEW = """CREATE TABLE t (n int PRIMARY KEY);
CREATE FUNCTION conflict(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RAISE serialization_failure; END';
\\connect cairn
CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT conflict(n) FROM t;
\\connect cairn
INSERT INTO t VALUES (1);
"""


def sql(project, *statements, database="store"):
    with closing(psycopg2.connect(host=node.host, port=node.port, user=project.user, password=project.password,
                                  dbname=database)) as connection:
        connection.autocommit = True
        return [run(connection, statement) for statement in statements][-1]


def outcome(project, *statements):
    try:
        return str(sql(project, *statements))
    except psycopg2.Error as error:
        return str(error)


def is_locked_out(project):
    return "FATAL" in outcome(project, "SELECT 1")


def keys(project, number=0):
    return redis.Redis(node.host, node.port, number, username=project.user, password=project.password)


def mongo(project):
    return pymongo.MongoClient(node.host, node.port, username=project.user, password=project.password)


def kafka(project):
    return closing(KafkaAdminClient(bootstrap_servers=node.address, security_protocol="SASL_PLAINTEXT",
                                    sasl_mechanism="PLAIN", sasl_plain_username=project.user,
                                    sasl_plain_password=project.password))


def create_topics(project, *names):
    with kafka(project) as admin:
        admin.create_topics([NewTopic(name, 1, 1) for name in names])


def cql(project, *statements):
    session = cql_client.connect(node, protocol_version=4, schema_metadata_enabled=False,
                                 auth_provider=PlainTextAuthProvider(project.user, project.password))
    with session.cluster:
        return [list(session.execute(statement)) for statement in statements][-1]


def aws(project, service):
    return boto3.client(service, "us-east-1", endpoint_url=f"http://{node.address}", aws_access_key_id=project.key,
                        aws_secret_access_key=project.secret)


def streamed_keys(project):
    streams = aws(project, "dynamodbstreams")
    arn = streams.list_streams()["Streams"][0]["StreamArn"]
    shard = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"][0]["ShardId"]
    start = streams.get_shard_iterator(StreamArn=arn, ShardId=shard, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    return [record["dynamodb"]["Keys"]["k"]["S"] for record in streams.get_records(ShardIterator=start)["Records"]]


def command(*arguments, by=None, refusal=None):
    login = {"CAIRN_USER": by.user, "CAIRN_PASSWORD": by.password} if by else {}
    done = subprocess.run([sys.argv[1], "branch", *arguments, "--address", node.address], capture_output=True,
                          text=True, env=os.environ | login)
    assert (done.returncode != 0 and refusal in done.stderr) if refusal else done.returncode == 0, done
    return done.stdout


def branch(name, *options, parent="shop", by=None):
    return Project.from_answer(json.loads(command("create", name, "--project", parent, "--json", *options, by=by)))


def mask_option(script):
    path = cluster.directory / "mask.sql"
    path.write_text(script)
    return f"--mask={path}"


def states(name):
    projects = json.loads(node.http("GET", "/api/projects")[1])["projects"]
    return [each["state"] for each in projects if each["name"] == name]


def fill(project):
    sql(project, "CREATE DATABASE store", "CREATE DATABASE unused", database="cairn")
    create_topics(project, "events", "names")
    sql(project, *SCHEMA)
    keys(project).set("k", "secret")
    keys(project, 3).rpush("list", 1, 2)
    for table in KEY_TABLES:
        keys(project).execute_command("TABLE", "CREATE", table, "partitions", 1)
        sql(project, f"SELECT cairn.set_key('{table}', 'k', '{table}')")
    with mongo(project) as client:
        client.app.items.insert_one({"_id": 1, "v": "secret"})
        client.app.items.create_index("v")
    cql(project, cql_client.KEYSPACE.format("wide"), "CREATE TABLE wide.t (k int PRIMARY KEY)",
        "INSERT INTO wide.t (k) VALUES (1)")
    s3, dynamo = aws(project, "s3"), aws(project, "dynamodb")
    s3.create_bucket(Bucket="uploads")
    s3.put_bucket_versioning(Bucket="uploads", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="uploads", Key="a", Body=b"secret" * 50000)
    dynamo.create_table(TableName="items", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                        AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                        BillingMode="PAY_PER_REQUEST",
                        StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})
    dynamo.put_item(TableName="items", Item={"k": {"S": "secret"}})
    wait_until(lambda: sql(project, RECORDS.format("names")) and sql(project, "TABLE seen") == [(3,)], "the views run")


def content(project):
    with mongo(project) as client:
        return [*(sql(project, query) for query in QUERIES), keys(project).get("k"),
                keys(project, 3).lrange("list", 0, -1),
                list(client.app.items.find().hint("v_1")), cql(project, "SELECT * FROM wide.t"),
                hash(aws(project, "s3").get_object(Bucket="uploads", Key="a")["Body"].read()),
                aws(project, "dynamodb").scan(TableName="items")["Items"]]


def test_copy_and_reset():
    before, copy = content(shop), branch("pr42", by=shop)
    assert content(copy) == before
    with kafka(copy) as admin:
        assert [group[0] for group in admin.list_consumer_groups()] == ["workers"]
    assert is_locked_out(dataclasses.replace(copy, password=shop.password))
    assert is_locked_out(dataclasses.replace(copy, user="reader~pr42", password="of the parent"))
    assert sql(copy, "INSERT INTO people (name) VALUES ('new') RETURNING id") == [(1001,)]
    wait_until(lambda: "new" in outcome(copy, RECORDS.format("names")), "the branch's view writes to its topic")
    aws(copy, "dynamodb").put_item(TableName="items", Item={"k": {"S": "new"}})
    wait_until(lambda: streamed_keys(copy) == ["new"], "the branch's stream has its own change")
    keys(copy).flushall()
    sql(copy, "DROP TABLE spread", "SELECT cairn.delete_file('/uploads/a'), cairn.produce('events', 'k', 'new')")
    assert content(shop) == before and "new" not in outcome(shop, RECORDS.format("names"))
    differences = " ".join(command("diff", "pr42", by=shop).split())
    for text in ("- table public.spread", "1 0 0 table public.people of store", "1 0 0 table dynamodb.items of cairn",
                 "0 0 1 key-value table default", "0 0 1 bucket uploads", "1 0 0 topic events"):
        assert text in differences, (text, differences)
    command("reset", "pr42", by=shop)
    assert content(copy) == before
    assert "pr42 (ready) of project shop" in command("list")
    command("drop", "pr42", by=shop)
    assert is_locked_out(copy)
    wait_until(lambda: not states("pr42"), "the branch is purged")
    assert content(shop) == before


def test_mask():
    copy = branch("masked", mask_option("CREATE TABLE began AS SELECT now()::text; COMMIT;" + MASK))
    for is_reset in (False, True):
        if is_reset:
            command("reset", "masked")
        assert sql(copy, "TABLE names") == [("masked", 1000)] and sql(copy, NAMES) == [("masked",)]
        assert keys(copy).get("k") == b"app" and streamed_keys(copy) == []
        assert sql(copy, RECORDS.format("events")) == sql(copy, RECORDS.format("names")) == []
        assert [each["Size"] for each in aws(copy, "s3").list_object_versions(Bucket="uploads")["Versions"]] == [6]
        began = sql(copy, "TABLE began", database="cairn")[0][0]
        as_of = f"SET cairn.as_of = '{began}'"
        for probe in ([as_of, NAMES], [f"SELECT name FROM cairn.past(NULL::people, '{began}')"],
                      [as_of, "SELECT * FROM cairn.documents('app', 'items')"]):
            assert "secret" in outcome(shop, *probe) and "secret" not in outcome(copy, *probe), probe
        guess = "EXPLAIN SELECT * FROM people WHERE name = 'secret'"
        assert "rows=1000" in outcome(shop, guess) and "rows=1000" not in outcome(copy, guess), outcome(shop, guess)
    command("create", "older", "--project", "masked", "--at", began, by=copy, refusal="did not exist at that time")
    sql(copy, "ALTER MATERIALIZED VIEW names SET (sinks = on)", "SELECT cairn.produce('events', 'k', 'new')")
    assert "secret" not in str(wait_until(lambda: sql(copy, RECORDS.format("names")), "the sink writes"))
    wait_until(lambda: sql(copy, "TABLE seen") == [(1,)], "a view goes on in the emptied topic")


def test_script_forgets_nothing():
    clinic = create_project(node, "clinic")
    sql(clinic, "CREATE TABLE people AS SELECT 'secret' AS name", "CREATE TABLE audit (old text)",
        "CREATE MATERIALIZED VIEW stored AS TABLE people",
        "CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS "
        "'BEGIN INSERT INTO audit VALUES (OLD.name); RETURN NULL; END'",
        "CREATE TRIGGER record AFTER UPDATE OF name ON people FOR EACH ROW EXECUTE FUNCTION record()", database="cairn")
    script = "UPDATE people SET name = 'masked';"
    command("create", "ward", "--project", "clinic", mask_option(script), refusal='added rows to the table "audit"')
    script += "TRUNCATE audit;"
    command("create", "ward", "--project", "clinic", mask_option(script), refusal='the trigger "record" on "people"')
    script += "/* record writes only there */"
    keys(clinic).set("visit:1", "masked")
    copy = branch("ward", mask_option(script), parent="clinic")
    sql(copy, "DROP TABLE people CASCADE", database="cairn")
    command("reset", "ward")
    assert sql(copy, "TABLE stored UNION ALL TABLE audit", database="cairn") == [("masked",)]
    for change, refusal in (("ALTER TABLE people ADD phone text DEFAULT 'secret'", '"phone" is newer than the mask'),
                            ("CREATE TABLE cards AS SELECT 1", "public.cards of database cairn: it is newer"),
                            ("SELECT cairn.insert_document('d', 'notes', '{}')", "collection d.notes: it is newer"),
                            ("SELECT cairn.set_key('default', 'card:1', 'secret')", '"card:*" is newer')):
        sql(clinic, change, database="cairn")
        command("reset", "ward", refusal=refusal)
        command("reset", "ward", mask_option(script), refusal=refusal)
        script += "UPDATE people SET phone = NULL;"
        command("reset", "ward", mask_option(script))
    keys(clinic).set("visit:2", "masked")
    command("reset", "ward")
    assert sql(copy, "TABLE people", database="cairn") == [("masked", None)]


def test_later_policies():
    bank = create_project(node, "bank")
    tables = "same", "enabled", "narrowed", "restricted", "gone"
    sql(bank, "SELECT cairn.set_retention('1 hour')", "CREATE ROLE clerk",
        *(f"CREATE TABLE {table} AS SELECT generate_series(1, 3) AS n; GRANT SELECT ON {table} TO clerk"
          for table in tables),
        *(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON {table} USING (n < 3)"
          for table in tables if table != "enabled"), database="cairn")
    then = sql(bank, "SELECT pg_sleep(0.1)", "SELECT now()::text", database="cairn")[0][0]
    sql(bank, "ALTER TABLE enabled ENABLE ROW LEVEL SECURITY", "ALTER POLICY p ON narrowed USING (n = 1)",
        "CREATE POLICY q ON restricted AS RESTRICTIVE USING (n = 1)", "DROP TABLE gone", database="cairn")
    copy = branch("before", "--at", then, parent="bank")
    counts = "SELECT " + ", ".join(f"(SELECT count(*) FROM {table})" for table in tables)
    assert sql(copy, "SET ROLE clerk", counts, database="cairn") == [(2, 0, 0, 0, 2)]
    assert sql(copy, counts, database="cairn") == [(3, 3, 3, 3, 3)]


def test_branch_of_branch():
    root = create_project(node, "root")
    child = branch("child", parent="root", by=root)
    grandchild = branch("grandchild", parent="child", by=child)
    command("create", "sibling", "--project", "child", by=root, refusal="only an administrator")
    command("diff", "grandchild", by=root, refusal="only an administrator")
    command("reset", "child", by=root)
    keys(child).set("k", "later")
    command("reset", "grandchild", by=root)
    assert keys(grandchild).get("k") == b"later"
    command("drop", "child", by=root)
    assert "grandchild" in command("list", by=root) and "grandchild" not in command("list", by=shop)
    command("drop", "grandchild", by=root)
    wait_until(lambda: not states("grandchild"), "the branch that has lost its parent is purged")


def test_failures():
    small = create_project(node, "small")
    assert "app~empty" in command("create", "empty", "--project", "small", "--expires-in", "1s")
    sql(small, "CREATE DATABASE store", "CREATE TABLE pause AS SELECT 0 AS seconds", database="cairn")
    for script, refusal in (("SELECT 1 / 0", "division by zero"), ("BEGIN; DELETE FROM pause", "without a COMMIT"),
                            ("\\c absent", "does not exist"), ("COPY pause FROM STDIN", "COPY FROM STDIN"),
                            ("\n", "is empty")):
        command("create", "failed", "--project", "small", mask_option(script), refusal=refusal)
    command("create", "failed", "--project", "small", mask_option(CONFLICTING_VIEW),
            refusal="materialized view public.v")
    copy = branch("kept", mask_option("SELECT pg_sleep(seconds) FROM pause"), parent="small")
    keys(copy).set("own", 1)
    sql(small, "UPDATE pause SET seconds = 3600", database="cairn")
    with closing(http.client.HTTPConnection(node.address)) as client:
        client.request("POST", "/api/projects/reset", '{"name": "kept"}', {"Content-Type": "application/json"})
        wait_until(lambda: "building" in states("kept"), "the reset begins")
    wait_until(lambda: "building" not in states("kept"), "the reset is cancelled")
    sql(small, "DROP TABLE pause", database="cairn")
    command("reset", "kept", refusal="the mask script failed")

    reader = dataclasses.replace(shop, user="reader~shop", password="of the parent")
    for stranger, name in ((shop, "kept"), (copy, "kept"), (reader, "masked")):
        node.login = stranger.user, stranger.password
        assert name.encode() not in node.http("GET", "/api/projects/branches")[1]
        for verb in ("reset", "drop-branch"):
            assert node.http("POST", f"/api/projects/{verb}", json.dumps({"name": name}))[0] == 404
    node.login = None
    for stranger in (small, reader):
        command("create", "stolen", "--project", "shop", by=stranger, refusal="only an administrator")
    assert node.http("POST", "/api/projects/drop-branch", '{"name": "shop"}')[0] == 404
    command("create", "shop", "--project", "small", refusal="already exists")
    change_projects(node, "drop", name="small")
    command("reset", "kept", refusal="was dropped")
    assert keys(copy).get("own") == b"1"
    wait_until(lambda: not states("failed") + states("empty"), "failed and expired branches are purged")


def test_past_and_clones():
    big = create_project(node, "big")
    create_topics(big, "t")
    noise = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 3000) i)"
    add = (f"INSERT INTO t SELECT {noise} FROM generate_series(1, 30); SELECT cairn.produce('t', 'k', v), "
           "cairn.insert_document('d', 't', to_jsonb(t)) FROM t")
    count = (f"SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM ({RECORDS.format('t')}) r), "
             "(SELECT count(*) FROM cairn.documents('d', 't'))")
    sql(big, "CREATE DATABASE store", "SELECT cairn.set_retention('1 hour')", database="cairn")
    then = sql(big, "CREATE TABLE t (v text)", add, "SELECT pg_sleep(0.1)", "SELECT now()::text")[0][0]
    sql(big, add)
    sql(big, "DROP DATABASE store", database="cairn")
    assert sql(branch("past", "--at", then, parent="big"), count) == [(30, 30, 30)]
    assert len(list(node.directory.rglob("*.sst.map"))) >= 3


with Cluster(sys.argv[1], 1, PATIENT, aged=False) as cluster:
    node = cluster.nodes[0]
    test_past_and_clones()  # before any drop; known fault: branch-after-drop-shares-nothing
    shop = create_project(node, "shop")
    fill(shop)
    test_copy_and_reset()
    test_mask()
    test_script_forgets_nothing()
    test_later_policies()
    test_branch_of_branch()
    test_failures()
