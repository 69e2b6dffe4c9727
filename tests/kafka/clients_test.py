"""Kafka's clients on three nodes: kcat, librdkafka and kafka-python produce, consume, share a group and administer."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import sys
import threading

import confluent_kafka
import confluent_kafka.admin as rd_admin
import kafka
import kafka.admin
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from kafka_client import Connection, kcat


def kcat_through_any_node(ports):
    sent = []
    for i, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        lines = [f"{codec}:{n} {'x' * 100}" for n in range(200)]
        kcat(ports[i % 3], "-P", "-t", "lines", "-K:", "-z", codec, "-H", "from=kcat", "-X", "enable.idempotence=true",
             text="\n".join(lines) + "\n")
        sent += lines
    for port in ports:
        got = kcat(port, "-C", "-t", "lines", "-e", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10", "-f",
                   "%o %h %k:%s\n")
        assert got.splitlines() == [f"{offset} from=kcat {line}" for offset, line in enumerate(sent)]
    assert 'topic "lines" with 1 partitions' in kcat(ports[0], "-L")
    assert kcat(ports[1], "-Q", "-t", "lines:0:1").split()[-1] == "0"
    assert kcat(ports[1], "-Q", "-t", "lines:0:99999999999999").split()[-1] == "-1"


def error_of(futures):
    error = next(iter(futures.values())).exception(PATIENCE_SECONDS)
    return error.args[0].name() if error else None


def librdkafka_administers(servers):
    admin = rd_admin.AdminClient({"bootstrap.servers": servers})

    def create(name, partitions, replicas, **options):
        return error_of(admin.create_topics([rd_admin.NewTopic(name, partitions, replicas, **options)]))

    def settings():
        resource = rd_admin.ConfigResource("topic", "kept")
        return admin.describe_configs([resource])[resource].result()

    assert create("kept", 2, 3, config={"retention.ms": "123456789"}) is None
    assert create("kept", 2, 3) == "TOPIC_ALREADY_EXISTS"
    assert create("a b", 1, 1) == "TOPIC_EXCEPTION"
    assert create("other", 1, 4) == "INVALID_REPLICATION_FACTOR"
    assert create("other", 5000, 1) == "INVALID_PARTITIONS"
    assert create("other", 1, 1, config={"cleanup.policy": "never"}) == "INVALID_CONFIG"
    assert error_of(admin.create_topics([rd_admin.NewTopic("other", 1, 1)], validate_only=True)) is None
    assert (settings()["retention.ms"].value, settings()["retention.ms"].is_default) == ("123456789", False)
    replacement = rd_admin.ConfigResource("topic", "kept", {"retention.bytes": "5000"})
    assert error_of(admin.alter_configs([replacement])) is None
    assert settings()["retention.bytes"].value == "5000" and settings()["retention.ms"].is_default
    assert error_of(admin.create_partitions([rd_admin.NewPartitions("kept", 5)])) is None
    assert error_of(admin.create_partitions([rd_admin.NewPartitions("kept", 4)])) == "INVALID_PARTITIONS"
    topics = admin.list_topics(timeout=PATIENCE_SECONDS).topics
    assert len(topics["kept"].partitions) == 5 and "other" not in topics
    assert error_of(admin.delete_topics(["kept"])) is None
    assert error_of(admin.delete_topics(["kept"])) == "UNKNOWN_TOPIC_OR_PART"


def librdkafka_shares_a_group(ports, strategy):
    Connection(ports[0]).create(strategy, 4)
    consumers, got = [], []

    def join(port):
        consumers.append(confluent_kafka.Consumer({
            "bootstrap.servers": f"127.0.0.1:{port}", "group.id": strategy, "auto.offset.reset": "earliest",
            "partition.assignment.strategy": strategy, "heartbeat.interval.ms": 100, "session.timeout.ms": 60000,
            "fetch.wait.max.ms": 50}))
        consumers[-1].subscribe([strategy])

    def shares():
        for consumer in consumers:
            got.extend(int(message.value()) for message in consumer.consume(100, 0.01) if not message.error())
        return [len(consumer.assignment()) for consumer in consumers]

    def produce(numbers):
        producer = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{ports[2]}", "enable.idempotence": True})
        for number in numbers:
            producer.produce(strategy, str(number), partition=number % 4)
        assert producer.flush(PATIENCE_SECONDS) == 0
        wait_until(lambda: shares() and len(got) >= numbers.stop, "all is consumed")

    join(ports[0])
    wait_until(lambda: shares() == [4], "the first consumer has all partitions")
    join(ports[1])
    wait_until(lambda: shares() == [2, 2], "the consumers share the partitions")
    produce(range(100))
    consumers.pop(0).close()
    wait_until(lambda: shares() == [4], "the second consumer has taken over")
    produce(range(100, 200))
    assert sorted(got) == list(range(200))
    consumers[0].close()


def kafka_python(servers):
    admin = kafka.KafkaAdminClient(bootstrap_servers=servers, api_version_auto_timeout_ms=60000)
    admin.create_topics([kafka.admin.NewTopic("python", 2, 3)])
    for version, codec in [((0, 8, 2), "gzip"), ((0, 10, 1), "snappy"), ((0, 11), "lz4"), ((2, 4), None)]:
        producer = kafka.KafkaProducer(bootstrap_servers=servers, api_version=version, compression_type=codec)
        for future in [producer.send("python", b"%d" % n * 50, b"key", partition=n % 2) for n in range(10)]:
            future.get(PATIENCE_SECONDS)
        producer.close()
    for version in [(0, 9), (0, 10, 1), (2, 4)]:
        group = f"python-{version[1]}"
        consumer = kafka.KafkaConsumer("python", bootstrap_servers=servers, api_version=version, group_id=group,
                                       auto_offset_reset="earliest", fetch_max_wait_ms=20)
        got = sorted((record.partition, record.offset, record.value) for _, record in zip(range(40), consumer))
        assert got == [(p, o, b"%d" % (o % 5 * 2 + p) * 50) for p in range(2) for o in range(20)]
        described = admin.describe_consumer_groups([group])[0]
        assert (described.state, len(described.members)) == ("Stable", 1), described
        consumer.close()
        assert [at.offset for at in admin.list_consumer_group_offsets(group).values()] == [20, 20]
    wait_until(lambda: ("python-4", "consumer") in admin.list_consumer_groups(), "the group is listed")


def main():
    with Cluster(sys.argv[1], nodes=3) as cluster:
        ports = [node.port for node in cluster.nodes]
        servers = f"127.0.0.1:{cluster.port}"
        kcat_through_any_node(ports)
        cluster.wait_healthy()
        failures = []
        threading.excepthook = lambda failure: (failures.append(failure), threading.__excepthook__(failure))
        threads = [threading.Thread(target=target, args=arguments) for target, *arguments in [
            (librdkafka_administers, servers), (kafka_python, servers),
            (librdkafka_shares_a_group, ports, "range"), (librdkafka_shares_a_group, ports, "cooperative-sticky")]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert not failures
        for node in cluster.nodes:
            node.stop()


main()
