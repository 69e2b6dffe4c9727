"""Views that write to topics and files, and what the readers of a stopped view are told."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from kafka.partitioner.default import murmur2
from kafka_client import Connection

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
    client.sql("DROP TABLE words CASCADE")


def test_refusals(client):
    Connection(client.node.port).create("compacted", 1, {"cleanup.policy": "compact"})
    for options, reason in [("topic = 'no spaces'", "letters"), ("topic", "requires a value"),
                            ("topic = 'compacted'", "topic_key"), ("topic_key = 'n'", "needs the option topic"),
                            ("topic = 't', topic_key = 'm'", '"m" does not exist'),
                            ("files = '/missing/x'", "bucket"), ("files = '/lake/x.parquet'", "directory"),
                            ("files_interval = '1 s'", "needs the option files"),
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
                   CREATE MATERIALIZED VIEW numbers WITH ({FAST}) AS SELECT t::int AS n FROM texts;
                   CREATE VIEW plain AS TABLE numbers;
                   CREATE MATERIALIZED VIEW above WITH ({FAST}, when_stopped = 'fail') AS SELECT sum(n) FROM plain""")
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
                      "GRANT ALL ON DATABASE cairn TO owner", "GRANT CONNECT ON DATABASE cairn TO reader",
                      "GRANT SELECT ON numbers TO reader"]:
        client.sql(statement)
    become("owner")
    for option in ("topic = 'sums'", "topic = 'new'", "files = '/lake/more'"):
        assert "denied" in client.refusal(f"CREATE MATERIALIZED VIEW v WITH (continuous, {option}) AS SELECT 1")
    become("reader")
    told = wait_until(lambda: warnings(client, "TABLE numbers"), "the reader is warned")
    assert "SQLSTATE 22P02" in told and "hidden" not in told


with Cluster(sys.argv[1], options=OPTIONS) as cluster:
    for test in [test for name, test in globals().items() if name.startswith("test_")]:
        test(Client(cluster.nodes[0]))
        print("ok", test.__name__, flush=True)
    check_privileges(Client(cluster.nodes[0]))
