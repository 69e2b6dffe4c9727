"""Sends the same random requests to Cairn and to dynalite, and compares the answers.

    comparison_test.py CAIRN [SEED [REQUESTS]]

Errors are compared by their exception's name. The generator avoids what dynalite is known to do unlike DynamoDB; each
such place says so.
"""
# SPDX-License-Identifier: Apache-2.0
import base64
import collections
import json
import random
import socket
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, free_port, wait_until
from dynamo_client import Plain, declared, key_schema

SEED = int(sys.argv[2]) if len(sys.argv) > 2 else 1
REQUESTS = int(sys.argv[3]) if len(sys.argv) > 3 else 500
rng = random.Random(SEED)

SCALARS = {
    "S": ["a", "ab", "abc", "b", "ba", "z", "é"],
    "N": ["0", "1", "2", "-1", "-10", "2.50", "1e2", "0.001", "-0.5", "9" * 30],
    "B": [base64.b64encode(data).decode() for data in (b"\0", b"\0\0", b"a", b"a\xff", b"a\xff\0", b"b", b"\xff")],
}
NAMES = ["a", "b", "c"]
TABLES = {"strings": "S", "numbers": "N", "binaries": "B"}  # the type of the range key `r`, and of the index key `x`
INDEXES = {None: ("h", "r"), "local": ("h", "x"), "global": ("g", "x")}


def scalar(kind=None):
    kind = kind or rng.choice("SNB")
    return {kind: rng.choice(SCALARS[kind])}


def value(depth=2, kind=None):
    kind = kind or rng.choice(["S", "S", "N", "N", "B", "SS", "NS", "BOOL", "NULL"] + ["L", "M"] * depth)
    if kind in SCALARS:
        return scalar(kind)
    if kind in ("SS", "NS"):
        return {kind: rng.sample(SCALARS[kind[0]], rng.randint(1, 3))}
    if kind == "L":
        return {"L": [value(depth - 1) for _ in range(rng.randint(0, 3))]}
    if kind == "M":
        return {"M": {name: value(depth - 1) for name in rng.sample(NAMES, rng.randint(0, 3))}}
    return {kind: kind == "NULL" or rng.random() < 0.5}


def hash_key():
    return {"S": rng.choice(["one", "two"])}


def random_key(table):
    return {"h": hash_key(), "r": scalar(TABLES[table])}


def random_item(table):
    indexed = {name: made for name, made in (("g", hash_key()), ("x", scalar(TABLES[table]))) if rng.random() < 0.8}
    return random_key(table) | indexed | {name: value() for name in rng.sample(NAMES, rng.randint(1, 3))}


class Expressions:
    """Makes the expressions of one request, and collects their values."""

    def __init__(self):
        self.values = {}

    def bind(self, bound):
        self.values[f":v{len(self.values)}"] = bound
        return f":v{len(self.values) - 1}"

    def parameters(self, **expressions):
        return expressions | ({"ExpressionAttributeValues": self.values} if self.values else {})

    def path(self, name=None):
        steps = [rng.choice([".a", ".b", "[0]", "[1]"]) for _ in range(rng.choice([0, 0, 0, 1, 1, 2]))]
        return (name or rng.choice(NAMES)) + "".join(steps)

    def bounds(self, kind):
        order = {"S": str.encode, "N": float, "B": base64.b64decode}[kind]
        low, high = sorted(rng.sample(SCALARS[kind], 2), key=order)
        return f"BETWEEN {self.bind({kind: low})} AND {self.bind({kind: high})}"

    def condition(self, depth=2):
        if depth > 0 and rng.random() < 0.4:
            left, right = self.condition(depth - 1), self.condition(depth - 1)
            return rng.choice([f"{left} AND {right}", f"{left} OR {right}", f"NOT ({left} OR {right})"])
        path = self.path()
        return rng.choice([
            lambda: f"{path} {rng.choice(['=', '<>'])} {self.bind(scalar())}",
            lambda: f"{path} {rng.choice(['<', '<=', '>', '>='])} {self.bind(scalar())}",
            lambda: f"{path} {self.bounds(rng.choice('SN'))}",
            lambda: f"{path} IN ({self.bind(scalar())}, {self.bind(scalar())})",
            lambda: f"attribute_exists({path})",
            lambda: f"attribute_not_exists({path})",
            lambda: f"attribute_type({path}, {self.bind({'S': rng.choice(['S', 'N', 'L', 'M', 'SS', 'NULL'])})})",
            lambda: f"begins_with({path}, {self.bind(scalar(rng.choice('SB')))})",
            lambda: f"contains({path}, {self.bind(scalar())})",
            lambda: f"size({path}) > {self.bind({'N': '1'})}"])()

    def update(self, table):
        sections = collections.defaultdict(list)
        for name in rng.sample(NAMES, rng.randint(1, 2)):
            section, make = rng.choice([
                ("SET", lambda: f"{self.path(name)} = {self.bind(value())}"),
                ("SET", lambda: f"{name} = if_not_exists({name}, {self.bind(scalar('N'))}) - {self.bind(scalar('N'))}"),
                ("SET", lambda: f"{name} = list_append({self.bind(value(1, 'L'))}, {name})"),
                ("SET", lambda: f"{name} = r"),
                ("REMOVE", lambda: name),
                ("ADD", lambda: f"{name} {self.bind(value(0, rng.choice(['N', 'SS', 'NS'])))}"),
                ("DELETE", lambda: f"{name} {self.bind(value(0, rng.choice(['SS', 'NS'])))}")])
            sections[section].append(make())
        # There is always a SET: dynalite creates a missing item for an update that only removes.
        sections["SET"].append(f"x = {self.bind(scalar(TABLES[table]))}")
        return " ".join(f"{section} {', '.join(actions)}" for section, actions in sections.items())

    def range_condition(self, name, kind):
        forms = [lambda: "", lambda: f" AND {name} {self.bounds(kind)}",
                 lambda: f" AND {name} {rng.choice(['=', '<', '<=', '>', '>='])} {self.bind(scalar(kind))}"]
        return rng.choice(forms + [lambda: f" AND begins_with({name}, {self.bind(scalar(kind))})"] * (kind != "N"))()


