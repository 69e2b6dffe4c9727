#!/usr/bin/python3
"""Keys for S3 come from the AWS SDKs' sources, in their order, and are renewed. SQL never has the node's."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import sys
import tempfile
import time
from pathlib import Path

import psycopg2
from backup_client import Archiver, cairn, keys_client, refused, sql
from cluster import Cluster, wait_until
from mock_aws import Identities, Store, make_certificate

LIST = ["backup", "list", "--from", "s3://vault/shop"]


def signer(**variables):
    store.served.clear()
    assert "holds no backups" in cairn(node, *LIST, **store.variables | variables)
    source, = store.signers()
    return source


def profiles(config="", credentials=""):
    (scratch / ".aws" / "config").write_text(config)
    (scratch / ".aws" / "credentials").write_text(credentials)
    return {"HOME": str(scratch), "AWS_CONFIG_FILE": "", "AWS_SHARED_CREDENTIALS_FILE": ""}


def sources_come_in_order():
    variables = {}
    assert signer(**(variables := variables | leads_to["instance"])) == "instance"
    assert signer(**(variables := variables | leads_to["container"])) == "container"
    in_config = "[default]\n" + aws.issue("config").profile()
    assert signer(**(variables := variables | profiles(in_config))) == "config"
    profiles(in_config, f"[default]\n{aws.issue('credentials').profile()}[night]\n{aws.issue('night').profile()}")
    assert signer(**variables) == "credentials" and signer(AWS_PROFILE="night", **variables) == "night"
    assert signer(**(variables := variables | leads_to["web"])) == "web"
    aws.asked.clear()
    assert signer(**variables | aws.issue("variables").variables()) == "variables" and not aws.asked

    aws.knows_sessions = False
    assert signer(**leads_to["instance"]) == "instance"
    instance = store.variables | leads_to["instance"]
    refused("was not signed", node, *LIST, AWS_EC2_METADATA_V1_DISABLED="true", **instance)
    aws.knows_sessions = True
    aws.asked.clear()
    refused("was not signed", node, *LIST, **instance | {"AWS_EC2_METADATA_DISABLED": "TRUE"})
    assert not aws.asked
    assert "holds no backups" in cairn(node, "backup", "list", "--from", "s3://public", **store.variables)


def profiles_assume_roles():
    variables = leads_to["sts"] | leads_to["instance"] | profiles(
        "[profile outer]\nrole_arn = outer\nsource_profile = inner\nexternal_id = a&b\nrole_session_name = nightly\n"
        "[profile inner]\nrole_arn = inner\nsource_profile = inner\n"
        "[profile machine]\nrole_arn = machine\ncredential_source = Ec2InstanceMetadata\n"
        f"[profile pod]\nrole_arn = pod\nweb_identity_token_file = {aws.token_file}\n"
        "[profile twice]\nrole_arn = twice\nsource_profile = pod\n"
        "[profile circle]\nrole_arn = circle\nsource_profile = circle\n"
        "[profile sso]\nsso_account_id = 1\n[profile process]\ncredential_process = true\n"
        "[profile half]\naws_access_key_id = a\n", "[inner]\n" + aws.issue("file").profile())
    assert signer(AWS_PROFILE="outer", **variables) == "outer by file"
    assert (aws.forms[-1]["ExternalId"], aws.forms[-1]["RoleSessionName"]) == ("a&b", "nightly")
    for profile, source in {"inner": "file", "machine": "instance", "twice": "pod"}.items():
        assert signer(AWS_PROFILE=profile, **variables) == f"{profile} by {source}"

    # A source that is configured and fails must not give way to the next, which is another identity.
    aws.asked.clear()
    variables |= store.variables
    for profile, text in {"circle": "in a circle", "sso": "does not support", "process": "does not support",
                          "half": "secret is missing", "absent": "does not exist"}.items():
        refused(text, node, *LIST, AWS_PROFILE=profile, **variables)
    refused("can't be read", node, *LIST, **variables | leads_to["web"] | {"AWS_WEB_IDENTITY_TOKEN_FILE": "/absent"})
    (scratch / "forged").write_text("forged token")
    forged = leads_to["web"] | {"AWS_WEB_IDENTITY_TOKEN_FILE": str(scratch / "forged")}
    output = cairn(node, *LIST, code=1, **variables | forged)
    assert "InvalidIdentityToken" in output and "forged token" not in output, output
    refused("its URI must have", node, *LIST, AWS_CONTAINER_CREDENTIALS_FULL_URI="ftp://127.0.0.1/", **variables)
    profiles("[default]\nnonsense\n")
    refused("line 2", node, *LIST, **variables)
    assert aws.asked == ["sts"], aws.asked


def a_source_may_fail_for_a_while():
    for source in ("web", "container"):
        aws.asked.clear()
        aws.failures_left = 1
        assert signer(**leads_to[source]) == source and len(aws.asked) == 2


def keys_that_wrote(prefix):
    return {key.name for method, name, key in list(store.served) if method == "PUT" and name.startswith(prefix)}


def write_and_count(prefix):
    keys_client(node).incr("counter")  # so that the archiver writes each second
    return len(keys_that_wrote(prefix))


def an_archiver_renews_its_keys():
    """First by their expiry and with a new token, and then because they were revoked."""
    aws.life_seconds = 3
    with Archiver(node, "s3://vault/archive", **store.variables | leads_to["web"]) as archiver:
        wait_until(lambda: write_and_count("vault/archive"), "the archiver has keys")
        aws.tokens.add("second token")
        (scratch / "next").write_text("second token")
        os.replace(scratch / "next", aws.token_file)
        aws.life_seconds = 3600
        wait_until(lambda: write_and_count("vault/archive") > 1 and store.served[-1][2].expires > time.time() + 60,
                   "it has renewed them")
        before = write_and_count("vault/archive")
        aws.tokens.remove("first token")
        aws.keys.clear()
        wait_until(lambda: write_and_count("vault/archive") > before, "it has replaced revoked keys")
        assert archiver.process.poll() is None
    cairn(node, "backup", "end-archive")


def nodes_use_the_commands_keys_or_their_own():
    create = ["backup", "create", "--via", "nodes", "--to"]
    keys_client(node).mset({f"{{a}}{number}": random.randbytes(100_000) for number in range(20)})
    aws.asked.clear()
    store.served.clear()
    aws.life_seconds = 2
    cairn(node, *create, "s3://vault/allowed", "--rate", "1MiB", "--parallel", "1", **store.variables | leads_to["web"])
    assert store.signers() == {"web"} and len(keys_that_wrote("vault/allowed/blocks")) > 1
    aws.life_seconds = 3600

    for place in ("s3://public/other", "s3://public/allowed-not"):
        refused("does not allow", node, *create, place, **store.variables)
    assert "container" not in aws.asked
    cairn(node, *create, "s3://public/allowed", **store.variables)
    assert store.signers("public/allowed/blocks") == {None, "container"}


def sql_never_has_the_nodes_keys():
    store.objects["public/a.csv"] = store.objects["vault/a.csv"] = b"1\n2\n"
    store.served.clear()
    for bucket in ("public", "vault"):
        sql(node, f"SELECT cairn.register_bucket('{bucket}', '{store.service.url}', '', '', '')")
    assert sql(node, "SELECT sum(n) FROM read_csv('s3://public/a.csv') AS t (n int)") == [(3,)]
    try:
        sql(node, "SELECT * FROM read_csv('s3://vault/a.csv') AS t (n int)")
        raise AssertionError("SQL has read a private bucket without keys")
    except psycopg2.Error as error:
        assert "AccessDenied" in str(error), error
    assert store.signers() == {None}


with tempfile.TemporaryDirectory() as directory:
    scratch = Path(directory)
    (scratch / ".aws").mkdir()
    certificate = make_certificate(scratch)
    aws = Identities(scratch, certificate)
    store, leads_to = Store(aws, certificate), aws.variables
    places = f"{store.service.url}/vault/allowed,{store.service.url}/public/allowed"
    with Cluster(sys.argv[1], 1, ["--backup-places", places],
                 variables=lambda: leads_to["container"] | {"SSL_CERT_FILE": str(certificate)}) as cluster:
        node = cluster.nodes[0]
        sources_come_in_order()
        profiles_assume_roles()
        a_source_may_fail_for_a_while()
        nodes_use_the_commands_keys_or_their_own()
        sql_never_has_the_nodes_keys()
        an_archiver_renews_its_keys()
