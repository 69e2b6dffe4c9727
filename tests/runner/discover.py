"""Finds every test by its file name and folder, and reads what its header asks for (tests/README.md)."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parents[2]
HEADER_LINES = 40
BINARY = "{cairn}"  # in a command: the path of the cairn binary of the test's build
BUILD_DIR = "{build}"  # likewise, that build's directory

# PLAIN has every short test, without a sanitizer. `--quick NAME` chooses among those.
QUICK, PLAIN, CI, FULL = "quick", "plain", "ci", "full"
FROM_TIER = {QUICK: frozenset({QUICK, PLAIN, CI, FULL}), PLAIN: frozenset({PLAIN, CI, FULL}),
             CI: frozenset({CI, FULL}), FULL: frozenset({FULL})}

# A test of kind COMPUTE never waits for a real clock. One of kind ALONE needs the whole machine.
COMPUTE, REAL_TIME, ALONE = "compute", "real-time", "alone"
CLUSTERS = ("default", "aged", "node")

RECORDING = "recording"  # the area whose tests compare a test's recorded answers with a live PostgreSQL
CHECK, WRITE = "check", "write"  # modes of lib/recording.py

# CI runs the tests of these areas on nodes with AddressSanitizer, instead of plain ones.
SANITIZED_AREAS = {"sql", "sql_catalog", "sql_values", "queries", "mongo", "cql", "kafka", "models"}
# The short tests of these areas also run on three nodes with cairn.distribute = always.
SQL_AREAS = {"sql", "sql_catalog", "sql_values", "queries", "transactions", "models"}

# Debian's Python, as only that one sees the client libraries that packages.txt installs.
INTERPRETERS = {".sh": "bash", ".py": "/usr/bin/python3", ".mjs": "node"}

STARTS_THREADS = re.compile(r"env_real_thread_new|env_real_loop_run|env_worker_new\(env_real")
STARTS_PEER = re.compile(r"Postgres\(|redis[_-]server|dynalite|\bmongod\b")
STARTS_POSTGRES = re.compile(r"\bPostgres\(")
HAS_RECORDING = re.compile(r"\bRecordedPostgres\(")
DRAWS_AT_RANDOM = re.compile(r"\b(sim_cluster_disturb|scenario_run|world_rng|rng_init)\(")
PLANTS_BUGS = re.compile(r"mutation_set|CAIRN_MUTATIONS")


@dataclass(frozen=True)
class Test:
    name: str  # AREA/…
    tiers: frozenset[str]  # those that run it when no test is named
    preset: str  # of CMakePresets.json; "none" if it needs no build
    targets: tuple[str, ...]
    command: tuple[str, ...]
    directory: Path
    kind: str
    folder: str  # of tests/, which lists the packages that it needs
    cluster: str | None = None  # the shared cluster that it borrows
    replaces: tuple[str, ...] = ()  # the tests that would only repeat part of its work
    rotates: bool = True  # CI may run it, although it is long
    source: Path | None = None
    final: str | None = None  # why it never gets a second try
    seed_arguments: tuple[str, ...] = ()  # with which it runs the seed SEED
    is_storm: bool = False  # it simulates clusters under random faults or load, and takes a seed from its environment
    crashes: bool = False  # it crashes a process on purpose
    is_distributed: bool = False  # its clients ask for every query to run on workers
    variant_of: str | None = None  # the test that it repeats, with AddressSanitizer or on workers
    # The rest describes one run of the test.
    quick: bool = False  # it does the quick tier's amount of work
    seed: int | None = None
    recording: str | None = None  # what it does with its recorded answers, if it has a live peer: CHECK or WRITE
    pause_seed: int | None = None

    @property
    def label(self) -> str:
        """Names the run and its log."""
        if self.seed is not None:
            return f"{self.name}.seed-{self.seed}"
        return self.name if self.pause_seed is None else f"{self.name}.pauses-{self.pause_seed}"

    @property
    def takes_seed(self) -> bool:
        return self.is_storm or bool(self.seed_arguments)

    @property
    def is_long(self) -> bool:
        return self.tiers == {FULL}

    @property
    def area(self) -> str:
        return self.name.split("/")[0]


def read_directives(path: Path, known: dict[str, tuple[str, ...]]) -> dict[str, str]:
    """Returns the lines "test-NAME: VALUE" of a file's header. `known` has each name's values, or () for any."""
    header = "".join(path.read_text().splitlines(keepends=True)[:HEADER_LINES])
    directives = dict(re.findall(r"^\W*test-([a-z]+): *(.*?)(?: *\*/)?$", header, re.MULTILINE))
    for name, value in directives.items():
        if name not in known or (known[name] and value not in known[name]):
            sys.exit(f"{path}: there is no directive 'test-{name}: {value}' for this kind of test: see tests/README.md")
        if name in ("sanitizer", "rotation", "distributed") and not value.startswith("no, "):
            sys.exit(f"{path}: write 'test-{name}: no, ' and the reason")
        if name == "postgres" and not value.startswith("live, "):
            sys.exit(f"{path}: write 'test-postgres: live, ' and the reason")
        if name == "retry" and not value.startswith(("no, ", "yes, ")):
            sys.exit(f"{path}: write 'test-retry: no, ' or 'test-retry: yes, ' and the reason")
    return directives


def sources(pattern: str) -> list[Path]:
    return sorted([*ROOT.glob(f"src/**/{pattern}"), *ROOT.glob(f"sim/**/{pattern}")])


def module_name(source: Path) -> str:
    return str(source.relative_to(ROOT).with_suffix("")).removeprefix("src/")


def aged(cluster: str) -> str:
    return "aged" if cluster == "default" else cluster


def why_never_retried(source: Path, directives: dict[str, str]) -> str | None:
    """Any failure of a test that has a peer may be a difference from that peer."""
    if "retry" in directives:
        answer, reason = directives["retry"].split(", ", 1)
        return reason if answer == "no" else None
    if source.suffix in (".sh", ".mjs"):
        return "its log may not show a crash"
    return "it compares with a peer" if STARTS_PEER.search(source.read_text()) else None


def is_storm(source: Path, directives: dict[str, str]) -> bool:
    """Every scenario that leaves something to chance is one, unless it says why not."""
    if not directives.get("seed", "no, ").startswith("no, "):
        sys.exit(f"{source}: a storm gets fresh seeds unasked. To refuse them, write 'test-seed: no, ' and the reason")
    helpers = [ROOT / name for name in re.findall(r'^#include "(sim/.*_test_util\.h)"', source.read_text(), re.M)]
    return (source.parent == ROOT / "sim" / "scenario" and "seed" not in directives
            and any(DRAWS_AT_RANDOM.search(path.read_text()) for path in [source, *helpers]))


def with_sanitizer(test: Test, tiers: frozenset[str]) -> Test:
    name = "asan/" + test.name.removeprefix("unit/")
    return replace(test, name=name, tiers=tiers, preset="asan", cluster=test.cluster and aged(test.cluster),
                   variant_of=test.name)


def check_of_recording(test: Test) -> Test:
    """CI never runs it, so that a new PostgreSQL keeps no change out."""
    return replace(test, name=f"{RECORDING}/{test.name}", tiers=FROM_TIER[FULL], recording=CHECK, rotates=False,
                   seed_arguments=(), replaces=())


def distributed(test: Test) -> Test:
    cluster = "aged" if test.cluster == "node" else test.cluster
    return replace(test, name=f"distributed/{test.name}", tiers=FROM_TIER[CI], cluster=cluster, is_distributed=True,
                   seed_arguments=(), replaces=(), variant_of=test.name)


def unit_tests() -> Iterator[Test]:
    """The sanitizer's run of a unit test checks all that the plain one does, so the full tier has only that.

    So has CI, but for the few that take minutes there. Their sanitized runs are long tests, and take turns."""
    for source in sources("*_test.c"):
        text = source.read_text()
        threaded = STARTS_THREADS.search(text) is not None
        directives = read_directives(source, {"tier": (CI, FULL), "sanitizer": (), "retry": (), "seed": ()})
        slow = directives.get("tier") == FULL
        plain_tiers = frozenset(() if slow else {PLAIN} if "tier" in directives else {QUICK, PLAIN})
        plain = Test(f"unit/{module_name(source)}", plain_tiers, "release", (source.stem,),
                     (f"{BUILD_DIR}/{source.stem}",), source.parent, REAL_TIME if threaded else COMPUTE, "unit",
                     source=source, final=why_never_retried(source, directives),
                     is_storm=is_storm(source, directives))
        tiers = FROM_TIER[FULL if slow else CI]
        is_plain_in_ci = "sanitizer" in directives and not slow
        yield replace(plain, tiers=plain_tiers | {CI}) if is_plain_in_ci else plain
        yield with_sanitizer(plain, FROM_TIER[FULL] if is_plain_in_ci else tiers)
        if threaded:
            yield replace(plain, name=f"tsan/{module_name(source)}", tiers=tiers, preset="tsan")
        if PLANTS_BUGS.search(text):
            yield replace(plain, name=f"mutations/{module_name(source)}", tiers=FROM_TIER[FULL], preset="mutations")


def fuzz_tests() -> Iterator[Test]:
    """Each corpus is replayed. In the full tier libFuzzer does that, and then goes on for some seconds."""
    for source in sources("*_fuzz.c"):
        target = source.stem
        corpus = source.parent / "testdata" / f"{target.removesuffix('_fuzz')}_corpus"
        replay = Test(f"unit/{module_name(source)}", frozenset({QUICK, PLAIN}), "release", (target,),
                      (f"{BUILD_DIR}/{target}", str(corpus)), ROOT, COMPUTE, "unit", source=source)
        yield replay
        yield with_sanitizer(replay, frozenset({CI}))
        fuzz = ("bash", "tests/fuzz.sh", f"/{target}.c", os.environ.get("CAIRN_FUZZ_SECONDS", "6"))
        yield Test(f"fuzz/{module_name(source)}", FROM_TIER[FULL], "fuzz", (target,), fuzz, ROOT, COMPUTE, "fuzz",
                   source=source)


def cases_of(script: Path) -> list[str]:
    # The areas' packages are installed later. -S hides Python's, so that a bare machine is no special case.
    bare = ["-S"] if script.suffix == ".py" else []
    environment = os.environ | {"PYTHONPATH": str(ROOT / "tests" / "lib"), "PYTHONDONTWRITEBYTECODE": "1"}
    return subprocess.run([INTERPRETERS[script.suffix], *bare, str(script), "--cases"], cwd=ROOT, check=True, text=True,
                          stdout=subprocess.PIPE, env=environment).stdout.split()


def tests_of_script(script: Path) -> list[Test]:
    directives = read_directives(script, {"build": (), "kind": (COMPUTE, ALONE), "cases": ("yes",), "tier": (QUICK,),
                                          "cluster": CLUSTERS, "replaces": (), "sanitizer": (), "rotation": (),
                                          "retry": (), "seed": (), "crashes": ("yes",), "postgres": (),
                                          "distributed": ()})
    preset, *targets = directives.get("build", "release").split()
    if preset != "none":
        targets.append("cairn")
    folders = script.relative_to(ROOT / "tests").parts[:-1]
    name = "/".join([*(folder for folder in folders if folder != "full"), script.stem.removesuffix("_test")])
    tier = FULL if "full" in folders else directives.get("tier", PLAIN if preset in ("none", "release") else CI)
    compares_live = STARTS_POSTGRES.search(script.read_text()) is not None and "postgres" not in directives
    if compares_live and tier != FULL:
        sys.exit(f"{script}: use RecordedPostgres, or write 'test-postgres: live, ' and why the gate needs a real one")
    tests = [Test("/".join([name, *case]), FROM_TIER[tier], preset, tuple(targets),
                  (INTERPRETERS[script.suffix], str(script), BINARY, *case), ROOT, directives.get("kind", REAL_TIME),
                  folders[0], directives.get("cluster"), tuple(directives.get("replaces", "").split()),
                  rotates="rotation" not in directives and not compares_live, source=script,
                  final=why_never_retried(script, directives),
                  seed_arguments=tuple(directives.get("seed", "").split()), crashes="crashes" in directives)
             for case in ([[case] for case in cases_of(script)] if "cases" in directives else [[]])]
    checks = [check_of_recording(test) for test in tests if HAS_RECORDING.search(script.read_text())]
    if tier != FULL and preset == "release" and folders[0] in SQL_AREAS and "distributed" not in directives:
        checks += map(distributed, tests)
    if tier != FULL and preset == "release" and folders[0] in SANITIZED_AREAS and "sanitizer" not in directives:
        return [*(replace(test, tiers=test.tiers - {CI}) for test in tests),
                *(with_sanitizer(test, frozenset({CI})) for test in tests), *checks]
    return tests + checks


def script_tests() -> Iterator[Test]:
    scripts = [script for folder in ("tests/*", "tests/*/full") for script in sorted(ROOT.glob(f"{folder}/*_test.*"))
               if script.suffix in INTERPRETERS]
    with ThreadPoolExecutor() as pool:
        for tests in pool.map(tests_of_script, scripts):
            yield from tests


def all_tests() -> list[Test]:
    tests = [*script_tests(), *unit_tests(), *fuzz_tests()]
    names: set[str] = set()
    for test in tests:
        if test.name in names:
            sys.exit(f"two tests are named '{test.name}': rename one")
        names.add(test.name)
    replaced = {name for test in tests for name in test.replaces}
    for name in replaced - names:
        sys.exit(f"'test-replaces' names '{name}', but there is no such test")
    return [replace(test, tiers=test.tiers - {FULL}) if test.name in replaced else test for test in tests]


def with_packaged_build(test: Test) -> Test:
    """--full gives end-to-end tests the build that is packaged, which is optimised by a profile and at link time."""
    return replace(test, preset="lto") if test.preset == "release" and test.folder not in ("unit", "lint") else test


def select(tests: list[Test], names: list[str], every_build: bool) -> list[Test]:
    """A name selects the area or test that it equals, or else every test whose name contains it.

    Without every_build, tests that need a build of their own are left out, unless the name fits no others."""
    chosen: set[Test] = set()
    for name in names:
        matches = [test for test in tests if name in (test.area, test.name)]
        matches = matches or [test for test in tests if name in test.name]
        if not matches:
            sys.exit(f"no test of this tier has '{name}' in its name: './dev test --full --list' lists tests")
        chosen.update([test for test in matches if every_build or test.preset in ("none", "release")] or matches)
    return [test for test in tests if test in chosen]
