#!/usr/bin/python3
"""SQL writes topics, keys, documents and files in its transaction, and their own clients see ordinary writes."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import json
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from hashlib import md5
from pathlib import Path

import psycopg2
import pymongo
import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from kafka.partitioner.default import murmur2
from kafka.protocol.admin import DeleteGroupsRequest, DeleteTopicsRequest, ListGroupsRequest
from kafka.protocol.commit import OffsetFetchRequest
from kafka.protocol.fetch import FetchRequest
from psycopg2.extras import LogicalReplicationConnection
from statements import connect, fails, run

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
from kafka_client import Connection, batch, kcat, records_in  # noqa: E402

LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
SCHEMA = """
CREATE TABLE orders (id int PRIMARY KEY, code int UNIQUE DEFERRABLE INITIALLY DEFERRED);
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM cairn.produce('orders', NEW.id, NEW), cairn.set_key('default', 'order:' || NEW.id, 'new');
    PERFORM cairn.add_to_list('default', 'queue', NEW.id), cairn.add_to_stream('default', 'log', to_jsonb(NEW));
    PERFORM cairn.insert_document('shop', 'orders', jsonb_build_object('_id', NEW.id));
    PERFORM cairn.put_file('/invoices/' || NEW.id, NEW.id);
    RETURN NEW;
END $$;
CREATE TRIGGER announce BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce()"""


class Clients:
    """SQL uses another node than the others."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[1]
        self.sql, self.other = connect(cluster.port), connect(self.node.port)
        self.kafka = Connection(self.node.port)
        self.redis = redis.Redis(self.node.host, self.node.port, decode_responses=True)
        self.shop = pymongo.MongoClient(self.node.host, self.node.port, directConnection=True).shop

    def value(self, expression):
        return run(self.sql, f"SELECT {expression}")[0][0]

    def values(self, topic, partition=0):
        records = self.kafka.read(topic, partition)
        assert [record.offset for record in records] == list(range(len(records)))
        return [record.value.decode() for record in records]

    def refuses(self, statement, sqlstate, text):
        try:
            run(self.sql, statement)
        except psycopg2.Error as error:
            assert error.pgcode == sqlstate and text in str(error), (statement, error.pgcode, error)
        else:
            raise AssertionError(f"{statement} has succeeded")

    def cairn(self, *words):
        subprocess.run([self.cluster.binary, *words, "--address", self.node.address], check=True, capture_output=True)

    def in_parallel(self, work, count=6):
        def session(number):
            with closing(connect(self.cluster.nodes[number % 3].port)) as sql:
                work(sql, number)
        with ThreadPoolExecutor(count) as pool:
            list(pool.map(session, range(count)))

    def orders(self):
        """In the order of their events. All models must agree."""
        ids = [int(record.key) for record in self.kafka.read("orders")]
        assert list(map(int, self.redis.lrange("queue", 0, -1))) == ids
        assert [int(fields["id"]) for _, fields in self.redis.xrange("log")] == ids
        for found in ([row[0] for row in run(self.other, "SELECT id FROM orders")],
                      [key.split(":")[1] for key in self.redis.keys("order:*")],
                      [document["_id"] for document in self.shop.orders.find()],
                      [row[0] for row in run(self.other, "SELECT line FROM read_text('/invoices')")]):
            assert sorted(map(int, found)) == sorted(ids), (found, ids)
        return ids


def test_all_or_nothing(c):
    run(c.sql, "INSERT INTO orders VALUES (3, 0), (1, 1)")
    expected = [3, 1]
    for n, level in zip((10, 20, 30), LEVELS):
        run(c.sql, f"BEGIN ISOLATION LEVEL {level}; INSERT INTO orders VALUES ({n}); ROLLBACK")
        run(c.sql, f"""BEGIN ISOLATION LEVEL {level}; SAVEPOINT s; INSERT INTO orders VALUES ({n + 1}); ROLLBACK TO s;
                       INSERT INTO orders VALUES ({n + 2}); SAVEPOINT t; INSERT INTO orders VALUES ({n + 3});
                       ROLLBACK TO t; SELECT 1;
                       DO $$ BEGIN INSERT INTO orders VALUES ({n + 4}); RAISE 'no';
                             EXCEPTION WHEN raise_exception THEN INSERT INTO orders VALUES ({n + 5}); END $$""")
        run(c.other, f"INSERT INTO orders VALUES ({n + 6})")  # it neither waits for the other, nor fails it
        assert c.orders() == [*expected, n + 6]
        run(c.sql, "COMMIT")
        expected += [n + 6, n + 2, n + 5]
    assert fails(c.sql, "BEGIN; INSERT INTO orders VALUES (40, 0); COMMIT") == "23505"
    run(c.sql, "DO $$ BEGIN INSERT INTO orders VALUES (41); COMMIT; INSERT INTO orders VALUES (42); ROLLBACK; END $$")
    assert c.orders() == [*expected, 41]


