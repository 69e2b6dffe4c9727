"""5,000 branches are made and dropped, as a test suite would, and meet no limit. Nothing of them stays."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENT, Cluster, by_tier, wait_until
from small_branches import fill_small_project, make_and_drop, read_branch
from projects import create_project

BRANCHES, WORKERS = by_tier(300, 5000), 12


def listed():
    return json.loads(node.http("GET", "/api/projects")[1])["projects"]


def partition_count():
    return len(node.status()["partitions"])


def work(worker):
    for number in range(worker, BRANCHES, WORKERS):
        make_and_drop(node, parent, f"b{number}", read_branch if number % 50 == 0 else None)


with Cluster(sys.argv[1], 1, PATIENT, aged=False) as cluster:
    node = cluster.nodes[0]
    parent = create_project(node, "app")
    fill_small_project(node, parent)
    before = partition_count()
    node.login = parent.user, parent.password  # a project's administrator has the lowest limits
    with ThreadPoolExecutor(WORKERS) as pool:
        list(pool.map(work, range(WORKERS)))
    node.login = None
    print(f"{len(listed()) - 1} branches wait for their purge; the node has {node.resident_mib():.0f} MiB")
    wait_until(lambda: len(listed()) == 1 and partition_count() <= before, "all branches are purged")
    read_branch(node, parent)
