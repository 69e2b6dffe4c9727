"""Clients of Redis Cluster list and count each key once, with and without redirects."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from pathlib import Path

import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until

KEYS = sorted(f"key:{number}" for number in range(496))


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=PATIENCE_SECONDS).stdout


def is_whole(keys, scanned, count):
    return sorted(keys) == sorted(scanned) == KEYS and count == len(KEYS)


def masters(client):
    ranges = client.execute_command("CLUSTER", "SLOTS")
    ports = {master[1] for _, _, master, *_ in ranges}
    assert not ports & {replica[1] for one in ranges for replica in one[3:]}, ranges
    return ports


def javascript_lists_once():
    answers = json.loads(output_of("node", Path(__file__).with_name("cluster_listing.mjs"), str(cluster.port)) or "[]")
    return answers and all(is_whole(**answer) for answer in answers)


def python_lists_once():
    try:
        client = redis.RedisCluster("127.0.0.1", cluster.port, decode_responses=True, require_full_coverage=True)
    except redis.exceptions.RedisClusterException:  # a partition is between two leaders
        return False
    return is_whole(client.keys(target_nodes="primaries"), client.scan_iter(), client.dbsize(target_nodes="primaries"))


def tool_counts_once():
    report = output_of("redis-cli", "--cluster", "check", cluster.nodes[1].address)
    return all(text in report for text in (f"[OK] {len(KEYS)} keys", "All nodes agree", "All 16384 slots covered"))


# Leaders may move during a listing, so each is tried until it is right.
with Cluster(sys.argv[1], 3) as cluster:
    plain = [redis.Redis(port=node.port, decode_responses=True) for node in cluster.nodes]
    follower = redis.Redis(port=cluster.port)
    follower.execute_command("CLIENT", "CAPA", "redirect")
    wait_until(lambda: len(masters(follower)) > 1, "several nodes lead")
    plain[0].mset(dict.fromkeys(KEYS, "v"))
    for client in plain:
        assert len(wait_until(lambda: masters(client), "there is a master")) == 1
        assert is_whole(client.keys(), client.scan_iter(), client.dbsize())
    wait_until(javascript_lists_once, "ioredis and node-redis list each key once without redirects")
    for client in plain:
        client.config_set("redis-redirects", "yes")
    for check in javascript_lists_once, python_lists_once, tool_counts_once:
        wait_until(check, check.__name__)
