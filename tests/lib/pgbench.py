"""Runs pgbench and psql against a node, and checks pgbench's tables."""
# SPDX-License-Identifier: Apache-2.0
import subprocess

from cluster import Node
from postgres import BIN

BALANCES = """SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
                     (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)"""


def command(tool: str, node: Node, *arguments: str) -> list[str]:
    return [str(BIN / tool), "-h", node.host, "-p", str(node.port), "-U", "cairn", *arguments, "cairn"]


def run(tool: str, node: Node, *arguments: str) -> str:
    done = subprocess.run(command(tool, node, *arguments), text=True, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def history(node: Node) -> int:
    return int(run("psql", node, "-XAtc", "SELECT count(*) FROM pgbench_history"))


def check_balances(node: Node) -> None:
    sums = run("psql", node, "-XAtc", BALANCES).strip().split("|")
    assert len(sums) == 4 and len(set(sums)) == 1 and sums[0], sums
