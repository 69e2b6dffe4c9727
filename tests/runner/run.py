"""Runs the tests: installs what they need, builds what they need, and prints a line for each.

Builds, and tests that only compute, run at the lowest priority beside the tests that wait for real clocks. The longest
tests start first. The last line of the output counts the results.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import math
import os
import queue
import re
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from background import start_in_background  # noqa: E402
from clusters import SharedClusters  # noqa: E402
from discover import BINARY, BUILD_DIR, CI, COMPUTE, FULL, QUICK, ROOT, Test  # noqa: E402
from discover import all_tests, select, with_packaged_build  # noqa: E402
from history import History  # noqa: E402
from rotation import rotate, rotation_of  # noqa: E402
from schedule import Schedule, real_time_slots, schedule_for  # noqa: E402
from shared_cluster import describe  # noqa: E402

LOGS = ROOT / "build" / "test-logs"
CORES = len(os.sched_getaffinity(0))
PRESET_ORDER = ["release", "lto", "mutations", "asan", "tsan", "fuzz"]
LOWEST_PRIORITY = ["nice", "-n", "19"]
EXIT_SKIPPED = 77
HANG_SECONDS = 3600  # only ends a test that hangs: far above what any test needs on a busy machine
GRACE_SECONDS = 15  # for a script to unmount and clean up after SIGTERM
REPEATED_FAILURES, REPEATED_LINES = 3, 12
TELLTALE = re.compile(r"error:|FAILED|Assert|ERROR:|WARNING: ThreadSanitizer|SUMMARY:|not ok|RESULT fail")


def log_of(name: str) -> Path:
    return LOGS / f"{name}.log"


def write_log(name: str, text: str, mode: str) -> None:
    log_of(name).parent.mkdir(parents=True, exist_ok=True)
    with log_of(name).open(mode) as log:
        log.write(text)


def passed_mark(test: Test, quick: bool) -> Path:
    """A test may do less in the quick tier, so a pass there does not count for the full one."""
    return LOGS / f"{test.name}.passed{'-quick' if quick else ''}"


def port_ranges(count: int) -> list[str]:
    """One for each test that runs at a time, so that none takes the port of a node that another is restarting."""
    first, last = map(int, os.environ.get("CAIRN_TEST_PORTS", "20000-32000").split("-"))
    size = (last + 1 - first) // count
    return [f"{first + i * size}-{first + (i + 1) * size - 1}" for i in range(count)]


def end_process_group(process: subprocess.Popen[bytes]) -> None:
    """Ends a test and whatever it has left running."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(GRACE_SECONDS)
        os.killpg(process.pid, signal.SIGKILL)


def excerpt(lines: list[str]) -> list[str]:
    """The lines of a failed log that usually tell the cause, and its end."""
    tail = 60
    return [line for line in lines[:-tail] if TELLTALE.search(line)][:20] + lines[-tail:]


def builds_for(tests: list[Test]) -> list[tuple[str, list[str]]]:
    """Presets and their targets. The cairn binary comes first, so that its tests run while the rest is built."""
    builds = []
    for preset in PRESET_ORDER:
        targets = {target for test in tests if test.preset == preset for target in test.targets}
        builds += [(preset, sorted(part)) for part in (targets & {"cairn"}, targets - {"cairn"}) if part]
    return builds


def head_commit() -> str:
    """Empty outside a repository."""
    done = subprocess.run(["sh", "-c", "git rev-parse --short=8 HEAD"], cwd=ROOT, capture_output=True, text=True)
    return done.stdout.strip()


