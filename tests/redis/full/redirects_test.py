"""redis-benchmark --cluster works as soon as redirects are on, whether the cluster was founded with them or not."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE_SECONDS).stdout


def benchmark(cluster):
    report = run("redis-benchmark", "--cluster", "-p", str(cluster.port), "-n", "2000", "-t", "set,get", "-q")
    assert f"Cluster has {len(cluster.nodes)} master nodes" in report and "requests per second" in report, report


with Cluster(sys.argv[1], 3, ["--redis-redirects"]) as founded:
    benchmark(founded)

for nodes in 3, 5:
    with Cluster(sys.argv[1], nodes) as changed:
        clients = [redis.Redis(port=node.port) for node in changed.nodes]
        clients[0].mset({f"old:{number}": number for number in range(500)})
        for client in clients:
            client.config_set("redis-redirects", "yes")
        benchmark(changed)
        wait_until(lambda: sum(len(client.keys("old:*")) for client in clients) == 500, "each key is listed once")
