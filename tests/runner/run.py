"""Runs the tests: installs what they need, builds what they need, and prints a line for each.

Tests that only compute run side by side at the lowest priority, and so do the builds. Tests that wait for real clocks
run beside them at normal priority: one a core in the quick tier, else one at a time. The last line of the output counts
the results.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import os
import queue
import re
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from discover import BINARY, BUILD_DIR, ROOT, Test, all_tests, select

LOGS = ROOT / "build" / "test-logs"
CORES = len(os.sched_getaffinity(0))
REAL_TIME_TESTS_MAX = 4  # at a time; they share one disk
PRESET_ORDER = ["none", "release", "asan", "tsan", "mutations", "fuzz"]
LOWEST_PRIORITY = ["nice", "-n", "19"]
EXIT_SKIPPED = 77
HANG_SECONDS = 3600  # only ends a test that hangs: far above what any test needs on a busy machine
GRACE_SECONDS = 15  # for a script to unmount and clean up after SIGTERM
TELLTALE = re.compile(r"error:|FAILED|Assert|ERROR:|WARNING: ThreadSanitizer|SUMMARY:|not ok|RESULT fail")


def log_of(name: str) -> Path:
    return LOGS / f"{name}.log"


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


class Runner:
    def __init__(self, prebuilt: Path | None, quick: bool) -> None:
        self.prebuilt = prebuilt
        self.quick = quick
        self.free_ports: queue.Queue[str] = queue.Queue()
        for ports in port_ranges(min(CORES, REAL_TIME_TESTS_MAX) if quick else 1):
            self.free_ports.put(ports)
        self.lock = threading.Lock()
        self.running: set[subprocess.Popen[bytes]] = set()
        self.stopping = False
        self.passed = 0
        self.skipped = 0
        self.failed: list[str] = []
        self.environment = os.environ | {
            "PYTHONPATH": str(ROOT / "tests" / "lib"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "TSAN_OPTIONS": f"suppressions={ROOT}/tests/tsan.supp",
        } | ({"CAIRN_TEST_QUICK": "yes"} if quick else {})

    def build_dir(self, preset: str) -> Path:
        return self.prebuilt or (ROOT / "build" if preset == "release" else ROOT / "build" / preset)

    def execute(self, name: str, command: list[str], directory: Path, timeout: float | None) -> int:
        """Runs a command with its output in the log of that name, and returns its exit code."""
        log_of(name).parent.mkdir(parents=True, exist_ok=True)
        with log_of(name).open("wb", buffering=0) as log:
            with self.lock:
                if self.stopping:
                    return 1
                try:
                    process = subprocess.Popen(command, cwd=directory, env=self.environment, process_group=0,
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

    def report(self, name: str, code: int, seconds: float, counts: bool = True) -> None:
        lines = log_of(name).read_text(errors="replace").splitlines()
        with self.lock:
            if self.stopping:
                return
            if code == 0:
                word, details = "ok", [line for line in lines if line.startswith("SKIP ")]
                self.passed += counts
                self.skipped += len(details)
            elif code == EXIT_SKIPPED:
                word, details = "skipped", lines[-3:]
                self.skipped += 1
            else:
                word, details = "FAILED", [*excerpt(lines), f"(all of it: {log_of(name).relative_to(ROOT)})"]
                self.failed.append(name)
            print(f"{word:8}{name:60}{seconds:6.0f} s", *details, sep="\n        ", flush=True)

    def build(self, preset: str, tests: list[Test]) -> bool:
        if preset == "none" or self.prebuilt:
            return True
        targets = sorted({target for test in tests for target in test.targets})
        began = time.monotonic()
        code = self.execute(f"build/{preset}", [*LOWEST_PRIORITY, "./dev", "make", preset, *targets], ROOT, None)
        self.report(f"build/{preset}", code, time.monotonic() - began, counts=False)
        return code == 0

    def run_test(self, test: Test) -> None:
        directory = str(self.build_dir(test.preset))
        command = [word.replace(BINARY, f"{directory}/cairn").replace(BUILD_DIR, directory) for word in test.command]
        began = time.monotonic()
        if test.real_time:
            ports = self.free_ports.get()
            try:
                code = self.execute(test.name, ["env", f"CAIRN_TEST_PORTS={ports}", *command], test.directory,
                                    HANG_SECONDS)
            finally:
                self.free_ports.put(ports)
        else:
            code = self.execute(test.name, LOWEST_PRIORITY + command, test.directory, HANG_SECONDS)
        self.report(test.name, code, time.monotonic() - began)
        if code == 0:
            passed_mark(test, self.quick).touch()

    def stop(self) -> None:
        with self.lock:
            self.stopping = True
            processes = list(self.running)
        for process in processes:
            end_process_group(process)

    def run_all(self, tests: list[Test]) -> None:
        """The tests of one build run while the next build is made."""
        futures: list[Future[None]] = []
        with ThreadPoolExecutor(CORES) as computing, ThreadPoolExecutor(self.free_ports.qsize()) as real_time:
            try:
                for preset in sorted({test.preset for test in tests}, key=PRESET_ORDER.index):
                    batch = [test for test in tests if test.preset == preset]
                    if self.build(preset, batch):
                        futures += [(real_time if test.real_time else computing).submit(self.run_test, test)
                                    for test in batch]
                for future in futures:
                    future.result()
            except BaseException:
                for future in futures:
                    future.cancel()
                self.stop()
                raise

    def summary(self) -> str:
        names = f"\nfailed: {' '.join(self.failed)}\n" if self.failed else ""
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        return f"{names}{self.passed} passed, {len(self.failed)} failed{skipped}"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev test", description="Without arguments, runs the quick tier.")
    parser.add_argument("names", nargs="*", metavar="NAME", help="an area, or part of a test's name, of either tier")
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--full", action="store_true", help="run the long suites too")
    tier.add_argument("--quick", action="store_true", help="with NAME: only what the quick tier does")
    parser.add_argument("--resume", action="store_true", help="leave out the tests that passed when they last ran")
    parser.add_argument("--list", action="store_true", help="list the tests instead of running them")
    parser.add_argument("--prebuilt", type=Path, metavar="DIR", help="use the programs in DIR; build nothing")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    tests = select(all_tests(), arguments.names) if arguments.names else all_tests()
    quick = arguments.quick or not (arguments.full or arguments.names)
    if quick:
        tests = [test for test in tests if test.quick]
    if not tests:
        sys.exit("none of these tests is in the quick tier")
    earlier = {test for test in tests if arguments.resume and passed_mark(test, quick).exists()}
    tests = [test for test in tests if test not in earlier]
    if arguments.list:
        for test in tests:
            print(f"{test.name:60}{'quick' if test.quick else 'full':7}{test.preset}")
        return 0

    if tests and subprocess.run(["./dev", "deps", *sorted({test.area for test in tests})], cwd=ROOT).returncode != 0:
        sys.exit("the packages that these tests need could not be installed")
    for test in tests:
        passed_mark(test, quick).unlink(missing_ok=True)
    if earlier:
        print(f"left out: {len(earlier)} tests that passed when they last ran")
    runner = Runner(arguments.prebuilt.resolve() if arguments.prebuilt else None, quick)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        runner.run_all(tests)
    except KeyboardInterrupt:
        print("\ninterrupted: add --resume to go on from here")
        return 130
    print(runner.summary())
    return 1 if runner.failed else 0


if __name__ == "__main__":
    sys.exit(main())
