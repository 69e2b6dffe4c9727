"""Kafka's consumer protocol, by single requests. full/new_consumers_test.py has a real client."""
# SPDX-License-Identifier: Apache-2.0
import struct
import subprocess
import sys

from cluster import Cluster, wait_until
from consumer_protocol import LEAVES, NO_TAGS, PAUSES, Member, array, ask, describe, int32, list_groups, settle, text
from kafka.coordinator.protocol import ConsumerProtocolMemberAssignment, ConsumerProtocolMemberMetadata
from kafka.protocol.admin import (CreatePartitionsRequest, DeleteGroupsRequest, DeleteTopicsRequest,
                                  DescribeGroupsRequest)
from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.group import HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest
from kafka_client import Connection
from transactional import SEND_AGAIN, Writer, pack

ILLEGAL_GENERATION, INCONSISTENT_PROTOCOL, UNKNOWN_MEMBER, INVALID_REQUEST = 22, 23, 25, 42
FENCED_INSTANCE, SUBSCRIBED, FENCED_EPOCH, UNRELEASED, NO_ASSIGNOR, STALE = 82, 86, 110, 111, 112, 113
REBALANCING, NON_EMPTY, NOT_FOUND, BAD_PATTERN = 27, 68, 69, 128


def joined(group, name, topics=("four",), instance=None, **fields):
    member = Member(client, group, name, instance)
    assert member.heartbeat(topics, **fields) == 0, member.why
    return member


def assignments(group):
    return {name: member["assigned"] for name, member in describe(client, group)["members"].items()}


def committed(group, partition):
    return client.call(OffsetFetchRequest[1](group, [("four", [partition])])).topics[0][1][0][1]


def commit_in_transaction(member, partition, epoch):
    writer = Writer(client, "writer")
    assert writer.send_offset(member.group, "four", 0) == 0  # it adds the group to the transaction
    offset = int32(partition) + struct.pack(">qi", 9, -1) + text("") + NO_TAGS
    fields = (text("writer"), text(member.group), writer.producer, int32(epoch), text(member.name), text(None),
              array([text("four") + array([offset]) + NO_TAGS]))
    error = int.from_bytes(ask(client, 28, 3, *fields).read()[-5:-3], "big")
    assert error != SEND_AGAIN and writer.end(False) == 0
    return error


def handover():
    first = joined("g", "first")
    everything, first_epoch = first.assigned, first.epoch
    second = joined("g", "second")
    assert (len(everything), first.interval_ms, second.assigned, second.interval_ms) == (4, 5000, set(), 1000)
    assert first.heartbeat() == 0 and {number for _, number in first.assigned} == {0, 1} and first.epoch > first_epoch
    kept = first.assigned
    # None of these confirms the revocation. The last one is a heartbeat that was held up.
    for fields in {}, {"owned": everything}, {"owned": set(), "epoch": first_epoch}:
        assert first.heartbeat(**fields) == second.heartbeat() == 0
        assert (first.assigned, second.assigned) == (kept, set())
    for version in 0, 1:
        group = describe(client, "g", version)
        assert (group["state"], group["assignor"]) == ("Reconciling", "uniform")
        assert group["members"]["second"] == {
            "instance": None, "rack": None, "epoch": second.epoch, "client": "test", "host": "/127.0.0.1",
            "topics": ["four"], "pattern": None, "assigned": [], "target": [("four", 2), ("four", 3)]}
    assert first.commit("four", 3, 5) == first.commit("four", 3, 6, first_epoch) == 0
    settle(first, second)
    assert second.assigned == everything - kept and describe(client, "g")["state"] == "Stable"

    assert first.commit("four", 3, 7, first_epoch) == first.commit("four", 0, 7, first.epoch + 99) == STALE
    assert first.commit("four", 0, 8, first_epoch) == 0 and (committed("g", 0), committed("g", 3)) == (8, 6)
    assert [commit_in_transaction(first, partition, first_epoch) for partition in (0, 3)] == [0, ILLEGAL_GENERATION]
    assert [first.fetch_offsets(first.epoch), first.fetch_offsets(first_epoch)] == [0, STALE]
    assert first.heartbeat(epoch=first_epoch) == first.heartbeat(epoch=first.epoch + 99) == FENCED_EPOCH
    assert client.partition_of(OffsetCommitRequest[2]("g", -1, "", -1, [("four", [(0, 1, "")])])) == (UNKNOWN_MEMBER,)
    client.send_body(47, 0, pack("g", 1, "four", 1, 0))
    assert client.receive_body()[-2:] == struct.pack(">h", SUBSCRIBED)

    epoch = first.epoch
    assert first.heartbeat(epoch=LEAVES) == second.heartbeat() == 0 and second.assigned == everything
    assert first.heartbeat(epoch=epoch) == first.commit("four", 0, 1, epoch) == UNKNOWN_MEMBER
    assert first.fetch_offsets(epoch) == UNKNOWN_MEMBER
    assert client.call(DeleteGroupsRequest[0](["g"])).results == [("g", NON_EMPTY)]
    assert second.heartbeat(epoch=LEAVES) == 0 and list_groups(client) == {"g": ("consumer", "Empty", "consumer")}
    assert client.call(DeleteGroupsRequest[0](["g"])).results == [("g", 0)]
    assert (committed("g", 0), describe(client, "g")["error"], list_groups(client)) == (-1, NOT_FOUND, {})


