#!/usr/bin/python3
"""pgbench and the soak's clients, with three nodes on hosts whose packets take 1 ms, and of which 0.5% are lost.

Delay and loss excuse no error. Then one host drops off the network, and returns.
"""
# SPDX-License-Identifier: Apache-2.0
# test-kind: alone
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("soak", "lib")]
import pgbench  # noqa: E402
from network import ClusterOnHosts, Network, skip_unless_possible  # noqa: E402
from soak import SETTINGS, Run, stream_clients  # noqa: E402

ACCOUNTS, CLIENTS, TRANSACTIONS = 8000, 2, 200


def run_pgbench(node):
    return pgbench.run("pgbench", node, "-n", "-M", "prepared", "-c", str(CLIENTS), "-t", str(TRANSACTIONS))


class Delayed(Run):
    def operate(self, minutes):
        with ThreadPoolExecutor() as pool:
            print(*pool.map(run_pgbench, self.members))
        self.wait_until(lambda: min(self.succeeded_at.values()) > self.began)
        absent = self.members[0]
        with self.fault():
            absent.machine.disconnect()
            self.wait_until(lambda: any(node["state"] == "down" for node in self.survivor.status()["nodes"]))
            absent.machine.connect()
        for node in self.members:
            pgbench.check_balances(node)
            assert pgbench.history(node) == len(self.members) * CLIENTS * TRANSACTIONS


skip_unless_possible()
os.environ["no_proxy"] = "*"  # no proxy can be reached from these hosts
with Network(3, delay_us=1000, loss=0.005) as network, ClusterOnHosts(sys.argv[1], network.hosts, SETTINGS) as cluster:
    assert network.round_trip_ms() >= 2
    pgbench.run("pgbench", cluster.nodes[0], "-i", "-s", "2")
    run = Delayed(cluster, ACCOUNTS, stream_clients())
    run.run(minutes=0)
    carried, dropped = network.packets()
    print(f"{carried:,} packets were carried, and {dropped:,} dropped")
    assert dropped > 0 and not run.failures, run.failures
