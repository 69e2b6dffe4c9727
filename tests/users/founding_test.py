#!/usr/bin/python3
"""Three nodes with one command line, TLS and users: they form one cluster, and survive the loss of each one's disk."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import shutil
import subprocess
import tempfile

from cluster import PATIENCE_SECONDS, Cluster, Node, by_tier, free_port, wait_until
from secure_cluster import CAIRN, Client, expect, password_of, run

CONTENT = os.urandom(200_000)  # large enough to be stored as a chunk


def health(node):
    wait_until(node.status, f"{node.address} answers")
    status, body = node.http("GET", "/health")
    return status, json.loads(body).get("reason", "")


def init(address, *options):
    return subprocess.Popen([CAIRN, "init", "--address", address, "--tls", "certs/node", *options], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def init_is_refused(address, reason):
    command = init(address, "--wait", "0s")
    printed = command.communicate(timeout=PATIENCE_SECONDS)[0]
    assert command.returncode == 1 and reason in printed, printed


def one_cluster_is_founded(nodes, addresses):
    *early, late = random.sample(nodes, len(nodes))
    for node in early:
        node.start()
    for node in early:
        status, reason = health(node)
        assert status == 503 and "cairn init" in reason, reason
    init_is_refused(addresses, late.address)
    late.start()
    wait_until(late.status, "the last node answers")
    assert [node.status()["node"] for node in nodes] == [0, 0, 0]
    commands = [init(node.address) for node in nodes]
    printed = [command.communicate(timeout=PATIENCE_SECONDS)[0] for command in commands]
    assert sorted(command.returncode for command in commands) == [0, 1, 1], printed
    for node in nodes:
        node.wait_ready()
    assert len({node.status()["cluster"] for node in nodes}) == 1


def wait_healthy(root):
    wait_until(lambda: "Healthy." in (said := root.cairn("status")) and ": 3 nodes" in said, "the cluster is healthy")


def wipe(node):
    node.kill()
    shutil.rmtree(node.directory)


def a_node_without_its_list_serves_nothing(node):
    listed, node.options = node.options, node.options[:-2]
    anybody = Client(node, None, "certs/ca.crt")
    for _ in range(2):  # a restart does not make it serve
        node.start()
        wait_until(lambda: "has founded a new cluster" in health(node)[1], "the node has noticed the others")
        assert health(node)[0] == 503
        assert "--keep-new-cluster" in anybody.cairn("query", "SET", "k", "stray")
        assert anybody.http("POST", "/api/tables", {"name": "stray"})[0] == 503
        node.stop()
    node.options += ["--keep-new-cluster"]
    node.start()
    node.wait_ready()
    assert "OK" in anybody.cairn("query", "SET", "k", "stray")
    wipe(node)
    node.options = listed


def a_reachable_node_without_its_list_founds_nothing(node):
    """The node does not know this spelling of loopback, so it takes itself to be reachable from elsewhere."""
    listed, node.options = node.options, node.options[:-2] + ["--advertise", f"[::ffff:127.0.0.1]:{node.port}"]
    node.start()
    wait_until(lambda: node.status().get("node") or "expect one of theirs" in health(node)[1], "the members call")
    assert health(node)[0] == 503
    init_is_refused(node.address, "expect one of theirs")
    assert node.status()["node"] == 0
    wipe(node)
    node.options = listed


def a_service_founds_only_at_its_first_start(cluster):
    node = Node(cluster.binary, cluster.directory / "service", ["--tls", "certs/node", "--first-start-file", "started"])
    cluster.nodes.append(node)
    node.start()
    wait_until(lambda: os.path.exists("started"), "the node has founded its cluster")
    wipe(node)
    node.start()
    assert health(node)[0] == 503 and "data directory is empty" in health(node)[1]
    command = init(node.address)
    printed = command.communicate(timeout=PATIENCE_SECONDS)[0]
    assert command.returncode == 0 and health(node)[0] == 200, printed


def an_address_in_use_is_refused(cluster, addresses):
    expect("has the address", CAIRN, "serve", "--listen", "127.0.0.1:0", "--advertise", cluster.nodes[0].address,
           "--data", cluster.directory / "double", "--tls", "certs/node", "--join", addresses)


def the_operator_gives_up_what_only_the_disk_had(root):
    root.cairn("table", "create", "shared", "--replication", "multi", "--partitions", "1")
    wait_healthy(root)
    old = root.node.status()["node"]
    wipe(root.node)
    root.node.start()
    wait_until(lambda: f"NodeReplaced on node {old}" in root.cairn("alerts"), "the alert asks the operator")
    assert f"has taken the address of node {old}" in root.cairn("status")
    wait_until(lambda: "is removed" in root.cairn("node", "decommission", old, "--force"), "the member is removed")
    wait_healthy(root)


def main():
    run(CAIRN, "cert", "node")
    addresses = ",".join(f"127.0.0.1:{free_port()}" for _ in range(3))
    options = ["--tls", "certs/node", "--join", addresses]
    with Cluster(CAIRN, nodes=0) as cluster:
        nodes = cluster.nodes
        nodes += [Node(cluster.binary, cluster.directory / f"node-{i}", options, address)
                  for i, address in enumerate(addresses.split(","))]
        one_cluster_is_founded(nodes, addresses)
        expect("created", CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--tls", "certs/node",
               "--address", addresses, stdin=password_of("root"))
        clients = [Client(node, "root", "certs/ca.crt").wait_known() for node in nodes]
        root, founded = clients[0], nodes[0].status()["cluster"]
        wait_healthy(root)
        assert root.http("PUT", "/files")[0] == root.http("PUT", "/files/a", CONTENT)[0] == 200
        assert "INSERT" in root.psql("CREATE TABLE t (n int)", "INSERT INTO t VALUES (0)")
        an_address_in_use_is_refused(cluster, addresses)
        for turn, client in enumerate(sorted(clients, key=lambda each: each.node.status()["node"]), start=1):
            wait_healthy(root)
            wipe(client.node)
            if turn == 1:
                a_reachable_node_without_its_list_founds_nothing(client.node)
                a_node_without_its_list_serves_nothing(client.node)
            client.node.start()
            wait_until(client.node.status, "the empty node answers")
            init_is_refused(client.node.address, "in a cluster already")
            wait_healthy(client)
            assert (client.node.status()["cluster"], client.node.status()["node"]) == (founded, 3 + turn)
            assert "NOAUTH" in Client(client.node, None, "certs/ca.crt").cairn("query", "SET", "k", "v")
            assert client.psql("SELECT count(*) FROM t", "INSERT INTO t VALUES (0)").split()[0] == str(turn)
        assert root.http("GET", "/files/a") == (200, CONTENT)
        if by_tier(False, True):
            the_operator_gives_up_what_only_the_disk_had(root)
        a_service_founds_only_at_its_first_start(cluster)


with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    main()
