"""Views that write to topics and files, and what the readers of a stopped view are told."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from kafka.partitioner.default import murmur2
from kafka_client import Connection
from levels import make_administrator

sys.path.insert(0, str(Path(__file__).parent.parent / "streams"))
from stream_client import FAST, OPTIONS, Client, connect  # noqa: E402

SECRET = "a long secret"


def files(client, *arguments):
    return subprocess.run([client.node.binary, "fs", "--address", client.node.address, *arguments], check=True,
                          capture_output=True, text=True).stdout


def changes(client, topic, partition=0):
    return [(record.key, json.loads(record.value)) for record in Connection(client.node.port).read(topic, partition)]


def wait_file(client, path):
    wait_until(lambda: "parquet" in files(client, "ls", path), f"{path} has a file")


def test_each_change_is_written_once(client):
    assert client.node.http("PUT", "/lake")[0] == 200
    client.sql(f"""CREATE TABLE sales (shop text, total numeric); INSERT INTO sales VALUES ('a', 1.5), ('a', 2);
                   CREATE MATERIALIZED VIEW sums
                   WITH ({FAST}, topic = 'sums', topic_key = 'shop', files = '/lake/sums', files_interval = '10 ms') AS
                   SELECT shop, sum(total)::float8 FROM sales GROUP BY shop""")
    expected = []
    for batch, (statement, rows) in enumerate([
            ("SELECT", [("a", 3.5, 1)]),
            ("INSERT INTO sales VALUES ('a', 1)", [("a", 3.5, -1), ("a", 4.5, 1)]),
            ("REFRESH MATERIALIZED VIEW sums; UPDATE sales SET shop = NULL", [("a", 4.5, -1), (None, 4.5, 1)]),
            ("TRUNCATE sales", [(None, 4.5, -1)])], 1):
        client.sql(statement)
        expected += [(*row, batch) for row in rows]
        wait_until(lambda: len(changes(client, "sums")) >= len(expected), "the topic has the batch")
    assert changes(client, "sums") == [((row[0] or "").encode(), dict(zip(("shop", "sum", "_weight", "_batch"), row)))
                                       for row in expected]
    wait_file(client, "/lake/sums")
    client.expect("SELECT * FROM read_parquet('/lake/sums')", expected)
    assert client.sql("SELECT reloptions[3:] FROM pg_class WHERE relname = 'sums'") == [
        (["topic=sums", "topic_key=shop", "files=/lake/sums", "files_interval=10 ms"],)]


def test_keys_choose_partitions_and_batches_fit(client):
    Connection(client.node.port).create("wide", 3, {"max.message.bytes": "2000"})
    client.sql(f"""CREATE TABLE words AS SELECT repeat('é', n % 5) || n AS word FROM generate_series(1, 3000) AS n;
                   CREATE MATERIALIZED VIEW wide WITH ({FAST}, topic = 'wide', topic_key = 'word') AS TABLE words""")
    count = "SELECT count(*), count(DISTINCT word) FROM read_topic('wide') AS t (word text)"
    client.expect(count, [(3000, 3000)])
    for partition, key in client.sql("SELECT * FROM read_topic('wide') AS t (_partition int, _key text)"):
        assert partition == (murmur2(key.encode()) & 0x7fffffff) % 3, key
    client.sql("INSERT INTO words VALUES (repeat('x', 1500))")
    job = client.job_of("wide")
    wait_until(lambda: "max.message.bytes" in client.job(job)["error"], "the job shows the row that is too large")
    client.sql("INSERT INTO words VALUES ('more')")
    client.expect("SELECT count(*) FROM wide", [(3002,)])
    assert not client.cursor.connection.notices, "the view itself goes on"
    client.sql("ALTER MATERIALIZED VIEW wide SET (on_sink_error = 'skip')")
    client.expect(count, [(3001, 3001)])
    assert client.sql("""SELECT number, sink, reason ~ 'max.message.bytes', record->>'word'
                         FROM cairn.rejected_rows('wide')""") == [(1, "topic", True, "x" * 1500)]
    wait_until(lambda: client.job(job)["error"] == "", "the job is well again")
    client.sql("ALTER MATERIALIZED VIEW wide RESET (on_sink_error)")
    client.sql("DELETE FROM words WHERE length(word) = 1500")
    wait_until(lambda: "on_sink_error" in client.command("logs", str(job)).stdout and client.job(job)["error"],
               "the sink waits again, and the log says how to go on")
    client.sql("DROP TABLE words CASCADE")


def test_rows_that_no_file_can_hold(client):
    client.sql(f"""CREATE TABLE odd (id int, n numeric, at timestamp); INSERT INTO odd VALUES (0, 0, '-infinity');
                   CREATE MATERIALIZED VIEW odds WITH ({FAST}, topic = 'odds', files = '/lake/odds',
                   files_interval = '10 ms', on_sink_error = 'skip') AS TABLE odd""")
    rejected = "SELECT rejected_rows FROM cairn.continuous_views WHERE name = 'odds'"
    client.expect(rejected, [(1,)])
    client.sql("INSERT INTO odd VALUES (1, 1, NULL), (2, 'NaN', NULL), (3, 1e40, NULL), (4, 4, '2020-01-01')")
    client.expect(rejected, [(3,)])
    client.sql("DELETE FROM odd WHERE id = 0; REFRESH MATERIALIZED VIEW odds")
    client.expect("SELECT sink, record->>'id', record->>'_weight' FROM cairn.rejected_rows('odds')",
                  [("files", "0", "1"), ("files", "2", "1"), ("files", "3", "1"), ("files", "0", "-1")])
    client.expect("SELECT id, n FROM read_parquet('/lake/odds')", [(1, 1), (4, 4)])
    client.expect("SELECT count(*) FROM read_topic('odds') AS t (id int)", [(6,)])
    assert client.sql("SELECT 'on_sink_error=skip' = ANY (reloptions) FROM pg_class WHERE relname = 'odds'")[0][0]
    client.sql("DROP TABLE odd CASCADE")


def check_changes_come_in_commit_order(client):
    """The first five commits certainly share a checkpoint, as they come before the views."""
    ids = [7, 3, 9, 1, 5, 8, 0, 6, 2, 4]
    stream = "read_stream('outbox') AS s (id int, who text)"
    queries = ["SELECT id FROM outbox", "SELECT id % 3 AS id FROM outbox WHERE id >= 0",
               "SELECT id % 3 AS id FROM outbox JOIN people USING (who)",
               "SELECT id FROM people JOIN (SELECT who, id % 3 AS id FROM outbox) AS o USING (who)",
               "SELECT id, count(*) FROM outbox GROUP BY id", "SELECT DISTINCT ON (id) id FROM outbox ORDER BY id, who",
               "SELECT id FROM outbox EXCEPT SELECT -1",
               "SELECT id FROM outbox WHERE now() > to_timestamp(id) OR id < 0",
               "TABLE ordered0", f"SELECT id FROM {stream}", f"SELECT id FROM {stream} JOIN people USING (who)",
               "SELECT DISTINCT id FROM read_topic('ordered9') AS t (id int)"]

    def insert(some):
        for number in some:
            client.sql(f"INSERT INTO outbox VALUES ({number}, 'a')")
            client.add("outbox", [{"id": number, "who": "a"}])

    def check(number, weight):
        def told():
            return [value["id"] for _, value in changes(client, f"ordered{number}") if value["_weight"] == weight]
        wait_until(lambda: len(told()) == len(ids), f"the topic has all changes of {queries[number]}")
        assert told() == [n % 3 if "%" in queries[number] else n for n in ids], (queries[number], weight, told())

    client.sql("""CREATE TABLE outbox (id int PRIMARY KEY, who text);
                  CREATE TABLE people AS SELECT 'a' AS who""")
    assert client.node.http("PUT", "/lake")[0] == 200
    insert(ids[:5])
    for number, query in enumerate(queries):
        more = ", spread_rows = 1" if number % 2 == 0 else ""
        more += ", files = '/lake/ordered', files_interval = '10 ms'" if number == 0 else ""
        client.sql(f"CREATE MATERIALIZED VIEW ordered{number} WITH (continuous, topic = 'ordered{number}'{more}) "
                   f"AS {query}")
    insert(ids[5:])
    for number in range(len(queries)):
        check(number, 1)
    wait_file(client, "/lake/ordered")
    assert client.sql("SELECT id FROM read_parquet('/lake/ordered') WHERE _batch = 1")[:5] == [(n,) for n in ids[:5]]
    for number in ids:
        client.sql(f"DELETE FROM outbox WHERE id = {number}")
    for number in range(9):
        check(number, -1)


def test_refusals(client):
    Connection(client.node.port).create("compacted", 1, {"cleanup.policy": "compact"})
    for options, reason in [("topic = 'no spaces'", "letters"), ("topic", "requires a value"),
                            ("topic = 'compacted'", "topic_key"), ("topic_key = 'n'", "needs the option topic"),
                            ("topic = 't', topic_key = 'm'", '"m" does not exist'),
                            ("files = '/missing/x'", "bucket"), ("files = '/lake/x.parquet'", "directory"),
                            ("files_interval = '1 s'", "needs the option files"),
                            ("on_sink_error = 'skip'", "needs the option topic or files"),
                            ("topic = 't', on_sink_error = 'sulk'", "fail or skip"),
                            ("when_stopped = 'sulk'", "warn or fail")]:
        refusal = client.refusal(f"CREATE MATERIALIZED VIEW v WITH (continuous, {options}) AS SELECT 1 AS n")
        assert reason in refusal, (options, refusal)
    assert "_batch" in client.refusal("CREATE MATERIALIZED VIEW v WITH (continuous, topic = 't') AS SELECT 1 _batch")
    assert "is for a view" in client.refusal("CREATE MATERIALIZED VIEW v WITH (topic = 't') AS SELECT 1")


def warnings(client, query):
    notices = client.cursor.connection.notices
    notices.clear()
    client.sql(query)
    return "".join(notices)


def test_readers_of_a_stopped_view_are_told(client):
    client.sql(f"""CREATE TABLE texts (t text); INSERT INTO texts VALUES ('1');
                   CREATE MATERIALIZED VIEW numbers WITH ({FAST}, when_stopped = 'warn') AS
                   SELECT t::int AS n FROM texts;
                   CREATE VIEW plain AS TABLE numbers;
                   CREATE MATERIALIZED VIEW above WITH ({FAST}) AS SELECT sum(n) FROM plain""")
    assert warnings(client, "TABLE numbers") == ""
    client.sql("INSERT INTO texts VALUES ('hidden')")
    wait_until(lambda: '"numbers" has stopped: invalid input' in warnings(client, "TABLE plain"), "readers are warned")
    assert client.sql("TABLE numbers") == [(1,)]
    assert "has stopped" in warnings(client, "COPY (TABLE numbers) TO '/lake/numbers.csv'")
    assert '"above" reads "numbers", which has stopped' in client.refusal("TABLE above")
    client.sql("UPDATE texts SET t = '2' WHERE t = 'hidden'")
    wait_until(lambda: warnings(client, "TABLE numbers") == "", "the warning ends")
    client.expect("TABLE above", [(3,)])
    client.sql("INSERT INTO texts VALUES ('hidden')")


def check_privileges(client):
    def become(user):
        def attempt():
            try:
                return connect(client.node.port, user=user, password=SECRET).cursor()
            except client.cursor.connection.OperationalError:
                return None
        client.cursor = wait_until(attempt, f"{user} can log in")

    client.sql(f"CREATE USER root SUPERUSER PASSWORD '{SECRET}'")
    become("root")
    for statement in [f"CREATE USER owner PASSWORD '{SECRET}'", f"CREATE USER reader PASSWORD '{SECRET}'",
                      "GRANT CONNECT ON DATABASE cairn TO reader", "GRANT SELECT ON numbers TO reader"]:
        client.sql(statement)
    make_administrator(client.node, "owner", "cairn", SECRET)
    become("owner")
    for option in ("topic = 'sums'", "topic = 'new'", "files = '/lake/more'"):
        assert "denied" in client.refusal(f"CREATE MATERIALIZED VIEW v WITH (continuous, {option}) AS SELECT 1")
    become("reader")
    assert "denied" in client.refusal("SELECT * FROM cairn.rejected_rows('sums')")
    told = wait_until(lambda: warnings(client, "TABLE numbers"), "the reader is warned")
    assert "SQLSTATE 22P02" in told and "hidden" not in told


with Cluster(sys.argv[1], options=OPTIONS) as cluster:
    for test in [test for name, test in globals().items() if name.startswith("test_")]:
        test(Client(cluster.nodes[0]))
        print("ok", test.__name__, flush=True)
    check_privileges(Client(cluster.nodes[0]))
# Only the change feed knows the order of deletions, and an aged cluster keeps little of it.
# With two shards, a view has several tasks.
with Cluster(sys.argv[1], options=["--shards", "2"], aged=False) as cluster:
    check_changes_come_in_commit_order(Client(cluster.nodes[0]))
