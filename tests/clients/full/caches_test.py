#!/usr/bin/python3
"""The caches of node-redis and redis-py, in a project on five nodes with TLS, while each other node is killed."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import tempfile

import redis
from cluster import Cluster, wait_until
from conda import conda_environment
from projects import create_project

KEYS = [f"key{i}" for i in range(30)]
PYTHON = conda_environment("redis-py", "redis-py>=6") / "bin" / "python"
CLIENTS = [["node", "tests/clients/caching_client.mjs"], [PYTHON, "tests/clients/caching_client.py"]]


def ask(client, line):
    print(line, file=client.stdin, flush=True)
    answer = client.stdout.readline().strip()
    assert answer, f"{client.args} has ended"
    return answer


def expect_cached(value):
    for client in clients:
        wait_until(lambda: {ask(client, key) for key in KEYS} == {f"{value} hit"}, f"{client.args[1]} caches {value}")


def url_of(node):
    return f"rediss://{project.user}:{project.password}@localhost:{node.port}"


with tempfile.TemporaryDirectory() as directory:
    subprocess.run([sys.argv[1], "cert", "node", "--dir", directory], check=True, stdout=subprocess.DEVNULL)
    authority = os.environ["NODE_EXTRA_CA_CERTS"] = f"{directory}/node/ca.crt"
    with Cluster(sys.argv[1], 5, ["--tls", f"{directory}/node"]) as cluster:
        *others, home = cluster.nodes
        project = create_project(home, "shop")
        clients = [subprocess.Popen([*command, url_of(home)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                   for command in CLIENTS]
        for client in clients:
            answers = [ask(client, f"own {i}") for i in range(50)]
            assert answers == [f"{i} miss" for i in range(50)], (client.args[1], answers)
        for number, victim in enumerate(others):
            writer = redis.from_url(url_of(others[number - 1]), ssl_ca_certs=authority)
            writer.mset(dict.fromkeys(KEYS, "before"))
            expect_cached("before")
            victim.kill()
            for key in KEYS:
                writer.set(key, "after")
            expect_cached("after")
            victim.start()
            victim.wait_ready()
            cluster.wait_healthy()
        for key in KEYS:
            writer.set(key, "brief", px=500)
        for client in clients:
            wait_until(lambda: all(ask(client, key).startswith("nil") for key in KEYS), "the keys expire")
            client.stdin.close()
            assert client.wait() == 0
