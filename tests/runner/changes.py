"""Tells whether the code of a test has changed since a commit: its own files, or the product's code that it covers.

A test of a module covers its own folder, and the folders whose headers it includes. A test of whole nodes, real or
simulated, covers the whole product. Only a test of one protocol leaves out the front ends of the others.
"""
# SPDX-License-Identifier: Apache-2.0
import functools
import re
import subprocess
from pathlib import Path

from discover import ROOT, Test

# The folders that only one protocol uses, by the first word of its areas of tests/.
FRONT_ENDS = {"redis": ("src/wire/resp",), "mongo": ("src/wire/mongo", "src/document"),
              "cql": ("src/wire/cql", "src/cql"), "dynamo": ("src/wire/dynamo", "src/dynamo"),
              "kafka": ("src/wire/kafka",), "files": ("src/wire/s3", "src/wire/hdfs"),
              "sql": ("src/wire/pg",), "queries": ("src/wire/pg",)}
IS_TEST = re.compile(r"_(test|fuzz)\.\w+$")
ONLY_FOR_TESTS = re.compile(r"_test_util\.h$|/testdata/")


@functools.cache
def changed_since(commit: str) -> set[Path] | None:
    """None if this clone does not have the commit."""
    done = subprocess.run(["git", "diff", "--name-only", "--no-renames", commit, "--"], cwd=ROOT, capture_output=True,
                          text=True)
    return {ROOT / name for name in done.stdout.splitlines()} if done.returncode == 0 else None


@functools.cache
def folders_of_module(source: Path) -> set[str]:
    included = re.findall(r'^#include "(.*)/', source.read_text(), re.MULTILINE)
    return {str(source.parent.relative_to(ROOT)), *included, *(f"src/{name}" for name in included)}


def concerns(test: Test, path: Path) -> bool:
    assert test.source is not None
    name, source = (str(each).removeprefix(f"{ROOT}/") for each in (path, test.source))
    if name == source or IS_TEST.search(name) or name.endswith(".md"):
        return name == source
    if source.startswith(("src/", "sim/")) and not source.startswith("sim/scenario/"):
        return re.sub(r"/(testdata/.*|[^/]*)$", "", name) in folders_of_module(test.source)
    if name.startswith("tests/"):
        return source.startswith("tests/") and name.startswith((f"tests/{test.folder}/", "tests/lib/"))
    if name.startswith("sim/"):
        return source.startswith(("sim/", "tests/sim/")) or test.preset == "mutations"
    own = FRONT_ENDS.get(test.folder.split("_")[0])
    others = tuple(f"{folder}/" for folders in FRONT_ENDS.values() if own and folders != own for folder in folders)
    return name.startswith("src/") and not name.startswith(others) and not ONLY_FOR_TESTS.search(name)


def has_changed(test: Test, commit: str) -> bool:
    """Also true if that is not known."""
    paths = changed_since(commit) if commit and test.source else None
    return paths is None or any(concerns(test, path) for path in paths)
