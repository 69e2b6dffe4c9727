"""Builds an earlier release from this repository's history, unless CAIRN_RELEASED names its binary."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from pathlib import Path

# By cluster version.
RELEASE_COMMITS = {1: "c9b2dbe4", 2: "07b2f0bd", 3: "2156bafc", 4: "e1803af2", 5: "28657e19", 6: "d55c72f2"}


def extract_tree(commit: str, tree: Path) -> None:
    archive = subprocess.run(["git", "archive", commit], stdout=subprocess.PIPE)
    if archive.returncode != 0:
        sys.exit(f"this clone lacks commit {commit}: run 'git fetch --unshallow'")
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], cwd=tree, input=archive.stdout, check=True)


def released_binary(commit: str) -> Path:
    if "CAIRN_RELEASED" in os.environ:
        return Path(os.environ["CAIRN_RELEASED"]).resolve()
    tree = Path("build", f"release-{commit}").resolve()
    if not (tree / "build" / "cairn").exists():
        extract_tree(commit, tree)
        subprocess.run(["cmake", "--preset", "release", "-DCAIRN_LTO=OFF"], cwd=tree, check=True)
        subprocess.run(["ninja", "--quiet", "-C", "build", "cairn"], cwd=tree, check=True)
    return tree / "build" / "cairn"