def test_a_statement_that_restarts_writes_once(c):
    c.kafka.create("restarts")
    run(c.sql, "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0), (2, 0)")

    def count(sql, number):
        for turn in range(5):
            run(sql, "UPDATE counter SET n = n + 1 WHERE n >= 0 RETURNING cairn.produce('restarts', id, n)")
            if number == 0:
                run(sql, f"ALTER TABLE counter ADD c{turn} int")
    c.in_parallel(count, 3)
    assert c.values("restarts") == [str(n) for n in range(1, 16) for _ in range(2)]


def test_a_query_that_seems_to_only_read_keeps_its_writes(c):
    c.kafka.create("hidden")
    run(c.sql, """CREATE DOMAIN announced AS int CHECK (cairn.produce('hidden', NULL, VALUE)::text = '');
        CREATE TABLE tickets AS SELECT 'a' AS name;
        CREATE FUNCTION take() RETURNS text LANGUAGE sql AS 'DELETE FROM tickets RETURNING name';
        PREPARE echo (text) AS SELECT $1""")
    run(c.sql, "SELECT 1::announced")
    run(c.sql, "BEGIN; EXECUTE echo(cairn.produce('hidden', NULL, 2)::text)")
    transaction_id = c.value("pg_current_xact_id_if_assigned()")
    run(c.sql, "COMMIT")
    assert run(c.sql, "EXECUTE echo(take())") == [("a",)]
    assert (c.values("hidden"), c.value("count(*) FROM tickets")) == (["1", "2"], 0)
    assert transaction_id is not None


def test_records(c):
    c.kafka.create("records", 5)
    fetch = FetchRequest[4](-1, 1000 * PATIENCE_SECONDS, 1, 1 << 20, 0, [("records", [(4, 0, 1 << 20)])])
    c.kafka.send(fetch)
    c.value("""cairn.produce('records', '\\x00ff'::bytea, NULL, '{"a": "b", "c": null, "d": [1]}', 4),
               cairn.produce('records', value => '', partition => 4)""")
    assert [(r.key, r.value, r.headers) for r in records_in(c.kafka.receive(fetch).topics[0][1][0][-1])] == [
        (b"\0\xff", None, [("a", b"b"), ("c", None), ("d", b"[1]")]), (None, b"", [])]
    run(c.sql, "PREPARE send AS SELECT cairn.produce('records', $1 || n, $2) FROM generate_series(1, 40) n")
    run(c.sql, "EXECUTE send('key', 'v')")
    lines = kcat(c.node.port, "-C", "-t", "records", "-e", "-q", "-Xcheck.crcs=true", "-f", "%p\n").split()
    assert len(lines) == 42
    for partition in range(5):
        keys = [b"key%d" % n for n in range(1, 41) if (murmur2(b"key%d" % n) & 0x7fffffff) % 5 == partition]
        assert [record.key for record in c.kafka.read("records", partition) if record.value == b"v"] == keys
    for topic, settings in [("many", {"max.message.bytes": "9000"}),
                            ("stamped", {"message.timestamp.type": "LogAppendTime"})]:
        c.kafka.create(topic, 1, settings)
        c.value(f"count(cairn.produce('{topic}', NULL, n)) FROM generate_series(0, 2999) n")
        assert c.values(topic) == list(map(str, range(3000)))
    assert c.kafka.read("stamped")[0].timestamp_type == 1
    c.kafka.create("loads")
    run(c.sql, "CREATE TABLE loaded (n int PRIMARY KEY); INSERT INTO loaded VALUES (0)")
    run(c.sql, "INSERT INTO loaded SELECT generate_series(1, 20000); SELECT cairn.produce('loads', NULL, 'done')")
    assert c.values("loads") == ["done"] and c.value("count(*) FROM loaded") == 20001
    assert c.kafka.offset("loads", c.kafka.read("loads")[0].timestamp) == 0


