#!/usr/bin/python3
"""The end-to-end tests of the last release's quick tier pass with this binary, but for the stated differences.

    released_tests_test.py CAIRN CASE
    released_tests_test.py CAIRN TEST        one test of the release, such as sql/types

They stand for the programs that were written against that release. Its tree comes from git, and is not built.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, its cases are long, and need the git history
# test-cases: yes
import fcntl
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests" / "upgrade"))
from differences import problem_of, read_differences  # noqa: E402
from released import extract_tree  # noqa: E402

# Into how many cases each area of the release is divided, so that one takes a minute or two.
PARTS = {"backup": 4, "branches": 1, "changes": 2, "cli": 1, "clients": 1, "console": 1, "cql": 1, "docs": 2,
         "dynamo": 1, "faults": 1, "files": 1, "import": 1, "jobs": 1, "kafka": 1, "load": 1, "models": 1, "mongo": 2,
         "node": 1, "portable": 1, "projects": 2, "queries": 4, "reach": 1, "redis": 1, "regions": 1, "sql": 3,
         "sql_catalog": 1, "sql_values": 1, "stalls": 1, "streams": 2, "transactions": 1, "users": 2}
CASES = {area if count == 1 else f"{area}-{part + 1}": (area, part)
         for area, count in PARTS.items() for part in range(count)}
# These areas are no clients of the binary: they check the source, the runner, or the simulator inside the binary,
# that the release's faults are still there, or the upgrade to the release. This tree's tests open the same old data.
NOT_PROGRAMS = {"known_faults", "lint", "runner", "sim", "upgrade"}

EXIT_SKIPPED = 77
UNRECORDED_SECONDS = 4
# Runs in the release's tree. A test that needs other programs than cairn would need that tree to be built.
LIST_TESTS = """import json, discover
print(json.dumps({test.name: test.command for test in discover.script_tests()
                  if getattr(discover, "PLAIN", discover.QUICK) in test.tiers
                  and (test.preset, test.targets) == ("release", ("cairn",))}))"""


def commands_of(tree: Path) -> dict[str, list[str]]:
    listed = subprocess.check_output([sys.executable, "-B", "-c", LIST_TESTS], cwd=tree / "tests" / "runner")
    commands = {name: command for name, command in json.loads(listed).items() if area_of(name) not in NOT_PROGRAMS}
    assert set(map(area_of, commands)) == set(PARTS), f"mend PARTS: {set(map(area_of, commands)) ^ set(PARTS)}"
    return commands


def area_of(name: str) -> str:
    return name.split("/")[0]


def tests_of_case(tree: Path, names: list[str], area: str, part: int) -> list[str]:
    """Gives each test, the longest first, to the part that is shortest so far, by the release's own records."""
    rows = [line.split("\t") for line in (tree / "tests" / "history.tsv").read_text().splitlines()]
    seconds = dict.fromkeys(names, UNRECORDED_SECONDS) | {row[0]: int(row[2]) for row in rows if row[1] == "quick"}
    parts: list[list[str]] = [[] for _ in range(PARTS[area])]
    for name in sorted((name for name in names if area_of(name) == area), key=lambda name: (-seconds[name], name)):
        min(parts, key=lambda tests: sum(map(seconds.__getitem__, tests))).append(name)
    return parts[part]


def lend_packages(tree: Path, area: str) -> None:
    """The release's tests get the clients that this tree's tests use."""
    with (ROOT / "build" / "released-tests.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # apt and npm refuse to run twice at once
        subprocess.run(["./dev", "deps", area], cwd=ROOT, check=True)
    for modules in ROOT.glob("tests/*/node_modules"):
        link = tree / modules.relative_to(ROOT)
        if link.parent.exists():
            link.symlink_to(modules)


def run(tree: Path, name: str, command: list[str]) -> str | None:
    """Returns the output of a test that fails."""
    environment = {"CAIRN_CONDA_ROOT": str(ROOT / "build" / "conda"), **os.environ, "CAIRN_TEST_QUICK": "yes",
                   "PYTHONPATH": str(tree / "tests" / "lib"), "PYTHONDONTWRITEBYTECODE": "1"}
    with tempfile.TemporaryFile("w+", errors="replace") as log:  # a process that the test leaves would hold a pipe open
        code = subprocess.run(command, cwd=tree, env=environment, stdin=subprocess.DEVNULL, stdout=log,
                              stderr=log).returncode
        log.seek(0)
        output = log.read()
    if code == EXIT_SKIPPED:
        print(f"SKIP {name}: {output.strip()[-200:]}")
    return None if code in (0, EXIT_SKIPPED) else f"{output}exit code {code}"


def main(binary: Path, case: str) -> None:
    differences, failed = read_differences(), []
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="released-tests-", dir=ROOT / "build") as directory:
        tree = Path(directory)  # its own, because differences edit it
        extract_tree(tree)
        commands = commands_of(tree)
        unknown = {name for each in differences for name in each.tests} - set(commands)
        assert not unknown, f"differences are listed for tests that do not run: {unknown}"
        names = tests_of_case(tree, list(commands), *CASES[case]) if case in CASES else [case]
        assert names and names[0] in commands, f"'{case}' names no test of the release"
        lend_packages(tree, area_of(names[0]))
        for name in names:
            began, command = time.monotonic(), [word.replace("{cairn}", str(binary)) for word in commands[name]]
            listed = [each for each in differences if name in each.tests]
            problem = problem_of(tree, listed, lambda: run(tree, name, command))
            print(f"FAILED {name}: {problem}" if problem else f"ok {name}, {time.monotonic() - began:.0f} s",
                  flush=True)
            failed += [name] if problem else []
    if failed:
        sys.exit(f"FAILED: {' '.join(failed)}")


if sys.argv[1] == "--cases":
    print(*CASES)
else:
    main(Path(sys.argv[1]).resolve(), sys.argv[2])
