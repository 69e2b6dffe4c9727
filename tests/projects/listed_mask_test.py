"""A marker is planted in every kind of object, and no reader of a branch whose mask is a list finds it."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import boto3
import bson
import psycopg2
import pymongo
import redis
from cassandra.auth import PlainTextAuthProvider
from cluster import PATIENT, Cluster, by_tier, wait_until
from projects import Project, create_project
from statements import run

sys.path.append(str(Path(__file__).parents[1] / "cql"))
import cql_client  # noqa: E402

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
MARKER = "zqsecret"
S = "'zq' || 'secret'"  # so that no definition and no statement's text has it
SCHEMA = f"""
CREATE TYPE mood AS ENUM ('glad', 'sad');
CREATE TABLE people (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email varchar(30) NOT NULL UNIQUE, note text,
    mood mood, born date NOT NULL, gone text, loud text GENERATED ALWAYS AS (lower(email) || '!') STORED);
CREATE INDEX ON people USING gin (to_tsvector('simple', note));
CREATE TABLE orders (id int PRIMARY KEY, email varchar(30) REFERENCES people (email)) WITH (partitions = 2);
CREATE TABLE audit (old text);
CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO audit SELECT email FROM unlisted_view; RETURN NULL; END';
CREATE TABLE unlisted (email text);
CREATE TABLE heir (more text) INHERITS (unlisted);
CREATE TABLE years (n int, v text) PARTITION BY LIST (n);
CREATE TABLE y1 PARTITION OF years FOR VALUES IN (1);
CREATE TABLE ranged (k text PRIMARY KEY) WITH (partitioning = 'range');
CREATE TABLE dropped (v text);
CREATE TABLE pause (seconds int);
INSERT INTO pause VALUES (0);
INSERT INTO people (email, note, mood, born, gone) SELECT {S} || i, {S}, 'glad', '1990-01-01', {S}
    FROM generate_series(1, 200) i;
INSERT INTO orders SELECT id, email FROM people;
INSERT INTO unlisted VALUES ({S});
INSERT INTO heir VALUES ({S}, {S});
INSERT INTO years VALUES (1, {S});
INSERT INTO ranged SELECT {S} || i FROM generate_series(1, 200) i;
INSERT INTO dropped VALUES ({S});
DROP TABLE dropped;
ALTER TABLE people DROP COLUMN gone;
CREATE MATERIALIZED VIEW unlisted_view AS TABLE unlisted;
CREATE TRIGGER ordinary AFTER INSERT OR TRUNCATE ON people EXECUTE FUNCTION record();
CREATE TRIGGER always AFTER INSERT ON years FOR EACH ROW EXECUTE FUNCTION record();
ALTER TABLE years ENABLE ALWAYS TRIGGER always;
CREATE FUNCTION hidden() RETURNS SETOF text LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE later; END';
CREATE MATERIALIZED VIEW earlier AS SELECT * FROM hidden() WITH NO DATA;
CREATE MATERIALIZED VIEW later AS SELECT email::text FROM people;
REFRESH MATERIALIZED VIEW earlier;
CREATE STATISTICS both_columns ON email, note FROM people;
SELECT lo_from_bytea(7, convert_to({S}, 'UTF8')), lo_from_bytea(8, 'public');
SELECT cairn.produce(t, {S}, v, jsonb_build_object('h', {S})) FROM (VALUES ('events'), ('private')) a (t),
    (SELECT jsonb_build_object('n', i, 'who', {S}) FROM generate_series(1, 250) i) b (v);
SELECT cairn.produce('prices', 'k', 'public');
SELECT cairn.commit_offset({S}, 'prices', 0, 0, 1);
CREATE MATERIALIZED VIEW emails WITH (continuous, topic = 'emails', files = '/uploads/public/emails',
    files_interval = '100 ms') AS SELECT email, count(*) FROM people GROUP BY 1;
CREATE MATERIALIZED VIEW seen WITH (continuous) AS SELECT DISTINCT who FROM read_topic('events') AS t (who text);
CREATE MATERIALIZED VIEW careful WITH (continuous, on_error = 'skip', on_lost_input = 'fail') AS
    SELECT who FROM read_topic('private') AS t (who int);
CREATE MATERIALIZED VIEW resumed WITH (continuous, start_at = '{{"private": [5], "events": [5]}}') AS
    SELECT who FROM read_topic('private') AS a (who text)
    UNION ALL SELECT who FROM read_topic('events') AS b (who text);