def test_concurrent_committers_do_not_conflict(c):
    c.kafka.create("busy", 2)
    run(c.sql, "CREATE TABLE sent (name text PRIMARY KEY)")

    def send(sql, number):
        producer = Connection(c.node.port)
        for turn in range(12):
            name, first = f"{number}:{turn}", (number + turn) % 2
            calls = [f"cairn.produce('busy', NULL, '{name}', partition => {p})" for p in (first, 1 - first)]
            if number >= 3:
                calls += [f"cairn.add_to_list('default', 'busy{p}', '{name}')" for p in (first, 1 - first)]
            if number >= 3 and first:
                calls.append("""cairn.update_document('shop', 'sums', '{"_id": 1}', '{"$inc": {"n": 1}}', true)""")
            run(sql, f"BEGIN; INSERT INTO sent VALUES ('{name}'); SELECT {', '.join(calls)}; COMMIT")
            assert producer.produce("busy", batch([(None, b"plain")]), first)[0] == 0
    c.in_parallel(send)
    first, second = ([value for value in c.values("busy", p) if value != "plain"] for p in range(2))
    assert first == second and sorted(first) == sorted(row[0] for row in run(c.sql, "SELECT * FROM sent"))
    assert c.redis.lrange("busy0", 0, -1) == c.redis.lrange("busy1", 0, -1) == [name for name in first if name > "3"]
    assert c.shop.sums.find_one()["n"] == 18


def test_transactions_that_share_a_commit_keep_their_own_outcomes(c):
    c.kafka.create("seats")
    run(c.sql, "CREATE TABLE seats (n int PRIMARY KEY); CREATE TABLE visits (id int PRIMARY KEY, n int)")
    run(c.sql, "INSERT INTO visits SELECT generate_series(0, 15), 0")
    sessions, won, turns = [connect(c.cluster.port) for _ in range(16)], [], []

    def book(number):
        seat = 100 * len(turns) + number % 14
        error = fails(sessions[number], f"INSERT INTO seats VALUES ({seat}) RETURNING cairn.produce('seats', 0, n)")
        assert error in (None, "23505")
        won.extend([] if error else [seat])
        run(sessions[number], f"""BEGIN; UPDATE visits SET n = n + 1 WHERE id = {number % 14}
                                  RETURNING cairn.add_to_list('default', 'visits', id); COMMIT""")

    def grouped():
        return sum(node.metric("cairn_transaction_grouped_total") for node in c.cluster.nodes)

    with ThreadPoolExecutor(16) as pool:
        before = grouped()
        wait_until(lambda: turns.append(list(pool.map(book, range(16)))) or grouped() > before, "commits are shared")
    assert sorted(won) == sorted(map(int, c.values("seats"))) == c.value("array_agg(n ORDER BY n) FROM seats")
    assert c.redis.llen("visits") == c.value("sum(n) FROM visits") == 16 * len(turns)


def test_a_slot_gets_each_transaction_by_itself(c):
    c.kafka.create("followed")
    run(c.sql, "CREATE TABLE followed (n int PRIMARY KEY); CREATE PUBLICATION followed FOR TABLE followed")
    with closing(psycopg2.connect(c.sql.dsn, connection_factory=LogicalReplicationConnection)) as connection:
        slot, kinds, positions = connection.cursor(), [], []
        slot.create_replication_slot("followed", output_plugin="pgoutput")

        def insert(sql, number):
            for n in range(number * 10, number * 10 + 10, 2):
                run(sql, f"INSERT INTO followed VALUES ({n}), ({n + 1}) RETURNING cairn.produce('followed', n, n)")

        def has_all():
            while message := slot.read_message():
                kinds.append(message.payload[:1])
                positions.extend([message.data_start] if kinds[-1] == b"I" else [])
            return kinds.count(b"I") == 150 and kinds[-1] == b"C"

        c.in_parallel(insert, 15)
        slot.start_replication("followed", options={"proto_version": "1", "publication_names": "followed"})
        wait_until(has_all, "the slot has given all rows")
    assert b"".join(kinds).replace(b"R", b"") == b"BIIC" * 75 and positions == sorted(set(positions))


