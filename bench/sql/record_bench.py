"""What the record costs: the instructions that one node runs for a transaction of pgbench, with it and without.

    ./dev bench record [--transactions 200]

Callgrind counts them, without those of the kernel. The node then runs so slowly that its work of each second weighs
far more than under real load.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 valgrind
import argparse
import re
import subprocess

import pgbench
from cluster import PATIENT, Cluster, Node
from rounds import binary

SCRIPTS = {"select-only": 10, "tpcb-like": 1}  # and how many times the transactions each gets
ROUNDS = 8  # the cheapest counts, since compactions and the like fall into some


def callgrind(node: Node, *arguments: str) -> None:
    assert node.process is not None
    subprocess.run(["callgrind_control", *arguments, str(node.process.pid)], check=True, capture_output=True)


def instructions(node: Node, script: str, transactions: int) -> float:
    options = ["--no-vacuum", "--protocol=prepared", f"--builtin={script}"]
    callgrind(node, "--zero")
    pgbench.run("pgbench", node, *options, f"--transactions={transactions}")
    callgrind(node, "--dump")
    dump = max(node.directory.parent.glob("callgrind.*"), key=lambda path: path.stat().st_mtime)
    return int(re.findall(r"^summary: (\d+)", dump.read_text(), re.M)[0]) / transactions


def measure(record_size: str, transactions: int) -> list[float]:
    options = [*PATIENT, "--shards", "1", "--idle-poll", "0s", "--column-files", "0", "--record-size", record_size]
    with Cluster(binary(), 1, options) as cluster:
        node = cluster.nodes[0]
        pgbench.run("pgbench", node, "--initialize", "--quiet")
        node.stop()
        plain = node.command()
        node.command = lambda: [  # type: ignore[assignment]
            "valgrind", "--tool=callgrind", f"--callgrind-out-file={cluster.directory}/callgrind", *plain]
        node.start()
        node.wait_ready()
        return [min(instructions(node, script, transactions * weight) for _ in range(ROUNDS))
                for script, weight in SCRIPTS.items()]


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--transactions", type=int, default=200)
count = parser.parse_args().transactions
for name, without, with_record in zip(SCRIPTS, measure("0", count), measure("256MiB", count)):
    print(f"{name}: {without:.0f} instructions without the record, {with_record:.0f} with it: "
          f"{with_record / without - 1:+.2%}")