def both_protocols():
    """The classic member's subscription can't be read, so the cluster can't assign for it."""
    def join_classic():
        return client.call(JoinGroupRequest[1]("mixed", 60000, 100, "", "consumer", [("range", b"")]))

    old, new = join_classic(), Member(client, "mixed", "new")
    assert new.heartbeat(["four"]) == NOT_FOUND and "classic protocol" in new.why
    assert client.call(HeartbeatRequest[0]("mixed", old.generation_id, old.member_id)).error_code == 0
    assert describe(client, "mixed")["error"] == NOT_FOUND
    assert "mixed" in list_groups(client, "Classic") and "mixed" not in list_groups(client, "Consumer")
    assert client.call(LeaveGroupRequest[0]("mixed", old.member_id)).error_code == 0

    assert new.heartbeat(["four"]) == new.commit("four", 1, 42) == 0 and new.epoch > old.generation_id
    assert join_classic().error_code == INCONSISTENT_PROTOCOL and new.heartbeat() == 0
    assert list_groups(client, "Consumer")["mixed"] == ("consumer", "Stable", "consumer")
    (*group, (member,)), = client.call(DescribeGroupsRequest[0](["mixed"])).groups
    assert group == [0, "mixed", "Stable", "consumer", "uniform"]
    assert ConsumerProtocolMemberMetadata.decode(member[3]).subscription == ["four"]
    assert ConsumerProtocolMemberAssignment.decode(member[4]).assignment == [("four", [0, 1, 2, 3])]
    epoch = new.epoch
    assert new.heartbeat(epoch=LEAVES) == 0 and join_classic().generation_id > epoch and committed("mixed", 1) == 42
    assert new.heartbeat(epoch=epoch) == UNKNOWN_MEMBER


def a_group_is_converted_while_it_runs():
    subscription = b"\0\0" + int32(1) + b"\0\4four" + int32(0)

    def join(group="changed", member_id="", assignment=b""):
        """Returns the member's id, its generation and its partitions."""
        answer = client.call(JoinGroupRequest[1](group, 60000, 60000, member_id, "consumer", [("range", subscription)]))
        synced = client.call(SyncGroupRequest[1](group, answer.generation_id, answer.member_id,
                                                 [(answer.member_id, assignment)] * bool(answer.members)))
        assert (answer.error_code, synced.error_code, answer.group_protocol) == (0, 0, "range")
        given = ConsumerProtocolMemberAssignment.decode(synced.member_assignment).assignment
        return answer.member_id, answer.generation_id, [number for _, numbers in given for number in numbers]

    def heartbeat(member_id, generation):
        return client.call(HeartbeatRequest[0]("changed", generation, member_id)).error_code

    everything = b"\0\0" + int32(1) + b"\0\4four" + b"".join(map(int32, [4, 0, 1, 2, 3]))
    old, generation, _ = join(assignment=everything + int32(0))
    new = Member(client, "changed", "new")
    assert new.heartbeat(["four"]) == new.heartbeat() == 0 and not new.assigned
    assert heartbeat(old, generation) == REBALANCING
    commit = OffsetCommitRequest[2]("changed", generation, old, -1, [("four", [(0, 5, "")])])
    assert client.call(commit).topics == [("four", [(0, 0)])]
    _, next_generation, kept = join(member_id=old)
    assert new.heartbeat() == 0 and sorted(kept + [number for _, number in new.assigned]) == [0, 1, 2, 3]
    assert len(kept) == 2
    assert (heartbeat(old, generation), heartbeat(old, next_generation)) == (ILLEGAL_GENERATION, 0)
    assert heartbeat("new", new.epoch) == UNKNOWN_MEMBER
    assert Member(client, "changed", old).heartbeat(epoch=next_generation) == UNKNOWN_MEMBER
    assert client.call(LeaveGroupRequest[0]("changed", old)).error_code == new.heartbeat() == 0
    assert len(new.assigned) == 4
    assert new.heartbeat(epoch=LEAVES) == 0

    join("streams", assignment=everything + int32(5) + b"tasks")
    other = Member(client, "streams", "new")
    assert other.heartbeat(["four"]) == NOT_FOUND and "assignor" in other.why


