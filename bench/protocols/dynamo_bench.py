"""The nodes' CPU time for a point read or write through DynamoDB, beside the same through SQL.

DynamoDB's reads are consistent. The signed requests go to a second cluster, which has a user, so that every signature
is checked. --requests are those of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import hmac
import json
import socket
import subprocess
import time
from typing import Any

from cluster import Cluster, Node, wait_until
from points import SETTINGS, TEXT, SqlClient, compare, connected
from rounds import Run, arguments
from servers import cairn


class DynamoClient:
    """Sends the headers that boto3 sends."""

    def __init__(self, node: Node, key: str = "bench", secret: str = "bench") -> None:
        self.socket = socket.create_connection((node.host, node.port))
        self.reader = self.socket.makefile("rb")
        self.host, self.key = node.address, key
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.scope = f"{self.time[:8]}/us-east-1/dynamodb/aws4_request"
        self.signing_key = f"AWS4{secret}".encode()
        for part in self.scope.split("/"):
            self.signing_key = hmac.digest(self.signing_key, part.encode(), "sha256")

    def post(self, operation: str, request: dict[str, Any]) -> None:
        body = json.dumps({"TableName": "items", **request})
        headers = {"content-type": "application/x-amz-json-1.0", "host": self.host, "x-amz-date": self.time,
                   "x-amz-target": f"DynamoDB_20120810.{operation}"}
        lines, names = [f"{name}:{value}" for name, value in headers.items()], ";".join(headers)
        canonical = "\n".join(["POST", "/", "", *lines, "", names, hashlib.sha256(body.encode()).hexdigest()])
        signed = f"AWS4-HMAC-SHA256\n{self.time}\n{self.scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        self.socket.sendall("\r\n".join([
            "POST / HTTP/1.1", *lines, "Accept-Encoding: identity", "User-Agent: Boto3/1.26.27 Python/3.11.2 Linux",
            "amz-sdk-invocation-id: 8a6e0804-2bd0-4672-b79d-d97027f9071a", "amz-sdk-request: attempt=1",
            f"Authorization: AWS4-HMAC-SHA256 Credential={self.key}/{self.scope}, SignedHeaders={names}, "
            f"Signature={hmac.digest(self.signing_key, signed.encode(), 'sha256').hex()}",
            f"Content-Length: {len(body)}", "", body]).encode())

    def send(self, work: str, key: str) -> None:
        item_key = {"id": {"S": key}}
        if work == "put":
            self.post("PutItem", {"Item": {**item_key, "hits": {"N": "0"}, "body": {"S": TEXT}}})
        elif work == "get":
            self.post("GetItem", {"Key": item_key, "ConsistentRead": True})
        else:
            self.post("UpdateItem", {"Key": item_key, "UpdateExpression": "SET hits = hits + :one",
                                     "ExpressionAttributeValues": {":one": {"N": "1"}}})

    def receive(self) -> None:
        status, length = self.reader.readline(), 0
        while line := self.reader.readline().strip():
            if line.startswith(b"Content-Length:"):
                length = int(line.split()[1])
        body = self.reader.read(length)
        assert b" 200 " in status, body


def create_table(cluster: Cluster) -> None:
    creator = DynamoClient(cluster.nodes[0])
    creator.post("CreateTable", {"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
                                 "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}],
                                 "BillingMode": "PAY_PER_REQUEST"})
    creator.receive()
    cluster.wait_healthy()


def create_user(cluster: Cluster) -> list[str]:
    def cairn_user(*words: str) -> str:
        return subprocess.run([cluster.binary, "user", *words, "--address", cluster.nodes[0].address], text=True,
                              input="bench-word", check=True, stdout=subprocess.PIPE,
                              env=login if words[0] == "key" else None).stdout

    def is_known(node: Node) -> bool:
        return node.http("GET", "/api/tables")[0] == 401

    login = {"CAIRN_USER": "bench", "CAIRN_PASSWORD": "bench-word"}
    cairn_user("create", "bench", "--role", "admin", "--password-stdin")
    key = [line.split("=")[1] for line in cairn_user("key", "bench").split()[:2]]
    wait_until(lambda: all(map(is_known, cluster.nodes)), "all nodes ask for logins")
    time.sleep(2)  # the key follows the user
    return key


def main() -> None:
    options = arguments(__doc__, requests=20_000).parse_args()
    with Run(options) as run, cairn(3, SETTINGS) as ours, cairn(3, SETTINGS) as with_user:
        create_table(ours.cluster)
        create_table(with_user.cluster)
        key = create_user(with_user.cluster)
        systems = [connected("DynamoDB", ours, DynamoClient),
                   connected("DynamoDB, signed", with_user, lambda node: DynamoClient(node, *key)),
                   connected("SQL", ours, SqlClient)]
        ours.cluster.wait_healthy()
        compare(run, options, systems)


if __name__ == "__main__":
    main()
