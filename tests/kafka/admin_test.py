"""What Kafka's admin tools ask for: the ids of topics, their sizes, and all of their settings."""
# SPDX-License-Identifier: Apache-2.0
import io
import struct
import sys
import tempfile
import time

from cluster import Cluster
from kafka.protocol.admin import AlterConfigsRequest, DescribeConfigsRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.types import Array, Boolean, Int8, Int16, Int32, Int64, Schema, String
from kafka_client import Connection, batch, kcat

NO_ID, NEVER = bytes(16), 2**63 - 1
ONE = batch([(b"k", b"v")])
DEFAULTS = dict(word.split("=") for word in f"""
    cleanup.policy=delete compression.gzip.level=-1 compression.lz4.level=9 compression.type=producer
    compression.zstd.level=3 delete.retention.ms=86400000 file.delete.delay.ms=60000 flush.messages={NEVER}
    flush.ms={NEVER} follower.replication.throttled.replicas= index.interval.bytes=4096
    leader.replication.throttled.replicas= local.retention.bytes=-2 local.retention.ms=-2 max.compaction.lag.ms={NEVER}
    max.message.bytes=1048588 message.downconversion.enable=true message.format.version=3.0-IV1
    message.timestamp.after.max.ms={NEVER} message.timestamp.before.max.ms={NEVER}
    message.timestamp.difference.max.ms={NEVER} message.timestamp.type=CreateTime min.cleanable.dirty.ratio=0.5
    min.compaction.lag.ms=0 min.insync.replicas=1 preallocate=false remote.log.copy.disable=false
    remote.log.delete.on.disable=false remote.storage.enable=false retention.bytes=-1 retention.ms=604800000
    segment.bytes=1073741824 segment.index.bytes=10485760 segment.jitter.ms=0 segment.ms=604800000
    unclean.leader.election.enable=false""".split())


def compact(text):
    return b"\0" if text is None else bytes([len(text) + 1]) + text.encode()


def ids(client):
    """In versions with compact arrays and tagged fields, which kafka-python lacks."""
    def on_one_topic(call, version, topic, rest):
        client.send_body(call, version, b"\0\2" + topic + b"\0" + rest + b"\0")
        return client.receive_body()

    def create():
        answer = on_one_topic(19, 7, compact("named") + struct.pack(">ihbb", 1, -1, 1, 1), bytes(5))
        topic_id, error = struct.unpack_from(">16sh", answer, 6 + len(compact("named")))
        assert error == 0 and topic_id != NO_ID
        return topic_id

    def describe(name, topic_id, version=12):
        return on_one_topic(3, version, topic_id + compact(name), bytes(3 if version == 10 else 2))

    def delete(name, topic_id):
        answer = on_one_topic(20, 6, compact(name) + topic_id, bytes(4))
        return struct.unpack_from(">h", answer, 6 + max(answer[6], 1) + 16)[0]

    first = create()
    for asked in ("named", NO_ID, 10), ("named", NO_ID, 11), ("named", NO_ID), (None, first), ("", first):
        assert b"\0\0" + compact("named") + first in describe(*asked), asked
    assert [delete("named", first), delete(None, first[:8] + bytes(8)), delete(None, NO_ID)] == [42, 100, 17]
    assert delete(None, first) == 0 and create() != first
    assert struct.pack(">h", 100) + compact(None) + first in describe(None, first)
    assert [delete(None, first), delete("named", NO_ID), delete("named", NO_ID)] == [100, 0, 3]


def sizes(client):
    def describe(topics):
        partitions = Array(("index", Int32), ("bytes", Int64), ("lag", Int64), ("future", Boolean))
        directories = Array(("error", Int16), ("path", String()), ("topics", Array(("name", String()),
                                                                                   ("partitions", partitions))))
        client.send_body(35, 1, Array(Schema(("name", String()), ("partitions", Array(Int32)))).encode(topics))
        (error, _, listed), = directories.decode(io.BytesIO(client.receive_body()[4:]))
        assert error == 0
        return listed

    client.create("sized", 2)
    client.produce("sized", ONE, 1)
    assert describe(None) == [("sized", [(0, 0, 0, False), (1, len(ONE), 0, False)])]
    assert describe([("absent", [0]), ("sized", [1, 1, 2, -1, 5000])]) == [("sized", [(1, len(ONE), 0, False)])]
    assert describe([]) == []


def settings(client):
    def alter(name, value):
        return client.call(AlterConfigsRequest[0]([(2, "set", [(name, value)])], False)).resources[0][:2]

    client.create("set", settings=DEFAULTS)
    for topic in "set", "sized":
        described = client.call(DescribeConfigsRequest[0]([(2, topic, None)])).resources[0][-1]
        assert {name: value for name, value, *_ in described} == DEFAULTS
    for name, value in [("remote.storage.enable", "maybe"), ("leader.replication.throttled.replicas", "*"),
                        ("message.format.version", "new"), ("flush.ms", "-1"), ("no.such", "1")]:
        error, text = alter(name, value)
        assert error == 40 and name in text
    now, day = int(1000 * time.time()), 86400000
    for limit, errors in ("before", [32, 0, 0, 0]), ("after", [0, 0, 0, 32]), ("difference", [32, 0, 0, 32]):
        assert alter(f"message.timestamp.{limit}.max.ms", "3600000")[0] == 0
        assert [client.produce("set", batch([(None, b"v")] * 2, times=[now, other]))[0]
                for other in (now - day, -1, now, now + day)] == errors


def mirrored_settings(client):
    given = {"max.message.bytes": str(20 << 20), "cleanup.policy": "compact", "message.format.version": "2.8-IV1",
             "remote.storage.enable": "true", "unclean.leader.election.enable": "true",
             "message.downconversion.enable": "false"}
    client.create("mirrored", 3, given)
    changes = Array(("name", String()), ("operation", Int8), ("value", String()))
    resources = Array(("type", Int8), ("name", String()), ("changes", changes))
    for operation, error in (0, 40), (1, 0):  # an unknown setting can't be set, but can be deleted
        client.send_body(44, 0, resources.encode([(2, "mirrored", [("a.vendors.own", operation, "1")])]) + bytes(1))
        assert client.receive_body()[8:10] == Int16.encode(error)
    for wants_synonyms in True, False:
        asked = DescribeConfigsRequest[2]([(2, "mirrored", ["cleanup.policy"])], wants_synonyms)
        (name, value, _, source, _, synonyms), = client.call(asked).resources[0][-1]
        assert synonyms == [(name, value, source)] * wants_synonyms, synonyms
    described = client.call(DescribeConfigsRequest[0]([(2, "mirrored", None)])).resources[0][-1]
    assert {name: value for name, value, *_ in described} == DEFAULTS | given
    assert client.partition_of(FetchRequest[2](-1, 0, 0, [("mirrored", [(0, 0, 1000)])]))[0] == 35
    with tempfile.NamedTemporaryFile() as file:
        file.write(b"v" * (19 << 20))
        file.flush()
        kcat(cluster.port, "-P", "-t", "mirrored", "-k", "key", "-Xmessage.max.bytes=30000000",
             "-Xenable.idempotence=true", file.name)
    assert kcat(cluster.port, "-C", "-t", "mirrored", "-e") == "v" * (19 << 20) + "\n"


with Cluster(sys.argv[1]) as cluster:
    for check in ids, sizes, settings, mirrored_settings:
        check(Connection(cluster.port))
