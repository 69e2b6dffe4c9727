"""A recent librdkafka, from conda-forge, which knows the ids of topics and asks what it may do."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import subprocess
import sys


def use(address):
    from confluent_kafka import Consumer, Producer, TopicCollection
    from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

    def operations(description):
        return {operation.name for operation in description.authorized_operations}

    options, asking = {"bootstrap.servers": address}, {"include_authorized_operations": True}
    admin = AdminClient(options)
    admin.create_topics([NewTopic("first", 3)])["first"].result()
    resource = ConfigResource("topic", "first")
    settings = {name: entry.value for name, entry in admin.describe_configs([resource])[resource].result().items()}
    admin.create_topics([NewTopic("copy", 3, config=settings)])["copy"].result()
    first, copy = (one.result() for one in admin.describe_topics(TopicCollection(["first", "copy"]), **asking).values())
    assert str(first.topic_id) != str(copy.topic_id) and {"READ", "WRITE", "DELETE"} <= operations(first)
    assert "CREATE" in operations(admin.describe_cluster(**asking).result())

    producer = Producer(options | {"enable.idempotence": True})
    for number in range(30):
        producer.produce("copy", b"%d" % number, partition=number % 3)
    assert producer.flush(60) == 0
    consumer = Consumer(options | {"group.id": "g", "auto.offset.reset": "earliest"})
    consumer.subscribe(["copy"])
    assert sorted(int(record.value()) for record in consumer.consume(30, 60)) == list(range(30))
    assert operations(admin.describe_consumer_groups(["g"], **asking)["g"].result()) == {"READ", "DESCRIBE", "DELETE"}
    consumer.close()
    admin.delete_topics(["copy"])["copy"].result()


def main():
    from cluster import Cluster
    from conda import conda_environment
    python = conda_environment("confluent-kafka", "python-confluent-kafka=2.14") / "bin" / "python"
    with Cluster(sys.argv[1], 3) as cluster:
        subprocess.run([python, "-I", __file__, "--use", f"127.0.0.1:{cluster.port}"], check=True)


if sys.argv[1] == "--use":
    use(sys.argv[2])
else:
    main()
