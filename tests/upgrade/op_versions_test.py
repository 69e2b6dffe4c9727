#!/usr/bin/python3
"""An op counts as new exactly if the last release lacks it.

The router trusts OPCODE_IS_NEW. A new op with a low number would reach a replica that stops at it.
"""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: none
# test-kind: compute
import re
import subprocess
import sys
from pathlib import Path

from released import RELEASED_COMMIT

ROW = re.compile(r"^ +X\((\w+),", re.MULTILINE)
HEADERS = ["model/op_version.h", "model/catalog/catalog.h", "model/kv/kv_build.h", "model/txn/txn_op.h"]

shown = subprocess.run(["git", "show", f"{RELEASED_COMMIT}:src/model/op_list.h"], capture_output=True, text=True)
if shown.returncode != 0:
    print(f"this clone lacks commit {RELEASED_COMMIT}: run 'git fetch --unshallow'")
    sys.exit(77)
released = set(ROW.findall(shown.stdout))
present = set(ROW.findall(Path("src/model/op_list.h").read_text()))
assert released, "the release's list has no rows"
assert released <= present, f"released ops are in logs, and must stay: {sorted(released - present)}"

lines = [f'#include "{header}"' for header in HEADERS]
lines += [f'_Static_assert(!OPCODE_IS_NEW({op}), "{op} is released, but counts as new");' for op in sorted(released)]
lines += [f'_Static_assert(OPCODE_IS_NEW({op}), "{op} is new, and needs a number above its model\'s others");'
          for op in sorted(present - released)]
subprocess.run(["cc", "-fsyntax-only", "-Isrc", "-xc", "-"], input="\n".join(lines), text=True, check=True)
