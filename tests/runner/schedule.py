"""Decides which tests may start. It starts nothing itself."""
# SPDX-License-Identifier: Apache-2.0
from dataclasses import dataclass, field

from discover import ALONE, COMPUTE, REAL_TIME, Test

CLUSTERS_MAX = 6  # they share one disk


@dataclass
class Schedule:
    waiting: list[Test]  # in the order in which they should start
    slots: dict[str, int]  # for COMPUTE and REAL_TIME
    total_slots: int
    running: list[Test] = field(default_factory=list)

    def has_room(self, test: Test) -> bool:
        if any(other.kind == ALONE for other in self.running) or len(self.running) >= self.total_slots:
            return False
        if test.kind == ALONE:
            return not self.running
        return sum(other.kind == test.kind for other in self.running) < self.slots[test.kind]

    def take(self) -> Test | None:
        for test in self.waiting:
            if self.has_room(test):
                self.waiting.remove(test)
                self.running.append(test)
                return test
            if test.kind == ALONE:
                break  # later tests would keep the machine busy for good
        return None

    def end(self, test: Test, seconds: float, failed: bool) -> None:
        self.running.remove(test)


def real_time_slots(cores: int) -> int:
    return min(cores, CLUSTERS_MAX)


def schedule_for(tests: list[Test], cores: int, quick: bool) -> Schedule:
    """At most one test that waits for clocks runs for each core. Quick ones leave it idle much of the time, and those
    that compute fill the gaps at the lowest priority. The long ones load the machine, and run two at a time."""
    real_time = real_time_slots(cores)
    return Schedule(list(tests), {COMPUTE: cores, REAL_TIME: real_time}, cores + real_time if quick else min(cores, 2))
