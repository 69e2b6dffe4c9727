#!/usr/bin/python3
"""`cairn import` from a Redis that has replicas, or is one."""
# SPDX-License-Identifier: Apache-2.0
import os
import signal
import sys

from cluster import PATIENCE_SECONDS, Cluster, free_port, wait_until
from redis_move import Connection, assert_same, do, move_from, redis_server

SILENT = "does not hear from its master"


def info(redis):
    return dict(line.split(":", 1) for line in redis("INFO").decode().splitlines() if ":" in line)


def attach(replica, port):
    do(replica, f"REPLICAOF 127.0.0.1 {port}")
    wait_until(lambda: info(replica)["master_link_status"] == "up", "the replica follows")


def from_a_replica(move, port):
    master = Connection(port)
    do(master, "CONFIG SET repl-ping-replica-period 1 repl-diskless-sync-delay 0; SET old 1")
    attach(move.source, port)
    move.run("--scan")
    process = int(info(master)["process_id"])
    do(move.source, "CONFIG SET repl-timeout 3")
    os.kill(process, signal.SIGSTOP)  # the link is still "up" when the cutover begins
    try:
        assert SILENT in move.run("--scan", "--cutover", code=1)
    finally:
        os.kill(process, signal.SIGCONT)
    do(move.source, f"CONFIG SET repl-timeout 60; REPLICAOF 127.0.0.1 {free_port()}")
    do(master, "SET new 1")
    said = move.run("--scan", "--cutover", code=1)
    assert SILENT in said and "equal" not in said, said
    attach(move.source, port)
    wait_until(lambda: move.source("EXISTS", "new"), "the replica has caught up")
    move.run("--scan", "--cutover", "--recopy")
    assert_same(master, move.target)


def fail_over(move, port):
    source, heir = move.source, Connection(port)
    do(source, "CONFIG SET repl-ping-replica-period 3600 repl-timeout 7200")
    with move.running():
        for _ in "at the offset 0", "after a write":
            do(source, "FAILOVER TIMEOUT 600")
            wait_until(lambda: info(source)["master_failover_state"] != "waiting-for-sync", "it has looked for an heir")
            assert info(source)["role"] == "master"
            do(source, "INCR count")
            assert source("WAIT", 1, int(PATIENCE_SECONDS * 1000)) == 1
            assert move.target("GET", "count") == source("GET", "count")
        assert ",port=0," in info(source)["slave0"], "Sentinel must not be able to reach the importer"
        attach(heir, move.port)
        do(source, "FAILOVER")
        wait_until(lambda: info(heir)["role"] == "master", "the real replica is the master")
        do(heir, "CONFIG SET repl-ping-replica-period 1; INCR count")
        wait_until(lambda: move.target("GET", "count") == b"3", "the import goes on")
    move.run("--cutover")
    assert_same(heir, move.target)


def shut_down(move, _):
    log = cluster.directory / "redis.log"
    with move.running():
        do(move.source, "CONFIG SET shutdown-timeout 3600; SET last 1")
        os.kill(int(info(move.source)["process_id"]), signal.SIGTERM)
        wait_until(lambda: "1 of 1 replicas are in sync" in log.read_text(), "the source stops waiting")
        assert move.target("GET", "last") == b"1"


with Cluster(sys.argv[1], 1) as cluster:
    for case in shut_down, from_a_replica, fail_over:
        with redis_server("redis-server") as other, \
                move_from(cluster.nodes[0], "redis-server", "--logfile", f"{cluster.directory}/redis.log") as current:
            case(current, other)
