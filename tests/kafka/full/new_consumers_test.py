"""A recent librdkafka, from conda-forge, with group.protocol=consumer and with the classic protocol.

A group of each protocol reads one topic, each member in a process of its own. Each node in turn is killed, and with
it a member of each group. Then the groups swap their protocols, a member at a time. Both must read every acknowledged
record, and end with all of them committed."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import itertools
import select
import subprocess
import sys
import threading
import time

PARTITIONS, PATIENCE_SECONDS = 6, 180


def settings(servers):
    return {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 500}


def new_consumer(servers, group, protocol="consumer", more=None):
    from confluent_kafka import Consumer
    timeout = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000} if protocol == "classic" else {}
    return Consumer(settings(servers) | timeout | (more or {}) |
                    {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"})


# ---- these run in conda-forge's Python ----

def is_told_to_stop(seconds=0):
    return select.select([sys.stdin], [], [], seconds)[0]


def produce(servers):
    from confluent_kafka import Producer

    def delivered(error, record):
        assert error is None, error
        print(int(record.value()), flush=True)

    producer = Producer(settings(servers) | {"enable.idempotence": True})
    for number in itertools.takewhile(lambda _: not is_told_to_stop(0.02), itertools.count()):
        producer.produce("numbers", str(number), partition=number % PARTITIONS, on_delivery=delivered)
        producer.poll(0)
    assert producer.flush(PATIENCE_SECONDS) == 0


def consume(servers, group, protocol):
    """An offset is stored for the next commit only after its record has been printed."""
    from confluent_kafka import KafkaException
    cooperates = (group, protocol) == ("two", "classic")
    assignor = {"partition.assignment.strategy": "cooperative-sticky"} if cooperates else {}
    consumer = new_consumer(servers, group, protocol,
                            {"enable.auto.offset.store": False, "auto.commit.interval.ms": 500} | assignor)
    consumer.subscribe(["numbers"])
    while not is_told_to_stop():
        if (record := consumer.poll(0.1)) is None:
            continue
        if record.error():
            assert not record.error().fatal() and record.error().name() != "_FATAL", record.error()
            continue
        print(int(record.value()), flush=True)
        try:
            consumer.store_offsets(record)
        except KafkaException as error:
            assert error.args[0].name() == "_STATE", error  # the partition has been taken away
    consumer.close()


def try_features(servers):
    from confluent_kafka import ConsumerGroupType, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient, NewTopic

    def poll_until(condition, *consumers):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not condition():
            assert time.monotonic() < deadline
            for consumer in consumers:
                if (record := consumer.poll(0.05)) is not None:  # only a deleted topic may cause an error
                    assert record.topic() == "pair-2" and not record.error().fatal(), record.error()

    def owned(consumer):
        return sorted((partition.topic, partition.partition) for partition in consumer.assignment())

    def static_member(instance):
        consumer = new_consumer(servers, "static",
                                more={"group.instance.id": instance, "group.remote.assignor": "range"})
        consumer.subscribe(["^pair-.*"])
        return consumer

    def first_error(consumer):
        consumer.subscribe(["pair-1"])
        return str(consumer.poll(PATIENCE_SECONDS).error())

    def create(topic):
        admin.create_topics([NewTopic(topic, 2)])[topic].result()

    admin = AdminClient(settings(servers))
    create("pair-1")
    a, b = static_member("a"), static_member("b")
    poll_until(lambda: owned(a) and owned(b), a, b)
    create("pair-2")
    poll_until(lambda: [owned(a), owned(b)] == [[("pair-1", n), ("pair-2", n)] for n in (0, 1)], a, b)
    a.close()
    a = static_member("a")
    poll_until(lambda: owned(a), a, b)
    assert owned(a) == [("pair-1", 0), ("pair-2", 0)]

    group = admin.describe_consumer_groups(["static"])["static"].result()
    assert (group.type, group.state.name, group.partition_assignor) == (ConsumerGroupType.CONSUMER, "STABLE", "range")
    assert {member.group_instance_id: len(member.target_assignment.topic_partitions)
            for member in group.members} == {"a": 2, "b": 2}
    for kind, names in (ConsumerGroupType.CONSUMER, ["static"]), (ConsumerGroupType.CLASSIC, []):
        assert [listed.group_id for listed in admin.list_consumer_groups(types={kind}).result().valid] == names
    assert "still used" in first_error(new_consumer(servers, "static", more={"group.instance.id": "b"}))

    producer = Producer(settings(servers) | {"transactional.id": "copier"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.send_offsets_to_transaction([TopicPartition("pair-1", 0, 7)], a.consumer_group_metadata())
    producer.commit_transaction()
    assert a.committed([TopicPartition("pair-1", 0)])[0].offset == 7
    admin.delete_topics(["pair-2"])["pair-2"].result()
    create("pair-3")
    poll_until(lambda: [owned(a), owned(b)] == [[("pair-1", n), ("pair-3", n)] for n in (0, 1)], a, b)
    a.close()
    b.close()


# ---- the test ----

class Client:
    """A process, and the numbers that it has printed."""

    def __init__(self, command, numbers):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.count = 0
        self.follower = threading.Thread(target=self.follow, args=[numbers], daemon=True)
        self.follower.start()

    def follow(self, numbers):
        for line in self.process.stdout:
            numbers.add(int(line))
            self.count += 1

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(PATIENCE_SECONDS) == 0
        self.follower.join()


def run_under_kills(cluster, command):
    from cluster import wait_until
    from consumer_protocol import describe
    from kafka.protocol.commit import OffsetFetchRequest
    from kafka_client import Connection

    def start(role, numbers, *arguments):
        started.append(Client(command(role, *arguments), numbers))
        return started[-1]

    def wait_caught_up():
        def is_caught_up():
            assert all(client.process.poll() is None for client in counts)
            return all(client.count > count for client, count in counts.items()) and all(
                wanted <= numbers for numbers in read.values())

        counts = {client: client.count + 20 for client in [producer, *sum(members.values(), [])]}
        wanted = set(sent)
        wait_until(is_caught_up, "all clients go on, and both groups have read all that was sent before")

    def committed(group):
        answer = Connection(cluster.port).call(OffsetFetchRequest[3](group, None))
        return sum(offset for _, partitions in answer.topics for _, offset, *_ in partitions)

    started, sent, read = [], set(), {"one": set(), "two": set()}
    protocols = {"one": "consumer", "two": "classic"}
    Connection(cluster.port).create("numbers", PARTITIONS)
    try:
        producer = start("produce", sent)
        members = {group: [start("consume", read[group], group, protocols[group]) for _ in range(2)] for group in read}
        wait_caught_up()
        for node in cluster.nodes:  # one of them is a group's coordinator, and one leads its row
            killed = time.monotonic()
            node.kill()
            for group in read:
                members[group].pop(0).process.kill()
                members[group].append(start("consume", read[group], group, protocols[group]))
            wait_caught_up()
            print(f"all went on {time.monotonic() - killed:.1f} s after the kill of {node.address}", flush=True)
            node.start()
            cluster.wait_healthy()
        for _ in range(2):
            for group, protocol in ("one", "classic"), ("two", "consumer"):
                members[group].pop(0).stop()
                members[group].append(start("consume", read[group], group, protocol))
            wait_caught_up()
        assert len(describe(Connection(cluster.port), "two")["members"]) == 2
        producer.stop()
        wait_until(lambda: all(read[group] == sent and committed(group) == len(sent) for group in read),
                   "both groups have read and committed everything")
        print(f"{len(sent)} records, {sum(client.count for client in started) - 3 * len(sent)} read again")
    finally:
        for client in started:
            client.process.kill()


def main():
    from pathlib import Path

    from cluster import Cluster
    from conda import conda_environment

    def command(role, *arguments):
        return [python, "-I", __file__, "--role", role, ",".join(node.address for node in cluster.nodes), *arguments]

    sys.path.insert(0, str(Path(__file__).parent.parent))
    python = conda_environment("confluent-kafka", "python-confluent-kafka=2.14") / "bin" / "python"
    with Cluster(sys.argv[1], 3, ["--kafka-session-timeout", "6s"]) as cluster:
        subprocess.run(command("features"), check=True, timeout=3 * PATIENCE_SECONDS)
        run_under_kills(cluster, command)


if sys.argv[1] == "--role":
    {"produce": produce, "consume": consume, "features": try_features}[sys.argv[2]](*sys.argv[3:])
else:
    main()
