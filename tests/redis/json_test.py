#!/usr/bin/python3
"""JSON documents: the cases of json_cases.txt, a key's other commands, limits, events, redis-py, and three nodes."""
# SPDX-License-Identifier: Apache-2.0
import json
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis
from cluster import Cluster, wait_until
from peer import Connection


def shown(reply):
    if isinstance(reply, list):
        return "(" + " ".join(map(shown, reply)) + ")"
    return "nil" if reply is None else reply.decode() if isinstance(reply, bytes) else str(reply)


def cases(cairn):
    for line in Path(__file__).with_name("json_cases.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            command, _, wanted = line.partition(" => ")
            reply = cairn(*shlex.split(command))
            assert reply.startswith(wanted[1:]) if wanted[0] == "!" else shown(reply) == wanted, (line, reply)


def layouts(cairn):
    cairn("JSON.SET", "d", "$", '{"a":[1,{}],"f":1.5}')
    assert cairn("JSON.GET", "d", "INDENT", "  ", "NEWLINE", "\n", "SPACE", " ") == \
        json.dumps({"a": [1, {}], "f": 1.5}, indent=2).encode()
    cairn.ask("HELLO", 3)
    assert cairn.ask("JSON.NUMINCRBY", "d", "$.*", 1) == b"*2\r\n_\r\n,2.5\r\n"
    assert cairn.ask("JSON.TYPE", "d", ".a") == b"*1\r\n$5\r\narray\r\n"
    cairn.ask("HELLO", 2)


def limits(cairn):
    assert cairn("JSON.SET", "deep", "$", "[" * 128 + "]" * 128) == b"OK"
    assert "recursion limit" in cairn("JSON.SET", "deep", "$", "[" * 100000)
    assert "recursion limit" in cairn("JSON.ARRAPPEND", "deep", "$..*", "[]")
    assert "not executed" in cairn("JSON.TYPE", "deep", "$" + "..*" * 20 + ".none")
    assert "filters may nest" in cairn("JSON.GET", "deep", "$[?" + "(" * 9000)
    assert "invalid JSON" in cairn("JSON.SET", "deep", "$", b'"\xff"')
    assert "invalid JSON" in cairn("JSON.SET", "d", b"$.\xff", "1")
    assert cairn("JSON.SET", "wide", "$", json.dumps([0] * 1000)) == b"OK"
    assert "larger than" in cairn("JSON.SET", "wide", "$[*]", json.dumps("x" * 100000))
    assert cairn("JSON.GET", "wide", "[999]") == b"0"


def large(cairn):
    """A document of several pieces grows, shrinks, and is copied in every way."""
    items = [f"item {i} " * 20 for i in range(2000)]
    assert cairn("JSON.SET", "large", "$", json.dumps(items[:1000])) == b"OK"
    assert cairn("JSON.ARRAPPEND", "large", ".", *map(json.dumps, items[1000:])) == 2000
    assert cairn("COPY", "large", "copied") == cairn("COPY", "large", "{large}near") == 1
    assert cairn("RESTORE", "restored", 0, cairn("DUMP", "large")) == cairn("RENAME", "copied", "renamed") == b"OK"
    assert cairn("JSON.ARRTRIM", "large", ".", 1999, 1999) == 1
    for key, wanted in ("large", items[1999:]), ("renamed", items), ("{large}near", items), ("restored", items):
        assert json.loads(cairn("JSON.GET", key)) == wanted


def events(cairn, listener):
    cairn("CONFIG", "SET", "notify-keyspace-events", "Kd")
    listener("SUBSCRIBE", "__keyspace@0__:e")
    for line in "SET e $ [1]", "SET e $ 2 NX", "ARRAPPEND e $ 2", "DEL e $.none", "CLEAR e $[0]", "FORGET e":
        cairn(*f"JSON.{line}".split())
    assert [listener.value()[2] for _ in range(4)] == [b"json.set", b"json.arrappend", b"json.clear", b"json.del"]


def on_all_nodes(cluster):
    def count(node):
        documents = redis.Redis(node.host, node.port).json()
        for _ in range(30):
            mine = documents.numincrby("shared", ".n", 1)
            assert documents.get("shared")["n"] >= mine

    assert redis.Redis(port=cluster.port).json().set("shared", "$", {"n": 0, "name": "\u00e9\U0001f600"})
    with ThreadPoolExecutor() as pool:
        list(pool.map(count, cluster.nodes))
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_healthy()
    wanted = '{"n":90,"name":"\u00e9\U0001f600"}'.encode()
    wait_until(lambda: Connection(cluster.port)("JSON.GET", "shared") == wanted, "the document is back")


def as_reader(node):
    """redis-py wraps a pipeline in MULTI and EXEC. This comes last, because it gives the cluster users."""
    def manage(verb, **fields):
        status, body = node.http("POST", f"/api/users/{verb}", json.dumps(fields))
        assert status == 200, body

    manage("create", name="root", password="a password", roles=["admin"])
    node.login = "root", "a password"
    manage("create", name="reader", password="a password")
    subprocess.run([node.binary, "user", "grant", "reader", "read", "--table", "default", "--address", node.address],
                   env={"CAIRN_USER": "root", "CAIRN_PASSWORD": "a password"}, check=True, capture_output=True)
    reader, root = Connection(node.port), Connection(node.port)
    assert reader("AUTH", "reader", "a password") == root("AUTH", *node.login) == b"OK"
    for is_changed in False, True:
        assert reader("WATCH", "shared") == b"OK"
        if is_changed:
            assert root("JSON.NUMINCRBY", "shared", ".n", 1) == b"91"
        assert reader("MULTI") == b"OK" and reader("JSON.GET", "shared", ".n") == b"QUEUED"
        assert reader("EXEC") == (None if is_changed else [b"90"])
    assert reader("MULTI") == b"OK" and reader("JSON.DEL", "shared").startswith("NOPERM")


with Cluster(sys.argv[1], nodes=3) as three:
    client = Connection(three.port)
    for check in cases, layouts, limits, large:
        check(client)
    events(client, Connection(three.port))
    on_all_nodes(three)
    as_reader(three.nodes[0])
