#!/usr/bin/python3
"""Transfers between accounts in all partitions, while nodes are killed and cut off. No money may appear or vanish.

Each transfer has an id, so the test knows the outcome of every one, and can check each balance and not only the total.
The nodes run in network namespaces, which needs root.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import random
import subprocess
import sys
import threading
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import redis
from cluster import Cluster, Node, wait_until

ACCOUNTS = [f"account-{number}" for number in range(30)]
FAULTS = 8
TRANSFERS_PER_PHASE = 150
SKIPPED = 77
TAG = random.SystemRandom().randrange(1000, 10000)
NETWORK = f"10.{TAG % 200 + 20}.{TAG // 100}"


def ip(command):
    subprocess.run(["ip", *command.split()], check=True)


class IsolatedNode(Node):
    @property
    def namespace(self):
        return f"cb{TAG}-{self.host.split('.')[-1]}"

    def command(self):
        return ["ip", "netns", "exec", self.namespace, *super().command()]


def make_nodes(cluster, cleanup):
    bridge = f"cbb{TAG}"
    try:
        ip(f"link add {bridge} type bridge")
    except subprocess.CalledProcessError:
        print("skipped: cannot make a network bridge")
        sys.exit(SKIPPED)
    cleanup.callback(ip, f"link del {bridge}")
    ip(f"addr add {NETWORK}.254/24 dev {bridge}")
    ip(f"link set {bridge} up")
    for number in (1, 2, 3):
        join = ["--join", cluster.nodes[0].address] if cluster.nodes else []
        node = IsolatedNode(cluster.binary, cluster.directory / f"node-{number}",
                            ["--insecure", "--partitions", "16", *join], f"{NETWORK}.{number}:7001")
        ip(f"netns add {node.namespace}")
        cleanup.callback(ip, f"netns del {node.namespace}")
        ip(f"link add cbv{TAG}-{number} type veth peer name eth0 netns {node.namespace}")
        ip(f"link set cbv{TAG}-{number} master {bridge} up")
        for step in (f"addr add {node.host}/24 dev eth0", "link set eth0 up", "link set lo up"):
            ip(f"-n {node.namespace} {step}")
        cluster.nodes.append(node)
        node.start()
        if not join:
            node.found_cluster()
        node.wait_ready()
    cluster.wait_healthy()


class Bank:
    def __init__(self, nodes):
        self.clients = [redis.Redis(host=node.host, port=node.port, socket_timeout=30) for node in nodes]
        self.stopping = threading.Event()
        self.transfers = []
        self.audits = 0

    def transfer_until_stopped(self, seed):
        dice = random.Random(seed)
        while not self.stopping.is_set():
            source, target = dice.sample(ACCOUNTS, 2)
            amount, transfer_id = dice.randrange(1, 100), uuid.uuid4().hex
            while True:  # with the same id, until some node tells the outcome
                with contextlib.suppress(redis.RedisError):
                    pipeline = dice.choice(self.clients).pipeline().execute_command("ONCE", transfer_id, "1h")
                    pipeline.decrby(source, amount).incrby(target, amount).execute()
                    break
                self.stopping.wait(0.01)
            self.transfers.append((source, target, amount))

    def audit_until_stopped(self):
        while not self.stopping.wait(0.01):
            with contextlib.suppress(redis.RedisError):
                balances = random.choice(self.clients).mget(ACCOUNTS)
                assert sum(int(balance or 0) for balance in balances) == 0, balances
                self.audits += 1

    def check_balances(self):
        expected = Counter()
        for source, target, amount in self.transfers:
            expected.update({source: -amount, target: amount})
        balances = [int(balance or 0) for balance in self.clients[0].mget(ACCOUNTS)]
        assert balances == [expected[account] for account in ACCOUNTS], (balances, expected)


def inflict_faults(cluster, bank):
    def progress():
        goal = len(bank.transfers) + TRANSFERS_PER_PHASE
        wait_until(lambda: len(bank.transfers) >= goal, "transfers go on")

    def route_to_peers(node, verb):
        for peer in cluster.nodes:
            if peer is not node:
                ip(f"-n {node.namespace} route {verb} blackhole {peer.host}")

    for fault in range(FAULTS):
        node = cluster.nodes[fault % 3]
        progress()
        if fault % 2 == 0:
            node.kill()
            progress()
            node.start()
        else:
            route_to_peers(node, "add")
            progress()
            route_to_peers(node, "del")
        cluster.wait_healthy()


with contextlib.ExitStack() as undo, Cluster(sys.argv[1], nodes=0) as cluster:
    make_nodes(cluster, undo)
    bank = Bank(cluster.nodes)
    with ThreadPoolExecutor(9) as threads:
        running = [threads.submit(bank.transfer_until_stopped, seed) for seed in range(8)]
        running.append(threads.submit(bank.audit_until_stopped))
        try:
            inflict_faults(cluster, bank)
        finally:
            bank.stopping.set()
    for thread in running:
        thread.result()
    bank.check_balances()
    assert bank.audits > 0
    print(f"{len(bank.transfers)} transfers and {bank.audits} audits under {FAULTS} faults: every balance is right")
