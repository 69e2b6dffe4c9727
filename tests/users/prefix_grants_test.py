#!/usr/bin/python3
"""A grant on a prefix covers the objects of its type whose names begin with it, and no others."""
# SPDX-License-Identifier: Apache-2.0
import kafka
from cluster import Cluster
from kafka.admin import NewTopic
from secure_cluster import CAIRN, Client, password_of


def kafka_allows(client, action):
    admin = kafka.KafkaAdminClient(bootstrap_servers=client.node.address, security_protocol="SASL_PLAINTEXT",
                                   sasl_mechanism="PLAIN", sasl_plain_username=client.user,
                                   sasl_plain_password=client.password, api_version=(2, 0))
    try:
        action(admin)
        return True
    except (kafka.errors.TopicAuthorizationFailedError, kafka.errors.GroupAuthorizationFailedError):
        return False
    finally:
        admin.close()


def each_type(root, ann):
    def creates(kind, name):
        output = ann.cairn(kind, "create", name)
        assert "lacks the grant" in output or "cairn:" not in output, output
        return "lacks the grant" not in output

    uses = {"topic": lambda name: kafka_allows(ann, lambda admin: admin.create_topics([NewTopic(name, 1, 1)])),
            "group": lambda name: kafka_allows(ann, lambda admin: admin.list_consumer_group_offsets(name)),
            "table": lambda name: creates("table", name),
            "bucket": lambda name: creates("bucket", name),
            "database": lambda name: "CREATE DATABASE" in ann.psql(f"CREATE DATABASE {name}")}
    for kind, use in uses.items():
        assert not use("shop1"), kind
        assert "granted" in root.cairn("user", "grant", "team", "admin", f"--{kind}", "shop*")
        assert [use(name) for name in ("shop1", "shop", "sho", "ashop")] == [True, True, False, False], kind
        assert f"admin on {kind} shop*\n" in root.cairn("user", "list")
    root.manage("revoke", name="team", level="admin", topic="shop2")
    assert uses["topic"]("shop2")
    root.manage("revoke", name="team", level="admin", topic="shop*")
    assert not uses["topic"]("shop3")
    for name in "*a", "a*b", "a**":
        assert "no wildcard" in root.cairn("user", "grant", "team", "read", "--topic", name)


def databases(root, ann):
    root.psql("CREATE DATABASE shop2")
    root.psql("CREATE TABLE t AS SELECT 7 n", "CREATE FUNCTION leak() RETURNS void SECURITY DEFINER LANGUAGE sql "
              "AS $$ SELECT cairn.set_key('default', 'k', 'v') $$", database="shop2")
    assert ann.psql("TABLE t", database="shop2") == "7\n"
    assert "lent only within" in ann.psql("SELECT leak()", database="shop2")
    assert ann.mongo().shop3.orders.insert_one({}).acknowledged
    root.psql("ALTER ROLE ann CREATEDB", "CREATE TABLE secret (n int)")
    ann.psql('CREATE DATABASE "c*"')
    assert "42501" in ann.psql("TABLE secret") and "c*" not in root.cairn("user", "list")
    ann.psql("CREATE DATABASE shop2_test TEMPLATE shop2")
    assert ann.psql("TABLE t", database="shop2_test") == "7\n"
    ann.psql("DROP DATABASE shop2_test")
    assert ann.psql("TABLE t", database="shop2") == "7\n"


def main():
    with Cluster(CAIRN, options=["--shards", "1"]) as cluster:
        node = cluster.nodes[0]
        Client(node, None).manage("create", name="root", password=password_of("root"), roles=["admin"])
        root = Client(node, "root").wait_known()
        root.manage("create", name="team", login=False)
        root.manage("create", name="ann", password=password_of("ann"), roles=["team"])
        root.psql("GRANT CONNECT ON DATABASE cairn TO ann")
        for part in each_type, databases:
            part(root, Client(node, "ann"))


if __name__ == "__main__":
    main()
