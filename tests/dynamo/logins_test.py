"""A cluster with TLS and users admits DynamoDB clients by their signatures, and only as far as their grants go."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import tempfile
from pathlib import Path

import botocore
from cluster import Cluster
from dynamo_client import connect, create_table, fails, same

CAIRN = Path(sys.argv[1]).resolve()
ITEM = {"id": {"S": "pen"}}


def check(node, certificates):
    def cairn_user(*words):
        return subprocess.run([CAIRN, "user", *words, "--address", node.address, "--tls", certificates / "node"],
                              input="a password", text=True, check=True, stdout=subprocess.PIPE).stdout

    def client(key, secret):
        return connect(node, scheme="https", verify=str(certificates / "ca.crt"), aws_access_key_id=key,
                       aws_secret_access_key=secret)

    def new_user(name, level=None):
        cairn_user("create", name, "--password-stdin")
        if level:
            cairn_user("grant", name, level, "--database", "cairn")
        return [line.split("=")[1] for line in cairn_user("key", name).split()[:2]]

    cairn_user("create", "root", "--role", "admin", "--password-stdin")
    owner_key = new_user("owner", "admin")
    owner, writer = client(*owner_key), client(*new_user("writer", "write"))
    reader, stranger = client(*new_user("reader", "read")), client(*new_user("stranger"))
    create_table(owner, "items", id="S")
    writer.put_item(TableName="items", Item=ITEM)
    writer.transact_write_items(TransactItems=[{"Put": {"TableName": "items", "Item": ITEM}}])
    same(reader.scan(TableName="items", ConsistentRead=True)["Items"], [ITEM])

    denied = "AccessDeniedException"
    fails(denied, stranger.list_tables)
    fails(denied, stranger.get_item, TableName="items", Key=ITEM)
    fails(denied, reader.put_item, TableName="items", Item=ITEM)
    fails(denied, reader.update_item, TableName="items", Key=ITEM)
    fails(denied, reader.batch_write_item, RequestItems={"items": [{"DeleteRequest": {"Key": ITEM}}]})
    fails(denied, reader.transact_write_items, TransactItems=[{"Delete": {"TableName": "items", "Key": ITEM}}])
    insert = {"Statement": "INSERT INTO items VALUE {'id': 'ink'}"}
    fails(denied, reader.execute_statement, **insert)
    fails(denied, reader.execute_transaction, TransactStatements=[insert])
    same(reader.batch_execute_statement(Statements=[insert])["Responses"][0]["Error"]["Code"], "AccessDenied")
    fails(denied, create_table, client=writer, name="other", id="S")
    fails(denied, writer.delete_table, TableName="items")
    fails(denied, writer.update_time_to_live, TableName="items",
          TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})

    fails("UnrecognizedClientException", client("nobody", "secret").list_tables)
    fails("InvalidSignatureException", client(owner_key[0], "wrong").list_tables)
    unsigned, altered = client(*owner_key), client(*owner_key)
    unsigned.meta.events.register("choose-signer.*.*", lambda **_: botocore.UNSIGNED)
    fails("MissingAuthenticationTokenException", unsigned.list_tables)
    altered.meta.events.register(
        "before-send.*.*", lambda request, **_: setattr(request, "body", request.body.replace(b"pen", b"ink")))
    fails("InvalidSignatureException", altered.put_item, TableName="items", Item=ITEM)
    same(owner.scan(TableName="items", ConsistentRead=True)["Items"], [ITEM])


with tempfile.TemporaryDirectory() as directory:
    subprocess.run([CAIRN, "cert", "node"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    with Cluster(CAIRN, options=["--tls", f"{directory}/certs/node"]) as cluster:
        check(cluster.nodes[0], Path(directory) / "certs")
