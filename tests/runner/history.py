"""When each test last passed, on which commit, and how long it took.

tests/history.tsv is committed, so that a fresh clone knows which tests are long, which have waited longest, and what
clang-tidy has read. A test may do less in the quick tier, so a pass counts only for its amount of work: QUICK or FULL.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import fcntl
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Iterable

from changes import has_changed
from discover import FULL, QUICK, Test

HEADER = "# test\tamount of work\tseconds\tlast passed (UTC)\ton commit\n"
TIME_FORMAT = "%Y-%m-%dT%H:%M:%S"
UNKNOWN_SECONDS = 10.0
NOTABLE_SECONDS = 5  # a quicker run of the quick tier does not affect the order of tests
REPEATED = "repeated"  # an amount of work: the hunt's many runs of a changed test
PEER = Path("/usr/lib/postgresql/15/bin/postgres")
TIDY = "lint/tidy"  # it reads what has changed since its last pass


@dataclass(frozen=True, order=True)
class Pass:
    when: str  # ISO 8601, so that the order of the text is that of time
    seconds: float
    commit: str = ""


def built_at(program: Path) -> str:
    return time.strftime(TIME_FORMAT, time.gmtime(program.stat().st_mtime)) if program.exists() else ""


class History:
    """Several runs may record at once. Git merges the committed file line by line, so of two lines the newer counts."""

    def __init__(self, root: Path) -> None:
        self.committed = root / "tests" / "history.tsv"
        self.local = root / "build" / "test-logs" / "history.tsv"
        self.passes: dict[tuple[str, str], Pass] = {}
        self.read()

    def read(self) -> None:
        for path in self.committed, self.local:
            with contextlib.suppress(FileNotFoundError):
                for line in path.read_text().splitlines():
                    if not line.startswith("#") and len(fields := line.split("\t")) in (4, 5):
                        key, found = (fields[0], fields[1]), Pass(fields[3], float(fields[2]), *fields[4:])
                        self.passes[key] = max(found, self.passes.get(key, found))

    def line(self, key: tuple[str, str]) -> str:
        found = self.passes[key]
        return "\t".join([*key, f"{found.seconds:.0f}", found.when, found.commit]).rstrip() + "\n"

    def add(self, name: str, work: str, seconds: float, commit: str) -> None:
        """Only a pass that later runs depend on rewrites the committed file, so quick runs leave the tree clean."""
        self.passes[name, work] = Pass(time.strftime(TIME_FORMAT, time.gmtime()), seconds, commit)
        self.local.parent.mkdir(parents=True, exist_ok=True)
        with self.local.open("a", buffering=1) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(self.line((name, work)))
            if work != QUICK or name == TIDY:
                self.read()
                kept = [key for key, found in self.passes.items()
                        if key[1] != QUICK or key[0] == TIDY or found.seconds > NOTABLE_SECONDS]
                self.committed.write_text(HEADER + "".join(map(self.line, sorted(kept))))

    def forget_all_but(self, tests: Iterable[Test]) -> None:
        """Forgets tests that are gone."""
        names = {test.name for test in tests}
        if not self.local.exists():
            return
        with self.local.open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            for path in self.committed, self.local:
                lines = path.read_text().splitlines(keepends=True)
                path.write_text("".join(line for line in lines if line[0] == "#" or line.split("\t")[0] in names))

    def last_passed(self, test: Test) -> str:
        """With the full tier's work. Empty if it never has."""
        found = self.passes.get((test.name, FULL))
        return found.when if found else ""

    def last_commit(self, name: str, *works: str) -> str:
        """On which the test last passed, by default with QUICK or FULL work. Empty if none is recorded."""
        found = [self.passes[name, work] for work in works or (QUICK, FULL) if (name, work) in self.passes]
        return max(found).commit if found else ""

    def seconds(self, test: Test, work: str) -> float:
        found = self.passes.get((test.name, work)) or self.passes.get((test.name, QUICK))
        return found.seconds if found else UNKNOWN_SECONDS if work == FULL else 0

    def stalest(self, tests: list[Test], seconds: float) -> list[Test]:
        """First the tests whose code has changed since their last pass, and then the others. The list ends where the
        durations add up to the seconds.

        In each group the long tests come first, stalest first: the gate runs the short ones, and hundreds of these
        have no pass with the full tier's work. Equals of one build stay together, so that few builds are needed."""
        def urgency(test: Test) -> tuple[bool, bool, str, bool, str]:
            when = self.last_passed(test)
            if test.recording and when < built_at(PEER):  # a pass beside an earlier PostgreSQL says nothing
                when = ""
            is_current = when != "" and not has_changed(test, self.last_commit(test.name, FULL))
            return is_current, not test.is_long, when, test.preset != "release", test.preset

        chosen = []
        for test in sorted(tests, key=urgency):
            if seconds <= 0:
                break
            chosen.append(test)
            seconds -= max(self.seconds(test, FULL), 1)
        return chosen
