"""Single requests: old versions, idempotence, waiting, times, retention, compaction, bad input, SQL and backups."""
# SPDX-License-Identifier: Apache-2.0
import io
import json
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from time import sleep

import psycopg2
import redis
from cluster import Cluster, wait_until
from kafka.protocol.admin import (ApiVersionRequest, DeleteGroupsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
                                  DescribeGroupsRequest)
from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.group import HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.offset import OffsetRequest
from kafka.protocol.produce import ProduceRequest
from kafka.protocol.types import String
from kafka.record.legacy_records import LegacyRecordBatchBuilder
from kafka.record.util import calc_crc32c
from kafka_client import Connection, batch, kcat, records_in
from statements import connect, fails, run

ONE = batch([(b"k", b"v")])
FOREVER = 2**31 - 1


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def fetch(version, topic, offset, wait=0, size=1 << 20):
    partition = [0, *[-1] * (version >= 9), offset, *[0] * (version >= 5), size]
    head = [-1, wait, 1, *[size] * (version >= 3), *[0] * (version >= 4), *[0, -1] * (version >= 7)]
    return FetchRequest[version](*head, [(topic, [partition])], *[[]] * (version >= 7), *[""] * (version >= 11))


def old_versions(client, port):
    client.create("versions")
    for version in range(8):
        old = LegacyRecordBatchBuilder(version // 2 % 2, version % 2, 1000)
        old.append(0, 1000, b"k", b"v")
        records = bytes(old.build()) if version < 3 else ONE
        request = ProduceRequest[version](*[None] * (version >= 3), 1, 0, [("versions", [(0, records)])])
        assert Connection(port).partition_of(request)[:2] == (0, version)
    for version in range(12):
        records = records_in(Connection(port).partition_of(fetch(version, "versions", 2))[-1])
        assert [(one.offset, one.key, one.value) for one in records] == [(n, b"k", b"v") for n in range(2, 8)]
        assert len(records_in(client.partition_of(fetch(version, "versions", 0, size=1))[-1])) == 1
    for version in range(6):
        response = Connection(port).call(MetadataRequest[version](["versions"], *[False] * (version >= 4)))
        assert response.brokers[0][2] == port and response.topics[0][:2] == (0, "versions")
    assert client.call(MetadataRequest[4](["absent"], False)).topics[0][0] == 3
    assert client.partition_of(OffsetRequest[0](-1, [("versions", [(0, -1, 1)])])) == (0, [8])
    client.send_body(18, 31, b"from the future")
    assert client.receive(ApiVersionRequest[0]()).error_code == 35


def idempotence(client):
    client.create("once")
    client.send_body(22, 0, struct.pack(">hi", -1, 0))
    _, error, producer, epoch = struct.unpack(">ihqh", client.receive_body())
    assert (error, epoch) == (0, 0)

    def send(sequence, epoch=0):
        return client.produce("once", batch([(None, b"a"), (None, b"b")], producer=(producer, epoch, sequence)))

    assert send(2) == (45, -1)
    assert [send(sequence) for sequence in (0, 2, 0, 2, 6, 4)] == [(0, 0), (0, 2), (0, 0), (0, 2), (45, -1), (0, 4)]
    assert [send(6, 1), send(0, 1), send(6, 0)] == [(45, -1), (0, 6), (47, -1)]
    assert len(client.read("once")) == 8


def waiting_and_order(client, port):
    client.create("waits")
    waiter = Connection(port)
    waiter.send(fetch(4, "waits", 0, FOREVER))
    hasty = Connection(port)  # it wants no answers, and leaves at once
    for number in range(200):
        hasty.send(ProduceRequest[3](None, 0, 0, [("waits", [(0, batch([(None, b"%d" % number)]))])]))
    hasty.input.close()
    hasty.socket.close()
    assert records_in(waiter.receive(fetch(4, "waits", 0)).topics[0][1][0][-1])[0].value == b"0"
    wait_until(lambda: client.offset("waits", -1) == 200, "all records have arrived")
    assert [int(record.value) for record in client.read("waits")] == list(range(200))
    assert client.partition_of(fetch(4, "waits", 201, FOREVER))[0] == 1
    waiter.send(fetch(4, "waits", 200, FOREVER))  # it must not keep the node from stopping
    return waiter


def times(client):
    client.create("times")
    stamps = [10, 30, 20, 5, 6, 7, 50, 40, 60]
    for first in range(0, 9, 3):
        client.produce("times", batch([(None, b"x" * 99)] * 3, 1, times=stamps[first:first + 3]))
    for start in (0, 2):
        client.send_body(21, 0, struct.pack(">i", 1) + string("times") + struct.pack(">iiqi", 1, 0, start, 0))
        assert struct.unpack(">qh", client.receive_body()[-10:]) == (start, 0)
        for time in range(0, 65, 5):
            assert client.offset("times", time) == next((n for n in range(start, 9) if stamps[n] >= time), -1)
    assert client.partition_of(fetch(4, "times", 1))[0] == 1
    client.create("highest", settings={"compression.type": "lz4"})
    assert client.offset("highest", -3) == -1
    client.produce("highest", batch([(None, b"x")] * 5, times=[2**62, 4, 7, 7, 6]))
    assert client.offset("highest", -3) == 0
    client.send_body(21, 0, struct.pack(">i", 1) + string("highest") + struct.pack(">iiqi", 1, 0, 1, 0))
    assert client.receive_body() and client.offset("highest", -3) == 2
    client.create("stamped", settings={"message.timestamp.type": "LogAppendTime"})
    client.produce("stamped", ONE)
    assert client.read("stamped")[0].timestamp > 10**12


def retention_and_compaction(client):
    client.create("aged", settings={"retention.ms": "1"})
    client.create("sized", settings={"retention.bytes": str(3 * len(ONE))})
    client.create("compacted", settings={"cleanup.policy": "compact", "delete.retention.ms": "0",
                                         "min.cleanable.dirty.ratio": "0", "segment.ms": "1"})
    latest = {}
    for n in range(10):
        client.produce("aged", ONE)
        client.produce("sized", ONE)
        records = [(b"%d" % n, b"x" * 200), (b"all", b"y" * 200), (b"%d" % (n // 2), None if n == 9 else b"z")]
        client.produce("compacted", batch(records, n % 5))
        latest |= {key: (3 * n + i, key, value) for i, (key, value) in enumerate(records)}
    client.produce("compacted", ONE)
    assert client.produce("compacted", batch([(None, b"no key")]))[0] == 87
    wanted = sorted(record for record in latest.values() if record[2]) + [(30, b"k", b"v")]
    wait_until(lambda: [(r.offset, r.key, r.value) for r in client.read("compacted")] == wanted, "it is compacted")
    wait_until(lambda: (client.offset("aged", -2), client.offset("sized", -2)) == (10, 7), "old records have gone")
    assert client.produce("aged", ONE) == (0, 10)


def bad_input(client, port):
    def resealed(records):
        return records[:17] + struct.pack(">I", calc_crc32c(records[21:])) + records[21:]

    client.create("bad")
    for records, error in [(ONE[:-1] + b"!", 2), (ONE[:-1], 2), (b"", 2), (ONE + ONE, 2),
                           (resealed(ONE[:57] + struct.pack(">i", 2) + ONE[61:]), 2),
                           *[(resealed(ONE[:22] + bytes([codec]) + ONE[23:]), 2) for codec in range(1, 8)],
                           (batch([(None, bytes(2 << 20))]), 10),
                           *[(batch([(None, bytes(40 << 20))], codec), 10) for codec in (3, 4)],
                           (batch([(None, b"v")], producer=(1, 0, 0), transactional=True), 87)]:
        assert client.produce("bad", records)[0] == error, records[:80]
    assert client.produce("bad", ONE, partition=1)[0] == client.produce("absent", ONE)[0] == 3
    assert client.offset("bad", -1) == 0
    for call, version, body in [(3, 1, struct.pack(">i", FOREVER)), (3, 1, struct.pack(">i", 200000) + bytes(400000)),
                                (0, 3, b"\0"), (3, 30, b""), (26, 0, b"")]:
        other = Connection(port)
        other.send_body(call, version, body)
        assert other.receive_body() is None
    other = Connection(port)
    other.call(ApiVersionRequest[0]())
    other.socket.sendall(struct.pack(">i", FOREVER))
    assert other.receive_body() is None


def a_member_vanishes(client):
    def join(timeout):
        answer = client.call(JoinGroupRequest[2]("g", timeout, FOREVER, "", "consumer", [("range", b"m")]))
        assert answer.error_code == 0 and answer.members == [(answer.member_id, b"m")], answer
        return answer.generation_id, answer.member_id

    def commit(member, offset):
        return client.partition_of(OffsetCommitRequest[2]("g", *member, -1, [("offsets", [(0, offset, "note")])]))[0]

    def committed():
        return client.call(OffsetFetchRequest[3]("g", None)).topics

    client.create("offsets")
    silent = join(1000)
    second = join(600000)
    assert commit(second, 1) == 27
    assert client.call(SyncGroupRequest[1]("g", *second, [(second[1], b"all")])).member_assignment == b"all"
    assert client.call(HeartbeatRequest[1]("g", *silent)).error_code == 25
    senders = [second, silent, (silent[0], second[1]), (-1, "")]
    assert [commit(sender, offset) for offset, sender in enumerate(senders, 2)] == [0, 25, 22, 25]
    assert committed() == [("offsets", [(0, 2, "note", 0)])]
    assert client.call(DescribeGroupsRequest[1](["g"])).groups[0][2] == "Stable"
    assert client.call(DeleteGroupsRequest[1](["g", "absent"])).results == [("g", 68), ("absent", 69)]
    client.call(DeleteTopicsRequest[1](["offsets"], 0))
    client.create("offsets")
    assert committed() == []


def a_leader_rejoins_at_once(port):
    def join(member=""):
        return JoinGroupRequest[2]("hasty", 600000, 600000, member, "consumer", [("range", b"m")])

    def state():
        return Connection(port).call(DescribeGroupsRequest[1](["hasty"])).groups[0][2]

    leader, follower = Connection(port), Connection(port)
    leader_id, follower_id = leader.call(join()).member_id, ""
    follower.send(join())
    wait_until(lambda: state() == "PreparingRebalance", "the follower has come")
    leader.send(join(leader_id))
    for waits in True, False:
        generation, follower_id = leader.receive(join()).generation_id, follower.receive(join()).member_id
        sync = SyncGroupRequest[1]("hasty", generation, follower_id, [])
        if waits:
            follower.send(sync)
        leader.call(SyncGroupRequest[1]("hasty", generation, leader_id, [(follower_id, b"%d" % generation)]))
        leader.send(join(leader_id))
        wait_until(lambda: state() == "PreparingRebalance", "the leader has joined again")
        answer = follower.receive(sync) if waits else follower.call(sync)
        assert (answer.error_code, answer.member_assignment) == (0, b"%d" % generation), answer
        assert follower.call(HeartbeatRequest[1]("hasty", generation, follower_id)).error_code == 27
        follower.send(join(follower_id))
    generation = follower.receive(join()).generation_id
    Connection(port).call(LeaveGroupRequest[1]("hasty", leader_id))  # before it has assigned anything
    assert follower.call(SyncGroupRequest[1]("hasty", generation, follower_id, [])).error_code == 27


def a_static_member_restarts(client, port):
    """In version 5 of JoinGroup and 3 of Heartbeat, which kafka-python lacks."""
    def begin_join(connection, instance, member=""):
        metadata = struct.pack(">hi", 0, 1) + string("once")
        connection.send_body(11, 5, string("static") + struct.pack(">ii", 600000, 600000) + string(member)
                             + string(instance) + string("consumer") + struct.pack(">i", 1) + string("range")
                             + struct.pack(">i", len(metadata)) + metadata)

    def joined(connection):
        body = io.BytesIO(connection.receive_body())
        _, error, generation = struct.unpack(">ihi", body.read(10))
        assert error == 0
        return generation, [String().decode(body) for _ in range(3)][2]

    def heartbeat(member, instance):
        client.send_body(12, 3, string("static") + struct.pack(">i", member[0]) + string(member[1]) + string(instance))
        return client.receive_body()[-1]

    def delete_offset(topic):
        client.send_body(47, 0, string("static") + struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0))
        return client.receive_body()[-1]

    other = Connection(port)
    begin_join(client, "a")
    leader = joined(client)
    begin_join(other, "b")
    wait_until(lambda: heartbeat(leader, "a") == 27, "the group rebalances")
    begin_join(client, "a", leader[1])
    leader, former = joined(client), joined(other)
    client.call(SyncGroupRequest[1]("static", *leader, [(former[1], b"share")]))
    begin_join(other, "b")
    restarted = joined(other)
    assert client.call(SyncGroupRequest[1]("static", *restarted, [])).member_assignment == b"share"
    assert [heartbeat(leader, "a"), heartbeat(restarted, "b"), heartbeat(former, "b")] == [0, 0, 82]
    client.call(OffsetCommitRequest[2]("static", *leader, -1, [("once", [(0, 1, "")]), ("times", [(0, 1, "")])]))
    assert [delete_offset("once"), delete_offset("times")] == [86, 0]
    assert client.call(OffsetFetchRequest[3]("static", None)).topics == [("once", [(0, 1, "", 0)])]


def settings_change_one_by_one(client):
    def change(name, operation, value):
        client.send_body(44, 0, struct.pack(">ib", 1, 2) + string("stamped") + struct.pack(">i", 1) + string(name)
                         + bytes([operation]) + string(value) + b"\0")
        error = client.receive_body()[9]
        settings = client.call(DescribeConfigsRequest[0]([(2, "stamped", None)])).resources[0][-1]
        return error, [value for _, value, _, is_default, _ in settings if not is_default]

    assert change("cleanup.policy", 2, "compact") == (0, ["compact,delete", "LogAppendTime"])
    assert change("cleanup.policy", 3, "delete") == (0, ["compact", "LogAppendTime"])
    assert change("message.timestamp.type", 1, "") == (0, ["compact"])
    assert change("cleanup.policy", 3, "compact") == change("retention.ms", 0, "soon") == (40, ["compact"])


def sql_reads(client, port):
    session = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    session.autocommit = True
    cursor = session.cursor()

    def rows(text):
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else None

    def failure(text):
        try:
            return rows(text)
        except psycopg2.Error as error:
            return error.pgcode, error.diag.context

    def send(numbers):
        for partition in range(3):
            values = [json.dumps({"n": n, "kind": f"k{n % 2}"}).encode() for n in numbers if n % 3 == partition]
            client.produce("sales", batch([(None, value) for value in values], partition), partition)

    kcat(port, "-P", "-t", "parts", "-K|", "-H", "h=1", "-Z", text='7|{"a":[1],"b":"x","c":null}\n8|\n')
    assert rows("SELECT _partition, _offset, _key, _headers, length(_value), a, b, c, _time <= now() + '1 hour' FROM "
                "read_topic('parts') AS t (_partition int, _offset bigint, _key int, _headers jsonb, _value bytea, "
                "a jsonb, b text, c int, _time timestamptz)") == [(0, 0, 7, {"h": "1"}, 26, [1], "x", None, True),
                                                                  (0, 1, 8, {"h": "1"}, None, None, None, None, True)]
    assert rows("SELECT min(_offset) FROM read_topic('times') AS t (_offset bigint)") == [(2,)]
    assert rows("SELECT _key FROM read_topic('parts') AS t (_key int, b text) WHERE _key < 8 AND b = 'x'") == [(7,)]
    rows("CREATE TYPE place AS (x int, y text); CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
    kcat(port, "-P", "-t", "nested", text='{"a":[1,null],"p":{"y":"z"},"n":1}\n{"a":[1,[2]]}\n{"n":0}\n')
    assert rows("SELECT a, (p).y FROM read_topic('nested', on_error => 'skip') AS t (a int[], p place, n positive)"
                ) == [([1, None], "z")]
    assert failure("SELECT * FROM read_topic('absent') AS t (a int)")[0] == "42P01"
    assert failure("SELECT * FROM read_topic('parts') AS t (_offset text)")[0] == "42804"
    client.create("sales", 3)
    send(range(20000))
    query = "SELECT kind, sum(n) FROM read_topic('sales', on_error => 'skip') AS s (n int, kind text) GROUP BY kind"
    rows(f"CREATE MATERIALIZED VIEW totals WITH (continuous, checkpoint_interval = '10 ms') AS {query}")
    client.produce("sales", batch([(None, b'{"n":"many"}'), (None, b"[]"), (None, b"\xff")]), 1)
    assert failure("SELECT sum(n) FROM read_topic('sales') AS s (n int)") == (
        "22P02", 'topic "sales", partition 1, offset 6667, column "n"')
    for first in range(20000, 30000, 1000):
        send(range(first, first + 1000))
    totals = [("k0", sum(range(0, 30000, 2))), ("k1", sum(range(1, 30000, 2)))]
    assert sorted(rows(query)) == totals
    wait_until(lambda: sorted(rows("SELECT * FROM totals")) == totals, "the view has all records")
    wait_until(lambda: rows("SELECT skipped_rows FROM cairn.continuous_views") == [(3,)], "the bad ones are counted")
    client.call(DeleteTopicsRequest[1](["sales"], 0))
    client.create("sales", 3)
    send(range(3))
    rows("CALL cairn.refresh_view('totals', accept_loss => true)")
    send(range(3, 6))
    wait_until(lambda: sorted(rows("SELECT * FROM totals")) == [("k0", 6), ("k1", 9)], "the view has begun anew")


def members_by_name(client, port):
    session = connect(port)
    run(session, "CREATE TYPE item AS (itemId int)")
    cases = [(' {"userId": 7} ', "userId int", "(7)"),
             ('{"userid": 7}', '"userId" int', "(7)"),
             ('{"N": "x", "n": 1, "N": 2}', "n int", "(1)"),
             ('{"E": 1}', 'e int, "E" int', "(,1)"),
             (r'{"n": 1, "\u006e": 2e1}', "n int", "(20)"),
             (r'{"a": "\u0000", "\u0000": 1, "b": ["\ud800"], "c": 1e999999, "n": 1}', "n int", "(1)"),
             (r'{"L": {"itemId": 1, "a": "\u0000"}, "m": [{"ITEMID": 2}]}', "l item, m item[]", '("(1)","{(2)}")'),
             (r'{"a": "\u0000"}', "a text", "22P05"),
             ('{"n": 1, "a": tru}', "n int", "22P02"),
             ("", "n int", "22P02")]
    for number, (value, columns, wanted) in enumerate(cases):
        client.create(f"members-{number}")
        client.produce(f"members-{number}", batch([(None, value.encode())]))
        query = f"SELECT t::text FROM read_topic('members-{number}') AS t ({columns})"
        assert (fails(session, query) or run(session, query)[0][0]) == wanted, value
    redis.Redis("127.0.0.1", port).xadd("members", {"userId": 7, "n": 1, "N": "x"})
    assert run(session, "SELECT * FROM read_stream('members') AS s (userId int, n int)") == [(7, 1)]


def backups_hold_topics(cluster, client):
    def backup(node, *words):
        subprocess.run([cluster.binary, "backup", *words, cluster.directory / "backup", "--address", node.address],
                       check=True, stdout=subprocess.DEVNULL)

    client.partition_of(OffsetCommitRequest[2]("saved", -1, "", -1, [("once", [(0, 4, "")])]))
    backup(cluster.nodes[0], "create", "--to")
    with Cluster(cluster.binary) as restored:
        backup(restored.nodes[0], "restore", "--from")
        other = Connection(restored.port)
        assert [record.value for record in other.read("once")] == [b"a", b"b"] * 4
        assert other.produce("once", ONE) == (0, 8)
        assert other.partition_of(OffsetFetchRequest[1]("saved", [("once", [0])]))[0] == 4


def main():
    with Cluster(sys.argv[1]) as cluster:
        client = Connection(cluster.port)
        with ThreadPoolExecutor(20) as pool:  # the first topics, while their table is being made
            list(pool.map(lambda n: sleep(n / 300) or Connection(cluster.port).create(f"first-{n}"), range(20)))
        old_versions(client, cluster.port)
        idempotence(client)
        waiter = waiting_and_order(client, cluster.port)
        times(client)
        retention_and_compaction(client)
        bad_input(client, cluster.port)
        a_member_vanishes(client)
        a_leader_rejoins_at_once(cluster.port)
        a_static_member_restarts(client, cluster.port)
        settings_change_one_by_one(client)
        sql_reads(client, cluster.port)
        members_by_name(client, cluster.port)
        backups_hold_topics(cluster, client)
        cluster.nodes[0].stop()
        assert waiter.receive_body() is not None and waiter.receive_body() is None  # its fetch is answered first


main()
