"""Every call of Kafka's stays within its project, whose login may create any topic and group."""
# SPDX-License-Identifier: Apache-2.0
import json
import struct
import subprocess
import sys
import time
from pathlib import Path

from cluster import PATIENT, Cluster, wait_until
from enumeration import OWN, Enumeration, drop_project, partition_count
from kafka.protocol import admin, commit, group
from kafka.protocol.metadata import MetadataRequest
from projects import Project

sys.path.append(str(Path(__file__).parents[1] / "kafka"))
from consumer_protocol import LEAVES, Member, describe  # noqa: E402
from kafka_client import Connection, batch, kcat  # noqa: E402
from transactional import Writer, describe_transaction, list_transactions, pack, stable_end, stable_offset  # noqa: E402

UNKNOWN_MEMBER, LOGIN_FAILED, TOPIC, BROKER, SESSION_MS = 25, 58, 2, 4, 600000
DELETE_RECORDS, INIT_PRODUCER_ID, DESCRIBE_LOG_DIRS, INCREMENTAL_ALTER, OFFSET_DELETE, CLUSTER = 21, 22, 35, 44, 47, 60


class Client(Connection):
    def __init__(self, project):
        super().__init__(cluster.port)
        self.answers = []
        assert project is None or self.log_in(project).error_code == 0

    def log_in(self, project):
        self.call(admin.SaslHandShakeRequest[1]("PLAIN"))
        return self.call(admin.SaslAuthenticateRequest[0](f"\0{project.user}\0{project.password}".encode()))

    def send_body(self, call, version, body):
        self.last_call = call
        super().send_body(call, version, body)

    def receive_body(self):
        self.answers.append((self.last_call, super().receive_body()))
        return self.answers[-1][1]

    def call_packed(self, call, *fields):
        self.send_body(call, 0, pack(*fields))
        return self.receive_body()

    def topics(self):
        return {topic[1]: len(topic[3]) for topic in self.call(MetadataRequest[1](None)).topics}

    def setting(self, name):
        return self.call(admin.DescribeConfigsRequest[0]([(TOPIC, "orders", [name])])).resources[0][4][0][1]

    def committed(self):
        return self.partition_of(commit.OffsetFetchRequest[1]("readers", [("orders", [0])]))[0]


def fill(client, marker):
    client.create("orders")
    client.create(marker)
    # With the same producer and sequence number, no batch may count as a duplicate of another project's.
    assert client.produce("orders", batch([(b"key", marker.encode())], producer=(7, 0, 0))) == (0, 0)
    for name in ("readers", marker):
        request = commit.OffsetCommitRequest[2](name, -1, "", -1, [("orders", [(0, 1, marker)])])
        assert client.partition_of(request) == (0,)
    joined = client.call(group.JoinGroupRequest[1]("readers", SESSION_MS, 100, "", "consumer", [("range", b"")]))
    assert (joined.error_code, joined.generation_id, len(joined.members)) == (0, 1, 1), joined
    client.member = joined.member_id
    synced = client.call(group.SyncGroupRequest[0]("readers", 1, client.member, [(client.member, marker.encode())]))
    assert synced.member_assignment == marker.encode()
    client.consumer = Member(client, "matchers", marker)
    assert client.consumer.heartbeat(pattern=".*") == 0 and len(client.consumer.assigned) == 2
    for name in (marker, "writer"):
        client.writer = Writer(client, name)
        assert client.writer.write(marker, marker) == client.writer.send_offset(name, "orders", 2) == 0


def look(client):
    return (client.topics(), [record.value for record in client.read("orders")], client.setting("retention.ms"),
            client.call(admin.ListGroupsRequest[0]()).groups,
            list_transactions(client, "Ongoing"), describe_transaction(client, "writer"),
            client.call(commit.OffsetFetchRequest[2]("readers", None)),
            client.call(admin.DescribeGroupsRequest[0](["readers"])).groups, describe(client, "matchers"))


def check_groups(own):
    assert own.call(commit.GroupCoordinatorRequest[0]("readers")).port == cluster.port
    for client, error in [(other, UNKNOWN_MEMBER) for other in test.others.values()] + [(own, 0)]:
        assert own.call(group.HeartbeatRequest[0]("readers", 1, client.member)).error_code == error
        assert own.call(group.LeaveGroupRequest[0]("readers", client.member)).error_code == error
        stranger = Member(own, "matchers", client.consumer.name)
        assert stranger.heartbeat(epoch=client.consumer.epoch) == stranger.heartbeat(epoch=LEAVES) == error
    assert own.committed() == 1
    own.call_packed(OFFSET_DELETE, "readers", 1, "orders", 1, 0)
    assert own.committed() == -1
    assert own.call(admin.DeleteGroupsRequest[0](["readers"])).results == [("readers", 0)]


