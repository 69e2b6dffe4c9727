#!/usr/bin/python3
"""A bucket's notifications: each kind of event, one commit with the change, grants, projects and branches."""
# SPDX-License-Identifier: Apache-2.0
import csv
import json
import subprocess
import sys
import threading

from botocore.exceptions import ClientError
from cluster import Cluster, wait_until
from file_clients import create_user, hdfs, request, s3_client
from kafka import KafkaAdminClient
from projects import create_project

CREATED, REMOVED = "s3:ObjectCreated:*", "s3:ObjectRemoved:*"


def run(*arguments, login=None, code=0):
    user = {"CAIRN_USER": login[0], "CAIRN_PASSWORD": login[1]} if login else {}
    done = subprocess.run([node.binary, *arguments, "--address", node.address], capture_output=True, text=True,
                          env=user, timeout=60)
    assert done.returncode == code, done
    return done.stderr if code else done.stdout


def query(text, login=None):
    return list(csv.reader(run("sql", "--csv", text, login=login).splitlines()))[1:]


def records(topic, login=None):
    rows = query(f"SELECT _key, _value FROM read_topic('{topic}') AS t (_partition int, _offset bigint, _key text, "
                 "_value text) ORDER BY _partition, _offset", login)
    return [json.loads(value)["Records"][0] | {"key": key} for key, value in rows]


def events(topic, login=None):
    return [(record["eventName"], record["s3"]["object"]["key"]) for record in records(topic, login)]


def rule(topic, *names, **filters):
    rules = [{"Name": name, "Value": value} for name, value in filters.items()]
    return {"TopicArn": f"arn:aws:sns:::{topic}", "Events": list(names)} | (
        {"Filter": {"Key": {"FilterRules": rules}}} if rules else {})


def configure(client, bucket, *rules, **more):
    client.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"TopicConfigurations": list(rules)} | more)


def prepare(name, *names, client=None, login=None, partitions=1):
    """Makes a bucket and a topic of that name."""
    run("topic", "create", name, "--partitions", str(partitions), login=login)
    (client or s3).create_bucket(Bucket=name)
    configure(client or s3, name, rule(name, *names))
    return {"Bucket": name}


def refused(code, words, call, *arguments, **options):
    try:
        call(*arguments, **options)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code and words in str(error), error
    else:
        raise AssertionError(f"not refused: {arguments} {options}")


def check_configuration():
    bucket = prepare("rules", CREATED)
    run("topic", "create", "texts", "--partitions", "1")
    rules = [rule("rules", CREATED, Prefix="in/&\n", Suffix=".jpg") | {"Id": "a=b"},
             rule("rules", REMOVED) | {"Id": "gone"}]
    queue = {"Id": "q", "QueueArn": "arn:aws:sqs:eu-west-1:123456789012:texts", "Events": ["s3:ObjectCreated:Put"],
             "Filter": {"Key": {"FilterRules": [{"Name": "Suffix", "Value": ".txt"}]}}}
    configure(s3, "rules", *rules, QueueConfigurations=[queue])
    for code, words, wrong in (
            ("InvalidArgument", "does not exist", [rule("none", CREATED)]),
            ("InvalidArgument", "No topic can", [rule("a b", CREATED)]),
            ("InvalidArgument", "ARN", [rule("a:b", CREATED)]),
            ("InvalidArgument", "overlap", [rule("rules", CREATED, prefix="a"),
                                            rule("texts", "s3:ObjectCreated:Put", suffix="b")]),
            ("InvalidArgument", "one prefix", [rule("rules", CREATED, infix="a")]),
            ("InvalidArgument", "100", [rule("rules", CREATED, prefix=f"{i}/") for i in range(101)]),
            ("InvalidArgument", "32 KiB", [rule("rules", CREATED, prefix="x" * 40000)]),
            ("NotImplemented", "s3:Replication:*", [rule("rules", "s3:Replication:*")])):
        refused(code, words, configure, s3, "rules", *wrong)
    refused("NotImplemented", "Lambda", configure, s3, "rules",
            LambdaFunctionConfigurations=[{"LambdaFunctionArn": "arn:aws:lambda:::f", "Events": [CREATED]}])
    stored = other.get_bucket_notification_configuration(**bucket)
    assert (stored["TopicConfigurations"], stored["QueueConfigurations"]) == (rules, [queue]), stored
    for key in "in/&\na.jpg", "in/&\na.png", "a.jpg", "a.txt":
        other.put_object(**bucket, Key=key)
    configure(s3, "rules")
    other.put_object(**bucket, Key="b.txt")
    assert list(other.get_bucket_notification_configuration(**bucket)) == ["ResponseMetadata"]
    assert events("rules") == [("ObjectCreated:Put", "in/%26%0Aa.jpg")]
    assert events("texts") == [("ObjectCreated:Put", "a.txt")]


