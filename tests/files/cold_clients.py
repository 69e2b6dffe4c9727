"""What the tests of cold data share."""
# SPDX-License-Identifier: Apache-2.0
import json

import kafka
from cluster import PATIENCE_SECONDS, wait_until
from file_clients import cairn
from kafka.admin import ConfigResource, NewTopic


def set_store(node, place, endpoint, *more, code=0):
    return cairn(node, "cold", "set", "--to", place, "--s3-endpoint", endpoint, *more, code=code).decode()


def cold(node):
    return json.loads(cairn(node, "cold", "show", "--json"))


def figures(node):
    return node.status().get("files", {})


def wait_for_figures(node, what, **wanted):
    try:
        wait_until(lambda: wanted.items() <= figures(node).items(), what)
    except AssertionError as error:
        raise AssertionError(f"{error}: {figures(node)}") from None


def set_transition(s3, bucket, storage_class, days=0, **more):
    rule = {"ID": "age", "Status": "Enabled", "Filter": {"Prefix": ""},
            "Transitions": [{"Days": days, "StorageClass": storage_class}]} | more
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    return rule


def object_names(s3, bucket, prefix):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=f"{prefix}/chunks-")
    return [each["Key"] for page in pages for each in page.get("Contents", [])]


def create_topic(node, name, settings, partitions=1):
    admin = kafka.KafkaAdminClient(bootstrap_servers=node.address)
    admin.create_topics([NewTopic(name, partitions, 1, topic_configs=settings)])
    admin.close()


def alter_topic(node, name, settings):
    """Returns the text of the refusal, if there is one."""
    admin = kafka.KafkaAdminClient(bootstrap_servers=node.address)
    (code, text, *_), = admin.alter_configs([ConfigResource("TOPIC", name, settings)]).resources
    admin.close()
    return text if code else None


def consume(node, topic, count, partition=0, time_ms=None, **login):
    """Gives so many records, from the start or from a time."""
    consumer = kafka.KafkaConsumer(bootstrap_servers=node.address, consumer_timeout_ms=1000 * PATIENCE_SECONDS,
                                   check_crcs=False, auto_offset_reset="none", **login)
    source = kafka.TopicPartition(topic, partition)
    consumer.assign([source])
    consumer.seek(source, consumer.offsets_for_times({source: time_ms})[source].offset if time_ms else 0)
    for _ in range(count):
        yield next(consumer)
    consumer.close()
