#!/usr/bin/python3
"""Measures the CPU time that three nodes spend on a point read or write through DynamoDB, and on the same through SQL.

    bench/dynamo.py build/cairn [--requests 10000] [--rounds 3]

Both get the same rows and the same load: one request at a time on each of 64 connections, spread over the nodes. SQL
uses prepared statements, and DynamoDB's reads are consistent. At first the cluster has no users; for the last column it
gets one, so that every DynamoDB request's signature is checked. A figure is the median of its rounds.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import hashlib
import hmac
import json
import os
import random
import socket
import statistics
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Protocol

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import Cluster, Node, wait_until  # noqa: E402

CONNECTIONS, KEYS = 64, 10_000
TEXT = "x" * 100
TABLE = "CREATE TABLE IF NOT EXISTS items (id text PRIMARY KEY, hits bigint, body text)"
STATEMENTS = {
    "put": "INSERT INTO items VALUES ($1, 0, $2) ON CONFLICT (id) DO UPDATE SET hits = 0, body = $2",
    "get": "SELECT * FROM items WHERE id = $1",
    "update": "UPDATE items SET hits = hits + 1 WHERE id = $1",
}


class Client(Protocol):
    def send(self, work: str, key: str) -> None: ...
    def receive(self) -> None: ...


class SqlClient:
    def __init__(self, node: Node) -> None:
        self.socket = socket.create_connection((node.host, node.port))
        self.reader = self.socket.makefile("rb")
        self.exchange(self.message(b"", struct.pack("!I", 3 << 16) + b"user\0bench\0database\0cairn\0\0"))
        self.exchange(self.message(b"Q", f"{TABLE}\0".encode()))
        for name, text in STATEMENTS.items():
            self.exchange(self.message(b"P", f"{name}\0{text}\0\0\0".encode()) + self.message(b"S", b""))

    @staticmethod
    def message(kind: bytes, body: bytes) -> bytes:
        return kind + struct.pack("!I", len(body) + 4) + body

    def exchange(self, messages: bytes) -> None:
        self.socket.sendall(messages)
        self.receive()

    def send(self, work: str, key: str) -> None:
        values = [key, TEXT] if work == "put" else [key]
        bind = f"\0{work}\0".encode() + struct.pack("!HH", 0, len(values))
        bind += b"".join(struct.pack("!I", len(value)) + value.encode() for value in values) + b"\0\0"
        self.socket.sendall(self.message(b"B", bind) + self.message(b"E", bytes(5)) + self.message(b"S", b""))

    def receive(self) -> None:
        kind = b""
        while kind != b"Z":
            kind, length = struct.unpack("!cI", self.reader.read(5))
            body = self.reader.read(length - 4)
            assert kind != b"E", body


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


def cpu_microseconds(cluster: Cluster) -> float:
    fields = [Path(f"/proc/{node.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
              for node in cluster.nodes if node.process]
    return sum(int(field[11]) + int(field[12]) for field in fields) * 1e6 / os.sysconf("SC_CLK_TCK")


def run(cluster: Cluster, clients: list[Client], work: str, keys: list[str]) -> float:
    """Returns the nodes' microseconds for each request."""
    before = cpu_microseconds(cluster)
    for first in range(0, len(keys), len(clients)):
        share = list(zip(clients, keys[first:first + len(clients)]))
        for client, key in share:
            client.send(work, key)
        for client, _ in share:
            client.receive()
    return (cpu_microseconds(cluster) - before) / len(keys)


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
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn", type=Path)
    parser.add_argument("--requests", type=int, default=10_000, help="in each round")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    all_keys = [f"key-{number}" for number in range(min(KEYS, options.requests))]
    costs: dict[tuple[str, str], float] = {}

    def measure(columns: dict[str, list[Client]]) -> None:
        for work in STATEMENTS:
            rounds = [{name: run(cluster, clients, work, random.choices(all_keys, k=options.requests))
                       for name, clients in columns.items()} for _ in range(options.rounds)]
            for name in columns:
                costs[work, name] = statistics.median(figures[name] for figures in rounds)
                print(f"{work}, {name}: {costs[work, name]:.1f} µs", flush=True)

    with Cluster(options.cairn, nodes=3) as cluster:
        nodes = [cluster.nodes[at % 3] for at in range(CONNECTIONS)]
        creator = DynamoClient(nodes[0])
        creator.post("CreateTable", {"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
                                     "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}],
                                     "BillingMode": "PAY_PER_REQUEST"})
        creator.receive()
        without_users: dict[str, list[Client]] = {"SQL": [SqlClient(node) for node in nodes],
                                                  "DynamoDB": [DynamoClient(node) for node in nodes]}
        cluster.wait_healthy()
        for clients in without_users.values():
            run(cluster, clients, "put", all_keys)
        measure(without_users)
        key = create_user(cluster)
        measure({"DynamoDB, signed": [DynamoClient(node, *key) for node in nodes]})
    print("\n| work | SQL | DynamoDB | DynamoDB, signed |\n| --- | --- | --- | --- |")
    for work in STATEMENTS:
        sql = costs[work, "SQL"]
        others = (costs[work, name] for name in ("DynamoDB", "DynamoDB, signed"))
        print(f"| {work} | {sql:.0f} µs |", *(f"{cost:.0f} µs ({cost / sql:.1f} ×) |" for cost in others))


if __name__ == "__main__":
    main()
