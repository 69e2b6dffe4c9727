#!/usr/bin/python3
"""A file and a topic that cluster version 7 has moved to a cold store are read there, and come back."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import os
import sys
from base64 import b64decode, b64encode
from pathlib import Path

import kafka

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("upgrade", "files")]
from cluster import Cluster, wait_until  # noqa: E402
from cold_clients import (alter_topic, consume, create_topic, figures, object_names, set_store,  # noqa: E402
                          set_transition)
from file_clients import content, s3_client  # noqa: E402
from old_directory import opened, record_if_asked  # noqa: E402

FILE = content(70_000)
RECORDS = [content(1000, number) for number in range(70)]


def fill(node):
    s3 = s3_client(node)
    s3.create_bucket(Bucket="files")
    s3.put_object(Bucket="files", Key="old", Body=FILE)
    create_topic(node, "events", {"retention.ms": "-1"})
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, acks="all")
    for value in RECORDS:
        producer.send("events", value)
    producer.close()
    set_store(node, "s3://vault/cold", endpoint)
    set_transition(s3, "files", "GLACIER_IR")
    assert alter_topic(node, "events", {"remote.storage.enable": "true", "local.retention.ms": "0", "segment.ms": "1",
                                        "retention.ms": "-1"}) is None
    wait_until(lambda: figures(node)["cold_bytes"] > len(FILE) + sum(map(len, RECORDS)), "both are cold")
    return {each["Key"]: b64encode(vault.get_object(Bucket="vault", Key=each["Key"])["Body"].read()).decode()
            for each in vault.list_objects_v2(Bucket="vault")["Contents"]}


def check(node):
    assert s3_client(node).get_object(Bucket="files", Key="old")["Body"].read() == FILE
    assert [each.value for each in consume(node, "events", len(RECORDS))] == RECORDS


with Cluster(sys.argv[-1]) as store:
    endpoint = os.environ["CAIRN_BACKUP_PLACES"] = f"http://{store.nodes[0].address}"
    vault = s3_client(store.nodes[0])
    vault.create_bucket(Bucket="vault")
    record_if_asked("cold", fill)
    with opened("cold") as (node, objects):
        for name, body in objects.items():
            vault.put_object(Bucket="vault", Key=name, Body=b64decode(body))
        node.wait_ready()
        set_store(node, "s3://vault/cold", endpoint)
        assert len(object_names(vault, "vault", "cold")) == 2
        wait_until(lambda: figures(node).get("cold_chunks") == 2, "the node counts its cold chunks")
        check(node)
        set_transition(s3_client(node), "files", "STANDARD")
        assert alter_topic(node, "events", {"retention.ms": "-1"}) is None
        wait_until(lambda: figures(node)["cold_chunks"] == 0, "both are back")
        check(node)
