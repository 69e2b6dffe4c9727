"""When each test last passed, and how long it took.

Every run adds to a file under build/. The full tier also rewrites tests/history.tsv, which is committed, so that a
fresh clone knows which tests are long, and which have waited longest.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Iterable

from discover import FULL, QUICK, Test

HEADER = "# test\tamount of work\tseconds\tlast passed (UTC)\n"
UNKNOWN_SECONDS = 10.0


@dataclass(frozen=True, order=True)
class Pass:
    when: str  # ISO 8601, so that the order of the text is that of time
    seconds: float


class History:
    """A test may do less in the quick tier, so a pass counts only for its amount of work: QUICK or FULL."""

    def __init__(self, committed: Path, local: Path) -> None:
        self.committed = committed
        self.local = local
        self.passes: dict[tuple[str, str], Pass] = {}
        for path in committed, local:
            with contextlib.suppress(FileNotFoundError):
                for line in path.read_text().splitlines():
                    if not line.startswith("#") and len(fields := line.split("\t")) == 4:
                        key, found = (fields[0], fields[1]), Pass(fields[3], float(fields[2]))
                        self.passes[key] = max(found, self.passes.get(key, found))

    def line(self, key: tuple[str, str]) -> str:
        return f"{key[0]}\t{key[1]}\t{self.passes[key].seconds:.0f}\t{self.passes[key].when}\n"

    def add(self, test: Test, work: str, seconds: float) -> None:
        self.passes[test.name, work] = Pass(time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime()), seconds)
        self.local.parent.mkdir(parents=True, exist_ok=True)
        with self.local.open("a") as file:
            file.write(self.line((test.name, work)))

    def commit(self, tests: Iterable[Test]) -> None:
        """Forgets tests that are gone. Of quick runs it keeps only what the order of tests depends on."""
        names = {test.name for test in tests}
        keys = [key for key, found in self.passes.items() if key[0] in names and (key[1] == FULL or found.seconds > 5)]
        self.committed.write_text(HEADER + "".join(map(self.line, sorted(keys))))

    def last_passed(self, test: Test) -> str:
        """With the full tier's work. Empty if it never has."""
        found = self.passes.get((test.name, FULL))
        return found.when if found else ""

    def seconds(self, test: Test, work: str) -> float:
        found = self.passes.get((test.name, work)) or self.passes.get((test.name, QUICK))
        return found.seconds if found else UNKNOWN_SECONDS if work == FULL else 0

    def stalest(self, tests: list[Test], seconds: float) -> list[Test]:
        """The tests that have waited longest, in that order, until their durations add up to the seconds.

        Among equals, those of one build stay together, so that few builds are needed."""
        chosen = []
        for test in sorted(tests, key=lambda test: (self.last_passed(test), test.preset != "lto", test.preset)):
            if seconds <= 0:
                break
            chosen.append(test)
            seconds -= max(self.seconds(test, FULL), 1)
        return chosen
