"""Pauses a test's nodes now and then, as a busy cloud machine does."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import random
import signal
import threading
from pathlib import Path
from typing import Callable, Iterator

PAUSE_SECONDS = (0.02, 0.4)
BETWEEN_SECONDS = (0.3, 3.0)


def running_nodes(group: int) -> list[int]:
    """Those of a process group, without the stopped ones."""
    found = []
    for pid in sorted(map(int, filter(str.isdigit, os.listdir("/proc")))):
        with contextlib.suppress(OSError):
            if os.getpgid(pid) == group and Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[1:2] == [b"serve"]:
                if "\nState:\tT" not in Path(f"/proc/{pid}/status").read_text():
                    found.append(pid)
    return found


@contextlib.contextmanager
def pausing(group: int, seed: int, tell: Callable[[str], object]) -> Iterator[None]:
    def pause_in_turn() -> None:
        while not ended.wait(chance.uniform(*BETWEEN_SECONDS)):
            if nodes := running_nodes(group):
                pid, seconds = chance.choice(nodes), chance.uniform(*PAUSE_SECONDS)
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGSTOP)
                    ended.wait(seconds)
                    os.kill(pid, signal.SIGCONT)
                    tell(f"(paused process {pid} for {seconds:.2f} s)\n")

    chance, ended = random.Random(seed), threading.Event()
    thread = threading.Thread(target=pause_in_turn)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
