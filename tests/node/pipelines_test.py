#!/usr/bin/python3
"""In every protocol, a client that sends a long pipeline before it reads gets all answers, or hears of the bound."""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct
import sys
from pathlib import Path
from typing import NamedTuple

import bson
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import PATIENCE_SECONDS, Cluster, wait_until  # noqa: E402

MIB = 1 << 20
TEXT = b"the-answer" + b"x" * 8000  # each answer repeats it once
COUNT = 6000  # far more than the sockets hold, in both directions


class Protocol(NamedTuple):
    greeting: bytes
    request: bytes
    last_words: bytes = b""


def sized(body, extra=0):
    return struct.pack(">i", len(body) + extra) + body


def mongo(command):
    body = bytes(5) + bson.BSON.encode(command | {"$db": "test"})
    return struct.pack("<4i", len(body) + 16, 1, 0, 2013) + body


def cql(opcode, body):
    return struct.pack(">BBhB", 4, 0, 1, opcode) + sized(body)


PROTOCOLS = {
    "Redis": Protocol(b"", b"ECHO %s\r\n" % TEXT, b"-OOM not executed"),
    "PostgreSQL": Protocol(sized(b"\0\3\0\0user\0cairn\0\0", 4), b"Q" + sized(b"SELECT '%s'\0" % TEXT, 4), b"C53200"),
    "MongoDB": Protocol(mongo({"hello": 1}) + mongo({"insert": "c", "documents": [{"text": TEXT}]}),
                        mongo({"find": "c", "limit": 1, "comment": TEXT.decode()})),
    "CQL": Protocol(cql(1, b"\0\1\0\x0bCQL_VERSION\0\0053.0.0"),
                    cql(7, sized(b"SELECT (text)'%s' AS t FROM system.local" % TEXT) + b"\0\1\0")),
    "Kafka": Protocol(sized(struct.pack(">hhih", 18, 0, 1, -1)),  # then the metadata of a topic with that name
                      sized(struct.pack(">hhihih", 3, 4, 1, -1, 1, len(TEXT)) + TEXT + b"\0")),
    "S3": Protocol(b"", b"GET /bucket/text HTTP/1.1\r\nHost: localhost\r\nPadding: %s\r\n\r\n" % TEXT, b"HTTP/1.1 503"),
}


def send_pipeline(node, protocol):
    client = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
    if protocol.greeting:
        client.sendall(protocol.greeting)
        client.recv(MIB)
    client.sendall(protocol.request * COUNT)
    return client


def read_answers(client):
    """Returns how many came, and the last bytes."""
    count, tail = 0, b""
    while count < COUNT and (data := client.recv(MIB)):
        count += (tail[-9:] + data).count(TEXT[:10])
        tail = (tail + data)[-1000:]
        assert count != 0 or len(tail) < 1000, tail
    return count, tail


def check_all_are_answered(node, protocol):
    with send_pipeline(node, protocol) as client:
        assert read_answers(client)[0] == COUNT


def check_bound(node, admin, protocol):
    """A lower limit ends the pipeline at once. One that is too long from the start would first be waited for."""
    overflows = node.log.read_text().count("client.pipeline_overflow")
    with send_pipeline(node, protocol) as client:
        wait_until(lambda: node.metric("cairn_client_memory_bytes") > 24 * MIB, "the pipeline is counted")
        admin.config_set("client-memory", "16MiB")
        wait_until(lambda: node.log.read_text().count("client.pipeline_overflow") > overflows, "it overflows")
        client.sendall(protocol.request * 1000)
        count, tail = read_answers(client)
        assert 0 < count < COUNT
        if protocol.last_words:
            assert protocol.last_words in tail and b"the pipeline does not fit in client-memory (16MiB)" in tail, tail
    admin.config_set("client-memory", "512MiB")


def check_redis_py(client):
    client.set("key", TEXT[:1000])
    pipeline = client.pipeline(transaction=False)
    for _ in range(100_000):
        pipeline.get("key")
    assert pipeline.execute() == [TEXT[:1000]] * 100_000
    for i in range(200):
        pipeline.getset("key", b"%100000d" % i)
    assert [int(value) for value in pipeline.execute()[1:]] == list(range(199))


with Cluster(sys.argv[1], 1, ["--value-max", "1MiB"]) as cluster:  # client-memory is at least four times that
    node = cluster.nodes[0]
    admin = redis.Redis(node.host, node.port, socket_timeout=PATIENCE_SECONDS)
    check_redis_py(admin)
    assert node.http("PUT", "/bucket")[0] == node.http("PUT", "/bucket/text", TEXT.decode())[0] == 200
    for name, protocol in PROTOCOLS.items():
        print(name, flush=True)
        check_all_are_answered(node, protocol)
        check_bound(node, admin, protocol)
        wait_until(lambda: node.metric("cairn_client_memory_bytes") == 0, "the memory is given back")
    with send_pipeline(node, PROTOCOLS["Redis"]) as half_closed:
        half_closed.shutdown(socket.SHUT_WR)
        assert read_answers(half_closed)[0] == COUNT
    with send_pipeline(node, PROTOCOLS["Redis"]):
        node.stop()
