"""A control group that bounds a process's memory, with the kernel's cache of its files. That needs root."""
# SPDX-License-Identifier: Apache-2.0
import os
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator

ROOT = Path("/sys/fs/cgroup")
IS_VERSION_1 = (ROOT / "memory").is_dir()
PARENT = ROOT / "memory" if IS_VERSION_1 else ROOT


def is_possible() -> bool:
    controllers = ROOT / "cgroup.subtree_control"
    has_memory = IS_VERSION_1 or controllers.exists() and "memory" in controllers.read_text().split()
    return has_memory and os.access(PARENT, os.W_OK)


@contextmanager
def memory_group(name: str, limit_bytes: int) -> Iterator[Path]:
    """Yields the file that takes the ids of its members. They must have ended before it is left."""
    group = PARENT / f"cairn-test-{os.getpid()}-{name}"
    group.mkdir()
    try:
        (group / ("memory.limit_in_bytes" if IS_VERSION_1 else "memory.max")).write_text(str(limit_bytes))
        yield group / "cgroup.procs"
    finally:
        group.rmdir()