CREATE MATERIALIZED VIEW recent WITH (continuous, start_at = 'latest') AS
    SELECT who FROM read_topic('private') AS t (who text);
CREATE MATERIALIZED VIEW windows WITH (continuous, watermark = '1 second') AS SELECT window_start, count(who)
    FROM read_stream('visits') AS t (who text, seen timestamp), tumble(seen, '1 minute') GROUP BY 1;
CREATE MATERIALIZED VIEW relayed WITH (continuous, store_rows = off, lookup = 'people', topic = 'relayed') AS
    SELECT email FROM read_topic('events') AS t (n int) JOIN people ON id = n;
CREATE MATERIALIZED VIEW waiting WITH (continuous, store_rows = off, topic = 'waiting', sinks = off) AS
    SELECT who FROM read_topic('events') AS t (who text);
CREATE MATERIALIZED VIEW looked_up WITH (continuous, lookup = 'people') AS
    SELECT email FROM read_topic('events') AS t (n int) JOIN people ON id = n;
ALTER MATERIALIZED VIEW looked_up SET (paused);
CREATE MATERIALIZED VIEW rejecting WITH (continuous, files = '/uploads/rejecting', files_interval = '100 ms',
    on_sink_error = 'skip') AS SELECT email, 'infinity'::timestamp AS never FROM people WHERE id = 1;
CREATE EXTENSION pg_cron;
SELECT cron.schedule({S}, '1 seconds', 'SELECT ' || {S});
CREATE MATERIALIZED VIEW of_file AS SELECT * FROM read_text('/uploads/private.txt');
CREATE MATERIALIZED VIEW of_keys AS SELECT key, value FROM cairn.entries('default');
ANALYZE;
CREATE FUNCTION record_ddl() RETURNS event_trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO audit SELECT email FROM unlisted_view; END';
CREATE EVENT TRIGGER every_change ON ddl_command_end EXECUTE FUNCTION record_ddl();
ALTER EVENT TRIGGER every_change ENABLE ALWAYS;
""".split(";\n")[:-1]
MASK = """# The first line that is no comment tells a list from a script.
mask list
database store
table public.people
    keep id, mood
    replace email with 'user' || id || '@example.com'  -- the expression is SQL
    replace born with '2000-01-01'
    drop note
table public.orders
    keep id
    replace email with (SELECT 'user' || p.id || '@example.com' FROM people p WHERE p.email = orders.email)
table public.audit
    keep old
table public.years
    keep n
    drop v
table public.ranged
    replace k with md5(k)
table public.pause
    replace seconds with (SELECT 0 FROM pg_sleep(seconds))
large-objects
    keep 8
cql wide.t
    replace k with 'k' || length(k)
    keep c, tags
    replace shared with 'masked'
    replace v with 'v' || c
    drop other
cql wide.counts
    replace k with 'k'
    keep n
dynamodb items
    replace k with 'k' || length(value)
    replace age with 30
    keep size
collection app.items
    replace _id with 'd' || length(id)
    keep n, lines.sku
    replace email with 'x' || length(value)
keys default
    drop settings:private
    keep settings:*
    replace user:* with CASE coalesce(field, 'email') WHEN 'email' THEN key || '@example.com' WHEN 'plan' THEN value END
topic prices
    keep key, value, headers
topic events
    replace value with jsonb_build_object('n', value::jsonb -> 'n', 'who', 'nobody')
topic emails
    keep key, value, headers
