#!/usr/bin/python3
"""`cairn import` from Redis: as a replica, by SCAN and from a file; refusals, gaps and differences; the way out."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import PATIENCE_SECONDS, Cluster, wait_until
from redis_move import CHANGES, FAR_MS, Connection, assert_same, do, fill_all, move_from

OFFSET = 5  # in the import's record
PLANTED = {"count": "INCR count", "list": "LSET list 2000 x", "set": "SADD set y", "hash": "HSET hash 7 x",
           "zset": "ZINCRBY zset 1e-9 9", "jobs": "XCLAIM jobs g one 0 2", "timed": f"PEXPIREAT timed {FAR_MS + 1}",
           "sketch": "PFADD sketch planted", "b": "DEL b", "extra": "SET extra 1", "sorted": "SET sorted 1",
           "stream": "XGROUP SETID stream idle 1"}


def as_replica(move):
    source, target = move.source, move.target
    fill_all(source)
    do(source, "SET early 1; MOVE early 3")
    assert "0 refused" in move.run("--check") and target("DBSIZE") == 0
    with move.running():
        do(source, CHANGES)
        wait_until(lambda: target("GET", "count") == b"3", "the changes arrive")
    # The first deadline has passed by the time that Cairn hears of it.
    do(source, "INCR count; MULTI; SET renewed 1 PX 1000; PERSIST renewed; EXEC; SET gone 1 PX 1000")
    wait_until(lambda: not source("EXISTS", "gone"), "a key expires")
    with move.running() as follower:
        do(target, ";".join(PLANTED.values()))
        output = move.run("--cutover", code=1)
        assert follower.wait(PATIENCE_SECONDS) == 0
    assert {line.split('"')[1] for line in output.splitlines() if line.startswith("the key")} == set(PLANTED), output
    assert "DIFFERENT: database 0" in output and "equal: database 3" in output, output
    assert "The cutover is done" in move.run("--cutover", "--recopy")
    assert_same(source, target)
    do(target, "LOCK left_out 3600000")
    move.check_way_out()
    assert "has keys already" in move.run(code=1)


def with_functions(move):
    def load(side, name, version):
        code = f"#!lua name={name}\nredis.register_function('{name}', function() return {version} end)"
        assert side("FUNCTION", "LOAD", "REPLACE", code) == name.encode()

    load(move.source, "kept", 1)
    load(move.source, "gone", 1)
    load(move.target, "other", 1)
    assert "has functions already" in move.run(code=1)
    do(move.target, "FUNCTION FLUSH")
    move.run("--no-follow")
    load(move.source, "kept", 2)
    do(move.source, "FUNCTION DELETE gone")
    move.run("--no-follow")
    assert move.target("FCALL", "kept", 0) == 2 and "not found" in move.target("FCALL", "gone", 0)
    load(move.target, "kept", 3)
    assert 'name=kept" differs' in move.run("--cutover", code=1)
    move.run("--cutover", "--recopy")
    assert move.target("FCALL", "kept", 0) == 2
    move.check_way_out()


def with_gap(move):
    do(move.source, "CONFIG SET repl-backlog-size 16384 repl-diskless-sync no; SET timed 1 EX 9000")
    move.run("--no-follow")
    do(move.source, "SWAPDB 1 2; INCR count")
    assert "not applied: SWAPDB" in move.run("--no-follow", code=1)
    wait_until(lambda: b"connected_slaves:0" in move.source("INFO"), "the source forgets its replica")
    for _ in range(20):
        move.source("APPEND", "long", "x" * 20000)
    assert "there is a gap" in move.run(code=1)
    move.run("--cutover", "--recopy")
    assert_same(move.source, move.target)


def by_scan(move):
    source = move.source
    do(source, "ACL SETUSER mover on >p@ss ~* +@read +@connection +info +function|dump; SET timed 1 EX 9000")
    do(source, "SET cairn:import 1; SETRANGE huge 17000000 x; SET moved 1; MOVE moved 17; RPUSH list a b")
    do(source, "SWAPDB 5 6")
    source("SADD", "wide", "x" * 70000)
    source("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
    move.address = f"redis://mover:secret@127.0.0.1:{move.port}"
    output = move.run(code=1)
    assert "WRONGPASS" in output and "secret" not in output, output
    move.address = move.address.replace("secret", "p%40ss")
    output = move.run(code=1)
    for text in '"cairn:import"', '"huge"', '"wide"', "database 17", "command swapdb", "writers must stop":
        assert text in output, (text, output)
    assert move.target("DBSIZE") == 0
    assert "later writes are not followed" in move.run("--skip-refused")
    move.run("--cutover", "--skip-refused")
    do(source, "DEL cairn:import huge wide")
    assert move.target("FCALL", "f", 0) == 1
    assert_same(source, move.target)


def from_file(move):
    do(move.source, "SET timed value EX 9000; SELECT 3; RPUSH list a b")
    move.source("MSET", *range(2600))  # enough for the copy to open its lanes
    file = move.save()
    move.address, whole = str(file), file.read_bytes()
    for damaged, text in (whole[:-12], "cut short"), (whole.replace(b"value", b"valve"), "checksum"), (b"a", "not an"):
        file.write_bytes(damaged)
        assert text in move.run(code=1) and move.target("DBSIZE") == 0
    file.write_bytes(whole)
    assert "does not apply" in move.run("--database", "x", code=2)
    move.run()
    do(move.target, "SET extra 1")
    assert "keys that the file lacks" in move.run("--cutover", code=1)
    move.run("--cutover", "--recopy")
    assert_same(move.source, move.target)


def with_templates(move):
    """Redis 8.10 stores the names of fields once for several hashes. Redis 8.12 has sets whose members expire."""
    file = move.save()
    listpack = b"\x0e\x0e\0\0\0\3\0" + b"\7\1\x81x\2\5\1\xff"
    file.write_bytes(b"REDIS0017\xf2\7\2\1a\1b\xfe\0" + b"\x1e\3one" + listpack + b"\x23\3set" + bytes(8) + b"\1\1\1m"
                     + b"\xf1\x20\3two\7\1y\1z\xff" + bytes(8))
    move.address = str(file)
    assert '"set" of database 0: members of the set expire' in move.run("--skip-refused")
    assert [move.target("HMGET", key, "a", "b") for key in ("one", "two")] == [[b"x", b"5"], [b"y", b"z"]]


def with_long_commands(move):
    many = range(70000)
    do(move.source, "CONFIG SET repl-ping-replica-period 3600 repl-backlog-size 16mb")  # no PING moves the offset
    move.run("--no-follow")
    move.source("SADD", "set", *many)
    move.source("ZADD", "zset", "GT", *many)
    move.run("--no-follow")
    record = move.target("GET", "cairn:import").split()
    move.source("RPUSH", "list", *many)
    # What a run leaves that is killed after two pieces of that command.
    move.target("RPUSH", "list", *many[:16000])
    record[OFFSET + 2] = b"%d" % (int(record[OFFSET]) + 2)
    move.target("SET", "cairn:import", b" ".join(record))
    move.run("--no-follow")
    move.run("--cutover")
    assert_same(move.source, move.target)


def abandoned(move):
    do(move.source, "SET timed 1 EX 9000")
    move.run("--no-follow")
    before = move.target("GET", "cairn:import").split()
    do(move.source, "INCR count")
    move.run("--no-follow")
    # A kill between the commits of two databases leaves the offset to resume at behind what the first has applied.
    record = move.target("GET", "cairn:import").split()
    assert int(before[OFFSET]) < int(record[OFFSET])
    record[OFFSET] = before[OFFSET]
    move.target("SET", "cairn:import", b" ".join(record))
    move.run("--no-follow")
    move.run("--abandon")
    assert_same(move.source, move.target)
    assert "no import" in move.run("--abandon", code=1)


with Cluster(sys.argv[1]) as cluster:
    outsider = Connection(cluster.port)
    do(outsider, "SET outsider 1; SELECT 3; SET outsider 1")
    for case in as_replica, with_functions, with_gap, by_scan, from_file, with_templates, with_long_commands, abandoned:
        with move_from(cluster.nodes[0], "redis-server", "--databases", "20") as current:
            case(current)
    assert outsider("KEYS", "*") == [b"outsider"]
