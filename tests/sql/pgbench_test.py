#!/usr/bin/python3
"""pgbench on three nodes in its three query modes, and its balances after each node was killed under load."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import DEFAULT_OPTIONS, PATIENT, Cluster, wait_until  # noqa: E402
from postgres import BIN  # noqa: E402

BALANCES = """SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
                     (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)"""


def command(tool, node, *arguments):
    return [str(BIN / tool), "-h", node.host, "-p", str(node.port), "-U", "cairn", *arguments, "cairn"]


def run(tool, node, *arguments):
    done = subprocess.run(command(tool, node, *arguments), text=True, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def history(node):
    return int(run("psql", node, "-XAtc", "SELECT count(*) FROM pgbench_history"))


def check_balances(node):
    sums = run("psql", node, "-XAtc", BALANCES).strip().split("|")
    assert len(sums) == 4 and len(set(sums)) == 1 and sums[0], sums


def kill_under_load(cluster, victim, witness):
    before = history(witness)
    loads = [subprocess.Popen(command("pgbench", node, "-n", "-M", "prepared", "-c", "2", "-T", "600", "-R", "100"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for node in cluster.nodes]
    try:
        wait_until(lambda: history(witness) > before + 20, "the load runs")
        seen = history(witness)
        victim.kill()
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


with Cluster(sys.argv[1], 3, [*DEFAULT_OPTIONS, *PATIENT]) as cluster:
    run("pgbench", cluster.nodes[0], "-i", "-q")
    for node, mode in zip(cluster.nodes, ("simple", "extended", "prepared")):
        for script in ("tpcb-like", "select-only"):
            report = run("pgbench", node, "-n", "-b", script, "-M", mode, "-c", "4", "-t", "20")
            assert "processed: 80/80" in report and "failed transactions: 0 " in report, report
    assert history(cluster.nodes[0]) == 240
    check_balances(cluster.nodes[0])
    for position, node in enumerate(cluster.nodes):
        kill_under_load(cluster, node, cluster.nodes[position - 1])