def check_transactions(own):
    assert OWN.encode() in list_transactions(own, "Ongoing") and OWN.encode() in describe_transaction(own, "writer")[1]
    assert own.writer.end(True) == 0 and stable_offset(own, "writer", "orders") == (0, 2)


def check_branch_aborts(own):
    answer = subprocess.check_output([sys.argv[1], "branch", "create", "copy", "--project", "shop", "--json",
                                      "--address", node.address])
    copy = Client(Project.from_answer(json.loads(answer)))
    assert (stable_end(own, OWN), stable_end(copy, OWN)) == (0, 4) and stable_offset(copy, OWN, "orders") == (0, 1)
    assert b"CompleteAbort" in describe_transaction(copy, OWN)[1] and b"Ongoing" in describe_transaction(own, OWN)[1]


def check_readers_need_no_sweeper(own):
    own.create("left")
    timeout_ms = 100
    while Writer(own, "leaver", timeout_ms).write("left", "v") != 0:
        timeout_ms *= 2
    time.sleep(2 * timeout_ms / 1000)
    assert stable_end(own, "left") == own.offset("left", -1)


def check_topics(own):
    assert OWN.encode() in own.call_packed(DESCRIBE_LOG_DIRS, -1)
    assert b"127.0.0.1" in own.call_packed(CLUSTER, bytes(3))
    assert own.call_packed(INIT_PRODUCER_ID, b"\xff\xff", 0)[4:6] == bytes(2)
    assert own.call(admin.AlterConfigsRequest[0]([(BROKER, "1", [("num.partitions", "2")])], False)).resources[0][0]
    own.call_packed(DELETE_RECORDS, 1, "orders", 1, 0, struct.pack(">q", 1), 0)
    assert own.offset("orders", -2) == 1
    own.call(admin.CreatePartitionsRequest[0]([("orders", (2, None))], 0, False))
    assert own.topics()["orders"] == 2
    own.call(admin.AlterConfigsRequest[0]([(TOPIC, "orders", [("retention.ms", "99999")])], False))
    assert own.setting("retention.ms") == "99999"
    own.call_packed(INCREMENTAL_ALTER, 1, bytes([TOPIC]), "orders", 1, "retention.ms", b"\0", "1", b"\0")
    assert own.produce("orders", batch([(None, b"old")])) == (0, 1)
    # As Kafka Streams makes one for a store.
    own.create("app-store-changelog", settings={"cleanup.policy": "compact", "segment.ms": "1",
                                                "message.timestamp.type": "CreateTime"})
    for value in (b"1", b"2"):
        own.produce("app-store-changelog", batch([(b"key", value)]))
    wait_until(lambda: own.offset("orders", -2) == 2, "the record has expired")
    wait_until(lambda: len(own.read("app-store-changelog")) == 1, "the topic is compacted")
    test.check_others()
    assert own.call(admin.DeleteTopicsRequest[0](["orders"], 0)).topic_error_codes == [("orders", 0)]


def check_librdkafka(project):
    def login(mechanism):
        return ["-Xsecurity.protocol=SASL_PLAINTEXT", f"-Xsasl.mechanism={mechanism}",
                f"-Xsasl.username={project.user}", f"-Xsasl.password={project.password}"]
    kcat(cluster.port, *login("SCRAM-SHA-256"), "-P", "-t", "invented", text=OWN + "\n")
    assert kcat(cluster.port, *login("SCRAM-SHA-512"), "-Xauto.offset.reset=earliest", "-c1", "-G", "invented",
                "invented") == OWN + "\n"


def check_ends(shop, blog):
    moving = Client(shop)
    assert "stays in the project" in moving.log_in(blog).error_message and moving.receive_body() is None
    unfinished = Client(None)
    unfinished.call(admin.SaslHandShakeRequest[1]("PLAIN"))
    unfinished.send(MetadataRequest[1](None))
    assert unfinished.receive_body() is None
    drop_project(cluster, "shop")
    assert test.own.receive_body() is None
    late = Client(None)
    assert late.log_in(shop).error_code == LOGIN_FAILED and late.receive_body() is None
    test.check_others()


with Cluster(sys.argv[1], options=["--shards", "2", "--kafka-session-timeout", "30m", *PATIENT]) as cluster:
    node = cluster.nodes[0]
    partitions = partition_count(node)
    test = Enumeration(node, Client)
    assert test.own.topics() == {} and test.own.call(admin.ListGroupsRequest[0]()).groups == []
    assert partition_count(node) == partitions
    test.fill(fill, look)
    check_groups(test.own)
    check_transactions(test.own)
    check_branch_aborts(test.own)
    check_readers_need_no_sweeper(test.own)
    check_topics(test.own)
    check_librdkafka(test.projects[OWN])
    versions = test.own.call(admin.ApiVersionRequest[0]()).api_versions
    for call, answer in test.own.answers:
        test.note(call, answer)
    test.finish(call for call, _, _ in versions)
    check_ends(*test.projects.values())
