#!/usr/bin/python3
"""pgbench under load: splits, a merge and restarts fail no transaction, and the balances add up after each kill."""
# SPDX-License-Identifier: Apache-2.0
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import PATIENT, Cluster, wait_until  # noqa: E402
from pgbench import check_balances, command, history, run  # noqa: E402

DATABASE_PARTITION = "3"  # after the metadata partition and that of the default table


def reshape(cluster, verb, event):
    node = cluster.nodes[0]
    before = node.log.read_text().count(event)
    ask = [cluster.binary, "partition", verb, DATABASE_PARTITION, "--address", node.address]
    wait_until(lambda: subprocess.run(ask, capture_output=True).returncode == 0, f"the {verb} is accepted")
    wait_until(lambda: node.log.read_text().count(event) > before, f"the {verb} has happened")


def planned_changes_under_load(cluster):
    node = cluster.nodes[0]
    load = subprocess.Popen(command("pgbench", node, "-n", "-M", "prepared", "-c", "6", "-T", "600"),
                            stdout=subprocess.PIPE, text=True)
    try:
        wait_until(lambda: history(node) > 20, "the load runs")
        reshape(cluster, "split", "partition.split")
        reshape(cluster, "split", "partition.split")
        reshape(cluster, "merge", "partition.merged")
        for other in cluster.nodes[1:]:
            other.stop()
            other.start()
            other.wait_ready()
            cluster.wait_healthy()
    finally:
        load.send_signal(signal.SIGALRM)  # ends it as if its time were over
        report = load.communicate()[0]
    assert load.returncode == 0 and "failed transactions: 0 " in report, report
    check_balances(node)


def kill_under_load(cluster, victim, witness):
    before = history(witness)
    loads = [subprocess.Popen(command("pgbench", node, "-n", "-M", "prepared", "-c", "2", "-T", "600", "-R", "100"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for node in cluster.nodes]
    try:
        wait_until(lambda: history(witness) > before + 20, "the load runs")
        seen = history(witness)
        victim.kill()
        # Expected error: a node has just been killed.
        run("pgbench", witness, "-n", "-t", "5", "--max-tries", "100")
    finally:
        for load in loads:
            load.kill()
            load.wait()
    victim.start()
    victim.wait_ready()
    cluster.wait_healthy()
    assert history(victim) >= seen + 5
    check_balances(victim)


with Cluster(sys.argv[1], 3, PATIENT) as cluster:
    run("pgbench", cluster.nodes[0], "-i", "-q")
    planned_changes_under_load(cluster)
    for position, node in enumerate(cluster.nodes):
        kill_under_load(cluster, node, cluster.nodes[position - 1])