def test_racing_consumers_take_each_record_once(c):
    c.kafka.create("input")
    c.value("cairn.produce('input', NULL, n) FROM generate_series(0, 29) n")
    run(c.sql, "CREATE TABLE taken (n int)")

    def consume(sql, number):
        while (start := run(sql, "SELECT cairn.committed_offset('loaders', 'input', 0)")[0][0]) < 30:
            end = min(start + number + 1, 30)
            # Expected error: another consumer has taken these records.
            assert fails(sql, f"""BEGIN ISOLATION LEVEL {LEVELS[number]}; INSERT INTO taken SELECT _value::int
                FROM read_topic('input') AS t (_offset bigint, _value text) WHERE _offset BETWEEN {start} AND {end - 1};
                SELECT cairn.commit_offset('loaders', 'input', 0, {start}, {end}); COMMIT""") in (None, "40001")
            run(sql, "ROLLBACK")
    c.in_parallel(consume, 3)
    assert c.value("array_agg(n ORDER BY n) FROM taken") == list(range(30))
    c.refuses("SELECT cairn.commit_offset('loaders', 'input', 0, 29, 30)", "40001", "is at offset 30")
    run(c.sql, "BEGIN; SELECT cairn.commit_offset('loaders', 'input', 0, 30, 0); ROLLBACK")
    assert c.kafka.call(OffsetFetchRequest[1]("loaders", [("input", [0])])).topics[0][1][0][1] == 30
    assert any(("loaders", "") in Connection(node.port).call(ListGroupsRequest[0]()).groups for node in c.cluster.nodes)
    assert c.kafka.call(DeleteGroupsRequest[0](["loaders"])).results == [("loaders", 0)]
    assert c.value("cairn.committed_offset('loaders', 'input', 0)") == 0


def test_keys(c):
    with ThreadPoolExecutor() as pool:
        popped = pool.submit(c.redis.blpop, "jobs", PATIENCE_SECONDS)
        read = pool.submit(c.redis.xread, {"news": 0}, block=1000 * PATIENCE_SECONDS)
        wait_until(lambda: c.redis.info("clients")["blocked_clients"] == 2, "both clients are blocked")
        c.value("""cairn.add_to_list('default', 'jobs', 'b'), cairn.add_to_list('default', 'jobs', 'a', true),
                   cairn.add_to_stream('default', 'news', '{"n": 1, "s": "x", "none": null}')""")
        assert popped.result() == ("jobs", "a") and read.result()[0][1][0][1] == {"n": "1", "s": "x"}
    c.value("cairn.set_key('default', 'long', 1, ttl => '1 day'), cairn.set_key('default', 'short', 1, '1 ms')")
    assert 80_000 < c.redis.ttl("long") <= 86_401
    for ms in range(1, 30):  # it expires during some of these commits
        run(c.sql, f"BEGIN; SELECT cairn.set_key('default', 'short', 1, '{ms // 3 + 1} ms'); COMMIT")
    wait_until(lambda: not c.redis.exists("short"), "the key expires")
    c.value("cairn.delete_key('default', 'long'), cairn.add_to_list('default', 'long', repeat('x', 100000))")
    assert c.redis.lpop("long") == "x" * 100000


