"""Two librdkafka processes copy a topic in transactions, while they and each of five nodes are killed in turn.

A consumer, SQL and a view must then see each record once. So must a restored backup that was made meanwhile, as far
as its group's offsets say."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, on a busy machine its transactions time out
import subprocess
import sys
import threading
from contextlib import closing
from pathlib import Path

import psycopg2
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from confluent_kafka import Consumer, Producer, TopicPartition
from statements import run

sys.path.insert(0, str(Path(__file__).parents[1]))
from kafka_client import Connection  # noqa: E402
from transactional import Writer, list_transactions  # noqa: E402

PARTITIONS = 4
COPIES = "FROM read_topic('output') AS t (_value int)"


def settings(servers):
    return {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 500}


def consumer_of(servers, group):
    return Consumer(settings(servers) | {"group.id": group, "auto.offset.reset": "earliest",
                                         "enable.auto.commit": False, "session.timeout.ms": 6000})


def copy(servers, name):
    """It ends at any error, and is started again."""
    producer = Producer(settings(servers) | {"transactional.id": name, "transaction.timeout.ms": 10000})
    producer.init_transactions(PATIENCE_SECONDS)
    consumer = consumer_of(servers, "copiers")
    consumer.subscribe(["input"])
    while True:
        record = consumer.poll(1)
        if record is None or record.error():
            continue
        membership = consumer.consumer_group_metadata()
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce("output", record.value(), partition=partition)
        position = TopicPartition("input", record.partition(), record.offset() + 1)
        producer.send_offsets_to_transaction([position], membership, PATIENCE_SECONDS)
        producer.flush(PATIENCE_SECONDS)
        if record.offset() % 10 == 0:
            print("may be killed", flush=True)
            sys.stdin.readline()
        producer.commit_transaction(PATIENCE_SECONDS)


class Copier(threading.Thread):
    """Keeps one process running. One with a new id each time leaves its transactions to their time-out."""

    def __init__(self, servers, keeps_id):
        super().__init__(daemon=True)
        self.servers, self.keeps_id, self.is_doomed, self.stops, self.lives = servers, keeps_id, False, False, 0
        self.start()

    def run(self):
        while not self.stops:
            self.lives += 1
            name = "steady" if self.keeps_id else f"life{self.lives}"
            self.process = subprocess.Popen([sys.executable, "-B", __file__, self.servers, name], bufsize=0,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            while self.process.stdout.readline() and not self.is_doomed and not self.stops:
                self.process.stdin.write(b"\n")
            self.is_doomed = False
            self.process.kill()
            self.process.wait()

    def stop(self):
        self.stops = True
        wait_until(lambda: self.process.kill() or not self.is_alive(), "the copier has ended")


def sql(cluster, text):
    with closing(psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn", dbname="cairn")) as session:
        session.autocommit = True
        return run(session, text)


def backup(cluster, *words):
    subprocess.run([sys.argv[1], "backup", *words, "--quiet", "--address", cluster.nodes[0].address], check=True)


def check_backup(place):
    with Cluster(sys.argv[1], aged=False) as restored:
        backup(restored, "restore", "--from", place)
        client = Connection(restored.port)
        assert b"forgotten" in list_transactions(client, "Ongoing") and Writer(client, "forgotten").error == 0
        wait_until(lambda: b"Ongoing" not in list_transactions(client, "Ongoing"), "the others have timed out")
        consumed = sql(restored, "SELECT _value FROM read_topic('input') AS t (_partition int, _offset bigint, _value "
                                 "int) WHERE _offset < cairn.committed_offset('copiers', 'input', _partition)")
        assert consumed and sorted(sql(restored, f"SELECT _value {COPIES}")) == sorted(consumed * PARTITIONS)


def check(cluster):
    servers = ",".join(node.address for node in cluster.nodes)
    sql(cluster, f"SELECT cairn.create_topic('input', {PARTITIONS}), cairn.create_topic('output', {PARTITIONS})")
    sql(cluster, f"CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT count(*), sum(_value) {COPIES}")
    source, reader = Producer(settings(servers) | {"enable.idempotence": True}), consumer_of(servers, "reader")
    reader.assign([TopicPartition("output", partition, 0) for partition in range(PARTITIONS)])
    sent, got = [], []

    def step(backlog=100):
        got.extend(int(record.value()) for record in reader.consume(999, 0.1) if not record.error())
        while len(sent) < len(got) // PARTITIONS + backlog:
            source.produce("input", str(len(sent)), partition=len(sent) % PARTITIONS)
            sent.append(len(sent))
        return len(got) // PARTITIONS

    def wait_progress():
        before = step()
        wait_until(lambda: step() > before + 120, "copying goes on")

    copiers = [Copier(servers, keeps_id) for keeps_id in (True, False)]
    try:
        for number, node in enumerate(cluster.nodes):
            wait_progress()
            node.kill()
            copiers[number % 2].is_doomed = True
            wait_progress()
            node.start()
            cluster.wait_healthy()
        forgotten = Writer(Connection(cluster.port), "forgotten")
        assert forgotten.write("output", "-1") == 0
        step(300)
        backup(cluster, "create", "--to", cluster.directory / "backup")
        assert forgotten.end(False) == 0
        wait_until(lambda: step(0) >= len(sent), "all is copied")
    finally:
        for copier in copiers:
            copier.stop()
    reader.close()
    print(f"{len(sent)} transactions by {sum(copier.lives for copier in copiers)} processes")
    assert sorted(got) == sorted(sent * PARTITIONS)
    total = [(len(got), sum(got))]
    assert sql(cluster, f"SELECT count(*), sum(_value) {COPIES}") == total
    wait_until(lambda: sql(cluster, "TABLE total") == total, "the view is exact")
    check_backup(cluster.directory / "backup")


if len(sys.argv) == 3:
    copy(*sys.argv[1:])
with Cluster(sys.argv[1], 5, PATIENT, aged=False) as started:
    check(started)
