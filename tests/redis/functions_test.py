#!/usr/bin/python3
"""Functions answer as a real redis-server does, reach all nodes at once, outlive a restart, and may keep no state."""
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
    "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, other=1}", READER,
    *(f"#!lua name=a\nredis.register_function{{{named}}}" for named in (
        "function_name='f'", "function_name='f', callback=1", "function_name={}", "callback=function() end"))]
RATES = """#!lua name=rates
local RATES, TAX, depth = {gold = {3, 0 / 0}, plain = {1}}, 2, 0
RATES.all = RATES
local function taxed(n) return n * TAX end
local function nested(n) depth = depth + 1
    local found = n > 1 and nested(n - 1) or depth depth = depth - 1 return found end
redis.register_function('rate', function(keys, args) return taxed(RATES.all[args[1]][1]) + math.floor(0.5) end)
redis.register_function('nested', function() return nested(3) end)
redis.register_function('object', function() return setmetatable({}, {__index = RATES}).gold[1] end)"""
CALLS = """FCALL add 1 sum 5; FCALL ADD 1 sum 2; FCALL echo 2 a b c; FCALL echo 0; FCALL_RO peek 1 sum
FCALL peek 1 none
FCALL_RO add 1 sum 1; FCALL cheat 1 sum 1; FCALL fail 1 text; GET text; FCALL globals 0; FCALL absent 0
FCALL add x; FCALL add -1; FCALL add 3 a; MULTI; FCALL add 1 sum 1; FCALL peek 1 sum; EXEC
FUNCTION LIST LIBRARYNAME rea* WITHCODE; FUNCTION LIST LIBRARYNAME none; FUNCTION LIST LIBRARYNAME; FUNCTION LIST x
FUNCTION DELETE absent; FUNCTION KILL; FUNCTION LOAD x y; FUNCTION RESTORE nonsense_of_some_length; FLUSHALL
FCALL rate 0 gold; FCALL rate 0 plain; FCALL nested 0; FCALL nested 0; FCALL object 0; FCALL late 0; FUNCTION STATS
FUNCTION FLUSH SYNC now; FUNCTION RESTORE a FLUSH now; FUNCTION DELETE rates
FCALL add 1 sum 1; FUNCTION DELETE shop; FCALL add 1 sum 1"""


def as_redis(redis, cairn):
    def same(*words):
        theirs, ours = redis.ask(*words), cairn.ask(*words)
        assert theirs == ours, (words, theirs, ours)

    for protocol in 3, 2:
        redis.ask("HELLO", protocol), cairn.ask("HELLO", protocol)
        for line in "FUNCTION FLUSH", "FUNCTION LIST", "FUNCTION DUMP", "FCALL add 0":
            same(*line.split())
        for code in SHOP, READER, RATES, *BAD_LIBRARIES:
            same("FUNCTION", "LOAD", code)
        for line in CALLS.replace("\n", ";").split(";"):
            same(*line.split())
    same("FUNCTION", "LOAD", "REPLACE", SHOP)
    theirs, ours = redis("FUNCTION", "DUMP"), cairn("FUNCTION", "DUMP")
    for policy in "REPLACE", "FLUSH":
        assert redis("FUNCTION", "RESTORE", ours, policy) == cairn("FUNCTION", "RESTORE", theirs, policy) == b"OK"
        same("FCALL", "echo", 1, "a", "b")
    same("FUNCTION", "DELETE", "shop")
    same("FUNCTION", "RESTORE", ours)
    same("FCALL", "echo", 0)


def limits(cairn):
    def load(body):
        return cairn("FUNCTION", "LOAD", "REPLACE", "#!lua name=odd\n" + body)

    for code, name in ("redis.call('set', 'loading', 1)", "call"), ("local n = math.random(9)", "math"):
        assert f"nonexistent global variable '{name}'" in load(f"{code} {ONE}")
        assert cairn("EVAL", "return math.floor(redis.call('exists', 'loading'))", 0) == 0
    assert "64 KiB" in load("for i = 1, 1e6 do redis.register_function('f' .. i, function() end) end")
    assert "at most 1048576 bytes" in load(ONE + " " * 2**20)
    assert "more memory" in load("local s = 'x' while true do s = s .. s end")
    assert "'register_function'" in cairn("EVAL", ONE, 0)
    for value, change in (("0", "kept = kept + 1"), ("nil", "kept = 1 error('late')"), ("{}", "kept.new = 1"),
                          ("{{1}}", "table.remove(kept[1])"), ("{}", "setmetatable(kept, {})"),
                          ("{[{}] = 1}", "next(kept).new = 1"), ("('a b'):gmatch('%a')", "kept()")):
        assert load(f"""local kept = {value} local function helper() {change} end
            redis.register_function('keep', function() redis.call('set', 'undone', 1) helper() end) {ONE}""") == b"odd"
        assert "library's variable 'kept'" in cairn("FCALL", "keep", 0), change
        assert not cairn("EXISTS", "undone") and cairn("FCALL", "one", 0) == 1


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
