"""Finds every test by its file name and folder, and reads what its header asks for (tests/README.md)."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parents[2]
HEADER_LINES = 40
BINARY = "{cairn}"  # in a command: the path of the cairn binary of the test's build
BUILD_DIR = "{build}"  # likewise, that build's directory

# Debian's Python, as only that one sees the client libraries that packages.txt installs.
INTERPRETERS = {".sh": "bash", ".py": "/usr/bin/python3", ".mjs": "node"}

STARTS_THREADS = re.compile(r"env_real_thread_new|env_real_loop_run|env_worker_new\(env_real")
PLANTS_BUGS = re.compile(r"mutation_set|CAIRN_MUTATIONS")


@dataclass(frozen=True)
class Test:
    name: str  # AREA/…
    quick: bool  # False: it runs only with --full, or when it is named
    preset: str  # of CMakePresets.json; "none" if it needs no build
    targets: tuple[str, ...]
    command: tuple[str, ...]
    directory: Path
    real_time: bool  # it waits for real clocks, so it must not compete with tests that only compute

    @property
    def area(self) -> str:
        return self.name.split("/")[0]


def read_directives(path: Path, known: set[str]) -> dict[str, str]:
    """Returns the lines "test-NAME: VALUE" of a file's header."""
    header = "".join(path.read_text().splitlines(keepends=True)[:HEADER_LINES])
    directives = dict(re.findall(r"^\W*test-([a-z]+): *(.*?)(?: *\*/)?$", header, re.MULTILINE))
    for name in directives.keys() - known:
        sys.exit(f"{path}: there is no directive 'test-{name}' for this kind of test: see tests/README.md")
    return directives


def sources(pattern: str) -> list[Path]:
    return sorted([*ROOT.glob(f"src/**/{pattern}"), *ROOT.glob(f"sim/**/{pattern}")])


def module_name(source: Path) -> str:
    return str(source.relative_to(ROOT).with_suffix("")).removeprefix("src/")


def unit_tests() -> Iterator[Test]:
    for source in sources("*_test.c"):
        text = source.read_text()
        threaded = STARTS_THREADS.search(text) is not None
        quick = read_directives(source, {"tier"}).get("tier") != "full"
        variants = [("unit", "asan", quick)]
        if threaded:
            variants.append(("tsan", "tsan", False))
        if PLANTS_BUGS.search(text):
            variants.append(("mutations", "mutations", False))
        for area, preset, in_quick_tier in variants:
            command = (f"{BUILD_DIR}/{source.stem}",)
            name = f"{area}/{module_name(source)}"
            yield Test(name, in_quick_tier, preset, (source.stem,), command, source.parent, threaded)


def fuzz_tests() -> Iterator[Test]:
    """The quick tier replays each corpus; the full tier also runs libFuzzer for some seconds."""
    for source in sources("*_fuzz.c"):
        target = source.stem
        corpus = source.parent / "testdata" / f"{target.removesuffix('_fuzz')}_corpus"
        replay = (f"{BUILD_DIR}/{target}", str(corpus))
        yield Test(f"unit/{module_name(source)}", True, "asan", (target,), replay, ROOT, False)
        fuzz = ("bash", "tests/fuzz.sh", f"/{target}.c", os.environ.get("CAIRN_FUZZ_SECONDS", "3"))
        yield Test(f"fuzz/{module_name(source)}", False, "fuzz", (target,), fuzz, ROOT, False)


def tests_of_script(script: Path) -> Iterator[Test]:
    directives = read_directives(script, {"build", "kind", "cases"})
    preset, *targets = directives.get("build", "release").split()
    if preset != "none":
        targets.append("cairn")
    folders = script.relative_to(ROOT / "tests").parts[:-1]
    name = "/".join([*(folder for folder in folders if folder != "full"), script.stem.removesuffix("_test")])
    command = (INTERPRETERS[script.suffix], str(script))
    cases: list[tuple[str, ...]] = [()]
    if "cases" in directives:
        # The areas' packages are installed later. -S hides Python's, so that a bare machine is no special case.
        bare = ["-S"] if script.suffix == ".py" else []
        listed = subprocess.run([command[0], *bare, str(script), "--cases"], cwd=ROOT, check=True, text=True,
                                stdout=subprocess.PIPE, env=os.environ | {"PYTHONPATH": str(ROOT / "tests" / "lib"),
                                                                          "PYTHONDONTWRITEBYTECODE": "1"})
        cases = [(case,) for case in listed.stdout.split()]
    for case in cases:
        yield Test("/".join([name, *case]), "full" not in folders, preset, tuple(targets),
                   (*command, BINARY, *case), ROOT, directives.get("kind") != "compute")


def script_tests() -> Iterator[Test]:
    for folder in ("tests/*", "tests/*/full"):
        for script in sorted(ROOT.glob(f"{folder}/*_test.*")):
            if script.suffix in INTERPRETERS:
                yield from tests_of_script(script)


def all_tests() -> list[Test]:
    tests = [*script_tests(), *unit_tests(), *fuzz_tests()]
    seen: set[str] = set()
    for test in tests:
        if test.name in seen:
            sys.exit(f"two tests are named '{test.name}': rename one")
        seen.add(test.name)
    return tests


def select(tests: list[Test], names: list[str]) -> list[Test]:
    """A name selects the area or test that it equals, or else every test whose name contains it."""
    chosen: set[Test] = set()
    for name in names:
        matches = [test for test in tests if name in (test.area, test.name)]
        matches = matches or [test for test in tests if name in test.name]
        if not matches:
            sys.exit(f"no test has '{name}' in its name: './dev test --full --list' lists them")
        chosen.update(matches)
    return [test for test in tests if test in chosen]
