#!/usr/bin/python3
"""The version in each op's row is that of the first release which has the op, or else the unreleased one.

The router trusts these rows. A version that is too low would let an op reach a replica that stops at it.
"""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: none
# test-kind: compute
import re
import subprocess
import sys
from pathlib import Path

from released import RELEASED_COMMIT, RELEASED_VERSION

# By cluster version. Only their source is read.
RELEASE_COMMITS = {1: "c9b2dbe4", 2: "07b2f0bd", 3: "2156bafc", 4: "e1803af2", 5: "28657e19",
                   RELEASED_VERSION: RELEASED_COMMIT}
OPCODE = "(KV|TXN_OP|CATALOG)_[A-Z_0-9]+"
FIRST_VERSIONS = {"CATALOG_RAISE_VERSION": 1}  # it ends version 1, once every node knows it

for version, commit in sorted(RELEASE_COMMITS.items()):
    found = subprocess.run(["git", "grep", "-howE", OPCODE, commit, "--", "src/model/*.h"], capture_output=True,
                           text=True)
    if found.returncode != 0:
        print(f"this clone lacks commit {commit}: run 'git fetch --unshallow'")
        sys.exit(77)
    FIRST_VERSIONS = dict.fromkeys(found.stdout.split(), version) | FIRST_VERSIONS

text = Path("src/model/op_list.h").read_text()
rows = {opcode: int(version) for opcode, version in re.findall(r"^ +X\((\w+),.* (\d+), +[\w |]+\)", text, re.MULTILINE)}
assert len(rows) == len(re.findall(r"^ +X\(", text, re.MULTILINE)) > 0, "a row has no version before its traits"
unreleased = max(RELEASE_COMMITS) + 1
wrong = [f"{opcode} has version {version} in its row, but is of version {FIRST_VERSIONS.get(opcode, unreleased)}"
         for opcode, version in rows.items() if version != FIRST_VERSIONS.get(opcode, unreleased)]
assert not wrong, "\n".join(wrong)