def check_each_event():
    bucket = prepare("each", CREATED, REMOVED, "s3:ObjectTagging:*", "s3:ObjectAcl:Put")
    file = bucket | {"Key": "a b+é"}
    put = s3.put_object(**file, Body=b"12345")
    refused("PreconditionFailed", "", s3.copy_object, **file, CopySource=file, CopySourceIfMatch="other")
    s3.copy_object(**bucket, Key="copy", CopySource=file)
    s3.copy_object(**file, CopySource=file, MetadataDirective="REPLACE")
    upload = bucket | {"Key": "parts", "UploadId": s3.create_multipart_upload(**bucket, Key="parts")["UploadId"]}
    parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]}
    for _ in range(2):
        s3.complete_multipart_upload(**upload, MultipartUpload=parts)
    form = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\nform\r\n' for name in ("key", "file"))
    assert request(node, "POST", "/each", form + "--b--\r\n",
                   {"Content-Type": "multipart/form-data; boundary=b"})[0] == 204
    s3.put_object_tagging(**bucket, Key="copy", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object_tagging(**bucket, Key="copy")
    s3.delete_public_access_block(**bucket)
    s3.put_object_acl(**bucket, Key="copy", ACL="public-read")
    s3.delete_objects(**bucket, Delete={"Objects": [{"Key": key} for key in ("copy", "missing", "parts")]})
    assert hdfs(node, "POST", "/each/form", "APPEND", b"more", data="true")[0] == 200
    assert hdfs(node, "PUT", "/each/form", "RENAME", destination="/each/moved") == (200, {"boolean": True})
    s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
    marker = s3.delete_object(**bucket, Key="moved")["VersionId"]
    s3.delete_object(**bucket, Key="moved", VersionId=marker)
    assert events("each") == [(f"Object{name}", key) for name, key in (
        ("Created:Put", "a%20b%2B%C3%A9"), ("Created:Copy", "copy"), ("Created:Copy", "a%20b%2B%C3%A9"),
        ("Created:CompleteMultipartUpload", "parts"), ("Created:Post", "form"), ("Tagging:Put", "copy"),
        ("Tagging:Delete", "copy"), ("Acl:Put", "copy"), ("Removed:Delete", "copy"), ("Removed:Delete", "parts"),
        ("Created:Put", "form"), ("Created:Put", "moved"), ("Removed:Delete", "form"),
        ("Removed:DeleteMarkerCreated", "moved"), ("Removed:Delete", "moved"))], events("each")
    first, *_, last = records("each")
    assert (first["key"], first["s3"]["bucket"]["name"]) == ("each/a b+é", "each"), first
    assert (first["s3"]["object"]["size"], first["s3"]["object"]["eTag"]) == (5, put["ETag"].strip('"')), first
    assert first["responseElements"]["x-amz-request-id"] == put["ResponseMetadata"]["RequestId"], first
    assert first["requestParameters"] == {"sourceIPAddress": "127.0.0.1"}, first
    assert last["s3"]["object"].pop("sequencer") and last["s3"]["object"] == {"key": "moved", "versionId": marker}, last


def check_encoded_filters():
    bucket = prepare("encoded", CREATED)
    rules = [rule("encoded", CREATED, Prefix="year%3D2027/", Suffix="a+b%2B%C3%A9"),
             rule("encoded", CREATED, Prefix="9%")]
    configure(s3, "encoded", *rules)
    shown = s3.get_bucket_notification_configuration(**bucket)["TopicConfigurations"]
    assert [each["Filter"] for each in shown] == [each["Filter"] for each in rules], shown
    for key in "year=2027/a b+é", "year%3D2027/a b+é", "year=2027/a+b+é", "9%":
        s3.put_object(**bucket, Key=key)
    assert [record["key"] for record in records("encoded")] == ["encoded/year=2027/a b+é", "encoded/9%"]


def check_sequencers():
    """They grow in the order of a key's changes, whichever nodes and protocols make them."""
    file = prepare("ordered", CREATED, REMOVED) | {"Key": "hot"}

    def change(client):
        for _ in range(10):
            client.put_object(**file)
            client.delete_object(**file)

    writers = [threading.Thread(target=change, args=[client]) for client in [s3, other] * 2]
    for writer in writers:
        writer.start()
    run("sql", "SELECT cairn.put_file('/ordered/hot', 'x'), cairn.delete_file('/ordered/hot'), "
               "cairn.put_file('/ordered/hot', 'y')")
    for writer in writers:
        writer.join()
    sequencers = [record["s3"]["object"]["sequencer"] for record in records("ordered")]
    assert len(sequencers) > 40 and sequencers == sorted(set(sequencers)), sequencers


def check_one_commit():
    """Every snapshot has as many events as files, and writers of one key leave its events in their order."""
    bucket = prepare("race", CREATED, partitions=4)

    def write(client, number):
        for i in range(25):
            client.put_object(**bucket, Key=f"{number}-{i}", Body=b"x\nrow\n")

    writers = [threading.Thread(target=write, args=pair, daemon=True) for pair in zip([s3, other] * 2, range(4))]
    run("sql", "SELECT cairn.put_file('/race/first', 'x\nrow\n')")
    run("sql", "BEGIN; SELECT cairn.put_file('/race/undone', 'x'); ROLLBACK")
    for writer in writers:
        writer.start()
    while True:
        has_ended = not any(writer.is_alive() for writer in writers)
        (files, seen), = query("SELECT (SELECT count(*) FROM read_csv('/race/*') AS f (x text)), "
                               "(SELECT count(*) FROM read_topic('race') AS t (_key text))")
        assert files == seen, (files, seen)
        if has_ended:
            break
    assert seen == "101", seen
    writers = [threading.Thread(target=client.put_object, kwargs=bucket | {"Key": "hot", "Body": b"x" * size})
               for size, client in enumerate([s3, other] * 4)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    sizes = [record["s3"]["object"]["size"] for record in records("race") if record["key"] == "race/hot"]
    assert sorted(sizes) == list(range(8)) and sizes[-1] == s3.head_object(**bucket, Key="hot")["ContentLength"], sizes


def check_troubled_topics():
    bucket = prepare("trouble", CREATED)
    admin = KafkaAdminClient(bootstrap_servers=node.address)
    admin.delete_topics(["trouble"])
    admin.close()
    refused("InvalidBucketState", "topic 'trouble', which does not exist", s3.put_object, **bucket, Key="unheard")
    assert "topic 'trouble'" in run("sql", "SELECT cairn.put_file('/trouble/unheard', 'x')", code=1)
    assert "topic 'trouble'" in str(hdfs(node, "PUT", "/trouble/unheard", "CREATE", b"x", data="true")[1])
    run("topic", "create", "trouble", "max.message.bytes=200")
    refused("EntityTooLarge", "notification", s3.put_object, **bucket, Key="refused")
    configure(s3, "trouble")
    s3.put_object(**bucket, Key="without-rules")
    assert [each["Key"] for each in s3.list_objects(**bucket)["Contents"]] == ["without-rules"]


def check_projects_and_branches():
    bucket = prepare("shared", CREATED, "s3:LifecycleExpiration:*")
    shop = create_project(node, "shop")
    login, client = (shop.user, shop.password), s3_client(node, vars(shop))
    client.create_bucket(Bucket="lonely")
    refused("InvalidArgument", "does not exist", configure, client, "lonely", rule("shared", CREATED))
    prepare("shared", CREATED, "s3:LifecycleExpiration:*", client=client, login=login)
    client.put_bucket_lifecycle_configuration(**bucket, LifecycleConfiguration={"Rules": [
        {"Status": "Enabled", "Prefix": "old", "Expiration": {"Days": 1}}]})
    client.put_object(**bucket, Key="old")
    expected = [("ObjectCreated:Put", "old"), ("LifecycleExpiration:Delete", "old")]
    wait_until(lambda: events("shared", login) == expected, "the object expires")
    created, expired = records("shared", login)
    assert expired["requestParameters"] == {"sourceIPAddress": "s3.amazonaws.com"}, expired
    assert expired["s3"]["object"]["sequencer"] > created["s3"]["object"]["sequencer"], expired
    copy = json.loads(run("branch", "create", "copy", "--project", "shop", "--json"))
    s3_client(node, copy).put_object(**bucket, Key="in-the-branch")
    assert events("shared", (copy["user"], copy["password"])) == expected + [("ObjectCreated:Put", "in-the-branch")]
    client.put_object(**bucket, Key="personal")
    mask = cluster.directory / "mask"
    mask.write_text("mask list\nbucket shared\nreplace * with 'masked'\n")
    masked = json.loads(run("branch", "create", "masked", "--project", "shop", "--mask", mask, "--json"))
    s3_client(node, masked).put_object(**bucket, Key="afterwards")
    assert events("shared", (masked["user"], masked["password"])) == [("ObjectCreated:Put", "afterwards")]
    expected.append(("ObjectCreated:Put", "personal"))
    s3_client(node, json.loads(run("branch", "create", "twig", "--json"))).put_object(**bucket, Key="in-the-twig")
    assert (events("shared", login), events("shared")) == (expected, [])


def check_grants():
    bucket = prepare("guarded", CREATED)
    root, login = create_user(node, "root", roles=["admin"]), ("root", "a password")
    owner, writer = (s3_client(node, create_user(node, name, by=root)) for name in ("owner", "writer"))
    run("user", "grant", "owner", "admin", "--bucket", "guarded", login=login)
    run("user", "grant", "writer", "write", "--bucket", "guarded", login=login)
    for topic in "guarded", "none":
        refused("AccessDenied", "topic", configure, owner, "guarded", rule(topic, REMOVED))
    run("user", "grant", "owner", "write", "--topic", "guarded", login=login)
    configure(owner, "guarded", rule("guarded", CREATED, REMOVED))
    refused("AccessDenied", "", configure, writer, "guarded")
    writer.put_object(**bucket, Key="a")
    writer.delete_objects(**bucket, Delete={"Objects": [{"Key": "a"}]})
    assert [record["userIdentity"]["principalId"] for record in records("guarded", login)] == ["writer"] * 2
    run("user", "grant", "writer", "read", "--database", "cairn", login=login)
    both = "SELECT cairn.put_file('/guarded/b', 'x'), cairn.produce('guarded', 'k', 'v')"
    assert "topic 'guarded'" in run("sql", both, login=("writer", "a password"), code=1)
    run("sql", "SELECT cairn.put_file('/guarded/b', 'x')", login=("writer", "a password"))
    assert events("guarded", login)[2:] == [("ObjectCreated:Put", "b")]
    for key, change, is_heard in (("revoked", ["revoke", "owner", "write", "--topic", "guarded"], False),
                                  ("granted", ["grant", "owner", "write", "--topic", "guarded"], True),
                                  ("dropped", ["drop", "owner"], False)):
        run("user", *change, login=login)
        if is_heard:
            writer.put_object(**bucket, Key=key)
        else:
            refused("InvalidBucketState", "user 'owner'", writer.put_object, **bucket, Key=key)
        assert (("ObjectCreated:Put", key) in events("guarded", login)) == is_heard, key


with Cluster(sys.argv[1], nodes=3, options=["--lifecycle-day", "1s", "--free-deleted-after", "1s"]) as cluster:
    node = cluster.nodes[0]
    s3, other = map(s3_client, cluster.nodes[:2])
    for check in (check_configuration, check_each_event, check_encoded_filters, check_sequencers, check_one_commit,
                  check_troubled_topics, check_projects_and_branches, check_grants):
        check()
