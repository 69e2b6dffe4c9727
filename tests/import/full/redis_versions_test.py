#!/usr/bin/python3
"""Imports from Redis 8 and Valkey, with fields that expire and with what only they have; both load Cairn's file."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import socket
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from conda import conda_environment

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from redis_move import CHANGES, assert_same, do, fill_all, move_from  # noqa: E402

NEWER = """HSETEX user EX 9000 FIELDS 4 a 1 b 2 c 3 d 4; HGETEX user EX 8000 FIELDS 1 a; HPERSIST user FIELDS 1 b
HINCRBYFLOAT user c 1.5; HEXPIRE user 9500 GT FIELDS 2 a c; HGETDEL user FIELDS 1 d; SET b 3 IFEQ 2 EX 9000
HSETEX user FNX PX 1000 FIELDS 2 renewed 1 gone 1; HPERSIST user FIELDS 1 renewed"""


OF_REDIS_8 = """MSETEX 2 m1 1 m2 2 NX EX 9000; SET m1 3 IFNE 2; DELEX m2 IFEQ 2; INCREX m3 BYINT 4 EX 9000
BITOP ONE m4 m1 m3; XACKDEL jobs g ACKED IDS 1 2; XDELEX stream DELREF IDS 1 100001-5
XADD stream ACKED MAXLEN 5 * f v; XTRIM stream MAXLEN ~ 500 DELREF"""


def installed(package):
    return str(conda_environment(package.replace("=", "-"), package) / "bin" / package.split("=")[0])


def follow(move, more="PING"):
    source = move.source
    fill_all(source)
    do(source, "HEXPIRE hash 9000 FIELDS 2 0 7; HSETEX small EX 9000 FIELDS 1 a 1")
    do(source, "CONFIG SET list-max-listpack-size -5")
    source("RPUSH", "boundary", "e" * 16378, "next")  # the element has 16,383 bytes, which versions encode differently
    move.run("--no-follow")
    do(source, f"{CHANGES};{NEWER};{more}")
    source("RESTORE", "restored", 9_000_000, source("DUMP", "small"))
    wait_until(lambda: source("HLEN", "user") == 4, "a field expires")
    move.run("--no-follow")
    do(move.target, "HPERSIST hash FIELDS 1 7")
    output = move.run("--cutover", "--recopy")
    assert '"hash" of database 0 differs' in output and "Replaced 1 " in output, output
    assert_same(source, move.target)


def refusals(move):
    do(move.source, """XADD produced IDMP p 1 * f v; XADD returned 1 f v; XGROUP CREATE returned g 0; SET kept 1
        XREADGROUP GROUP g c STREAMS returned >; XNACK returned g FAIL IDS 1 1; VADD vectors VALUES 2 1 2 e""")
    output = move.run("--check", code=1)
    assert all(text in output for text in ('"produced"', '"returned"', "vectorset", "xnack", "Checked 4")), output
    do(move.source, "ARSET array 0 x")
    assert '"array"' in move.run("--check", code=1)
    assert '"array"' in move.run("--scan", "--skip-refused")
    move.run("--cutover", "--skip-refused")
    assert move.target("KEYS", "*") == [b"kept"]


with Cluster(sys.argv[1]) as cluster:
    redis, valkey = installed("redis-server=8.8"), installed("valkey-server=9.1")
    with move_from(cluster.nodes[0], redis) as current:
        follow(current, OF_REDIS_8)
        current.check_way_out(redis)
    with move_from(cluster.nodes[0], valkey) as current:
        follow(current)
        for side in current.source, current.target:
            do(side, "DEL hash small user restored")  # Valkey stores the deadlines of fields in another form
        current.check_way_out(valkey)
    with move_from(cluster.nodes[0], redis) as current:
        refusals(current)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            current.address = f"rediss://127.0.0.1:{silent.getsockname()[1]}"
            assert "write redis://" in current.run(code=1)
