"""Notices work that runs during another system's turn.

A system may put work off until it has been idle for some seconds, which is just when its peer is measured.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import time
from typing import Callable, Mapping

from processes import cpu_seconds

OTHER_PROGRAMS = "other programs"
BUSY_CORES = 0.15  # more than the heartbeats of an idle cluster
NOTABLE_SECONDS = 0.5  # of CPU time
QUIET_SECONDS = 4  # Cairn begins its idle work after three
PATIENCE_SECONDS = 600

Meter = Callable[[], float]  # the CPU seconds that somebody has used so far


def other_programs() -> float:
    """The meter of all that the benchmark has not started, but for the kernel's threads."""
    return cpu_seconds([1]) - cpu_seconds([os.getpid()])


class Bystanders:
    """Those who should be idle from now on, by their names."""

    def __init__(self, meters: Mapping[str, Meter]) -> None:
        self.meters, self.began = meters, time.monotonic()
        self.before = {name: meter() for name, meter in meters.items()}

    def used(self, name: str) -> float:
        return self.meters[name]() - self.before[name]

    def busy(self) -> set[str]:
        limit = max(BUSY_CORES * (time.monotonic() - self.began), NOTABLE_SECONDS)
        return {name for name in self.meters if self.used(name) > limit}

    def await_quiet(self) -> dict[str, float]:
        """Returns the CPU seconds of those that have been busy."""
        worked, deadline = self.busy(), time.monotonic() + PATIENCE_SECONDS
        while True:
            window = Bystanders(self.meters)
            time.sleep(QUIET_SECONDS)
            if not (busy := window.busy()):
                return {name: self.used(name) for name in worked}
            if time.monotonic() > deadline:
                raise TimeoutError(f"still busy after {PATIENCE_SECONDS} s: {', '.join(sorted(busy))}")
            worked |= busy
