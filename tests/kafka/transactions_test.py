"""Kafka's transactions, as librdkafka, SQL, views, compaction and retention see them; and creating topics."""
# SPDX-License-Identifier: Apache-2.0
import socket
import subprocess
import sys
from pathlib import Path

import confluent_kafka
import psycopg2
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from kafka.protocol.admin import DeleteTopicsRequest, DescribeConfigsRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.metadata import MetadataRequest
from kafka_client import Connection, batch, kcat, records_in
from statements import run
from transactional import (FENCED, HOUR_MS, OLD_EPOCH, SEND_AGAIN, UNSTABLE, WRONG_STATE, Writer, ask, compact,
                           describe_transaction, list_transactions, pack, stable_end, stable_offset)

VALUES = "SELECT _value FROM read_topic('{}') AS t (_value text)"


def column(query):
    return sorted(value for value, in run(session, query))


def consumed(topic, level="read_committed"):
    return sorted(kcat(cluster.port, "-C", "-eq", "-t", topic, f"-Xisolation.level={level}",
                       "-Xfetch.wait.max.ms=10").split())


def shows(topic, *values):
    assert consumed(topic) == column(VALUES.format(topic)) == sorted(values)


def succeed(*errors):
    assert not any(errors), errors


def readers_see_only_commits():
    client.create("mixed")
    run(session, "CREATE MATERIALIZED VIEW mixed WITH (continuous) AS " + VALUES.format("mixed"))
    slow, quick = Writer(client, "slow"), Writer(client, "quick")
    succeed(quick.write("mixed", "a"), quick.end(True), slow.write("mixed", "no1"), quick.write("mixed", "no2"),
            quick.end(False), quick.write("mixed", "b"), quick.end(True))
    run(session, "SELECT cairn.produce('mixed', NULL, 'c')")
    assert (stable_end(client, "mixed"), client.offset("mixed", -1)) == (2, 8)
    shows("mixed", "a")
    assert column("TABLE mixed") in ([], ["a"])
    listed = b"".join(list_transactions(Connection(node.port), "Ongoing") for node in cluster.nodes)
    assert b"slow" in listed and b"quick" not in listed
    assert b"mixed" in describe_transaction(client, "slow")[1] and describe_transaction(client, "absent")[0] == 105
    succeed(slow.end(False), slow.end(False), slow.write("mixed", "d"), slow.end(True), slow.end(True))
    shows("mixed", "a", "b", "c", "d")
    wait_until(lambda: column("TABLE mixed") == list("abcd"), "the view has what is committed")
    old_format = client.partition_of(FetchRequest[2](-1, 0, 0, [("mixed", [(0, 0, 9999)])]))[-1]
    assert sorted(record.value.decode() for record in records_in(old_format)) == \
        consumed("mixed", "read_uncommitted") == [*"abcd", "no1", "no2"]


def stray_requests_are_refused():
    client.create("fenced")
    assert [Writer(client, *bad).error for bad in [("t", 0), ("t", HOUR_MS + 1), ("",), ("t" * 256,)]] == \
        [50, 50, 42, 42]
    old = Writer(client, "one")
    assert old.append("fenced", "no") == old.end(True) == WRONG_STATE and old.add("fenced", 1) == old.add("none") == 3
    succeed(old.write("fenced", "no"))
    new = Writer(Connection(cluster.nodes[0].port), "one")
    assert old.append("fenced", "no") == OLD_EPOCH and old.add("fenced") == old.end(True) == FENCED
    succeed(new.write("fenced", "no"))
    assert new.end(True, through=client) == SEND_AGAIN  # as a late one of an earlier transaction would come
    assert [new.end(False), new.end(False), new.end(True)] == [SEND_AGAIN, 0, WRONG_STATE]
    assert new.append("fenced", "no") == WRONG_STATE
    client.create("deleted")
    succeed(new.write("fenced", "yes"), new.write("deleted", "gone"))
    client.call(DeleteTopicsRequest[0](["deleted"], 0))
    succeed(new.end(True))
    shows("fenced", "yes")


