"""S3's server-side encryption is accepted and reported exactly while every node encrypts its disk.

A node without a key joins such a cluster only on purpose."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import sys

from botocore.exceptions import ClientError
from cluster import Cluster, wait_until
from file_clients import request, s3_client

BUCKET = {"Bucket": "secrets"}
FILE = BUCKET | {"Key": "file"}
AES = {"ServerSideEncryption": "AES256"}


def add_node(encrypts, *options):
    node = cluster.new_node()
    node.options += options
    if encrypts:
        key = node.directory.with_suffix(".key")
        key.write_text(os.urandom(32).hex())
        node.options += ["--encryption-key-file", str(key)]
    node.start()
    node.wait_ready()
    cluster.wait_healthy()
    return node


def a_node_without_a_key_is_refused():
    node = cluster.new_node()
    node.start()
    assert node.wait_for_end() != 0
    assert "all nodes of the cluster encrypt their disks" in node.log.read_text(), node.log.read_text()
    assert len(cluster.nodes[0].status()["nodes"]) == 2


def refusal(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return "{Code}: {Message}".format(**error.response["Error"])
    return ""


def configuration(bucket_key=False, **default):
    return {"ServerSideEncryptionConfiguration": {"Rules": [
        {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"} | default, "BucketKeyEnabled": bucket_key}]}}


def has(answer, fields):
    return all(answer.get(name) == value for name, value in fields.items())


with Cluster(sys.argv[1], 0) as cluster:
    add_node(True)
    s3 = s3_client(add_node(True))
    s3.create_bucket(**BUCKET)
    assert has(s3.put_object(**FILE, **AES, Body=b"text"), AES)
    assert has(s3.copy_object(**FILE, **AES, CopySource=FILE), AES)
    assert has(begun := s3.create_multipart_upload(**FILE, **AES), AES)
    upload = FILE | {"UploadId": begun["UploadId"]}
    assert has(part := s3.upload_part(**upload, PartNumber=1, Body=b"part"), AES)
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    assert has(s3.complete_multipart_upload(**upload, MultipartUpload=parts), AES)
    assert has(s3.head_object(**FILE), AES)
    assert has(s3.get_bucket_encryption(**BUCKET), configuration())
    s3.put_bucket_encryption(**BUCKET, **configuration(True))
    assert has(s3.get_bucket_encryption(**BUCKET), configuration(True))
    assert has(s3.put_object(**FILE, Body=b"unasked"), AES)

    for own_key in {"ServerSideEncryption": "aws:kms"}, AES | {"SSEKMSKeyId": "k"}, {"SSECustomerAlgorithm": "AES256"}:
        assert "NotImplemented" in refusal(s3.put_object, **FILE, **own_key)
        name = "SSE-C" if "SSECustomerAlgorithm" in own_key else "SSE-KMS"
        assert name in refusal(s3.put_object, **FILE, **own_key)
    for own_key in {"SSEAlgorithm": "aws:kms"}, {"KMSMasterKeyID": "k"}:
        assert "NotImplemented" in refusal(s3.put_bucket_encryption, **BUCKET, **configuration(**own_key))
    assert "InvalidArgument" in refusal(s3.put_object, **FILE, ServerSideEncryption="ROT13")
    for rule in "", "<Rule/>", "<Rule><ApplyServerSideEncryptionByDefault/></Rule>":
        xml = f"<ServerSideEncryptionConfiguration>{rule}</ServerSideEncryptionConfiguration>"
        assert b"MalformedXML" in request(cluster.nodes[0], "PUT", "/secrets?encryption", xml)[2]

    table = {"TableName": "secrets", "BillingMode": "PAY_PER_REQUEST", "SSESpecification": {"Enabled": True},
             "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
             "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}]}
    assert request(cluster.nodes[1], "POST", "/", json.dumps(table), {
        "X-Amz-Target": "DynamoDB_20120810.CreateTable", "Content-Type": "application/x-amz-json-1.0"})[0] == 200

    a_node_without_a_key_is_refused()
    assert has(s3.put_object(**FILE, **AES, Body=b"text"), AES)
    plain = add_node(False, "--join-unencrypted")
    for client in s3, s3_client(plain):
        wait_until(lambda: "node 3 has none" in refusal(client.put_object, **FILE, **AES), "the header is refused")
        assert "encryption configuration" in refusal(client.put_object, **FILE)
        assert "node 3 has none" in refusal(client.put_bucket_encryption, **BUCKET, **configuration())
        assert "NotFoundError" in refusal(client.get_bucket_encryption, **BUCKET)
        assert "ServerSideEncryption" not in client.head_object(**FILE)
    s3.delete_bucket_encryption(**BUCKET)
    assert "ServerSideEncryption" not in s3.put_object(**FILE)

    # A cluster that has a plain member takes it back, and takes others.
    plain.stop()
    plain.options.remove("--join-unencrypted")
    plain.start()
    plain.wait_ready()
    add_node(False)
