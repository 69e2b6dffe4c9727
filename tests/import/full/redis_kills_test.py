#!/usr/bin/python3
"""An import from Redis into five nodes, under writes, while the command and a node are killed; its memory; TLS."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from cluster import Cluster, free_port, wait_until
from projects import create_project

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from redis_move import Connection, assert_same, do, fill_all, move_from, redis_server  # noqa: E402

CAIRN = sys.argv[1]
GRANTS = "~* +@read +@connection +info +function|dump +replconf +psync"  # as in the guide


def write_until(stop, port):
    redis = Connection(port)
    while not stop.wait(0.002):
        do(redis, "INCR count; RPUSH log x; PSETEX brief 50 x; SELECT 3; INCR count; APPEND log x; SELECT 0")


def add_long_list(redis, thousands, size):
    for _ in range(thousands):
        redis("RPUSH", "large", *(os.urandom(size) for _ in range(1000)))


def kill_in_copy(move):
    with move.running(until=""):
        wait_until(lambda: move.target("LLEN", "large"), "the copy is under way")


def await_progress(move):
    def has_arrived():
        count = move.target("GET", "count")
        return isinstance(count, bytes) and int(count) > wanted

    wanted = int(move.source("GET", "count"))
    wait_until(has_arrived, "Cairn follows")


def under_writes(move, cluster):
    fill_all(move.source)
    add_long_list(move.source, 100, 10)
    stop = threading.Event()
    threading.Thread(target=write_until, args=(stop, move.port), daemon=True).start()
    kill_in_copy(move)
    for _ in range(15):
        with move.running():
            await_progress(move)
    with move.running() as first, move.running():
        assert first.wait() == 0
        assert "Stop the application" in move.run("--cutover", code=1)
        do(move.source, "CLIENT KILL TYPE replica")
        for node in cluster.nodes[0], move.node:
            await_progress(move)
            node.kill()
            node.start()
            cluster.wait_healthy()
            move.target = move.connect()
        await_progress(move)
        stop.set()
        wait_until(lambda: not move.source("EXISTS", "brief"), "the writer has stopped")
        move.run("--cutover")
    assert_same(move.source, move.target)
    move.check_way_out()


def file_resumes(move):
    do(move.source, "RPUSH before a; SELECT 3")
    do(move.target, "SELECT 3")
    add_long_list(move.source, 100, 10)
    move.address = str(move.save())
    kill_in_copy(move)
    assert "begins again" not in move.run()
    move.run("--cutover")
    assert_same(move.source, move.target)


def within_memory(move):
    add_long_list(move.source, 200, 1000)
    for option in "--no-follow", "--cutover":
        done = subprocess.run(["time", "-f", "%M", *move.command(option)], env=move.variables, stderr=subprocess.PIPE)
        print(option, "KiB:", done.stderr)
        assert done.returncode == 0 and int(done.stderr) < 80 << 10, done
    assert move.target("LLEN", "large") == 200_000


def with_tls(directory):
    def run(*options):
        return subprocess.run([CAIRN, "import", f"rediss://mover:@127.0.0.1:{port}", "--tls", ours, "--user",
                               project.user, "--address", cluster.nodes[0].address, *options],
                              text=True, capture_output=True,
                              env={**os.environ, "CAIRN_PASSWORD": project.password, "REDISCLI_AUTH": "secret"})

    ours, theirs, port = directory / "ours/127.0.0.1", directory / "theirs/127.0.0.1", free_port()
    for files in ours, theirs:
        subprocess.run([CAIRN, "cert", files.name, "--dir", files.parent], check=True, stdout=subprocess.DEVNULL)
    with Cluster(CAIRN, options=["--tls", str(ours)]) as cluster, redis_server(
            "redis-server", "--tls-port", str(port), "--tls-cert-file", theirs / "tls.crt", "--tls-key-file",
            theirs / "tls.key", "--tls-ca-cert-file", theirs / "ca.crt", "--requirepass", "other") as plain:
        project = create_project(cluster.nodes[0], "shop")
        do(Connection(plain), "AUTH other; MSET a 1 b 2; ACL SETUSER mover on >secret " + GRANTS)
        assert "certificate" in run("--source-tls", ours).stderr
        assert "has caught up" in (done := run("--source-tls", theirs, "--no-follow")).stdout, done
        assert "equal: database 0, 2 keys" in (done := run("--source-tls", theirs, "--cutover")).stdout, done


with tempfile.TemporaryDirectory() as scratch:
    with_tls(Path(scratch))
with Cluster(CAIRN, 5) as five, move_from(five.nodes[-1], "redis-server", "--repl-backlog-size", "64mb") as current:
    under_writes(current, five)
with Cluster(CAIRN) as one:
    for case in file_resumes, within_memory:
        with move_from(one.nodes[0]) as current:
            case(current)