class Runner:
    def __init__(self, history: History, prebuilt: Path | None) -> None:
        self.history = history
        self.prebuilt = prebuilt
        self.commit = head_commit()
        self.quick = False  # whether the tests that now run do the quick tier's amount of work
        self.clusters = SharedClusters()
        self.free_ports: queue.Queue[str] = queue.Queue()
        # This process takes the ports of the shared clusters from the first range.
        os.environ["CAIRN_TEST_PORTS"], *others = port_ranges(1 + real_time_slots(CORES))
        for ports in others:
            self.free_ports.put(ports)
        self.lock = threading.Lock()
        self.running: set[subprocess.Popen[bytes]] = set()
        self.stopping = False
        self.passed: list[Test] = []
        self.skipped = 0
        self.failed: list[str] = []
        self.environment = os.environ | {
            "PYTHONPATH": str(ROOT / "tests" / "lib"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "TSAN_OPTIONS": f"suppressions={ROOT}/tests/tsan.supp",
        }

    def build_dir(self, preset: str) -> Path:
        return self.prebuilt or (ROOT / "build" if preset == "release" else ROOT / "build" / preset)

    def execute(self, name: str, command: list[str], directory: Path, timeout: float | None) -> int:
        """Runs a command with its output in the log of that name, and returns its exit code."""
        log_of(name).parent.mkdir(parents=True, exist_ok=True)
        environment = self.environment | ({"CAIRN_TEST_QUICK": "yes"} if self.quick else {})
        with log_of(name).open("wb", buffering=0) as log:
            with self.lock:
                if self.stopping:
                    return 1
                try:
                    process = subprocess.Popen(command, cwd=directory, env=environment, process_group=0,
                                               stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                except OSError as error:
                    log.write(f"FAILED to start: {error}\n".encode())
                    return 1
                self.running.add(process)
            try:
                code = process.wait(timeout)
            except subprocess.TimeoutExpired:
                log.write(f"\nFAILED: still running after {timeout} s\n".encode())
                code = 1
            finally:
                end_process_group(process)
                with self.lock:
                    self.running.discard(process)
        return code

    def report(self, name: str, code: int, seconds: float) -> None:
        lines = log_of(name).read_text(errors="replace").splitlines()
        with self.lock:
            if self.stopping:
                return
            if code == 0:
                word, details = "ok", [line for line in lines if line.startswith("SKIP ")]
                self.skipped += len(details)
            elif code == EXIT_SKIPPED:
                word, details = "skipped", lines[-3:]
                self.skipped += 1
            else:
                word, details = "FAILED", [*excerpt(lines), f"(all of it: {log_of(name).relative_to(ROOT)})"]
                self.failed.append(name)
            print(f"{word:8}{name:60}{seconds:6.0f} s", *details, sep="\n        ", flush=True)

    def build(self, preset: str, targets: list[str]) -> bool:
        if self.prebuilt:
            return True
        name, began = f"build/{preset}" + ("" if targets == ["cairn"] else "-tests"), time.monotonic()
        code = self.execute(name, [*LOWEST_PRIORITY, "./dev", "make", preset, *targets], ROOT, None)
        self.report(name, code, time.monotonic() - began)
        return code == 0

    def run_with_ports(self, test: Test, command: list[str], variables: dict[str, str]) -> int:
        ports = self.free_ports.get()
        try:
            settings = [f"{name}={value}" for name, value in (variables | {"CAIRN_TEST_PORTS": ports}).items()]
            return self.execute(test.name, ["env", *settings, *command], test.directory, HANG_SECONDS)
        finally:
            self.free_ports.put(ports)

    def cluster_for(self, test: Test) -> tuple[Path, str]:
        """The full tier lends aged clusters to all, so that each test meets one in some tier."""
        assert test.cluster is not None
        return self.build_dir(test.preset) / "cairn", test.cluster if self.quick else "aged"

    def run_on_shared_cluster(self, test: Test, command: list[str]) -> int:
        try:
            cluster = self.clusters.take(*self.cluster_for(test))
        except (AssertionError, OSError) as error:
            write_log(test.name, f"FAILED to start the shared cluster: {error}\n", "w")
            return 1
        code = 1
        try:
            code = self.run_with_ports(test, command, describe(cluster))
        finally:
            problems = self.clusters.give(cluster, passed=code == 0)
        write_log(test.name, problems, "a")
        return 1 if problems else code

    def run_test(self, test: Test) -> None:
        directory = str(self.build_dir(test.preset))
        command = [word.replace(BINARY, f"{directory}/cairn").replace(BUILD_DIR, directory) for word in test.command]
        began = time.monotonic()
        if test.kind == COMPUTE:
            code = self.execute(test.name, LOWEST_PRIORITY + command, test.directory, HANG_SECONDS)
        elif test.cluster:
            code = self.run_on_shared_cluster(test, command)
        else:
            code = self.run_with_ports(test, command, {})
        seconds = time.monotonic() - began
        self.report(test.name, code, seconds)
        with self.lock:
            if code == 0 and not self.stopping:  # a test that is told to stop may end with 0
                passed_mark(test, self.quick).touch()
                self.passed.append(test)
                self.history.add(test.name, QUICK if self.quick else FULL, seconds, self.commit)

    def stop(self) -> None:
        with self.lock:
            self.stopping = True
            processes = list(self.running)
        for process in processes:
            end_process_group(process)

    def run_all(self, schedule: Schedule, quick: bool, seconds: float) -> None:
        """Makes one build at a time, and starts each test once its programs are built.

        Starts nothing once the seconds have passed, which count from the start of the first test."""
        self.quick, deadline, builds = quick, math.inf, builds_for(schedule.waiting)
        jobs: dict[Future[Any], Test | tuple[str, list[str]]] = {}
        with contextlib.closing(self.clusters), ThreadPoolExecutor(schedule.total_slots + 1) as pool:
            try:
                schedule.building, problems = False, ""
                while True:
                    if time.monotonic() < deadline:
                        if builds and not schedule.building:
                            schedule.building, build = True, builds.pop(0)
                            jobs[pool.submit(self.build, *build)] = build
                        while test := schedule.take():
                            deadline = min(deadline, time.monotonic() + seconds)
                            jobs[pool.submit(self.run_test, test)] = test
                    if not jobs:
                        break
                    unfinished = schedule.waiting + schedule.running
                    problems += self.clusters.stop({self.cluster_for(test) for test in unfinished if test.cluster})
                    for future in wait(jobs, return_when=FIRST_COMPLETED).done:
                        job, succeeded = jobs.pop(future), future.result()
                        if isinstance(job, Test):
                            schedule.running.remove(job)
                        else:
                            schedule.building = False
                            schedule.built |= {(job[0], target) for target in job[1] if succeeded}
                if problems := problems + self.clusters.stop():
                    write_log("shared-clusters", problems, "w")
                    self.report("shared-clusters", 1, 0)
            except BaseException:
                self.stop()
                raise
        if schedule.waiting:
            print(f"not started: {len(schedule.waiting)} tests")

    def summary(self) -> str:
        """Repeats how each failure ended, for a reader who has only the end of a long output."""
        names = f"\nfailed: {' '.join(self.failed)}\n" if self.failed else ""
        for name in self.failed[:REPEATED_FAILURES]:
            lines = log_of(name).read_text(errors="replace").splitlines()[-REPEATED_LINES:]
            names = "\n        ".join([f"\nthe end of {name}:", *(line[:200] for line in lines)]) + names
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        return f"{names}{len(self.passed)} passed, {len(self.failed)} failed{skipped}"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev test", description="Without arguments, runs the quick tier.",
                                     allow_abbrev=False)
    parser.add_argument("names", nargs="*", metavar="NAME", help="an area, or part of a test's name, of any tier")
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--quick", action="store_true", help="with NAME: only what the quick tier does")
    tier.add_argument("--ci", action="store_true", help="the quick tier with sanitizers, linters, and some long tests")
    tier.add_argument("--full", action="store_true", help="run the long suites too")
    tier.add_argument("--stalest", type=float, metavar="MINUTES",
                      help="run for about this long the tests of the full tier that passed longest ago, and "
                           "list those that pass for CI")
    parser.add_argument("--background", action="store_true", help="with --stalest: test the last commit, and return")
    parser.add_argument("--record-in", type=Path, default=ROOT, metavar="TREE", help=argparse.SUPPRESS)
    parser.add_argument("--resume", action="store_true", help="leave out the tests that passed when they last ran")
    parser.add_argument("--list", action="store_true", help="list the tests instead of running them")
    parser.add_argument("--prebuilt", type=Path, metavar="DIR", help="use the programs in DIR; build nothing")
    arguments = parser.parse_args()
    if arguments.stalest is not None and not arguments.stalest > 0:
        parser.error("--stalest takes a number of minutes above 0")
    if arguments.background and (arguments.stalest is None or arguments.list):
        parser.error("--background goes with --stalest, and not with --list")
    return arguments


def tier_of(arguments: argparse.Namespace) -> str | None:
    """None if tests are only named: they then run whatever their tier, with the full tier's work."""
    if arguments.full or arguments.stalest is not None:
        return FULL
    if arguments.ci:
        return CI
    return QUICK if arguments.quick or not arguments.names else None


def choose(arguments: argparse.Namespace, everything: list[Test], history: History) -> dict[bool, list[Test]]:
    """The tests in their order, by whether they do the quick tier's amount of work. Only CI has both kinds."""
    tier = tier_of(arguments)
    tests = [test for test in everything if tier is None or tier in test.tiers]
    if tier == CI:
        tests += rotation_of(ROOT, everything)
    if arguments.names:
        tests = select(tests, arguments.names, every_build=tier is not None)
    chosen = {}
    for quick in True, False:
        part = [test for test in tests if quick == (tier in (QUICK, CI) and not test.is_long)]
        if arguments.resume:
            earlier = {test for test in part if passed_mark(test, quick).exists()}
            part = [test for test in part if test not in earlier]
            if earlier and not arguments.list:
                print(f"left out: {len(earlier)} tests that passed when they last ran")
        if arguments.full:
            part = [with_packaged_build(test) for test in part]
        if arguments.stalest is None:
            # The borrowers of shared clusters run together, so that those need not idle for long.
            part.sort(key=lambda test: (not test.cluster, -history.seconds(test, QUICK if quick else FULL)))
        else:
            part = history.stalest(part, arguments.stalest * 60 * schedule_for([], CORES, quick).total_slots)
        chosen[quick] = part
    return chosen


def main() -> int:
    arguments, everything = parse_arguments(), all_tests()
    history = History(arguments.record_in)
    chosen = choose(arguments, everything, history)
    tests = chosen[True] + chosen[False]
    if arguments.background:
        start_in_background(head_commit(), [word for word in sys.argv[1:] if word != "--background"])
        return 0
    if arguments.list:
        for test in tests:
            first_tier = next((name for name in (QUICK, CI, FULL) if name in test.tiers), "named")
            print(f"{test.name:60}{first_tier:7}{test.preset:11}{history.last_passed(test)}".rstrip())
        passes = [history.last_passed(test) for test in tests if test.is_long]
        if sys.stdout.isatty():
            print("\nThe columns are the test, its first tier, its build, and its last pass with the full tier's work.")
            print(f"{len(tests)} tests; {sum(map(bool, passes))} of the {len(passes)} long ones have passed.")
        return 0

    if tests and subprocess.run(["./dev", "deps", *sorted({test.folder for test in tests})], cwd=ROOT).returncode != 0:
        sys.exit("the packages that these tests need could not be installed")
    runner = Runner(history, arguments.prebuilt.resolve() if arguments.prebuilt else None)
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, signal.default_int_handler)
    for quick, part in chosen.items():
        for test in part:
            passed_mark(test, quick).unlink(missing_ok=True)
    try:
        for quick, part in chosen.items():
            runner.run_all(schedule_for(part, CORES, quick), quick, 60 * (arguments.stalest or math.inf))
    except KeyboardInterrupt:
        print("\ninterrupted: add --resume to go on from here")
        return 130
    finally:
        if arguments.stalest is not None:
            print(f"newly listed for CI: {len(rotate(arguments.record_in, everything, runner.passed, history))} tests")
        if tier_of(arguments) == FULL and arguments.record_in == ROOT:  # another tree may have newer tests
            history.forget_all_but(everything)
    print(runner.summary())
    return 1 if runner.failed else 0


if __name__ == "__main__":
    sys.exit(main())
