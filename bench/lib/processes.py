"""What a system's processes use: CPU time and memory."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import time
from collections import defaultdict
from pathlib import Path
from typing import Sequence

PARENT, CHILDREN_USER_TICKS, CHILDREN_SYSTEM_TICKS = 1, 13, 14  # among the fields that follow a process's name


def stat_fields(pid: int | str) -> list[bytes]:
    with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:
        return file.read(4096).rsplit(b")", 1)[1].split()


def own_cpu_seconds(pid: int) -> float:
    """Of all its threads, to the nanosecond."""
    return time.clock_gettime(~pid << 3 | 2)  # Linux's id of a process's clock


def threads_cpu_seconds(pid: int) -> dict[int, float]:
    """By the ids of its threads."""
    used = {}
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):  # it has ended
            used[int(thread)] = int(Path(f"/proc/{pid}/task/{thread}/schedstat").read_text().split()[0]) / 1e9
    return used


def with_descendants(roots: Sequence[int]) -> list[int]:
    """A parent comes before its children."""
    children = defaultdict(list)
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):
            children[int(stat_fields(name)[PARENT])].append(int(name))
    found = list(roots)
    for pid in found:
        found += children[pid]
    return found


def cpu_seconds(roots: Sequence[int]) -> float:
    """Of these processes and all their descendants, also those that have ended, such as PostgreSQL's backends.

    When a parent collects a child, the kernel adds the child's time to the parent's account of children. Parents are
    read first, so a child that can still be read is not in that account. If one has gone, the count starts again."""
    def used(pid: int) -> float:
        fields = stat_fields(pid)
        ended = int(fields[CHILDREN_USER_TICKS]) + int(fields[CHILDREN_SYSTEM_TICKS])
        return own_cpu_seconds(pid) + ended / os.sysconf("SC_CLK_TCK")

    while True:
        try:
            return sum(map(used, with_descendants(roots)))
        except (OSError, IndexError):
            if gone := [pid for pid in roots if not Path(f"/proc/{pid}").exists()]:
                raise ProcessLookupError(f"a server has ended: process {gone[0]}") from None


def await_rest(roots: Sequence[int], cores: float = 0.2, step_seconds: float = 0.1, steps: int = 30) -> float:
    """Waits for a step in which the processes use less than so many cores. Returns their CPU time at the end."""
    used = cpu_seconds(roots)
    for _ in range(steps):
        time.sleep(step_seconds)
        before, used = used, cpu_seconds(roots)
        if used - before < cores * step_seconds:
            break
    return used


def memory_mib(pid: int, kind: str = "VmRSS") -> float:
    """What is resident; with VmHWM, the most that ever was."""
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{kind}:")[1].split()[0]) / 1024


def peak_mib(pids: Sequence[int]) -> float:
    """Of the largest of the processes."""
    return max(memory_mib(pid, "VmHWM") for pid in pids)
