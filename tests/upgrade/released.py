"""Builds the last release from this repository's history, unless CAIRN_RELEASED names its binary."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from pathlib import Path

RELEASED_COMMIT = "d55c72f2"
RELEASED_VERSION = 6  # its cluster version
COMPILERS = ["-DCMAKE_C_COMPILER=/usr/bin/gcc", "-DCMAKE_CXX_COMPILER=/usr/bin/g++"]  # Debian's, as it was written for


def extract_tree(tree: Path) -> None:
    archive = subprocess.run(["git", "archive", RELEASED_COMMIT], stdout=subprocess.PIPE)
    if archive.returncode != 0:
        sys.exit(f"this clone lacks commit {RELEASED_COMMIT}: run 'git fetch --unshallow'")
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], cwd=tree, input=archive.stdout, check=True)


def released_binary() -> Path:
    if "CAIRN_RELEASED" in os.environ:
        return Path(os.environ["CAIRN_RELEASED"]).resolve()
    tree = Path("build", f"release-{RELEASED_COMMIT}").resolve()
    if not (tree / "build" / "cairn").exists():
        extract_tree(tree)
        subprocess.run(["cmake", "--preset", "release", "-DCAIRN_LTO=OFF", *COMPILERS], cwd=tree, check=True)
        subprocess.run(["ninja", "--quiet", "-C", "build", "cairn"], cwd=tree, check=True)
    return tree / "build" / "cairn"
