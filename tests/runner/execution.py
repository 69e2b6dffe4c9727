"""Builds what tests need, runs them, and prints a line for each."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import math
import os
import queue
import re
import select
import signal
import subprocess
import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path

from clusters import SharedClusters
from crashes import CODES as CRASH_CODES
from discover import BINARY, BUILD_DIR, COMPUTE, FULL, QUICK, ROOT, Test, aged
from history import History
from hunt import Findings, stops_nodes_itself
from pauses import pausing
from recording import VARIABLE as RECORDING_VARIABLE
from schedule import Schedule, real_time_slots, schedule_for
from second_try import PASSES_NEEDED, TESTS_MAX, why_final
from shared_cluster import describe

LOGS = ROOT / "build" / "test-logs"
PRESET_ORDER = ["release", "lto", "mutations", "asan", "tsan", "fuzz"]
LOWEST_PRIORITY = ["nice", "-n", "19"]
EXIT_SKIPPED = 77
HANG_SECONDS = 7200  # only ends a test that hangs: far above what any test needs on a busy machine
GRACE_SECONDS = 15  # for a script to unmount and clean up after SIGTERM
REPEATED_FAILURES, REPEATED_LINES = 3, 12
TELLTALE = re.compile(r"CRASH: |error:|FAILED|Assert|ERROR:|WARNING: ThreadSanitizer|SUMMARY:|not ok|RESULT fail")


def log_of(name: str) -> Path:
    return LOGS / f"{name}.log"


def write_log(name: str, text: str, mode: str) -> None:
    log_of(name).parent.mkdir(parents=True, exist_ok=True)
    with log_of(name).open(mode) as log:
        log.write(text)


def passed_mark(test: Test) -> Path:
    """A test may do less in the quick tier, so a pass there does not count for the full one."""
    return LOGS / f"{test.label}.passed{'-quick' if test.quick else ''}"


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


def wait_for(process: subprocess.Popen[bytes], timeout: float | None) -> tuple[int, float]:
    """Returns the exit code, and the CPU time of the process and of all that it has waited for."""
    try:
        with open(os.pidfd_open(process.pid), "rb", buffering=0) as ended:
            if not select.select([ended], [], [], timeout)[0]:
                raise TimeoutError
        _, status, usage = os.wait4(process.pid, 0)
    except (ProcessLookupError, ChildProcessError):  # an interrupted run has ended it
        return 1, 0
    return os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime


def excerpt(lines: list[str]) -> list[str]:
    """The lines of a failed log that usually tell the cause, and its end."""
    tail = 60
    return [line for line in lines[:-tail] if TELLTALE.search(line)][:20] + lines[-tail:]


def head_commit() -> str:
    """Empty outside a repository."""
    done = subprocess.run(["sh", "-c", "git rev-parse --short=8 HEAD"], cwd=ROOT, capture_output=True, text=True)
    return done.stdout.strip()


class Runner:
    def __init__(self, history: History, prebuilt: Path | None, cores: int, findings: Findings | None = None) -> None:
        self.findings = findings  # of the hunt
        self.history = history
        self.prebuilt = prebuilt
        self.commit = head_commit()
        self.clusters = SharedClusters()
        self.free_ports: queue.Queue[str] = queue.Queue()
        # This process takes the ports of the shared clusters from the first range.
        os.environ["CAIRN_TEST_PORTS"], *others = port_ranges(1 + real_time_slots(cores))
        for ports in others:
            self.free_ports.put(ports)
        self.lock = threading.Lock()
        self.running: set[subprocess.Popen[bytes]] = set()
        self.stopping = False
        self.passed: list[Test] = []
        self.cpu_seconds: dict[str, float] = {}  # by label; a shared cluster's time is not in it
        self.skipped = 0
        self.failed: list[str] = []  # the labels of tests, and the names of other steps
        self.remarks: list[str] = []  # on second tries
        if findings:  # too slow for the gate: see src/base/mem.c
            os.environ["ASAN_OPTIONS"] += ":detect_stack_use_after_return=1"
        self.environment = os.environ | {
            "PYTHONPATH": str(ROOT / "tests" / "lib"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "TSAN_OPTIONS": f"suppressions={ROOT}/tests/tsan.supp",
        }

    def build_dir(self, preset: str) -> Path:
        return self.prebuilt or (ROOT / "build" if preset == "release" else ROOT / "build" / preset)

    def execute(self, name: str, command: list[str], test: Test | None = None) -> int:
        """Runs a command with its output in the log of that name, and returns its exit code."""
        log_of(name).parent.mkdir(parents=True, exist_ok=True)
        environment = self.environment | ({"CAIRN_TEST_QUICK": "yes"} if test and test.quick else {})
        if test and test.recording:  # a recording is of the gate's amount of work
            environment |= {"CAIRN_TEST_QUICK": "yes", RECORDING_VARIABLE: test.recording}
        if test and test.is_distributed:  # PostgreSQL takes it for an application's setting
            environment["PGOPTIONS"] = "-c cairn.distribute=always"
        if test and test.is_storm and test.seed is not None:
            environment["CAIRN_TEST_SEED"] = str(test.seed)  # world_new reads it
        directory, timeout = (test.directory, HANG_SECONDS) if test else (ROOT, None)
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
                with contextlib.ExitStack() as stack:
                    if test and test.pause_seed is not None and not stops_nodes_itself(test):
                        stack.enter_context(pausing(process.pid, test.pause_seed, lambda s: log.write(s.encode())))
                    code, self.cpu_seconds[name] = wait_for(process, timeout)
                if code in CRASH_CODES:
                    log.write(f"\nCRASH: the test ended with {code}\n".encode())
            except TimeoutError:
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
                word, details = "FAILED", [*excerpt(lines), f"(all of it: {os.path.relpath(log_of(name), ROOT)})"]
                self.failed.append(name)
            print(f"{word:8}{name:60}{seconds:6.0f} s{self.cpu_seconds.get(name, 0):6.0f} s of CPU", *details,
                  sep="\n        ", flush=True)

    def build(self, tests: list[Test]) -> list[Test]:
        """Returns those whose programs are built. No test runs meanwhile, as a compiler would starve its nodes."""
        for preset in () if self.prebuilt else PRESET_ORDER:
            if targets := sorted({target for test in tests if test.preset == preset for target in test.targets}):
                name, began = f"build/{preset}", time.monotonic()
                code = self.execute(name, [*LOWEST_PRIORITY, "./dev", "make", preset, *targets])
                self.report(name, code, time.monotonic() - began)
        return [test for test in tests if f"build/{test.preset}" not in self.failed]

    def run_with_ports(self, test: Test, command: list[str], variables: dict[str, str]) -> int:
        ports = self.free_ports.get()
        try:
            settings = [f"{name}={value}" for name, value in (variables | {"CAIRN_TEST_PORTS": ports}).items()]
            return self.execute(test.label, ["env", *settings, *command], test)
        finally:
            self.free_ports.put(ports)

    def cluster_for(self, test: Test) -> tuple[Path, str]:
        """The full tier lends aged clusters to all, so that each test meets one in some tier."""
        assert test.cluster is not None
        return self.build_dir(test.preset) / "cairn", test.cluster if test.quick else aged(test.cluster)

    def run_on_shared_cluster(self, test: Test, command: list[str]) -> int:
        try:
            cluster = self.clusters.take(*self.cluster_for(test))
        except (AssertionError, OSError) as error:
            write_log(test.label, f"FAILED to start the shared cluster: {error}\n", "w")
            return 1
        code = 1
        try:
            code = self.run_with_ports(test, command, describe(cluster))
        finally:
            problems = self.clusters.give(cluster, passed=code == 0)
        write_log(test.label, problems, "a")
        return 1 if problems else code

    def run_test(self, test: Test) -> float:
        """Returns how long it took."""
        directory = str(self.build_dir(test.preset))
        command = [word.replace(BINARY, f"{directory}/cairn").replace(BUILD_DIR, directory) for word in test.command]
        began = time.monotonic()
        if test.kind == COMPUTE:
            code = self.execute(test.label, LOWEST_PRIORITY + command, test)
        elif test.cluster:
            code = self.run_on_shared_cluster(test, command)
        else:
            code = self.run_with_ports(test, command, {})
        seconds = time.monotonic() - began
        if code in (0, EXIT_SKIPPED) and not test.crashes and b"\nCRASH: " in log_of(test.label).read_bytes():
            write_log(test.label, "FAILED: the test has taken a crash for an ordinary exit\n", "a")
            code = 1
        self.report(test.label, code, seconds)
        with self.lock:
            if self.stopping or code == EXIT_SKIPPED:  # a test that is told to stop may end with 0
                return seconds
            if self.findings:
                self.findings.add(test, code == 0, log_of(test.label))
            if code == 0:
                self.passed.append(test)
            if code == 0 and test.label == test.name:
                passed_mark(test).touch()
                # At the lowest priority, a test's duration tells more of its neighbours than of itself.
                needed = min(seconds, self.cpu_seconds[test.label]) if test.kind == COMPUTE else seconds
                self.history.add(test.name, QUICK if test.quick else FULL, needed, self.commit)
        return seconds

    def stop(self) -> None:
        with self.lock:
            self.stopping = True
            processes = list(self.running)
        for process in processes:
            end_process_group(process)

    def run_all(self, schedule: Schedule, seconds: float = math.inf) -> None:
        """Starts nothing once the seconds have passed."""
        deadline, problems = time.monotonic() + seconds, ""
        jobs: dict[Future[float], Test] = {}
        with contextlib.closing(self.clusters), ThreadPoolExecutor(schedule.total_slots) as pool:
            try:
                while True:
                    while time.monotonic() < deadline and (test := schedule.take()):
                        jobs[pool.submit(self.run_test, test)] = test
                    if not jobs:
                        break
                    problems += self.clusters.stop({self.cluster_for(test) for test in jobs.values() if test.cluster})
                    for future in wait(jobs, return_when=FIRST_COMPLETED).done:
                        ended = jobs.pop(future)
                        schedule.end(ended, future.result(), failed=ended.label in self.failed)
                if problems := problems + self.clusters.stop():
                    write_log("shared-clusters", problems, "w")
                    self.report("shared-clusters", 1, 0)
            except BaseException:
                self.stop()
                raise

    def passes_alone(self, test: Test) -> bool:
        self.failed.remove(test.label)
        for _ in range(PASSES_NEEDED):
            self.run_all(schedule_for([test], 1, quick=False))
            if test not in self.passed:
                self.failed += [test.label] * (test.label not in self.failed)  # a skip is no pass
                passed_mark(test).unlink(missing_ok=True)
                return False
            self.passed.remove(test)
        self.passed.append(test)
        return True

    def give_second_tries(self, tests: list[Test]) -> None:
        allowed = []
        for test in (test for test in tests if test.label in self.failed):
            if reason := why_final(test, log_of(test.label).read_text(errors="replace")):
                self.remarks.append(f"no second try for {test.label}: {reason}")
            else:
                allowed.append(test)
        if len(allowed) > TESTS_MAX:
            self.remarks.append(f"no second tries: {len(allowed)} tests need one, and {TESTS_MAX} may")
            return
        for test in allowed:
            first_log = log_of(test.label).replace(log_of(f"{test.label}.first"))
            outcome = f"passed {PASSES_NEEDED} times" if self.passes_alone(test) else "failed"
            self.remarks.append(f"second try: {test.label} {outcome} alone; "
                                f"its first failure is in {os.path.relpath(first_log, ROOT)}")

    def summary(self) -> str:
        """Repeats how each failure ended, for a reader who has only the end of a long output."""
        names = f"\nfailed: {' '.join(self.failed)}\n" if self.failed else ""
        for name in self.failed[:REPEATED_FAILURES]:
            lines = log_of(name).read_text(errors="replace").splitlines()[-REPEATED_LINES:]
            names = "\n        ".join([f"\nthe end of {name}:", *(line[:200] for line in lines)]) + names
        skipped = f", {self.skipped} skipped" if self.skipped else ""
        remarks = "".join(f"{remark}\n" for remark in self.remarks)
        return f"{names}{remarks}{len(self.passed)} passed, {len(self.failed)} failed{skipped}"