def test_keyspace_events_are_those_of_the_commands(c):
    def events():
        c.redis.publish("__keyspace@0__:k", "end")
        return list(iter(lambda: listener.get_message(timeout=PATIENCE_SECONDS)["data"], "end"))

    c.redis.config_set("notify-keyspace-events", "KAn")
    near = redis.Redis(c.node.host, c.cluster.port)
    wait_until(lambda: near.config_get("notify-keyspace-events")["notify-keyspace-events"], "SQL's node knows")
    listener = c.redis.pubsub()
    listener.subscribe("__keyspace@0__:k")
    assert listener.get_message(timeout=PATIENCE_SECONDS)["type"] == "subscribe"
    for command in "SET k v EX 3600", "DEL k", "DEL k", "RPUSH k v", "DEL k", "XADD k MAXLEN 0 * f v", "DEL k":
        c.redis.execute_command(*command.split())
    expected, delete = events(), "cairn.delete_key('default', 'k')"
    calls = f"""cairn.set_key('default', 'k', 'v', '1 hour'), {delete}, {delete},
        cairn.add_to_list('default', 'k', 'v'), {delete},
        cairn.add_to_stream('default', 'k', '{{"f": 1}}', 0), {delete}"""
    run(c.sql, f"BEGIN; SELECT {calls}; ROLLBACK; SELECT {calls}")
    assert events() == expected and "xtrim" in expected