def offsets_wait_for_the_end():
    writer = Writer(client, "offsets")
    for offset, commits in [(3, True), (5, False)]:
        succeed(writer.send_offset("readers", "mixed", offset))
        assert stable_offset(client, "readers", "mixed") == (UNSTABLE, -1)
        assert column("SELECT cairn.committed_offset('readers', 'mixed', 0)") != [offset]
        succeed(writer.end(commits))
        assert stable_offset(client, "readers", "mixed") == (0, 3)
    of_stranger = [b"\0", compact("offsets"), compact("readers"), writer.producer, 1, compact("stranger"), b"\0\2",
                   compact("mixed"), b"\2", 0, 0, 9, -1, b"\1\0\0\0"]
    assert ask(client, 28, 3, *of_stranger, error_at=-5)[0] == 25


def offsets_follow_an_abort():
    writer, other = Writer(client, "aborting"), Connection(cluster.nodes[0].port)
    succeed(writer.send_offset("after", "mixed", 1, other), writer.end(False), writer.send_offset("after", "mixed", 2))
    assert writer.send_offset("after", "mixed", 1, other) == 3  # as a late one of the aborted transaction would come
    succeed(writer.end(True))
    assert stable_offset(client, "after", "mixed") == (0, 2)


def a_late_end_of_the_first_versions_does_not_count():
    """The node repeats it only for a client that keeps the connection open."""
    writer, late = Writer(client, "closing"), Connection(cluster.nodes[0].port)
    succeed(writer.send_offset("closing", "mixed", 1))
    late.send_body(26, 1, pack(writer.name, writer.producer, b"\1"))
    late.socket.shutdown(socket.SHUT_WR)
    assert late.receive_body() is None
    wait_until(lambda: writer.end(False) == 0, "the transaction is still open, and can be aborted")


def kafkajs_commits_and_aborts():
    """With several groups, some have another coordinator than the producer."""
    client.create("js")
    groups = [f"js{number}" for number in range(4)]
    subprocess.run(["node", Path(__file__).with_name("kafkajs_transactions.mjs"), f"127.0.0.1:{cluster.port}", "js",
                    *groups], check=True)
    assert [stable_offset(client, group, "js") for group in groups] == [(0, 2)] * len(groups)
    shows("js", *"2" * len(groups))


def abandoned_ones_time_out():
    client.create("abandoned")
    timeout_ms = 300
    while (writer := Writer(client, "abandoned", timeout_ms)).write("abandoned", "no") != 0:
        timeout_ms *= 2
    client.produce("abandoned", batch([(None, b"yes")]))
    wait_until(lambda: b"CompleteAbort" in describe_transaction(client, "abandoned")[1], "the sweeper has aborted it")
    assert writer.end(True) == FENCED
    shows("abandoned", "yes")


def upkeep_spares_open_ones():
    client.create("compacted", settings={"cleanup.policy": "compact", "segment.ms": "1",
                                         "min.cleanable.dirty.ratio": "0"})
    client.create("brief", settings={"retention.ms": "1"})
    writer = Writer(client, "upkeep")
    for value, commits in [("old", True), ("kept", True), ("no", False), ("open", None)]:
        succeed(writer.write("compacted", value, b"key"), writer.write("brief", value))
        succeed(commits is not None and writer.end(commits))
    wait_until(lambda: [record.offset for record in client.read("compacted")] == [2, 5, 6], "it is compacted")
    wait_until(lambda: client.offset("brief", -2) == 6, "what is decided has expired")
    shows("compacted", "kept")
    succeed(writer.end(False))
    wait_until(lambda: [record.offset for record in client.read("compacted")] == [2, 7], "the aborted record is gone")
    wait_until(lambda: client.offset("brief", -2) == 8, "all has expired")
    shows("compacted", "kept")


