"""Prints every C source that the commits under test have changed, for clang-tidy.

Those are the commits after the one on which tests/history.tsv records the last pass of lint/tidy, or after
CAIRN_LINT_BASE. Uncommitted changes count too.

A file that was only moved, or in which only includes changed, does not count. A changed header counts for the source of
the same name.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Iterator

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "runner"))
from history import TIDY, History  # noqa: E402

PATCH = ["--patch", "--unified=0", "--find-renames", "-l0", "--no-color", "--no-ext-diff", "--no-prefix"]
SOURCES = ["--", "*.c", "*.h", ":!cmake"]
TRIVIAL_CHANGE = re.compile(r"[-+]\s*(#\s*include\b.*|#(ifndef|define) CAIRN_\w+_H)?")


def git(*arguments: str) -> list[str]:
    done = subprocess.run(["git", *arguments], check=True, stdout=subprocess.PIPE, text=True, errors="replace")
    return done.stdout.splitlines()


def changed_files(patch: list[str]) -> Iterator[str]:
    path, in_hunk = "", False
    for line in patch:
        if line.startswith("diff --git "):
            in_hunk = False
        elif line.startswith("@@"):
            in_hunk = True
        elif not in_hunk and line.startswith("+++ "):
            path = line.removeprefix("+++ ")
        elif in_hunk and line.startswith(("+", "-")) and not TRIVIAL_CHANGE.fullmatch(line):
            yield path


def recorded_commits(test: str) -> Iterator[str]:
    """Those of the test's passes, newest first."""
    yield History(Path.cwd()).last_commit(test)
    for line in git("log", "--format=", *PATCH, "--", "tests/history.tsv"):
        if line.startswith(f"+{test}\t"):
            yield line.split("\t")[-1]


def exists(commit: str) -> bool:
    return subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], stderr=subprocess.DEVNULL).returncode == 0


def base_commit(test: str) -> str | None:
    """A rebase may have replaced the last pass's commit, so an earlier pass serves too. None if no commit is left."""
    if "CAIRN_LINT_BASE" in os.environ:
        return os.environ["CAIRN_LINT_BASE"]
    return next((commit for commit in recorded_commits(test) if exists(commit)), None)


def changed_sources() -> list[str]:
    paths = git("ls-files", "--others", "--exclude-standard", *SOURCES)
    base = base_commit(TIDY)
    paths += changed_files(git("diff", *PATCH, base, *SOURCES)) if base else git("ls-files", *SOURCES)
    sources = dict.fromkeys(re.sub(r"\.h$", ".c", path) for path in paths)
    return [source for source in sources if Path(source).is_file()]


if __name__ == "__main__":
    for source in changed_sources():
        print(source)
