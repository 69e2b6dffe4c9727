#!/usr/bin/python3
"""pgbench on three nodes in its three query modes, while the new cluster still balances its leaders."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-tier: quick
# test-sanitizer: no, as it would take a minute or more
# test-cluster: default
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from shared_cluster import shared_cluster  # noqa: E402
from pgbench import check_balances, history, run  # noqa: E402

with shared_cluster(sys.argv[1]) as cluster:
    run("pgbench", cluster.nodes[0], "-i", "-q")
    for node, mode in zip(cluster.nodes, ("simple", "extended", "prepared")):
        for script in ("tpcb-like", "select-only"):
            report = run("pgbench", node, "-n", "-b", script, "-M", mode, "-c", "4", "-t", "20")
            assert "processed: 80/80" in report and "failed transactions: 0 " in report, report
    assert history(cluster.nodes[0]) == 240
    check_balances(cluster.nodes[0])
    run("pgbench", cluster.nodes[1], "-i", "-q", "--partitions", "4", "--foreign-keys")
    assert "processed: 40/40" in run("pgbench", cluster.nodes[2], "-n", "-c", "2", "-t", "20")
    check_balances(cluster.nodes[0])
