"""Compaction spares the newest records, and those that a continuous view has not read."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from kafka.protocol.admin import AlterConfigsRequest
from kafka_client import Connection, batch
from statements import connect, run

ONE = batch([(b"k", b'{"n": 1}')])
COMPACT = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}
EAGER = COMPACT | {"segment.ms": "1"}
HOUR = "3600000"
ALL = list(range(6))
HORIZONS = {  # the settings of a topic, and which of six records of one key stay
    "default": ({"cleanup.policy": "compact"}, ALL),
    "by-time": (EAGER, [5]),
    "by-size": (COMPACT | {"segment.bytes": str(2 * len(ONE))}, [3, 4, 5]),
    "tiny": (COMPACT | {"segment.bytes": "14"}, [4, 5]),
    "min-lag": (EAGER | {"min.compaction.lag.ms": HOUR}, ALL),
    "max-lag": (COMPACT | {"max.compaction.lag.ms": "10"}, [5]),
}


def append(topic, count, partition=0):
    for _ in range(count):
        assert client.produce(topic, ONE, partition)[0] == 0


def comes_to(topic, offsets, partition=0):
    wait_until(lambda: [one.offset for one in client.read(topic, partition)] == offsets, f"{topic} has {offsets}")


def await_a_whole_pass():
    """Topics are visited in turn, so all have had theirs between two compactions of one."""
    for _ in range(2):
        append("witness", 2)
        comes_to("witness", [client.offset("witness", -1) - 1])


def create_view(connection, topic, ending=""):
    run(connection, f"CREATE MATERIALIZED VIEW {topic} WITH (continuous, checkpoint_interval = '50 ms') "
                    f"AS SELECT count(n) FROM read_topic('{topic}') AS t (n int) {ending}")


# A dropped database could return during the undo retention, so its views would keep their holds for an hour.
with Cluster(sys.argv[1], options=["--undo-retention", "0s"]) as cluster:
    client, session = Connection(cluster.port), connect(cluster.port)
    client.create("witness", settings=EAGER)
    for name, (settings, _) in HORIZONS.items():
        client.create(name, settings=settings)
        append(name, 6)

    # Three views stop at a bad record in partition 0, and so never read partition 1. The fourth keeps up.
    run(session, "CREATE DATABASE other")
    other = connect(cluster.port, "other")
    stopped = ["altered", "elsewhere", "unfilled"]
    for name in [*stopped, "counted"]:
        client.create(name, 2, {} if name == "altered" else EAGER)
    create_view(session, "counted")
    create_view(session, "altered")
    create_view(other, "elsewhere")
    for name in stopped:
        client.produce(name, batch([(b"bad", b"no JSON")]))
    create_view(session, "unfilled", "WITH NO DATA")
    assert client.call(AlterConfigsRequest[0]([(2, "altered", list(EAGER.items()))], False)).resources[0][0] == 0
    for name in [*stopped, "counted"]:
        append(name, 6, 1)

    await_a_whole_pass()
    for name, (_, kept) in HORIZONS.items():
        comes_to(name, kept)
    for name in stopped:
        comes_to(name, ALL, 1)
    comes_to("counted", [5], 1)
    assert run(session, "TABLE counted") == [(6,)]

    append("by-size", 3)
    other.close()
    run(session, "DROP MATERIALIZED VIEW altered, unfilled")
    run(session, "DROP DATABASE other WITH (FORCE)")
    comes_to("by-size", [6, 7, 8])
    for name in stopped:
        comes_to(name, [5], 1)
