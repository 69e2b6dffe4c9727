#!/usr/bin/python3
"""Files and a topic move to a cold store, which is another cluster's S3, and back. A backup has them."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys

import botocore.exceptions
import kafka
from cluster import WITHOUT_UNDO, Cluster, by_tier, wait_until
from cold_clients import (alter_topic, cold, consume, create_topic, figures, object_names, set_store, set_transition,
                          wait_for_figures)
from file_clients import MIB, cairn, content, hdfs, request, s3_client

BIG, SMALL = content(9 * MIB + 17), content(1000)
LINES = b"".join(b"a line that the store must not see: %d\n" % number for number in range(5000))
FILES = {"old/big": BIG, "old/lines": LINES, "old/small": SMALL, "new/lines": LINES}
COLD_BYTES = len(BIG) + len(LINES)
RECORDS = [content(300_000 if number % 100 == 50 else 2000, number) for number in range(1500)]
FIRST_MS = 1_700_000_000_000
TIERED = {"remote.storage.enable": "true", "local.retention.ms": "0", "segment.ms": "1", "retention.ms": "-1"}


def refused(text, call, *arguments):
    try:
        call(*arguments)
    except botocore.exceptions.ClientError as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"nothing said {text}")


def check_files(s3):
    for key, wanted in FILES.items():
        assert s3.get_object(Bucket="files", Key=key)["Body"].read() == wanted, key
    for first, last in ((0, 0), (65535, 65536), (4 * MIB - 5, 8 * MIB + 5), (len(BIG) - 3, len(BIG) - 1)):
        got = s3.get_object(Bucket="files", Key="old/big", Range=f"bytes={first}-{last}")["Body"].read()
        assert got == BIG[first:last + 1], (first, last)


def check_topic(node):
    assert [each.value for each in consume(node, "events", len(RECORDS))] == RECORDS
    found, = consume(node, "events", 1, time_ms=FIRST_MS + 777)
    assert found.offset == 777, found


def classes(s3):
    return {each["Key"]: each["StorageClass"] for each in s3.list_objects_v2(Bucket="files")["Contents"]}


def cold_bytes(node):
    return {each["name"]: each.get("cold_bytes", 0) for each in json.loads(cairn(node, "sizes", "--json"))["objects"]}


def alerts(node):
    return cairn(node, "alerts", "history").decode()


def fill(node, s3):
    s3.create_bucket(Bucket="files")
    for key, data in FILES.items():
        s3.put_object(Bucket="files", Key=key, Body=data)
    create_topic(node, "events", TIERED)
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, acks="all")
    sent = [producer.send("events", value, timestamp_ms=FIRST_MS + number) for number, value in enumerate(RECORDS)]
    assert [each.get().offset for each in sent] == list(range(len(RECORDS)))
    producer.close()


def only_a_good_store_is_set(node, s3):
    assert cold(node)["place"] is None
    refused("cairn cold set", set_transition, s3, "files", "GLACIER")
    assert "NoSuchBucket" in set_store(node, "s3://absent/a", endpoint, code=1)
    assert "--backup-places" in set_store(node, "s3://vault/a", "http://127.0.0.1:1", code=1)
    assert "region 'moon'" in set_store(node, "s3://vault/a", endpoint, "--region", "moon", code=1)
    assert "lifecycle rule" in set_store(node, "s3://expiring/a", endpoint, code=1)
    assert cold(node)["place"] is None and not any(cold_bytes(node).values())
    for _ in range(2):
        assert "3 of 3 nodes" in set_store(node, "s3://vault/a", endpoint)
    assert "already has the cold store" in set_store(node, "s3://vault/b", endpoint, code=1)
    refused("StorageClass of a transition", set_transition, s3, "files", "TAPE")


def data_moves_there(node, s3):
    rule = set_transition(s3, "files", "GLACIER", Filter={"Prefix": "old/"})
    assert s3.get_bucket_lifecycle_configuration(Bucket="files")["Rules"] == [rule]
    wait_until(lambda: cold_bytes(node)["events"] > sum(map(len, RECORDS)) - 65536, "the topic is packed")
    wait_until(lambda: figures(node)["cold_bytes"] > COLD_BYTES + cold_bytes(node)["events"], "all is cold")
    assert classes(s3) == dict.fromkeys(FILES, "STANDARD") | {"old/big": "GLACIER_IR", "old/lines": "GLACIER_IR"}
    assert cold_bytes(node)["files"] == COLD_BYTES and b" cold)" in cairn(node, "sizes")
    for name in object_names(vault, "vault", "a"):
        assert b"must not see" not in vault.get_object(Bucket="vault", Key=name)["Body"].read()
    check_files(s3)
    check_topic(node)
    assert hdfs(node, "GET", "/files/old/big", "OPEN", offset=5 * MIB, length=99, data="true")[1] == BIG[5 * MIB:][:99]
    assert b"5000" in cairn(node, "sql", "SELECT count(*) FROM read_text('/files/old/lines')")
    assert "can't be compacted" in alter_topic(node, "events", TIERED | {"cleanup.policy": "compact"})
    assert b"still holds data" in cairn(node, "cold", "remove", code=1)


def a_restore_waits_for_its_own_store(node):
    cairn(node, "backup", "create", "--to", store.directory / "backups")
    with Cluster(sys.argv[1], options=options) as restored:
        other = restored.nodes[0]
        cairn(other, "backup", "restore", "--from", store.directory / "backups")
        check_files(s3_client(other))
        assert "another cluster" in set_store(other, "s3://vault/a", endpoint, code=1)
        set_store(other, "s3://vault/b", endpoint)
        wait_for_figures(other, "the restored data is cold", cold_bytes=figures(node)["cold_bytes"])
        check_files(s3_client(other))
        check_topic(other)


def an_outage_loses_nothing(node, s3):
    store.nodes[0].kill()
    assert request(node, "GET", "/files/old/lines")[0] == 503
    assert s3.get_object(Bucket="files", Key="new/lines")["Body"].read() == LINES
    wait_until(lambda: "ColdStoreFailing" in alerts(node), "the alert fires")
    store.nodes[0].start()
    store.nodes[0].wait_ready()
    wait_until(lambda: request(node, "GET", "/files/old/lines")[2] == LINES, "the store is used again")


def data_comes_back(node, s3):
    set_transition(s3, "files", "STANDARD")
    assert alter_topic(node, "events", {"retention.ms": "-1"}) is None
    wait_until(lambda: not object_names(vault, "vault", "a"), "the store is empty")
    assert set(classes(s3).values()) == {"STANDARD"} and not any(cold_bytes(node).values())
    cairn(node, "cold", "remove")
    assert "Contents" not in vault.list_objects_v2(Bucket="vault", Prefix="a/")
    check_files(s3)
    check_topic(node)


with Cluster(sys.argv[1]) as store:
    endpoint = f"http://{store.nodes[0].address}"
    vault = s3_client(store.nodes[0])
    vault.create_bucket(Bucket="vault")
    vault.create_bucket(Bucket="expiring")
    set_transition(vault, "expiring", "STANDARD", Expiration={"Days": 30})
    options = ["--backup-places", endpoint, *WITHOUT_UNDO]
    with Cluster(sys.argv[1], nodes=3, options=options) as cluster:
        node = cluster.nodes[2]
        s3 = s3_client(node)
        fill(node, s3)
        only_a_good_store_is_set(node, s3)
        data_moves_there(node, s3)
        if by_tier(False, True):
            a_restore_waits_for_its_own_store(node)
            an_outage_loses_nothing(node, s3)
        data_comes_back(node, s3)
