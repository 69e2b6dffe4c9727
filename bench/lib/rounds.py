"""The runner: systems take turns in short rounds, and the run reports, saves and publishes what they did.

    options = arguments(__doc__, rounds=5, seconds=3).parse_args()
    with Run(options) as run, cairn(options) as ours, peer() as theirs:
        run.compare(Work("Inserts", target=1), [ours, theirs], measure)

`measure` gets a system and returns a Sample, usually from a Stopwatch. Any exception fails the run.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import json
import math
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence, TypeVar

from disturbance import OTHER_PROGRAMS, Bystanders, Meter, other_programs
from figures import CPU_MICROSECONDS, Row, Sample, Work, markdown, number, rows_of
from page import table_names, write_tables
from processes import await_rest, cpu_seconds
from slow_disk import SlowDisks

ROOT = Path(__file__).resolve().parents[2]
RESULTS, PAGE = ROOT / "build" / "bench", ROOT / "docs" / "benchmarks.md"
ANNOUNCED_ROUNDS = 10  # later samples are not printed as they come
ATTEMPTS_MAX = 8  # at one turn

T = TypeVar("T")
S = TypeVar("S", bound="System")


class Failed(Exception):
    """A round had errors, or a peer is missing."""


@dataclass
class System:
    name: str
    ports: Sequence[int] = ()
    pids: Callable[[], Sequence[int]] = tuple  # its servers; their descendants count too
    hosts: dict[int, str] = field(default_factory=dict, kw_only=True)  # by port; the default is loopback
    disks: SlowDisks | None = field(default=None, kw_only=True)  # if they are slow

    def host_of(self, port: int) -> str:
        return self.hosts.get(port, "127.0.0.1")

    @property
    def port(self) -> int:
        return self.ports[0]

    @property
    def addresses(self) -> str:
        return ",".join(f"{self.host_of(port)}:{port}" for port in self.ports)

    def named(self: S, name: str) -> S:
        """The same servers, for a comparison with themselves."""
        return replace(self, name=name)


class Stopwatch:
    """Measures the time of a block, and a system's CPU time.

    After the block it waits up to 3 s for the system to rest. So work that the system put off counts as its own CPU
    time, and does not slow the next turn. Turns of a few milliseconds leave that out, with `rests=False`."""

    def __init__(self, system: System, rests: bool = True) -> None:
        self.pids, self.disks, self.rests = system.pids(), system.disks, rests
        self.seconds = self.cpu_seconds = 0.0

    def __enter__(self) -> "Stopwatch":
        self.cpu_before = cpu_seconds(self.pids) if self.pids else 0
        self.disk_counts_before = self.disks.counts() if self.disks else (0, 0)
        self.began = time.perf_counter()
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        self.seconds = time.perf_counter() - self.began
        if error_type is None and self.pids:
            self.cpu_seconds = (await_rest(self.pids) if self.rests else cpu_seconds(self.pids)) - self.cpu_before

    def sample(self, figure: float, operations: float) -> Sample:
        """For a figure that the load generator measured."""
        if operations <= 0:
            raise Failed("no operation ended within the round")
        sample = Sample(figure, 1e6 * self.cpu_seconds / operations if self.pids else None, operations=operations)
        if self.disks:
            for name, before, after in zip(("disk reads", "syncs"), self.disk_counts_before, self.disks.counts()):
                sample.medians[f"{name} for each"] = (after - before) / operations
        return sample

    def rate(self, operations: float) -> Sample:
        return self.sample(operations / self.seconds, operations)

    def duration(self, operations: float = 1) -> Sample:
        return self.sample(self.seconds, operations)

    def cost(self, operations: float) -> Sample:
        """The figure is the CPU time for each operation, in microseconds."""
        return Sample(1e6 * self.cpu_seconds / operations, operations=operations)


def rotated(systems: Sequence[T], round_number: int) -> list[T]:
    """Each round begins with the next system, so none always follows the same warm-up or the same pause."""
    first = round_number % max(len(systems), 1)
    return [*systems[first:], *systems[:first]]


def geometric_mean(figures: Sequence[float]) -> float:
    return float(math.prod(figures) ** (1 / len(figures)))


def binary() -> Path:
    """The program to measure. bench/run.py names its folder."""
    return (Path(os.environ.get("BUILD", ROOT / "build")) / "cairn").resolve()


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def benchmark_name() -> str:
    script = Path(sys.argv[0]).resolve()
    return f"{script.parent.name}/{script.stem.removesuffix('_bench')}"


def arguments(description: str | None, rounds: int = 3, **sizes: int) -> argparse.ArgumentParser:
    """The options that all benchmarks have, and a number for each of `sizes`."""
    parser = argparse.ArgumentParser(f"./dev bench {benchmark_name()}", description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.set_defaults(cairn=binary())
    parser.add_argument("--write", action="store_true", help="puts the tables into docs/benchmarks.md")
    parser.add_argument("--rounds", type=positive, default=rounds, metavar="N", help=f"[{rounds}]")
    for name, default in sizes.items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=int, default=default, metavar="N",
                            help=f"[{default:,}]")
    return parser


def printed(*command: str | Path) -> str:
    """The first line; empty if the command fails."""
    try:
        return subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout.partition("\n")[0]
    except OSError:
        return ""


def provenance(cairn: Path) -> dict[str, Any]:
    processor = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    changes = printed("git", "status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs")
    return {
        "command": os.environ.get("BENCH_COMMAND", " ".join(sys.argv)),
        "date": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        "commit": (printed("git", "rev-parse", "--short", "HEAD") or "unknown") + (" with changes" if changes else ""),
        "binary": str(cairn),
        "version": printed(cairn, "version"),
        "machine": {
            "processor": processor[1] if processor else platform.machine(),
            "cores": len(os.sched_getaffinity(0)),
            "memory_gib": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30),
            "kernel": platform.release(),
            "file_system": printed("stat", "-f", "-c", "%T", tempfile.gettempdir()),
        },
    }


class Run:
    """One run of one benchmark. At its end, however it ends, it prints its tables and saves every sample."""

    def __init__(self, options: argparse.Namespace, variant: str = "", results: Path = RESULTS,
                 page: Path = PAGE) -> None:
        """`variant` names a set-up whose tables must not replace those of the usual one."""
        self.name = ", ".join(filter(None, [benchmark_name(), variant]))
        self.rounds, self.writes, self.results, self.page = range(options.rounds), options.write, results, page
        self.about = provenance(options.cairn)
        self.samples: dict[Work, dict[str, list[Sample]]] = {}
        self.notes: list[str] = []
        self.last_turns: dict[str, tuple[Work, Sample]] = {}  # by system
        self.deferred_seconds: dict[str, float] = defaultdict(float)  # of CPU time, by system

    def record(self, work: Work, system: str, sample: Sample) -> None:
        """A system's n-th sample of a work is compared with the n-th of the others."""
        samples = self.samples.setdefault(work, {}).setdefault(system, [])
        samples.append(sample)
        if sample.operations:
            self.last_turns[system] = work, sample
        if len(samples) <= ANNOUNCED_ROUNDS:
            print(f"{work.name}, round {len(samples)}, {system}: {number(sample.figure)}{work.unit.suffix}",
                  file=sys.stderr, flush=True)

    def note(self, text: str) -> None:
        """A sentence to go below the tables, such as a peer's version."""
        if text not in self.notes:
            self.notes.append(text)

    def turns(self, systems: Sequence[T]) -> Iterator[T]:
        """All turns of all rounds, for a turn that records several works."""
        return (system for round_number in self.rounds for system in rotated(systems, round_number))

    def bystanders(self, system: System, systems: Sequence[System]) -> Bystanders:
        """Servers that have several names count once."""
        meters: dict[str, Meter] = {OTHER_PROGRAMS: other_programs}
        seen = set(system.pids())
        for other in systems:
            if pids := set(other.pids()) - seen:
                meters[other.name] = partial(cpu_seconds, list(pids))
                seen |= pids
        return Bystanders(meters)

    def settle(self, bystanders: Bystanders) -> None:
        """Lets systems finish the work that they have deferred, and adds its CPU time to their last turns."""
        for name, seconds in bystanders.await_quiet().items():
            if name not in self.last_turns:
                continue
            work, sample = self.last_turns[name]
            self.deferred_seconds[name] += seconds
            each_us = 1e6 * seconds / sample.operations
            if sample.cpu_us is not None:
                sample.cpu_us += each_us
            if work.unit == CPU_MICROSECONDS:
                sample.figure += each_us

    @contextmanager
    def single_turn(self, system: System, systems: Sequence[System], waits: bool = True) -> Iterator[None]:
        """For a turn that can't be repeated. It waits until the others are quiet, and fails unless they stay so."""
        if waits:
            self.settle(self.bystanders(system, systems))
        bystanders = self.bystanders(system, systems)
        yield
        if busy := bystanders.busy():
            raise Failed(f"{', '.join(sorted(busy))} disturbed a turn of {system.name} that can't be repeated")

    def undisturbed_turn(self, system: S, systems: Sequence[S], measure: Callable[[S], Sample]) -> Sample:
        for _ in range(ATTEMPTS_MAX):
            bystanders = self.bystanders(system, systems)
            sample = measure(system)
            if not (busy := ", ".join(sorted(bystanders.busy()))):
                return sample
            print(f"{busy} disturbed the turn of {system.name}, which does not count", file=sys.stderr, flush=True)
            self.settle(bystanders)
        raise Failed(f"a turn of {system.name} was disturbed {ATTEMPTS_MAX} times, last by {busy}")

    def take_turns(self, work: Work, systems: Sequence[S], measure: Callable[[S], Sample],
                   repeatable: bool = True) -> None:
        """The next round of a work."""
        done = max(map(len, self.samples.get(work, {}).values()), default=0)
        for system in rotated(systems, done):
            if repeatable:
                sample = self.undisturbed_turn(system, systems, measure)
            else:
                with self.single_turn(system, systems):
                    sample = measure(system)
            self.record(work, system.name, sample)

    def compare(self, work: Work, systems: Sequence[S], measure: Callable[[S], Sample]) -> None:
        """All rounds of a work."""
        for _ in self.rounds:
            self.take_turns(work, systems, measure)

    def side_by_side(self, work: Work, systems: Sequence[S], measure: Callable[[S], Sample]) -> None:
        """All rounds of a work, for systems whose caps leave the machine room for all of them at once.

        They then meet the same speed of the machine and the same other programs, and none can defer its work."""
        bystanders = Bystanders({OTHER_PROGRAMS: other_programs})
        with ThreadPoolExecutor(len(systems)) as pool:
            for _ in self.rounds:
                for system, sample in zip(systems, pool.map(measure, systems)):
                    self.record(work, system.name, sample)
        if bystanders.busy():
            self.note("Other programs ran meanwhile, at a lower priority.")

    def combine(self, work: Work, parts: Sequence[Work], how: Callable[[Sequence[float]], float]) -> None:
        """Adds a work whose figure in each round is the sum or the mean of those of others."""
        for system in self.samples[parts[0]]:
            for samples in zip(*(self.samples[part][system] for part in parts)):
                cpu = [sample.cpu_us for sample in samples if sample.cpu_us is not None]
                self.record(work, system, Sample(how([sample.figure for sample in samples]),
                                                 how(cpu) if len(cpu) == len(samples) else None))

    def rows(self, work: Work) -> list[Row]:
        return rows_of(work, self.samples[work])

    def tables(self, with_targets: bool) -> dict[str, str]:
        rows: dict[str, list[Row]] = {}
        for work in self.samples:
            rows.setdefault(", ".join(filter(None, [self.name, work.table])), []).extend(self.rows(work))
        return {name: markdown(each, with_targets) for name, each in rows.items()}

    def caption(self) -> str:
        machine = self.about["machine"]
        deferred = [f"{name} deferred {seconds:.0f} s of CPU time until after its turns."
                    for name, seconds in self.deferred_seconds.items()]
        return " ".join([f"`{self.about['command']}` on {self.about['date'][:10]}, at commit {self.about['commit']}, "
                         f"with {machine['cores']} cores ({machine['processor']}) and {machine['memory_gib']} GiB.",
                         *self.notes, *deferred]) + "\n"

    def save(self, report: str, failure: str | None) -> Path:
        works = [{"work": work.name, "unit": work.unit.suffix.strip(), "higher_is_better": work.unit.higher_is_better,
                  "rounds": {system: list(map(asdict, samples)) for system, samples in rounds.items()},
                  "ratios": [{key: getattr(row, key) for key in ("ours", "theirs", "ratio", "spread", "cpu_ratio")}
                             for row in self.rows(work) if row.theirs]} for work, rounds in self.samples.items()]
        self.results.mkdir(parents=True, exist_ok=True)
        stem = re.sub(r"\W+", "-", self.name) + time.strftime("-%Y%m%d-%H%M%S")
        (self.results / f"{stem}.md").write_text(report)
        saved = self.results / f"{stem}.json"
        saved.write_text(json.dumps({"benchmark": self.name, **self.about, "failure": failure, "notes": self.notes,
                                     "works": works}, indent=1, ensure_ascii=False) + "\n")
        return saved

    def __enter__(self) -> "Run":
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are ended
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        failure = None if error is None else str(error) or type(error).__name__
        if failure is None and not self.samples:
            failure = "nothing was measured"
        tables = self.tables(with_targets=True)
        report = "".join(f"## {name}\n\n{table}\n" for name, table in tables.items()) + self.caption()
        if failure is not None:
            report += "\n**The run failed, so these figures do not count.**\n"
        print(report, flush=True)
        print(f"Every sample is in {self.save(report, failure)}", file=sys.stderr)
        if failure is not None and (error is None or isinstance(error, Failed)):
            sys.exit(f"{self.name} failed: {failure}")
        if failure is None and self.writes:
            tables = self.tables(with_targets=False)
            write_tables(self.page, {name: f"{table}\n{self.caption()}" for name, table in tables.items()})
            for name in tables.keys() - table_names(self.page):
                print(f"Not written, as {self.page.name} has no line <!-- table {name} -->", file=sys.stderr)