def test_documents(c):
    people = c.shop.create_collection("people", validator={"age": {"$gte": 0}})
    people.create_index("name", unique=True)

    def call(verb, *documents, more=""):
        texts = ", ".join(f"'{json.dumps(document)}'" for document in documents)
        return f"cairn.{verb}_document('shop', 'people', {texts}{more})"

    with people.watch() as stream:
        made = c.value(call("insert", {"name": "Ada", "age": 36}))
        assert made == str(people.find_one({"name": "Ada"})["_id"])
        c.refuses("SELECT " + call("insert", {"name": "Ada", "age": 1}), "23505", "name_1")
        c.refuses("SELECT " + call("update", {}, {"$set": {"age": -1}}), "23514", "shop.people")
        assert c.value(call("update", {"name": "Bob"}, {"$set": {"age": 1}})) == 0
        assert c.value(call("update", {"name": "Bob"}, {"$set": {"age": 1}}, more=", upsert => true")) == 1
        assert c.value(call("update", {}, {"$inc": {"age": 1}}, more=", many => true")) == 2
        assert c.value(call("delete", {"_id": {"$oid": made}})) == 1
        assert [next(stream)["operationType"] for _ in range(5)] == ["insert", "insert", "update", "update", "delete"]
    run(c.sql, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    people.update_one({"name": "Bob"}, {"$inc": {"age": 1}})
    assert fails(c.sql, "SELECT " + call("update", {}, {"$inc": {"age": 1}})) == "40001"
    run(c.sql, "ROLLBACK; BEGIN; SELECT " + call("update", {}, {"$inc": {"age": 1}}))
    assert c.value("document -> 'age' FROM cairn.documents('shop', 'people')") == 4
    run(c.sql, "COMMIT")
    assert c.shop.command("validate", "people")["valid"]
    assert c.value("cairn.delete_document('shop', 'absent', '{}', true)") == 0


def test_files(c):
    assert c.node.http("PUT", "/papers")[0] == 200
    c.value("cairn.put_file('/papers/a', ''), cairn.put_file('/papers/a', repeat('ab', 1000000), 'text/html')")
    run(c.sql, "BEGIN; SELECT cairn.put_file('/papers/a', repeat('c', 1000000)), cairn.delete_file('/papers/a'); ABORT")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{c.node.address}/papers/a") as file:
        assert file.read() == b"ab" * 1000000 and file.headers["Content-Type"] == "text/html"
        assert file.headers["ETag"].strip('"') == md5(b"ab" * 1000000).hexdigest()
    c.value("cairn.delete_file('/papers/a'), cairn.delete_file('/papers/absent')")
    assert c.node.http("GET", "/papers/a")[0] == 404


BAD_CALLS = [
    ("produce('absent', 1, 1)", "42P01", 'topic "absent" does not exist'),
    ("produce('a b', 1, 1)", "22023", "name of a topic"),
    ("produce(NULL, 1, 1)", "22004", "argument 1"),
    ("produce('orders', 1, repeat('x', 1100000))", "54000", 'max.message.bytes of topic "orders"'),
    ("produce('orders', 1, 1, jsonb_build_object('h', repeat('x', 1100000)))", "54000", "max.message.bytes"),
    ("produce('orders', 1, 1, '[]')", "22023", "headers"),
    ("produce('orders', 1, 1, partition => -1)", "22023", "no partition -1"),
    ("produce('compacted', NULL, 1)", "22023", "needs a key"),
    ("commit_offset('', 'orders', 0, 0, 1)", "22023", "consumer group"),
    ("commit_offset('g', 'absent', 0, 0, 1)", "42P01", "absent"),
    ("commit_offset('g', 'orders', 1, 0, 1)", "22023", "no partition 1"),
    ("commit_offset('g', 'orders', 0, 0, -1)", "22023", "negative"),
    ("set_key('absent', 1, 1)", "42P01", '"absent" does not exist'),
    ("set_key('loose', 1, 1)", "0A000", "table 'loose' has primary replication"),
    ("set_key('small', 1, repeat('x', 2000))", "54000", "value-max"),
    ("set_key('default', 1, NULL)", "22004", "argument 3"),
    ("set_key('default', 1, 1, '0')", "22023", "ttl"),
    ("set_key('default', repeat('k', 70000), 1)", "54000", "key is longer"),
    ("add_to_list('default', 'order:1', 1)", "42809", 'key "order:1" holds a string, not a list'),
    ("add_to_stream('default', 'queue', '{\"a\": 1}')", "42809", "holds a list, not a stream"),
    ("add_to_stream('default', 'log', '{}')", "22023", "needs a field"),
    ("insert_document('shop', 'orders', '[]')", "22023", "a document"),
    ("insert_document('a.b', '', '{}')", "22023", "Invalid namespace"),
    ("update_document('shop', 'orders', '{}', '{\"$no\": {\"a\": 1}}')", "22023", "$no"),
    ("update_document('shop', 'orders', '{}', 'null')", "22023", "shop.orders"),
    ("delete_document('shop', 'orders', 'null')", "22023", "the filter"),
    ("put_file('/absent/a', 1)", "58P01", "bucket 'absent'"),
    ("put_file('/invoices', 1)", "22023", "directory"),
    ("put_file('/invoices/a', 1, E'a\\nb')", "22023", "content type"),
    ("delete_file('a')", "22023", "not a path"),
]


def test_bad_input(c):
    before = c.orders()
    c.kafka.create("compacted", 1, {"cleanup.policy": "compact"})
    c.cairn("table", "create", "loose", "--replication", "primary:async")
    c.cairn("table", "create", "small", "--value-max", "1024")
    run(c.sql, "BEGIN; SAVEPOINT s")
    for call, sqlstate, text in BAD_CALLS:
        c.refuses(f"INSERT INTO orders VALUES (50) RETURNING cairn.{call}", sqlstate, text)
        run(c.sql, "ROLLBACK TO s")
        if sqlstate != "22004":
            c.refuses(f"SET TRANSACTION READ ONLY; SELECT cairn.{call}", "25006", "read-only")
            run(c.sql, "ROLLBACK TO s")
    run(c.sql, "COMMIT")
    for language, body in ("sql", "SELECT {}"), ("plpgsql", "BEGIN RETURN {}; END"):
        body = body.format("cairn.produce('orders', 1, 1)::text")
        c.refuses(f"CREATE FUNCTION quiet() RETURNS text STABLE LANGUAGE {language} AS $${body}$$; SELECT quiet()",
                  "0A000", "non-volatile")
    run(c.sql, "BEGIN; INSERT INTO orders VALUES (51) RETURNING cairn.add_to_list('default', 'late', 1)")
    c.redis.set("late", "a string")
    c.refuses("COMMIT", "22023", 'key "late": WRONGTYPE')
    run(c.sql, "BEGIN; INSERT INTO orders VALUES (52) RETURNING cairn.produce('compacted', 1, 1)")
    c.kafka.call(DeleteTopicsRequest[0](["compacted"], 0))
    c.refuses("COMMIT", "22023", 'topic "compacted" was deleted')
    assert c.orders() == before


def main():
    with Cluster(sys.argv[1], 3, PATIENT) as cluster:  # a failover could fail a transaction
        c = Clients(cluster)
        c.kafka.create("orders")
        assert c.node.http("PUT", "/invoices")[0] == 200
        run(c.sql, SCHEMA)
        for name, test in list(globals().items()):
            if name.startswith("test_"):
                print(name, flush=True)
                test(c)


if __name__ == "__main__":
    main()