def static_members_and_ranges():
    client.create("also-four", 4)
    both = ["four", "also-four"]
    b, a = (joined("static", name, both, instance, assignor="range") for name, instance in [("1", "b"), ("2", "a")])
    settle(a, b)
    assert assignments("static") == {"2": [("also-four", 0), ("also-four", 1), ("four", 0), ("four", 1)],
                                     "1": [("also-four", 2), ("also-four", 3), ("four", 2), ("four", 3)]}
    successor, assigned, epochs = Member(client, "static", "3", "a"), a.assigned, (a.epoch, b.epoch)
    assert successor.heartbeat(both) == UNRELEASED
    assert a.heartbeat(epoch=PAUSES) == b.heartbeat() == 0 and a.commit("four", 0, 1, epochs[0]) == STALE
    assert describe(client, "static")["members"]["2"]["epoch"] == PAUSES
    assert successor.heartbeat(both, assignor="range") == b.heartbeat() == 0
    assert successor.assigned == assigned and b.epoch == epochs[1]
    assert a.heartbeat(epoch=epochs[0]) == a.commit("four", 0, 1, epochs[0]) == FENCED_INSTANCE


def changing_topics():
    member = joined("changing", "m", ["later", "no such name"])
    assert member.assigned == set()
    client.create("later")
    assert member.heartbeat() == 0 and len(member.assigned) == 1
    client.call(CreatePartitionsRequest[0]([("later", (3, None))], 0, False))
    assert member.heartbeat() == 0 and len(before := member.assigned) == 3
    client.call(DeleteTopicsRequest[0](["later"], 0))
    client.create("later", 2)
    settle(member)
    assert len(member.assigned) == 2 and not member.assigned & before


def patterns():
    client.create("a" * 200)
    member = joined("patterns", "m", [])
    for pattern, names in [("four", {"four"}), ("our", set()), ("(^(?i)FO.*)|(^.*-four$)", {"four", "also-four"}),
                           ("(.*)*(a|aa)+[bc]", set()), ("(.*)*[bc]|a{200}", {"a" * 200}), ("", set())]:
        assert member.heartbeat(pattern=pattern) == 0, member.why
        settle(member)
        assert {name for name, _ in assignments("patterns")["m"]} == names, pattern
    for pattern, why in [("(", "at byte 1"), (r"(a)\1", "back references"), ("a" * 9000, "8192"),
                         ("(" * 60 + ")" * 60, "nested"), ("((.*){200})*[bc]", "too complex")]:
        assert member.heartbeat(pattern=pattern) == BAD_PATTERN and why in member.why, member.why


def bad_requests():
    for name, instance, fields in [("", None, {}), ("m" * 256, None, {}), ("m", "", {}), ("m", None, {"topics": None}),
                                   ("m", None, {"epoch": -3}), ("m", None, {"epoch": PAUSES}),
                                   ("m", None, {"timeout_ms": -1}), ("m", None, {"topics": ["four"] * 10001}),
                                   ("m", None, {"owned": {(bytes(16), 0)}})]:
        member = Member(client, "bad", name, instance)
        assert member.heartbeat(**{"topics": ["four"]} | fields) == INVALID_REQUEST and member.why, fields
    assert Member(client, "bad", "m").heartbeat(["four"], assignor="sticky") == NO_ASSIGNOR
    assert Member(client, "bad", "m").heartbeat(epoch=5) == UNKNOWN_MEMBER and "bad" not in list_groups(client)
    assert joined("bad", "", version=0).name.startswith("test-")


def timeouts():
    slow, waiting = joined("slow", "slow", timeout_ms=100), joined("slow", "waiting")
    wait_until(lambda: slow.heartbeat(timeout_ms=-1) == UNKNOWN_MEMBER, "a member that does not let go is removed")
    assert waiting.heartbeat() == 0 and len(waiting.assigned) == 4

    subprocess.run([sys.argv[1], "settings", "set", "kafka-session-timeout", "3s",
                    "--address", cluster.nodes[0].address], check=True, stdout=subprocess.DEVNULL)
    wait_until(lambda: waiting.heartbeat() == 0 and waiting.interval_ms == 1000, "the setting applies")
    heir, matcher = joined("slow", "heir"), joined("matcher", "m", None, pattern="new-.*")
    client.create("new-1")
    wait_until(lambda: [(member.heartbeat(), len(member.assigned)) for member in (heir, matcher)] == [(0, 4), (0, 1)],
               "a silent member is removed, and a pattern finds a new topic")


with Cluster(sys.argv[1]) as cluster:
    client = Connection(cluster.port)
    client.create("four", 4)
    for check in (handover, both_protocols, a_group_is_converted_while_it_runs,
                  static_members_and_ranges, changing_topics, patterns, bad_requests, timeouts):
        check()