bucket uploads
    keep public/*
    replace avatars/* with 'picture of ' || path
"""
RECORDS = "SELECT _key, _value, _headers FROM read_topic('{}') AS t (_key text, _value text, _headers jsonb)"
OWN_VIEWS = ["partitions", "placements", "continuous_views", "jobs", "job_attempts", "job_counters", "progress",
             "locks", "holds", "undoable()", "set_aside_rows('careful')", "late_rows('windows')",
             "rejected_rows('rejecting')", "sizes"]
TOPICS = ["events", "private", "prices", "emails", "relayed", "waiting", "copied"]
# The values of its second topic are no JSON, so they become dead letters.
TOPOLOGY = {"name": "copier", "stages": [{"name": "a", "topic": "private"}, {"name": "b", "topic": "texts"},
                                         {"name": "c", "input": ["a", "b"], "topic": "copied"}]}


def connect(project, database="store"):
    connection = psycopg2.connect(host=node.host, port=node.port, user=project.user, password=project.password,
                                  dbname=database)
    connection.autocommit = True
    return closing(connection)


def sql(project, *statements, database="store"):
    with connect(project, database) as connection:
        return [run(connection, statement) for statement in statements][-1]


def attempt(connection, statement):
    try:
        return run(connection, statement)
    except psycopg2.Error as error:
        return str(error)


def keys(project, number=0):
    return redis.Redis(node.host, node.port, number, username=project.user, password=project.password,
                       decode_responses=True)


def mongo(project):
    return pymongo.MongoClient(node.host, node.port, username=project.user, password=project.password)


def cql(project, *statements):
    session = cql_client.connect(node, protocol_version=4, schema_metadata_enabled=False,
                                 auth_provider=PlainTextAuthProvider(project.user, project.password))
    with session.cluster:
        return [[tuple(row) for row in session.execute(statement)] for statement in statements]


def aws(project, service):
    return boto3.client(service, "us-east-1", endpoint_url=f"http://{node.address}", aws_access_key_id=project.key,
                        aws_secret_access_key=project.secret)


def command(*arguments, by=None, refusal=None):
    login = {"CAIRN_USER": by.user, "CAIRN_PASSWORD": by.password} if by else {}
    done = subprocess.run([sys.argv[1], "branch", *arguments, "--address", node.address], capture_output=True,
                          text=True, env=os.environ | login)
    assert (done.returncode != 0 and refusal in done.stderr) if refusal else done.returncode == 0, done
    return done


def mask_option(text):
    path = cluster.directory / "shop.mask"
    path.write_text(text)
    return f"--mask={path}"


def branch(name, *options, parent="shop", by=None):
    done = command("create", name, "--project", parent, "--json", *options, by=by)
    return Project.from_answer(json.loads(done.stdout)), done.stderr


def states(name):
    projects = json.loads(node.http("GET", "/api/projects")[1])["projects"]
    return [each["state"] for each in projects if each["name"] == name]


def fill_keys_and_files(project):
    store, s3 = keys(project), aws(project, "s3")
    store.mset({"settings:theme": "dark", "settings:private": MARKER, MARKER: 1, "session": MARKER})
    store.set("user:1", MARKER, ex=100000)
    store.hset("user:2", mapping={"email": MARKER, "plan": "gold", MARKER: 1})
    store.xadd("stream", {"f": MARKER})
    for minute in (9, 0):
        store.xadd("visits", {"who": MARKER, "seen": f"2020-01-01 00:0{minute}"})
    keys(project, 3).rpush("list", MARKER)
    s3.create_bucket(Bucket="uploads")
    s3.put_bucket_versioning(Bucket="uploads", VersioningConfiguration={"Status": "Enabled"})
    for path, body in [("public/logo", MARKER), ("public/logo", "logo"), (f"public/{MARKER}", ""),
                       ("private.txt", MARKER), (f"{MARKER}/a", "")]:
        s3.put_object(Bucket="uploads", Key=path, Body=body)
    s3.delete_object(Bucket="uploads", Key=f"public/{MARKER}")
    s3.put_object(Bucket="uploads", Key="avatars/1", Body=MARKER, Metadata={"owner": MARKER}, Tagging=f"t={MARKER}")
    s3.create_multipart_upload(Bucket="uploads", Key=f"public/{MARKER}")


def fill_documents_and_items(project):
    with mongo(project) as client:
        client.app.items.insert_one({"_id": MARKER, "n": bson.Int64(1), "email": MARKER, MARKER: 1,
                                     "lines": [{"sku": 1, "for": MARKER}, MARKER]})
        client.app.items.create_index("email", unique=True)
        client.app.create_collection("view", viewOn="items", pipeline=[])
        for name in ("unlisted", "dropped"):
            client.app[name].insert_one({"v": MARKER})
        client.app.dropped.drop()
    cql(project, cql_client.KEYSPACE.format("wide"),
        "CREATE TABLE wide.t (k text, c int, shared text STATIC, v text, other text, tags set<int>, "
        "PRIMARY KEY (k, c))", "CREATE INDEX ON wide.t (other)",
        "CREATE MATERIALIZED VIEW wide.by_v AS SELECT k, c, v FROM wide.t WHERE v IS NOT NULL AND k IS NOT NULL "
        "AND c IS NOT NULL PRIMARY KEY (v, k, c)",
        f"INSERT INTO wide.t (k, c, shared, v, other, tags) VALUES ('{MARKER}', 1, '{MARKER}', '{MARKER}', "
        f"'{MARKER}', {{1, 2}}) USING TTL 100000", f"DELETE FROM wide.t WHERE k = '{MARKER} deleted' AND c = 1",
        "CREATE TABLE wide.counts (k text PRIMARY KEY, n counter)",
        f"UPDATE wide.counts SET n = n + 5 WHERE k = '{MARKER}'")
    dynamo = aws(project, "dynamodb")
    dynamo.create_table(TableName="items", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                        AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                        BillingMode="PAY_PER_REQUEST",
                        StreamSpecification={"StreamEnabled": True, "StreamViewType": "NEW_AND_OLD_IMAGES"})
    item = {"k": {"S": MARKER}, "age": {"N": "41"}, "size": {"NS": ["1"]}, MARKER: {"M": {"a": {"S": MARKER}}}}
    dynamo.transact_write_items(TransactItems=[{"Put": {"TableName": "items", "Item": item}}],
                                ClientRequestToken=MARKER)


def fill(project):
    sql(project, "CREATE DATABASE store", "SELECT cairn.set_retention('1 hour')",
        *(f"SELECT cairn.create_topic('{topic}')" for topic in TOPICS), database="cairn")
    fill_keys_and_files(project)
    fill_documents_and_items(project)
    sql(project, "SELECT cairn.create_topic('texts')", f"SELECT cairn.produce('texts', 'k', {S})", *SCHEMA)
    node.login = project.user, project.password
    assert node.http("POST", "/api/jobs", json.dumps({"type": "topology", "topology": TOPOLOGY}))[0] < 300
    node.login = None
    sql(project, f"CREATE TABLE elsewhere AS SELECT {S} AS v", database="postgres")
    wait_for_sinks(project)
    wait_until(lambda: sql(project, "SELECT 1 FROM cron.job_run_details WHERE status = 'failed'"), "the schedule runs")
    sql(project, "UPDATE cron.job SET active = false")
    wait_until(lambda: keys(project).exists("copier:dead") and sql(project, RECORDS.format("copied")),
               "the topology runs")


def wait_for_sinks(project):
    with connect(project) as connection:
        wait_until(lambda: len(run(connection, RECORDS.format("emails"))) == 200, "the view writes its topic")
        wait_until(lambda: attempt(connection, "SELECT count(*) FROM read_parquet('/uploads/public/emails/*')")
                   == [(200,)], "the view writes its files")
        wait_until(lambda: len(run(connection, RECORDS.format("relayed"))) == 200, "a view without rows writes too")
        wait_until(lambda: run(connection, "SELECT 1 FROM cairn.rejected_rows('rejecting')"), "a sink rejects its row")


def read_database(project, database, times):
    with connect(project, database) as connection:
        names = run(connection, "SELECT oid::regclass::text, relnamespace::regnamespace::text FROM pg_class "
                                "WHERE relkind IN ('r', 'p', 'v', 'm')")
        for name, schema in names + [(f"cairn.{view}", "cairn") for view in OWN_VIEWS]:
            if schema != "information_schema":
                yield f"{database}: {name}", attempt(connection, f"SELECT t::text FROM {name} t")
            for time in times if schema == "public" else []:
                yield f"past {name}", attempt(connection, f"SELECT * FROM cairn.past(NULL::{name}, '{time}')")
        yield "large objects", run(connection, "SELECT lo_get(oid)::text FROM pg_largeobject_metadata")
        for undo in ("CALL cairn.undo('public.dropped')", "CALL cairn.undo('public.unlisted')",
                     "SELECT cairn.undo_collection('app.dropped')") if project is not shop else []:
            assert isinstance(attempt(connection, undo), str), undo
        others = {"parquet": "SELECT * FROM read_parquet('/uploads/public/emails/*')",
                  "documents": "SELECT * FROM cairn.documents('app', 'items')",
                  **{f"topic {topic}": RECORDS.format(topic) for topic in TOPICS}}
        for time in ["", *times] if database == "store" else []:
            attempt(connection, f"SET cairn.as_of = '{time}'")
            for name, query in others.items():
                yield f"{name}{' as of' if time else ''}", attempt(connection, query)
        yield "group", attempt(connection, f"SELECT {S} WHERE cairn.committed_offset({S}, 'prices', 0) > 0")


def read_documents(project):
    with mongo(project) as client:
        for name in client.app.list_collection_names():
            yield f"collection {name}", list(client.app[name].find())
        yield "index of documents", list(client.app.items.find({}, {"email": 1, "_id": 0}).hint("email_1"))
        try:
            with client.app.watch(start_at_operation_time=bson.Timestamp(began_s, 0), max_await_time_ms=1) as stream:
                yield "change stream", [stream.try_next() for _ in range(3)]
        except pymongo.errors.OperationFailure as error:
            yield "change stream", str(error)


def read_aws(project):
    s3, streams = aws(project, "s3"), aws(project, "dynamodbstreams")
    listing = s3.list_object_versions(Bucket="uploads")
    yield "versions", [listing, s3.list_multipart_uploads(Bucket="uploads")]
    for version in listing.get("Versions", []):
        name = {"Bucket": "uploads", "Key": version["Key"], "VersionId": version["VersionId"]}
        file = s3.get_object(**name)
        yield f"file {version['Key']}", [file["Body"].read(), file["Metadata"], s3.get_object_tagging(**name)]
    yield "items", aws(project, "dynamodb").scan(TableName="items")
    arn = streams.list_streams()["Streams"][0]["StreamArn"]
    shard = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"][0]["ShardId"]
    start = streams.get_shard_iterator(StreamArn=arn, ShardId=shard, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    yield "stream of items", streams.get_records(ShardIterator=start)


def read_everything(project, times):
    for database in ("store", "cairn", "postgres"):
        yield from read_database(project, database, times)
    for number in (0, 3):
        store = keys(project, number)
        read = {"string": store.get, "hash": store.hgetall, "stream": store.xrange,
                "list": lambda key: store.lrange(key, 0, -1)}
        yield f"keys {number}", {key: read[store.type(key)](key) for key in store.keys()}
    yield "cql", cql(project, "SELECT * FROM wide.t", "SELECT * FROM wide.by_v", "SELECT * FROM wide.counts",
                     f"SELECT * FROM wide.t WHERE other = '{MARKER}'")
    yield from read_documents(project)
    yield from read_aws(project)
    node.login = project.user, project.password
    yield "routes", [node.http("GET", route) for route in ("/api/jobs", "/api/tables")]
    node.login = None


def finders(project):
    """The readers that find the marker. They also look at a time before the branch, and at one while it was made."""
    listed = json.loads(node.http("GET", "/api/projects")[1])["projects"]
    created_ms = next(each["created_ms"] for each in listed if each["name"] == project.name and each["state"] == "open")
    times = [filled_at] + sql(shop, f"SELECT ARRAY[to_timestamp({created_ms - 50} / 1000.0)::text]")[0][0]
    return {reader for reader, found in read_everything(project, times)
            if MARKER in repr(found) or MARKER.encode().hex() in repr(found)}


def test_readers_find_the_marker_in_the_parent():
    expected = {"store: people", "store: heir", "store: y1", "store: earlier", "store: seen", "store: of_file",
                "store: of_keys", "store: cairn.partitions", "postgres: elsewhere",
                'cairn: wide."t$rows"', 'cairn: wide."by_v$rows"', "past people", "large objects", "parquet",
                "documents as of", "topic emails", "topic private", "group", "keys 0", "keys 3", "cql",
                "collection view", "index of documents", "versions", "file public/logo", "file avatars/1", "items",
                "stream of items", "store: looked_up", "store: resumed", "topic relayed", "topic copied",
                "store: cairn.set_aside_rows('careful')", "store: cairn.late_rows('windows')",
                "store: cairn.rejected_rows('rejecting')", "store: cron.job", "store: cron.job_run_details"}
    wait_until(lambda: MARKER in str(sql(shop, "TABLE cairn.partitions")) or
               MARKER.encode().hex() in str(sql(shop, "TABLE cairn.partitions")), "a table splits at a marked key")
    assert not expected - (found := finders(shop)), expected - found


def check_listed_values(copy):
    assert sql(copy, "SELECT id, email, note, mood, born::text, loud FROM people WHERE email = 'user7@example.com'") \
        == [(7, "user7@example.com", None, "glad", "2000-01-01", "user7@example.com!")]
    for table, count in {"orders": 200, "ranged": 200, "y1": 1, "audit": 0, "unlisted": 0, "earlier": 200,
                         "looked_up": 200, "resumed": 250, "cron.job": 0,
                         "pg_class WHERE 'on_lost_input=fail' = ANY (reloptions)": 1,
                         "pg_class WHERE 'on_lost_input=warn' = ANY (reloptions)": 0,
                         "emails": 200, "pg_stats WHERE attname = 'note' AND null_frac = 1": 1,
                         "pg_largeobject_metadata": 1,
                         "pg_trigger WHERE tgenabled = 'A'": 2, "pg_event_trigger WHERE evtenabled = 'A'": 1,
                         "pg_namespace WHERE nspname LIKE 'mask%'": 0}.items():
        assert sql(copy, f"SELECT count(*) FROM {table}") == [(count,)], table
    assert sql(copy, "TABLE seen") == [("nobody",)] and sql(copy, RECORDS.format("prices"))[0][:2] == ("k", "public")
    assert [json.loads(value)["n"] for _, value, _ in sql(copy, RECORDS.format("events"))] == list(range(1, 251))
    store = keys(copy)
    assert sorted(store.keys()) == ["settings:theme", "user:1", "user:2"] and store.ttl("user:1") > 0
    assert store.get("user:1") == "user:1@example.com"
    assert store.hgetall("user:2") == {"email": "user:2@example.com", "plan": "gold"}
    assert cql(copy, "SELECT k, c, shared, v, other, tags FROM wide.t", "SELECT v FROM wide.by_v",
               "SELECT * FROM wide.counts") == [[("k8", 1, "masked", "v1", None, {1, 2})], [("v1",)], [("k", 5)]]
    assert cql(copy, "SELECT ttl(v) FROM wide.t")[0][0][0] > 0
    with mongo(copy) as client:
        assert (found := client.app.items.find_one()) == {"_id": "d8", "n": 1, "email": "x8", "lines": [{"sku": 1}]}
        assert isinstance(found["n"], bson.Int64)
    assert aws(copy, "dynamodb").scan(TableName="items")["Items"] == [
        {"k": {"S": "k8"}, "age": {"N": "30"}, "size": {"NS": ["1"]}}]
    assert [aws(copy, "s3").get_object(Bucket="uploads", Key=path)["Body"].read()
            for path in ("public/logo", "avatars/1")] == [b"logo", b"picture of avatars/1"]
    wait_for_sinks(copy)


def test_list():
    copy, notices = branch("masked", mask_option(MASK + "table public.absent\n"), by=shop)
    for notice in ("topic emails is the sink", "of_file of database store is left empty", "lists table public.absent",
                   "recent of database store loses its option start_at", "replace user:* has 2 matches",
                   "drop settings:private has 1 match in keys default", "keep 8 has 1 match",
                   "replace avatars/* has 1 match in bucket uploads"):
        assert notice in notices, notices
    assert "loses the effect" not in notices, notices
    check_listed_values(copy)
    sql(copy, "ALTER EVENT TRIGGER every_change DISABLE", "ALTER MATERIALIZED VIEW waiting SET (sinks = on)",
        """SELECT cairn.produce('private', 'k', '{"who": "new"}')""")
    wait_until(lambda: len(sql(copy, RECORDS.format("waiting"))) == 250, "the sink writes what has waited")
    wait_until(lambda: sql(copy, "TABLE recent") == [("new",)], "the view reads the first record of the new topic")
    assert not (found := finders(copy)), found
    assert not (found := finders(branch("child", parent="masked", by=copy)[0])), found
    command("create", "older", "--project", "masked", "--at", filled_at, by=copy, refusal="did not exist at that time")
    assert "table public.people" in command("diff", "masked", by=shop).stdout
    command("draft-mask", "--project", "shop", by=copy, refusal="only an administrator")
    for name in ("child", "masked"):
        assert ("masked)" in command("list", name).stdout) == (name == "masked")
    command("drop", "child")
    return copy


def test_new_column(copy):
    sql(shop, "ALTER EVENT TRIGGER every_change DISABLE", "ALTER TABLE people ADD phone text",
        f"UPDATE people SET phone = {S} WHERE id = 1", "ALTER EVENT TRIGGER every_change ENABLE ALWAYS")
    keys(copy).set("own", 1)
    command("reset", "masked", refusal='table public.people of database store: its column "phone" is not listed')
    assert keys(copy).get("own") == "1"
    command("reset", "masked", mask_option(MASK.replace("drop note", "drop note, phone")))
    assert sql(copy, "SELECT count(phone), count(*) FROM people") == [(0, 200)]


def test_kill_in_the_middle(copy):
    sql(shop, "UPDATE pause SET seconds = 3600")
    requests = {"reset": {"name": "masked"}, "branch": {"name": "second", "project": "shop",
                                                        "mask": MASK.replace("drop note", "drop note, phone")}}
    clients = [http.client.HTTPConnection(node.address) for _ in requests]
    for client, (verb, body) in zip(clients, requests.items()):
        client.request("POST", f"/api/projects/{verb}", json.dumps(body), {"Content-Type": "application/json"})
        wait_until(lambda: "building" in states(body["name"]), "the copy begins")
    wait_until(lambda: len([each for each in json.loads(node.http("GET", "/api/projects")[1])["projects"]
                            if each["state"] == "building" and each["users"]]) == 2, "both masks are being applied")
    for is_killed in (False, True):
        if is_killed:
            node.kill()
            node.start()
            node.wait_ready()
        assert states("second") == ["building"]
        node.login = "app~second", copy.password
        assert node.http("GET", "/api/tables")[0] == 401
        node.login = None
        command("create", "third", "--project", "second", refusal="does not exist")
        assert MARKER not in str(sql(copy, "SELECT p::text FROM people p"))
    sql(shop, "UPDATE pause SET seconds = 0")
    command("reset", "masked")
    check_listed_values(copy)
    assert not (found := finders(copy)), found


def test_draft():
    draft = command("draft-mask", "--project", "shop", by=shop).stdout
    for line in ("table public.people\n    keep id\n    replace email with left(md5(", "drop note", "cql wide.t",
                 "dynamodb items", "collection app.items", "keys default", "topic events", "bucket uploads"):
        assert line in draft, (line, draft)
    assert "cron." not in draft
    copy, _ = branch("drafted", mask_option(draft))
    assert sql(copy, "SELECT count(*) FROM orders JOIN people USING (email)") == [(200,)]
    assert not (found := finders(copy)), found


def test_refusals():
    small = create_project(node, "small")
    sql(small, "CREATE TABLE a (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED)",
        "CREATE TABLE b (id int REFERENCES a)", "INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)",
        "SELECT cairn.add_to_list('default', 'l', 1), cairn.set_key('default', 'l:token', 1)", database="cairn")
    for text, refusal in {
            "keep id": "line 2 of the mask", "table a": "write table SCHEMA.NAME", "UPDATE a": "write keep, replace",
            'topic "a': "write topic NAME", "topic a\nkeep time": "key, value or headers",
            "keys a\nkeys a": "lines 2 and 3 of the mask name the same object",
            "collection a.b\nkeep home, home-town\ndrop home.street": 'both have a rule for "home.street"',
            "table public.b\nkeep id": 'foreign key "b_id_fkey" no longer holds',
            "table public.a\ndrop id": '"id" is NOT NULL', "table public.a\nkeep id\ndrop twice": "is generated",
            "table public.a\nreplace id with 1 / 0": "division by zero",
            "keys default\nreplace * with 1": "matches a list",
            "keys default\nkeep *\ndrop token:*": '"token:*" can\'t match, because "*" in line 3',
            "keys default\nkeep [a-z]?*\nreplace t[12]:* with 1": "matches first",
            "keys default\nkeep l*\ndrop *:token\nkeep *": '"l*" in line 3 keeps what "*:token" in line 4 is to hide',
            "keys default\ndrop *:tokn\nkeep *": '"*:tokn" in line 3 matches nothing, so "*" in line 4 may keep',
            "keys default\noptional keep *": "drop or replace after optional",
            **{f"keys default\ndrop {pattern}\nkeep *": "can't match what it means"
               for pattern in ("token:%", "token:.*", "^token", "token:")},
            "bucket b\ndrop /private/*": "does not begin with /", "bucket b\ndrop private/": "add *"}.items():
        command("create", "failed", "--project", "small", mask_option("mask list\n" + text), refusal=refusal)
    assert "open" not in states("failed")
    copy, _ = branch("narrow", mask_option("mask list\nkeys default\nkeep l:token\ndrop *:token, 5\\%\ndrop *"),
                     parent="small")
    assert keys(copy).keys() == ["l:token"]
    command("reset", "narrow", mask_option("mask list\nkeys default\noptional drop session:*\nkeep *:token"))
    assert keys(copy).keys() == ["l:token"]


def test_draft_of_keys():
    """No key keeps its value, unless a sequence gave it. Keys stay distinct, and foreign keys hold."""
    cards, number = create_project(node, "cards"), 4111111111110000
    keys_of_types = {"int8": f"{number} + i", "numeric(16)": f"{number} + i", "int": "123450000 + i",
                     "int2": "4000 + i", "date": "date '1970-01-01' + i", "uuid": "md5(i::text)::uuid",
                     "bytea": "i::text::bytea", "timestamptz": "to_timestamp(i)"}
    for at, (name, value) in enumerate(keys_of_types.items()):
        sql(cards, f"CREATE TABLE p{at} (k {name} PRIMARY KEY, id serial UNIQUE, address inet UNIQUE)",
            f"CREATE TABLE c{at} (id int REFERENCES p{at} (id), k {name} NOT NULL REFERENCES p{at})",
            f"INSERT INTO p{at} (k, address) SELECT {value}, '10.0.0.0'::inet + i FROM generate_series(1, 100) i",
            f"INSERT INTO c{at} SELECT id, k FROM p{at}", database="cairn")
    sql(cards, "CREATE TABLE given (card bigserial PRIMARY KEY, n int8 GENERATED BY DEFAULT AS IDENTITY)",
        f"INSERT INTO given DEFAULT VALUES; INSERT INTO given VALUES ({number}, {number})",
        f"SELECT setval('given_card_seq', {number})", database="cairn")
    cql_types = {"bigint": number, "int": 123450000, "varint": number, "date": "'1970-01-02'", "timestamp": 1000}
    cql(cards, cql_client.KEYSPACE.format("wide"),
        f"CREATE TABLE wide.t ({', '.join(f'k_{name} {name}' for name in cql_types)}, "
        f"PRIMARY KEY ({', '.join(f'k_{name}' for name in cql_types)}))",
        f"INSERT INTO wide.t ({', '.join(f'k_{name}' for name in cql_types)}) "
        f"VALUES ({', '.join(map(str, cql_types.values()))})")
    with mongo(cards) as client:
        client.app.cards.insert_one({"_id": number})
    dynamo = aws(cards, "dynamodb")
    dynamo.create_table(TableName="cards", BillingMode="PAY_PER_REQUEST",
                        KeySchema=[{"AttributeName": "N", "KeyType": "HASH"},
                                   {"AttributeName": "B", "KeyType": "RANGE"}],
                        AttributeDefinitions=[{"AttributeName": each, "AttributeType": each} for each in "NB"])
    dynamo.put_item(TableName="cards", Item={"N": {"N": str(number)}, "B": {"B": b"card"}})

    copy, _ = branch("hashed", mask_option(command("draft-mask", "--project", "cards").stdout), parent="cards")
    for at in range(len(keys_of_types)):
        before, after = (sql(each, f"SELECT id, k::text, address FROM p{at} JOIN c{at} USING (id, k) ORDER BY id",
                             database="cairn") for each in (cards, copy))
        assert [row[0] for row in after] == list(range(1, 101)) and not any(row[2] for row in after), after
        assert sum(old[1] == new[1] for old, new in zip(before, after)) <= 2, after  # 100 of 32,749 may meet by chance
    first, second = sql(copy, "TABLE given ORDER BY card", database="cairn")
    assert first == (1, 1) and number not in second, second
    [[before]], [[after]] = cql(cards, "SELECT * FROM wide.t"), cql(copy, "SELECT * FROM wide.t")
    assert all(old != new for old, new in zip(before, after)), after
    with mongo(copy) as client:
        assert isinstance(found := client.app.cards.find_one()["_id"], int) and found != number
    [item] = aws(copy, "dynamodb").scan(TableName="cards")["Items"]
    assert item["N"]["N"] != str(number) and item["B"]["B"] != b"card", item


def test_script_renews_derived_data():
    script = """\\c store
        ALTER EVENT TRIGGER every_change DISABLE; UPDATE people SET note = NULL; UPDATE unlisted SET email = 'masked'"""
    command("create", "scripted", "--project", "shop", mask_option('DELETE FROM wide."t$rows"'),
            refusal='CQL view "by_v"')
    copy, _ = branch("scripted", mask_option(script))
    assert sql(copy, "SELECT DISTINCT email FROM unlisted_view") == [("masked",)]
    for derived in ("seen", "looked_up", "resumed", "cairn.set_aside_rows('careful')"):
        assert MARKER in str(sql(shop, query := f"SELECT t::text FROM {derived} t"))
        assert sql(copy, query) == [], derived
    assert "Contents" not in aws(copy, "s3").list_objects_v2(Bucket="uploads", Prefix="public/emails/")


with Cluster(sys.argv[1], by_tier(1, 3), [*PATIENT, "--split-keys", "150"], aged=False) as cluster:
    node = cluster.nodes[-1]
    shop = create_project(node, "shop")
    began_s = sql(shop, "SELECT extract(epoch FROM now())::int", database="cairn")[0][0]
    fill(shop)
    filled_at = sql(shop, "SELECT now()::text")[0][0]
    test_readers_find_the_marker_in_the_parent()
    masked = test_list()
    test_draft()
    test_new_column(masked)
    test_draft_of_keys()
    test_script_renews_derived_data()
    test_refusals()
    test_kill_in_the_middle(masked)
