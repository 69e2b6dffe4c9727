#!/usr/bin/python3
"""A listed difference excuses one expectation of a released test, and only for as long as it exists."""
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
import subprocess
import sys
import tempfile
from pathlib import Path

from differences import Difference, problem_of, read_differences


def problem(answers: tuple[int, int, int], *changed: int) -> str:
    """The released test expects the answers 0, 1, 2. A listed difference expects 9 instead of one of them."""
    script = "".join(f"assert {answer} == {i}, 'check {i}'\n" for i, answer in enumerate(answers))
    listed = [Difference(f"reason {i}", ["t"], f"Error: check {i}", "t.py", f"== {i}", "== 9") for i in changed]
    with tempfile.TemporaryDirectory() as tree:
        def run() -> str | None:
            done = subprocess.run([sys.executable, "-S", "t.py"], cwd=tree, capture_output=True, text=True)
            return done.stderr if done.returncode != 0 else None

        Path(tree, "t.py").write_text(script)
        found = problem_of(Path(tree), listed, run)
        assert Path(tree, "t.py").read_text() == script
    return found or ""


assert problem((0, 1, 2)) == problem((9, 1, 9), 2, 0) == ""
assert "states no reason" in problem((0, 9, 2))
assert "check 2" in problem((9, 1, 9), 0), "a difference hides the rest of the script"
assert "states no reason" in problem((8, 1, 2), 0), "a difference accepts any answer"
assert problem((9, 1, 2), 0, 1).endswith("remove them from differences.toml:\n    t.py: reason 1")
read_differences()
