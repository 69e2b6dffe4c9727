#!/usr/bin/python3
"""The plans in plans/*.txt. A block is statements, a line `----`, and their output; SCRIPT_REWRITE=1 updates that."""
# SPDX-License-Identifier: Apache-2.0
import difflib
import os
import sys
from pathlib import Path

from cluster import DEFAULT_OPTIONS, PATIENT, Cluster
from oracle import ask, connect


def run_block(cairn, block):
    commands = block.split("\n----")[0]
    lines = []
    for sql in commands.split(";\n"):
        answer = ask(cairn, sql)
        lines += [f"{answer.sqlstate}: {answer.message}"] if answer.sqlstate else [row[0] for row in answer.rows]
    return "\n".join([commands, "----", *lines])


def main():
    differences = []
    with Cluster(sys.argv[1], options=[*DEFAULT_OPTIONS, *PATIENT]) as cluster:
        cairn = connect(cluster.port)
        for path in sorted(Path(__file__).with_name("plans").glob("*.txt")):
            expected = path.read_text()
            got = "\n\n".join(run_block(cairn, block) for block in expected.strip().split("\n\n")) + "\n"
            if os.environ.get("SCRIPT_REWRITE") == "1":
                path.write_text(got)
            else:
                differences += difflib.unified_diff(expected.splitlines(), got.splitlines(), path.name, lineterm="")
    sys.exit("\n".join(differences) or 0)


if __name__ == "__main__":
    main()
