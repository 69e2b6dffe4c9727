"""Prints every C source that the commits under test have changed, for clang-tidy.

Those are the commits after CAIRN_LINT_BASE. Without it, they are those that the upstream branch lacks; and if there are
none, as in a fresh clone, those of the twelve hours up to the newest. Uncommitted changes count too.

A file that was only moved, or in which only includes changed, does not count. A changed header counts for the source of
the same name.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
from pathlib import Path
from typing import Iterator

RECENT_SECONDS = 12 * 3600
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


def base_commit() -> str | None:
    """None if the clone's history does not reach back far enough."""
    if "CAIRN_LINT_BASE" in os.environ:
        return os.environ["CAIRN_LINT_BASE"]
    upstream = git("for-each-ref", "--format=%(upstream)", *git("rev-parse", "--symbolic-full-name", "HEAD"))
    exists = any(upstream) and git("for-each-ref", upstream[0])
    if exists and (base := git("merge-base", "HEAD", upstream[0])) != git("rev-parse", "HEAD"):
        return base[0]
    newest = int(git("show", "--no-patch", "--format=%ct", "HEAD")[0])
    return next(iter(git("rev-list", "--max-count=1", f"--before={newest - RECENT_SECONDS}", "HEAD")), None)


def changed_sources() -> list[str]:
    paths = git("ls-files", "--others", "--exclude-standard", *SOURCES)
    base = base_commit()
    paths += changed_files(git("diff", *PATCH, base, *SOURCES)) if base else git("ls-files", *SOURCES)
    sources = dict.fromkeys(re.sub(r"\.h$", ".c", path) for path in paths)
    return [source for source in sources if Path(source).is_file()]


if __name__ == "__main__":
    for source in changed_sources():
        print(source)
