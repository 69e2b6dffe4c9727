"""Decides which tests may start. It starts nothing itself."""
# SPDX-License-Identifier: Apache-2.0
from dataclasses import dataclass, field

from discover import ALONE, COMPUTE, REAL_TIME, Test

BORROWERS_MAX = 2  # of each kind of shared cluster at a time; each gets a cluster to itself


@dataclass
class Schedule:
    waiting: list[Test]  # in the order in which they should start
    slots: dict[str, int]  # for COMPUTE and REAL_TIME
    total_slots: int
    running: list[Test] = field(default_factory=list)
    built: set[tuple[str, str]] = field(default_factory=set)  # (preset, target)
    building: bool = True

    def has_room(self, test: Test) -> bool:
        if any(other.kind == ALONE for other in self.running) or len(self.running) >= self.total_slots:
            return False
        if test.kind == ALONE:
            return not self.running and not self.building
        if test.cluster and sum(other.cluster == test.cluster for other in self.running) >= BORROWERS_MAX:
            return False
        taken = sum(self.slots_of(other) for other in self.running if other.kind == test.kind)
        return taken + self.slots_of(test) <= self.slots[test.kind]

    def slots_of(self, test: Test) -> int:
        """Nodes with a sanitizer keep a core busy, and hold elections if they must share it with many others."""
        return min(2, self.slots[REAL_TIME] // 2) if test.preset == "asan" and test.kind == REAL_TIME else 1

    def take(self) -> Test | None:
        for test in self.waiting:
            if not all((test.preset, target) in self.built for target in test.targets):
                continue
            if self.has_room(test):
                self.waiting.remove(test)
                self.running.append(test)
                return test
            if test.kind == ALONE and not self.building:
                break  # later tests would keep the machine busy for good
        return None


def real_time_slots(cores: int) -> int:
    return min(2 * cores, 6)  # they share one disk


def schedule_for(tests: list[Test], cores: int, quick: bool) -> Schedule:
    """Quick tests that wait for clocks leave the processor idle much of the time, so two share a core, and those that
    compute fill the gaps at the lowest priority. The long ones load the machine, and run two at a time."""
    if not quick:
        return Schedule(tests, {COMPUTE: 2, REAL_TIME: 2}, 2)
    real_time = real_time_slots(cores)
    return Schedule(tests, {COMPUTE: cores, REAL_TIME: real_time}, cores + real_time)
