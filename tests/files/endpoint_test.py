#!/usr/bin/python3
"""The S3 endpoint of a project's environment file names the project, for requests with and without a signature."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import sys
import urllib.parse
from pathlib import Path

import boto3
import botocore.config
from cluster import Cluster
from file_clients import request

PUBLIC = json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                    "Resource": "arn:aws:s3:::uploads/public/*"}]})
ADMIN = {"CAIRN_USER": "admin", "CAIRN_PASSWORD": "a password"}


def cairn(*words, **variables):
    return subprocess.run([cluster.binary, *words], env=os.environ | {"CAIRN_ADDRESS": node.address} | variables,
                          input="a password\n", stdout=subprocess.PIPE, text=True, check=True).stdout


def environment_of(name, host):
    printed = cairn("project", "create", name, "--address", f"{host}:{node.port}", **ADMIN)
    return dict(line.split("=", 1) for line in printed.splitlines())


def client_of(variables, service="s3", **config):
    return boto3.client(service, endpoint_url=variables["AWS_ENDPOINT_URL"], config=botocore.config.Config(**config),
                        aws_access_key_id=variables["AWS_ACCESS_KEY_ID"],
                        aws_secret_access_key=variables["AWS_SECRET_ACCESS_KEY"])


def get(url, host=None):
    target = urllib.parse.urlsplit(url)._replace(scheme="", netloc="").geturl()
    status, _, body = request(cluster.nodes[2], "GET", target, None, {"Host": host or node.address})
    return body if status == 200 else status


def strangers_read_what_is_opened():
    endpoint = shop["AWS_ENDPOINT_URL_S3"]
    assert endpoint == f"http://{node.address}/_project/shop" == shop["AWS_ENDPOINT_URL"]
    for variables, body in (shop, b"of shop"), (blog, b"of blog"):
        s3 = client_of(variables)
        s3.create_bucket(Bucket="uploads")
        s3.put_object(Bucket="uploads", Key="public/a", Body=body)
        s3.copy_object(Bucket="uploads", Key="private", CopySource="uploads/public/a")
    assert get(f"{endpoint}/uploads/public/a") == 403
    client_of(shop).delete_public_access_block(Bucket="uploads")
    client_of(shop).put_bucket_policy(Bucket="uploads", Policy=PUBLIC)
    assert get(f"{endpoint}/uploads/public/a") == b"of shop"
    assert get(f"{blog['AWS_ENDPOINT_URL_S3']}/uploads/public/a") == get(f"{endpoint}/uploads/private") == 403
    assert get("/uploads/public/a") == get("/_project/none/uploads/public/a") == 403
    assert get(endpoint) == get("/_project/") == 403
    assert get("/_project/shop.files.example/public/a", "uploads.files.example") == b"of shop"
    assert get("/_project/shop.files.example/uploads/public/a", "files.example") == b"of shop"


def keys_stay_in_their_project():
    for version in "s3", "s3v4":
        links = [client_of(variables | {"AWS_ENDPOINT_URL": shop["AWS_ENDPOINT_URL"]}, signature_version=version)
                 .generate_presigned_url("get_object", {"Bucket": "uploads", "Key": "private"})
                 for variables in (shop, blog)]
        assert [get(link) for link in links] == [b"of shop", 403], links
        assert get(links[0].replace("/shop/", "/blog/")) == 403
        assert client_of(shop, signature_version=version).list_objects(Bucket="uploads")["Contents"]
    assert client_of(shop, "dynamodb").list_tables()["TableNames"] == []


def backups_take_the_endpoint():
    aws = {name: value for name, value in shop.items() if name.startswith("AWS_")}
    client_of(shop).create_bucket(Bucket="vault")
    client_of(shop).put_bucket_versioning(Bucket="vault", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(2):
        cairn("backup", "create", "--to", "s3://vault/daily", "--keep", "1", **aws, **ADMIN)

    def old_versions():
        shown = json.loads(cairn("backup", "schedule", "show", "--json", **ADMIN))["restorable"]["old_versions"]
        assert shown["text"] in cairn("status", **ADMIN)
        return shown

    versions = client_of(shop).list_object_versions(Bucket="vault")["Versions"]
    assert old_versions()["bytes"] == sum(version["Size"] for version in versions if not version["IsLatest"]) > 0
    assert "NoncurrentVersionExpiration" in old_versions()["text"]
    client_of(shop).put_bucket_lifecycle_configuration(Bucket="vault", LifecycleConfiguration={"Rules": [
        {"ID": name, "Status": "Enabled", "Filter": {"Prefix": name},
         "NoncurrentVersionExpiration": {"NoncurrentDays": 7}}
        for name in ("weekly", "daily")]})
    cairn("backup", "create", "--to", "s3://vault/daily", "--keep", "1", **aws, **ADMIN)
    assert "rule 'daily' deletes them after 7 days" in old_versions()["text"]
    later = client_of(shop).list_object_versions(Bucket="vault")["Versions"]
    assert {(old["Key"], old["VersionId"]) for old in versions} < {(new["Key"], new["VersionId"]) for new in later}


with Cluster(sys.argv[1], 3) as cluster:
    node = cluster.nodes[0]
    cairn("user", "create", "admin", "--role", "admin", "--password-stdin")
    shop, blog = environment_of("shop", "127.0.0.1"), environment_of("blog", "127.0.0.1")
    strangers_read_what_is_opened()
    keys_stay_in_their_project()
    backups_take_the_endpoint()
    named = environment_of("named", "localhost")
    assert named["AWS_ENDPOINT_URL_S3"] == f"http://localhost:{node.port}/_project/named.localhost"
    for variables in blog, named, {name: value.replace("localhost", "files.example") for name, value in named.items()}:
        subprocess.run(["node", Path(__file__).with_name("sdk_defaults.mjs")], env=os.environ | variables, check=True)
