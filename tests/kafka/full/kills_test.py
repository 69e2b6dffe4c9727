"""Real clients produce and consume, and a view follows, while each node in turn is killed.

They are librdkafka, kafka-python, KafkaJS, Sarama, and rsyslog, whose lines librdkafka consumes.
Every acknowledged record is consumed, and offsets have no gap. An idempotent producer's records are stored once."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import confluent_kafka
import kafka
import psycopg2
from cluster import PATIENCE_SECONDS, Cluster, wait_until

FOLDER = Path(__file__).parent.parent
sys.path.insert(0, str(FOLDER))
from kafka_client import Connection  # noqa: E402

TOPICS = ("librdkafka", "python", "rsyslog", "js", "sarama")
IDEMPOTENT = ("librdkafka", "js")
sent = {topic: set() for topic in TOPICS}
got = {topic: set() for topic in TOPICS}  # of partition, offset and number
done = threading.Event()


def numbers():
    return itertools.takewhile(lambda _: not done.wait(0.01), itertools.count())


def wait_consumed(topic, poll):
    wait_until(lambda: poll() or sent[topic] <= {number for *_, number in got[topic]}, f"{topic} has consumed all")


def librdkafka_settings(servers):
    return {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 500}


def librdkafka_consumer(servers, topic):
    consumer = confluent_kafka.Consumer(librdkafka_settings(servers) | {
        "group.id": topic, "auto.offset.reset": "earliest", "session.timeout.ms": 10000})
    consumer.subscribe([topic])

    def poll():
        got[topic] |= {(m.partition(), m.offset(), int(m.value())) for m in consumer.consume(999, 0) if not m.error()}

    return consumer, poll


def librdkafka(servers):
    producer = confluent_kafka.Producer(librdkafka_settings(servers) | {"enable.idempotence": True})
    consumer, poll = librdkafka_consumer(servers, "librdkafka")

    def delivered(error, message):
        assert error is None, error
        sent["librdkafka"].add(int(message.value()))

    for number in numbers():
        producer.produce("librdkafka", str(number), partition=number % 3, on_delivery=delivered)
        producer.poll(0)
        poll()
    assert producer.flush(PATIENCE_SECONDS) == 0
    wait_consumed("librdkafka", poll)
    consumer.close()


def python(servers):
    producer = kafka.KafkaProducer(bootstrap_servers=servers, retries=1000, acks="all")
    consumer = kafka.KafkaConsumer("python", bootstrap_servers=servers, group_id="python", auto_offset_reset="earliest")

    def poll():
        for records in consumer.poll(10).values():
            got["python"] |= {(record.partition, record.offset, int(record.value)) for record in records}

    for number in numbers():
        future = producer.send("python", b"%d" % number, partition=number % 3)
        future.add_callback(lambda number, _: sent["python"].add(number), number)
        poll()
    producer.close(PATIENCE_SECONDS)
    wait_consumed("python", poll)
    consumer.close()


def rsyslog(servers, directory):
    address, settings = directory / "syslog", directory / "rsyslog.conf"
    settings.write_text(f"""
        module(load="imuxsock" SysSock.Use="off")
        module(load="omkafka")
        input(type="imuxsock" Socket="{address}" ruleset="numbers")
        template(name="number" type="string" string="%msg%")
        ruleset(name="numbers") {{
            action(type="omkafka" broker="{servers}" topic="rsyslog" template="number" partitions.number="3"
                   confParam=["reconnect.backoff.max.ms=500"] action.resumeRetryCount="-1" action.resumeInterval="1")
        }}""")
    daemon = subprocess.Popen(["/usr/sbin/rsyslogd", "-n", "-iNONE", "-f", settings])
    try:
        consumer, poll = librdkafka_consumer(servers, "rsyslog")
        wait_until(address.exists, "rsyslog listens")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as log:
            for number in numbers():
                log.sendto(b"<14>test: %d" % number, str(address))
                sent["rsyslog"].add(number)
                poll()
        wait_consumed("rsyslog", poll)
        consumer.close()
    finally:
        daemon.kill()


def build_sarama():
    built = Path("build/kafka").resolve()
    paths = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": str(built / "go")}
    subprocess.run(["go", "build", "-o", built / "sarama", FOLDER / "sarama/main.go"], env=os.environ | paths,
                   check=True)
    return built / "sarama"


def follow(topic, process):
    for line in process.stdout:
        word, *values = line.split()
        if word == "sent":
            sent[topic].add(int(values[0]))
        else:
            got[topic].add(tuple(map(int, values)))
    assert process.wait() == 0


def sql(port, text):
    session = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    session.autocommit = True
    cursor = session.cursor()
    cursor.execute(text)
    return cursor.fetchall() if cursor.description else None


def wait_progress(clients):
    before = {topic: len(got[topic]) for topic in TOPICS}
    wait_until(lambda: any(client.done() for client in clients) or all(len(got[t]) > before[t] + 100 for t in TOPICS),
               "all clients go on")
    assert not [client.result() for client in clients if client.done()]


programs = {"js": ["node", FOLDER / "kafkajs.mjs"], "sarama": [build_sarama()]}
with Cluster(sys.argv[1], nodes=3) as cluster, ThreadPoolExecutor(len(TOPICS)) as pool:
    servers = ",".join(node.address for node in cluster.nodes)
    for topic in set(TOPICS) - set(programs):
        Connection(cluster.port).create(topic, 3)
    sql(cluster.port, "CREATE MATERIALIZED VIEW total WITH (continuous) AS "
                      "SELECT count(*), sum(_value) FROM read_topic('librdkafka') AS t (_value int)")
    processes = {topic: subprocess.Popen([*command, servers, topic], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                         text=True) for topic, command in programs.items()}
    clients = [pool.submit(librdkafka, servers), pool.submit(python, servers),
               pool.submit(rsyslog, servers, cluster.directory),
               *(pool.submit(follow, topic, process) for topic, process in processes.items())]
    try:
        for node in cluster.nodes:
            wait_progress(clients)
            killed = time.monotonic()
            node.kill()
            wait_progress(clients)
            print(f"all went on {time.monotonic() - killed:.1f} s after the kill of {node.address}", flush=True)
            node.start()
            cluster.wait_healthy()
        done.set()
        for process in processes.values():
            process.stdin.close()
        for client in clients:
            client.result(2 * PATIENCE_SECONDS)
    finally:
        done.set()
        for process in processes.values():
            process.kill()
    for topic in TOPICS:
        logs = [Connection(cluster.port).read(topic, partition) for partition in range(3)]
        stored = [(p, offset, int(record.value)) for p, log in enumerate(logs) for offset, record in enumerate(log)]
        print(f"{topic}: {len(sent[topic])} acknowledged, {len(stored)} stored")
        assert got[topic] <= set(stored) and sent[topic] <= {number for *_, number in got[topic]}
        assert topic not in IDEMPOTENT or sorted(number for *_, number in stored) == sorted(sent[topic])
    total = [(len(sent["librdkafka"]), sum(sent["librdkafka"]))]
    wait_until(lambda: sql(cluster.port, "SELECT * FROM total") == total, "the view is exact")
