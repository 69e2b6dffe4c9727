"""Prints the C sources that changed most recently, for clang-tidy in the quick tier.

Uncommitted changes come first, then commits from the newest back. A file that was only moved, or in which only includes
changed, does not count. A changed header counts for the source of the same name. The number of files is bounded, so
that the time is too; the full tier checks them all.
"""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import subprocess
from pathlib import Path
from typing import Iterator

FILES_MAX = 10
COMMITS_MAX = 30
PATCH = ["--patch", "--unified=0", "--find-renames", "--no-color", "--no-ext-diff", "--no-prefix"]
SOURCES = ["--", "*.c", "*.h", ":!cmake"]
TRIVIAL_CHANGE = re.compile(r"[-+]\s*(#\s*include\b.*)?")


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


def recent_sources() -> list[str]:
    paths = git("ls-files", "--others", "--exclude-standard", *SOURCES)
    paths += changed_files(git("diff", *PATCH, "HEAD", *SOURCES))
    # The oldest commit of a shallow clone has no parent, and would seem to add every file.
    commits = git("rev-list", "--min-parents=1", f"--max-count={COMMITS_MAX}", "HEAD")
    if commits:
        paths += changed_files(git("show", "--format=", "--diff-merges=off", *PATCH, *commits, *SOURCES))
    else:  # a clone without history: a sample that is the same for every run of this commit
        everything = git("ls-files", "--", "src/*.c", "sim/*.c")
        paths += random.Random(git("rev-parse", "HEAD")[0]).sample(everything, min(FILES_MAX, len(everything)))
    sources = dict.fromkeys(re.sub(r"\.h$", ".c", path) for path in paths)
    return [source for source in sources if Path(source).is_file()][:FILES_MAX]


if __name__ == "__main__":
    for source in recent_sources():
        print(source)
