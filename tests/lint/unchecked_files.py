"""Prints the files that a linter has to read. Usage: unchecked_files.py TEST PATTERN …

With the quick tier's amount of work, those are the files that have changed since the commit of the test's recorded
pass. It reads all in the full tier, and after a change to the linters' rules.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
from pathlib import Path

from changed_sources import base_commit, git

RULES = ["tests/lint", ".clang-format", ".flake8", ".shellcheckrc"]


def unchecked_files(test: str, patterns: list[str]) -> list[str]:
    base = base_commit(test) if "CAIRN_TEST_QUICK" in os.environ else None
    if base is None or git("diff", "--name-only", base, "--", *RULES):
        paths = git("ls-files", "--", *patterns)
    else:
        paths = git("diff", "--name-only", base, "--", *patterns)
    paths += git("ls-files", "--others", "--exclude-standard", "--", *patterns)
    return [path for path in paths if Path(path).is_file()]


if __name__ == "__main__":
    for file in unchecked_files(sys.argv[1], sys.argv[2:]):
        print(file)
