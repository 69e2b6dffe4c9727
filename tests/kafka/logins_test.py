"""A cluster with TLS and users admits Kafka clients by SASL, and only as far as their grants go."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import tempfile
from pathlib import Path

import kafka
import psycopg2
from cluster import PATIENCE_SECONDS, Cluster
from consumer_protocol import Member, describe, settle
from kafka.protocol.admin import (AlterConfigsRequest, CreateTopicsRequest, DeleteGroupsRequest, DeleteTopicsRequest,
                                  DescribeGroupsRequest, ListGroupsRequest, SaslAuthenticateRequest,
                                  SaslHandShakeRequest)
from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.metadata import MetadataRequest
from kafka_client import Connection, batch, kcat
from transactional import Writer, describe_transaction, list_transactions

CAIRN = Path(sys.argv[1]).resolve()
PASSWORD = "a password"


def check(node, certificates):
    authority = str(certificates / "ca.crt")

    def cairn_user(*words):
        subprocess.run([CAIRN, "user", *words, "--address", node.address, "--tls", certificates / "node"],
                       input=PASSWORD, text=True, check=True, stdout=subprocess.DEVNULL)

    def log_in(name, password=PASSWORD):
        client = Connection(node.port, authority)
        client.call(SaslHandShakeRequest[1]("PLAIN"))
        return client, client.call(SaslAuthenticateRequest[0](f"\0{name}\0{password}".encode())).error_code

    def sql_reads():
        try:
            session = psycopg2.connect(host=node.host, port=node.port, user="clerk", password=PASSWORD, dbname="cairn")
            session.cursor().execute("SELECT * FROM read_topic('news') AS t (_value text)")
        except psycopg2.errors.InsufficientPrivilege as error:
            assert "news" in str(error), error
            return False
        return True

    cairn_user("create", "root", "--role", "admin", "--password-stdin")
    cairn_user("create", "clerk", "--password-stdin")
    cairn_user("grant", "clerk", "read", "--database", "cairn")
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        kcat(node.port, "-P", "-t", "news", "-Xsecurity.protocol=SASL_SSL", f"-Xssl.ca.location={authority}",
             f"-Xsasl.mechanism={mechanism}", "-Xsasl.username=root", f"-Xsasl.password={PASSWORD}", text="hello\n")
        producer = kafka.KafkaProducer(bootstrap_servers=node.address, security_protocol="SASL_SSL", api_version=(2, 4),
                                       ssl_cafile=authority, sasl_mechanism=mechanism, sasl_plain_username="root",
                                       sasl_plain_password=PASSWORD)
        producer.send("news", b"hello").get(PATIENCE_SECONDS)
        producer.close()
    for stranger in (Connection(node.port), Connection(node.port, authority)):
        stranger.send(MetadataRequest[1](None))
        assert stranger.receive_body() is None
    assert Connection(node.port, authority).call(SaslHandShakeRequest[1]("GSSAPI")).error_code == 33
    refused, error = log_in("root", "wrong")
    assert error == 58 and refused.receive_body() is None

    clerk, _ = log_in("clerk")

    def errors():
        """Of reading, writing and administering the topic."""
        return [clerk.partition_of(FetchRequest[0](-1, 0, 0, [("news", [(0, 0, 100)])]))[0],
                clerk.produce("news", batch([(None, b"v")]))[0],
                clerk.call(AlterConfigsRequest[0]([(2, "news", [])], False)).resources[0][0]]

    def commit():
        return clerk.partition_of(OffsetCommitRequest[2]("desk", -1, "", -1, [("news", [(0, 1, "")])]))[0]

    assert errors() == [29, 29, 29] and clerk.call(MetadataRequest[1](None)).topics == [] and not sql_reads()
    assert clerk.call(CreateTopicsRequest[0]([("mine", 1, 1, [], [])], 0)).topic_errors == [("mine", 29)]
    assert clerk.call(DeleteTopicsRequest[0](["news"], 0)).topic_error_codes == [("news", 29)]
    clerk.send_body(35, 1, b"\xff" * 4)  # the sizes of all topics
    assert b"news" not in clerk.receive_body() and clerk.operations("news") == set()
    for level, wanted, operations in [("read", [0, 29, 29], {3, 8, 10}), ("write", [0, 0, 29], {3, 4, 5, 8, 10}),
                                      ("admin", [0, 0, 0], {3, 4, 5, 6, 7, 8, 10, 11})]:
        cairn_user("grant", "clerk", level, "--topic", "news")
        assert errors() == wanted and sql_reads() and clerk.operations("news") == operations
    assert commit() == clerk.call(OffsetFetchRequest[3]("desk", None)).error_code == 30
    cairn_user("grant", "clerk", "read", "--group", "desk")
    assert commit() == 0 and clerk.call(DeleteGroupsRequest[0](["desk"])).results == [("desk", 30)]
    cairn_user("revoke", "clerk", "read", "--group", "desk")
    assert clerk.call(ListGroupsRequest[0]()).groups == []
    cairn_user("grant", "clerk", "admin", "--group", "desk")
    assert clerk.call(DeleteGroupsRequest[0](["desk"])).results == [("desk", 0)]
    assert clerk.call(OffsetFetchRequest[3]("desk", None)).topics == []

    foreign = Writer(log_in("root")[0], "of-root")
    assert foreign.write("news", "v") == 0 and b"of-root" not in list_transactions(clerk, "Ongoing")
    foreign.client.create("secret")
    foreign.client = clerk
    assert {Writer(clerk, "of-root").error, foreign.append("news", "v"), foreign.end(True),
            describe_transaction(clerk, "of-root")[0]} == {53}
    foreign.name = "desk"
    assert foreign.append("news", "v") == 48
    own = Writer(clerk, "desk")
    assert [own.add("secret"), own.send_offset("other", "news", 1)] == [29, 30]
    assert own.write("news", "v") == own.send_offset("desk", "news", 1) == own.end(True) == 0

    member, root = Member(clerk, "team", "of-clerk"), Member(log_in("root")[0], "team", "of-root")
    assert member.heartbeat(["news"]) == describe(clerk, "team")["error"] == 30
    cairn_user("grant", "clerk", "read", "--group", "team")
    assert member.heartbeat(["news", "secret"]) == 29 and "secret" in member.why
    assert member.heartbeat(pattern=".*") == root.heartbeat(pattern=".*") == 0
    settle(member, root)
    assert {name: listed["assigned"] for name, listed in describe(root.client, "team")["members"].items()} == {
        "of-clerk": [("news", 0)], "of-root": [("secret", 0)]}
    assert describe(clerk, "team")["error"] == clerk.call(DescribeGroupsRequest[0](["team"])).groups[0][0] == 29
    assert member.heartbeat(["news"], pattern="") == 0 and member.assigned
    cairn_user("revoke", "clerk", "admin", "--topic", "news")
    cairn_user("revoke", "clerk", "read", "--topic", "news")
    settle(member, root)
    assert (len(member.assigned), len(root.assigned)) == (0, 2)


with tempfile.TemporaryDirectory() as directory:
    subprocess.run([CAIRN, "cert", "node"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    with Cluster(CAIRN, options=["--tls", f"{directory}/certs/node"]) as cluster:
        check(cluster.nodes[0], Path(directory) / "certs")
