"""The lock that is held while tables and indexes come and go."""
# SPDX-License-Identifier: Apache-2.0
import threading
import time
from collections import defaultdict


class SchemaLock:
    """Gives each thread a clock that stands while it waits for the lock, as only the holder waits for the nodes."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        # By the thread's name: how long it has waited, and since when it is waiting.
        self.waits: dict[str, tuple[float, float | None]] = defaultdict(lambda: (0, None))

    def __enter__(self) -> None:
        thread, began = threading.current_thread().name, time.monotonic()
        waited = self.waits[thread][0]
        self.waits[thread] = waited, began
        self.lock.acquire()
        self.waits[thread] = waited + time.monotonic() - began, None

    def __exit__(self, *exception: object) -> None:
        self.lock.release()

    def clock(self, thread: str) -> float:
        waited, since = self.waits[thread]
        return (since or time.monotonic()) - waited


SCHEMA_LOCK = SchemaLock()
