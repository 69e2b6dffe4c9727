#!/usr/bin/python3
"""Nodes that know each other by name form a cluster while look-ups take five seconds, and need no name server later.

The cluster also survives the loss of its founder as soon as `cairn init` has returned.
"""
# SPDX-License-Identifier: Apache-2.0
# test-build: release names_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, Node, free_port, wait_until

HOSTS = [f"db{number}.test" for number in (1, 2, 3)]


def set_names(seconds, addresses):
    fresh = names.with_suffix(".new")
    fresh.write_text("".join(f"{host} {seconds} {address}\n" for host, address in zip(HOSTS, addresses)))
    fresh.replace(names)


def cairn(node, *words):
    return subprocess.run([node.binary, *words, "--address", node.address], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)


def await_write(node, value):
    wait_until(lambda: "OK" in cairn(node, "query", "SET", "k", value).stdout, f"{node.address} takes a write")


def stored_addresses(node):
    path = node.directory / "addresses"
    return path.read_text() if path.exists() else ""


with Cluster(sys.argv[1], nodes=0) as cluster:
    names = cluster.directory / "names"
    ports = [free_port() for _ in HOSTS]
    advertised = [f"{host}:{port}" for host, port in zip(HOSTS, ports)]
    set_names(5, ["127.0.0.1"] * 3)
    for host, port, address in zip(HOSTS, ports, advertised):
        options = ["--advertise", address, "--join", ",".join(advertised), "--insecure", "--partitions", "2"]
        node = Node(cluster.binary, cluster.directory / host.split(".")[0], options, f"127.0.0.1:{port}")
        node.variables = {"LD_PRELOAD": str(cluster.binary.with_name("names_preload.so")), "NAMES_FILE": str(names)}
        cluster.nodes.append(node)
        node.start()
    founder, second, third = cluster.nodes
    done = cairn(founder, "init", "--wait", "60s")
    founder.kill()
    assert done.returncode == 0, done
    await_write(second, "without the founder")

    # Both restart while the name server does not answer.
    wait_until(lambda: HOSTS[2] in stored_addresses(second) and HOSTS[1] in stored_addresses(third), "they are stored")
    set_names(5, ["-"] * 3)
    for node in second, third:
        node.kill()
        node.start()
    await_write(third, "without names")
    wait_until(lambda: "env.name_not_resolved" in second.log.read_text(), "the failure is logged")

    # The remembered address does not outlive a new answer.
    third.kill()
    set_names(0, ["127.0.0.1", "127.0.0.1", "127.0.0.2"])
    third.host, third.address = "127.0.0.2", f"127.0.0.2:{third.port}"
    third.start()
    await_write(second, "at a new address")
    wait_until(lambda: f"{HOSTS[2]} 127.0.0.2" in stored_addresses(second), "the new address is stored")
    second.stop()