def watermarks_wait_for_open_ones():
    client.create("timed", 2)
    writer = Writer(client, "timed")
    succeed(writer.write("timed", '{"at": "2020-01-01"}'))
    client.produce("timed", batch([(None, b'{"at": "2021-01-01"}')]), 1)
    run(session, "CREATE MATERIALIZED VIEW hours WITH (continuous, watermark = '1s') AS SELECT window_start, count(*) "
                 "FROM read_topic('timed') AS t (at timestamptz), tumble(at, '1h') GROUP BY 1")
    succeed(writer.end(True))
    wait_until(lambda: column("SELECT count FROM hours WHERE window_start < '2020-06-01'") == [1], "it is counted")


def librdkafka_commits_and_aborts():
    client.create("real", 2)
    settings = {"bootstrap.servers": f"127.0.0.1:{cluster.port}", "log_level": 0}
    producer = confluent_kafka.Producer(settings | {"transactional.id": "real", "transaction.timeout.ms": HOUR_MS})
    consumer = confluent_kafka.Consumer(settings | {"group.id": "real"})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.list_topics("real", PATIENCE_SECONDS)
    for number in range(4):
        producer.begin_transaction()
        for partition in range(2):
            producer.produce("real", str(number), partition=partition)
        position = [confluent_kafka.TopicPartition("mixed", 0, number)]
        producer.send_offsets_to_transaction(position, consumer.consumer_group_metadata(), PATIENCE_SECONDS)
        producer.flush(PATIENCE_SECONDS)
        (producer.abort_transaction if number % 2 else producer.commit_transaction)(PATIENCE_SECONDS)
    assert consumer.committed(position, PATIENCE_SECONDS)[0].offset == 2
    consumer.close()
    shows("real", *"0022")


def topics_are_created_on_request():
    def cairn(*words):
        return subprocess.run([sys.argv[1], *words, "--address", f"127.0.0.1:{cluster.port}"]).returncode

    def partitions(name):
        return len(client.call(MetadataRequest[1]([name])).topics[0][3])

    def setting(kind, resource, name):
        return client.call(DescribeConfigsRequest[0]([(kind, resource, [name])])).resources[0][4][0][1]

    assert cairn("settings", "set", "kafka-auto-create-topics", "no") == 0
    wait_until(lambda: setting(4, "1", "auto.create.topics.enable") == "false", "the setting has arrived")
    run(session, "BEGIN; SELECT cairn.create_topic('made'); ROLLBACK")
    assert partitions("made") == 0
    run(session, "BEGIN; SELECT cairn.create_topic('made', 3); SELECT cairn.produce('made', 'k', 'v'); COMMIT")
    run(session, "SELECT cairn.create_topic('made', if_not_exists => true)")
    assert partitions("made") == 3 and consumed("made") == ["v"]
    for arguments, code in [("'made'", "42710"), ("'a b'", "22023"), ("'t', 0", "22023"), ("'t', 1025", "22023"),
                            ("""'t', 1, '{"no": 1}'""", "22023"), ("""'t', 1, '{"retention.ms": "x"}'""", "22023")]:
        try:
            run(session, f"SELECT cairn.create_topic({arguments})")
            raise AssertionError(arguments)
        except psycopg2.Error as error:
            assert error.pgcode == code, error
    assert [cairn("topic", "create", "typed", *words) for words in
            (["--partitions", "2", "retention.ms=5"], [], ["--if-not-exists"], ["retention.ms"])] == [0, 1, 0, 2]
    assert partitions("typed") == 2 and setting(2, "typed", "retention.ms") == "5"


# It is not aged, as a query of a topic with transactions needs the history of its snapshot.
with Cluster(sys.argv[1], 3, PATIENT, aged=False) as cluster:
    client = Connection(cluster.port)
    session = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[2].port, user="cairn", dbname="cairn")
    session.autocommit = True
    run(session, "SELECT cairn.create_topic('first')")
    for check in (readers_see_only_commits, stray_requests_are_refused, offsets_wait_for_the_end,
                  abandoned_ones_time_out, upkeep_spares_open_ones, watermarks_wait_for_open_ones,
                  offsets_follow_an_abort, a_late_end_of_the_first_versions_does_not_count, kafkajs_commits_and_aborts,
                  librdkafka_commits_and_aborts, topics_are_created_on_request):
        print(check.__name__, flush=True)
        check()
    for node in cluster.nodes:
        node.stop()