def random_request():
    table, made = rng.choice(list(TABLES)), Expressions()
    operation = rng.choice(["PutItem"] * 3 + ["UpdateItem"] * 4 + ["Query"] * 3 + ["GetItem", "DeleteItem", "Scan"])
    request = {"TableName": table}
    if operation in ("Query", "Scan"):
        index = rng.choice(list(INDEXES))
        request |= {"Limit": rng.choice([1, 2, 100]), "ConsistentRead": index != "global"}
        request |= {"IndexName": index} if index else {}
        request |= {"FilterExpression": made.condition()} if rng.random() < 0.6 else {}
        if operation == "Query":
            first, second = INDEXES[index]
            request["ScanIndexForward"] = rng.random() < 0.5
            request["KeyConditionExpression"] = (
                f"{first} = {made.bind(hash_key())}{made.range_condition(second, TABLES[table])}")
    elif operation == "GetItem":
        request |= {"Key": random_key(table), "ConsistentRead": True,
                    "ProjectionExpression": ", ".join(map(made.path, rng.sample(NAMES, 2)))}
    else:
        request |= {"Item": random_item(table)} if operation == "PutItem" else {"Key": random_key(table)}
        request |= {"ConditionExpression": made.condition()} if rng.random() < 0.3 else {}
        request["ReturnValues"] = "ALL_OLD"
        if operation == "UpdateItem":
            request |= {"UpdateExpression": made.update(table), "ReturnValues": rng.choice(["ALL_OLD", "ALL_NEW"])}
    return operation, made.parameters(**request)


def with_sorted_sets(node):
    if isinstance(node, dict):
        return {name: sorted(part) if name in ("SS", "NS") else with_sorted_sets(part) for name, part in node.items()}
    return list(map(with_sorted_sets, node)) if isinstance(node, list) else node


def outcome(server, operation, request):
    """Follows all pages. The order of a scan, and of index entries with equal keys, is each server's own."""
    error, answer = server.call(operation, request)
    if error or operation not in ("Query", "Scan"):
        return error or with_sorted_sets(answer)
    items, scanned = answer["Items"], answer["ScannedCount"]
    while "LastEvaluatedKey" in answer:
        error, answer = server.call(operation, request | {"ExclusiveStartKey": answer["LastEvaluatedKey"]})
        assert error is None, (request, answer)
        items, scanned = items + answer["Items"], scanned + answer["ScannedCount"]
    order = [item[INDEXES[request.get("IndexName")][1]] for item in items if operation == "Query"]
    return scanned, order, sorted(json.dumps(with_sorted_sets(item), sort_keys=True) for item in items)


def create_tables(server):
    def index(name, projection):
        return [{"IndexName": name, "KeySchema": key_schema(*INDEXES[name]), "Projection": projection}]

    for table, kind in TABLES.items():
        error, answer = server.call("CreateTable", {
            "TableName": table, "KeySchema": key_schema("h", "r"), "BillingMode": "PAY_PER_REQUEST",
            "AttributeDefinitions": declared(h="S", r=kind, g="S", x=kind),
            "LocalSecondaryIndexes": index("local", {"ProjectionType": "ALL"}),
            "GlobalSecondaryIndexes": index("global", {"ProjectionType": "INCLUDE", "NonKeyAttributes": ["a"]})})
        assert error is None, answer
        wait_until(lambda: server.call("DescribeTable", {"TableName": table})[1]["Table"]["TableStatus"] == "ACTIVE",
                   "the table is active")


def compare(cairn, oracle):
    create_tables(cairn)
    create_tables(oracle)
    seen = collections.Counter()
    for count in range(REQUESTS):
        operation, request = random_request()
        expected, actual = outcome(oracle, operation, request), outcome(cairn, operation, request)
        assert actual == expected, (f"request {count} of seed {SEED}: {operation} {json.dumps(request)}\n"
                                    f"dynalite: {expected}\nCairn:    {actual}")
        seen[expected if isinstance(expected, str) else "success"] += 1
    print(dict(seen))
    assert seen["success"] > REQUESTS / 2 and seen["ConditionalCheckFailedException"] > 0, "the requests test little"


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


with Cluster(sys.argv[1]) as cluster:
    oracle_port = free_port()
    dynalite = subprocess.Popen(["node", Path(__file__).with_name("node_modules") / "dynalite/cli.js",
                                 "--host", "127.0.0.1", "--port", str(oracle_port), "--createTableMs", "0"])
    try:
        wait_until(lambda: is_listening(oracle_port), "dynalite listens")
        compare(Plain(cluster.port), Plain(oracle_port, keep_alive=False))
    finally:
        dynalite.kill()
        dynalite.wait()
