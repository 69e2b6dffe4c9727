#!/usr/bin/python3
"""Functions answer as a real redis-server does, reach all nodes at once, outlive a restart, and keep no state."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from datetime import datetime, timezone

from cluster import Cluster, wait_until
from peer import Connection, redis_server
from projects import Project, create_project

SHOP = """#!lua name=shop
local function price(keys, args) return redis.call('incrby', keys[1], args[1]) end
redis.register_function('add', price)
redis.register_function('echo', function(keys, args) return {keys, args} end)
redis.register_function('fail', function(keys) redis.call('set', keys[1], 'x') return redis.call('incr', keys[1]) end)
redis.register_function('globals', function() return KEYS end)
redis.register_function('late', function() redis.register_function('more', price) end)
redis.register_function{function_name='cheat', callback=price, flags={'no-writes'}}
"""
READER = """#!lua name=reader
redis.register_function{function_name='Peek', description='reads', flags={'no-writes', 'allow-stale'},
                        callback=function(keys) return redis.call('get', keys[1]) end}"""
ONE = "redis.register_function('one', function() return 1 end)"
BAD_LIBRARIES = [
    ONE, "#!lua name=a", f"#!lua\n{ONE}", f"#!js name=a\n{ONE}", f"#!lua name=a-b\n{ONE}", f"#!lua name=a x=y\n{ONE}",
    f"#!lua name=a name=b\n{ONE}", "#!lua name=a\nreturn 1", "#!lua name=a\nreturn +", f"#!lua name=a\n{ONE} {ONE}",
    "#!lua name=a\nredis.register_function('peek', function() end)", "#!lua name=a\nredis.register_function('f', 1)",
    "#!lua name=a\nredis.register_function('a b', function() end)", "#!lua name=a\nredis.register_function()",
    "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, flags={'x'}}",
    "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, other=1}", READER]
CALLS = """FCALL add 1 sum 5; FCALL ADD 1 sum 2; FCALL echo 2 a b c; FCALL echo 0; FCALL_RO peek 1 sum
FCALL peek 1 none
FCALL_RO add 1 sum 1; FCALL cheat 1 sum 1; FCALL fail 1 text; GET text; FCALL globals 0; FCALL absent 0
FCALL add x; FCALL add -1; FCALL add 3 a; MULTI; FCALL add 1 sum 1; FCALL peek 1 sum; EXEC
FUNCTION LIST LIBRARYNAME rea* WITHCODE; FUNCTION LIST LIBRARYNAME none; FUNCTION LIST LIBRARYNAME; FUNCTION LIST x
FUNCTION DELETE absent; FUNCTION KILL; FUNCTION LOAD x y; FUNCTION RESTORE nonsense_of_some_length; FLUSHALL
FCALL add 1 sum 1; FUNCTION DELETE shop; FCALL add 1 sum 1"""


def as_redis(redis, cairn):
    def same(*words):
        theirs, ours = redis.ask(*words), cairn.ask(*words)
        assert theirs == ours, (words, theirs, ours)

    for protocol in 3, 2:
        redis.ask("HELLO", protocol), cairn.ask("HELLO", protocol)
        for line in "FUNCTION FLUSH", "FUNCTION LIST", "FUNCTION DUMP", "FCALL add 0":
            same(*line.split())
        for code in SHOP, READER, *BAD_LIBRARIES:
            same("FUNCTION", "LOAD", code)
        for line in CALLS.replace("\n", ";").split(";"):
            same(*line.split())
    same("FUNCTION", "LOAD", "REPLACE", SHOP)
    theirs, ours = redis("FUNCTION", "DUMP"), cairn("FUNCTION", "DUMP")
    for policy in "REPLACE", "FLUSH":
        assert redis("FUNCTION", "RESTORE", ours, policy) == cairn("FUNCTION", "RESTORE", theirs, policy) == b"OK"
        same("FCALL", "echo", 1, "a", "b")
    same("FUNCTION", "DELETE", "shop")
    assert "'reader' already exists" in cairn("FUNCTION", "RESTORE", ours)
    same("FCALL", "echo", 0)


def limits(cairn):
    def load(body):
        return cairn("FUNCTION", "LOAD", "REPLACE", "#!lua name=odd\n" + body)

    assert "while it is loaded" in load(f"redis.call('set', 'loading', 1) {ONE}") and not cairn("EXISTS", "loading")
    assert "64 KiB" in load("for i = 1, 1e6 do redis.register_function('f' .. i, type) end")
    assert "at most 1048576 bytes" in load(ONE + " " * 2**20)
    assert "more memory" in load("local s = 'x' while true do s = s .. s end")
    assert "only be called on FUNCTION LOAD" in cairn("EVAL", ONE, 0)
    assert load("local n = 0 redis.register_function('count', function() n = n + 1 return n end)") == b"odd"
    assert [cairn("FCALL", "count", 0) for _ in range(3)] == [1, 1, 1]


def in_branches(node):
    def connect(project):
        client = Connection(node.port)
        assert client("AUTH", project.user, project.password) == b"OK"
        return client

    parent = connect(create_project(node, "shop"))
    assert parent("TABLE", "ALTER", "default", "RETENTION", "1h") == b"OK" and "not found" in parent("FCALL", "peek", 0)
    assert parent("SET", "key", "before") == b"OK"
    wait_until(lambda start=parent("TIME"): int(parent("TIME")[0]) > int(start[0]) + 1, "a second has passed")
    then = datetime.fromtimestamp(int(parent("TIME")[0]), timezone.utc).isoformat()
    assert parent("FUNCTION", "LOAD", READER) == b"reader" and parent("SET", "key", "after") == b"OK"
    for name, options, wanted in ("past", ["--at", then], b"before"), ("now", [], b"after"):
        answer = subprocess.check_output([node.binary, "branch", "create", name, "--project", "shop", "--json",
                                          "--address", node.address, *options])
        branch = connect(Project.from_answer(json.loads(answer)))
        assert branch("FCALL", "peek", 1, "key") == wanted and branch("FUNCTION", "FLUSH") == b"OK"
    assert parent("FCALL", "peek", 1, "key") == b"after"


def on_all_nodes(cluster):
    clients = [Connection(node.port) for node in cluster.nodes]
    for version in range(9):
        code = f"#!lua name=versions\nredis.register_function('version', function() return {version} end)"
        assert clients[version % 3]("FUNCTION", "LOAD", "REPLACE", code) == b"versions"
        assert [client("FCALL", "version", 0) for client in clients] == [version] * 3
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_healthy()
    wait_until(lambda: Connection(cluster.port)("FCALL", "version", 0) == 8, "the library is back")


with Cluster(sys.argv[1], nodes=3) as three, redis_server() as redis_port:
    as_redis(Connection(redis_port), Connection(three.port))
    limits(Connection(three.port))
    in_branches(three.nodes[0])
    on_all_nodes(three)
