#!/usr/bin/python3
"""The plans in plans/*.txt. A block is statements, a line `----`, and their output; SCRIPT_REWRITE=1 updates that."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it asserts plans
# test-tier: quick
import difflib
import os
import re
import sys
from pathlib import Path

from cluster import Cluster
from oracle import ask, connect


def run_block(cairn, block):
    commands = block.split("\n----")[0]
    lines = []
    for sql in commands.split(";\n"):
        answer = ask(cairn, sql)
        lines += [f"{answer.sqlstate}: {answer.message}"] if answer.sqlstate else [row[0] for row in answer.rows]
    return "\n".join([commands, "----", *lines])


def check_estimate_of_remainders(cairn):
    """Taken for few, a third of a table would be found by workers, sorted, and read again to be changed."""
    for condition in "id % 3 = 0", "mod(id, 10) IN (1, 2)", "region % 100 = 1":
        plan = ask(cairn, f"EXPLAIN SELECT * FROM customer WHERE {condition}").rows[0][0]
        estimate = int(re.search(r"rows=(\d+)", plan)[1])
        actual = int(ask(cairn, f"SELECT count(*) FROM customer WHERE {condition}").rows[0][0])
        assert actual / 2 < estimate < actual * 2, (condition, estimate, actual)


def check_estimate_of_alternatives(cairn):
    """The planner derives a filter for each table from this OR, and must not count what those remove twice."""
    join = "FROM customer a, customer b WHERE (a.region = 1 AND b.region = 2) OR (a.region = 2 AND b.region = 1)"
    estimate = int(re.search(r"rows=(\d+)", ask(cairn, f"EXPLAIN SELECT * {join}").rows[0][0])[1])
    actual = int(ask(cairn, f"SELECT count(*) {join}").rows[0][0])
    assert actual / 2 < estimate < actual * 2, (estimate, actual)


def main():
    differences = []
    with Cluster(sys.argv[1]) as cluster:
        cairn = connect(cluster.port)
        for path in sorted(Path(__file__).with_name("plans").glob("*.txt")):
            expected = path.read_text()
            got = "\n\n".join(run_block(cairn, block) for block in expected.strip().split("\n\n")) + "\n"
            if os.environ.get("SCRIPT_REWRITE") == "1":
                path.write_text(got)
            else:
                differences += difflib.unified_diff(expected.splitlines(), got.splitlines(), path.name, lineterm="")
        check_estimate_of_alternatives(cairn)
        check_estimate_of_remainders(cairn)
    sys.exit("\n".join(differences) or 0)


if __name__ == "__main__":
    main()
