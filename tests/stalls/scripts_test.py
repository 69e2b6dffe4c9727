#!/usr/bin/python3
"""Compiling Lua and cjson neither hold up the event loop nor leak; and a stall of the loop is logged."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import signal
import sys
import time

import redis
from cluster import Cluster
from watched import watched_node

CHAIN = "local a return " + "a or " * 15000 + "7"
TOO_SLOW = "longer"  # in the errors of a script's time limit, which a busy machine can reach


def answer(watched, client, *command):
    def send():
        try:
            return client.execute_command(*command)
        except redis.ResponseError as error:
            return str(error)
    # An interpreter that has grown is closed, so a script that is sent again is compiled again.
    return watched.request(" ".join(map(str, command)), send, prepare=lambda: client.eval("string.rep('a', 3e6)", 0))


def check_compiling(watched, client):
    for command, expected in [(("EVAL", CHAIN, 0), 7),
                              (("SCRIPT LOAD", CHAIN + " "), hashlib.sha1(CHAIN.encode() + b" ").hexdigest()),
                              (("EVAL", "return loadstring(ARGV[1])()", 0, CHAIN), 7)]:
        found = answer(watched, client, *command)
        assert found == expected or TOO_SLOW in str(found), found
    plain = "local a = 0 " + "a = a + 1 " * 1000
    assert answer(watched, client, "EVALSHA", client.script_load(plain + "return a"), 0) == 1000
    assert "near '+'" in answer(watched, client, "SCRIPT LOAD", plain + "return +")
    script = "return select(2, loadstring(ARGV[1]))"
    assert b"near '+'" in answer(watched, client, "EVAL", script, 0, plain + "return +")


# The string makes cjson touch its buffer, so that a leak shows as resident memory.
EXHAUSTS_MEMORY = ("return pcall(cjson.decode, "
                   "'[\"' .. string.rep('a', 20e6) .. '\",' .. string.rep('{},', 1.5e6) .. '0]')")


def check_json_leaks_nothing(binary):
    """On a node whose allocator returns freed memory at once. Usually it keeps that for ten seconds."""
    with Cluster(binary, 0, ["--memory", "256MiB"]) as cluster:
        node = cluster.new_node()
        node.variables["MALLOC_CONF"] = "dirty_decay_ms:0"
        node.start()
        node.wait_ready()
        client = redis.Redis(host="127.0.0.1", port=node.port)
        sizes = []
        for _ in range(8):
            try:
                found = client.eval(EXHAUSTS_MEMORY, 0)
            except redis.ResponseError as error:
                found = error
            assert "more memory" in str(found), found
            sizes.append(round(node.resident_mib()))
        assert min(sizes[-2:]) - max(sizes[:2]) < 60, f"the node grows with each failure: {sizes} MiB"


def check_json(watched, client):
    script = "return #cjson.decode(cjson.encode(cjson.decode('[' .. string.rep('1.5,', 1000000) .. '0]')))"
    found = answer(watched, client, "EVAL", script, 0)
    assert found == 1000001 or TOO_SLOW in found, found
    for _ in range(8):
        assert "more memory" in answer(watched, client, "EVAL", EXHAUSTS_MEMORY, 0)
    assert answer(watched, client, "EVAL", "return cjson.decode('[5]')[1]", 0) == 5


def check_stall_is_logged(watched):
    """Stops the process while a script computes, until it has been caught inside the script's fiber."""
    busy = redis.Connection(port=watched.node.port, host="127.0.0.1")
    for _ in range(20):
        began = watched.cpu_seconds()
        busy.send_command("EVAL", "for i = 1, 1e8 do end", 0)
        while watched.cpu_seconds() - began < 0.05:
            time.sleep(0.005)
        watched.node.process.send_signal(signal.SIGSTOP)
        time.sleep(1.2)
        watched.node.process.send_signal(signal.SIGCONT)
        try:
            busy.read_response()
        except redis.ResponseError:
            pass
        if "request=redis-script" in watched.new_log():
            return
    raise AssertionError("no stall was logged")


def main():
    check_json_leaks_nothing(sys.argv[1])
    with watched_node(sys.argv[1]) as watched:
        client = redis.Redis(host="127.0.0.1", port=watched.node.port)
        check_json(watched, client)
        check_compiling(watched, client)
        check_stall_is_logged(watched)


if __name__ == "__main__":
    main()
