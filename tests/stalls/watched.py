"""A node whose event loop, CPU time and memory are watched while requests run."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import re
import socket
import sys
import threading
import time
from pathlib import Path
from typing import Callable, Iterator, TypeVar

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from cluster import Cluster  # noqa: E402

MEMORY_CAP_KIB = 1 << 20
STALL_CPU_MS = 250  # well below a lease; the node logs from 100 ms on
CPU_SECONDS_TO_STOP = 3  # after a cancel
ATTEMPTS = 3
Result = TypeVar("Result")


class Watched:
    """Only CPU time counts, so a busy machine fails no check."""

    def __init__(self, cluster: Cluster) -> None:
        self.node = cluster.nodes[0]
        assert self.node.process is not None
        self.proc = Path(f"/proc/{self.node.process.pid}")
        self.log_read = len(self.node.log.read_bytes())
        self.faults: list[str] = []
        self.requests = 0
        self.pinger = socket.create_connection((self.node.host, self.node.port))

    def cpu_seconds(self) -> float:
        fields = (self.proc / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory_kib(self, name: str) -> int:
        found = re.search(name + r":\s*(\d+)", (self.proc / "status").read_text())
        assert found, "the node has ended"
        return int(found[1])

    def new_log(self) -> str:
        with self.node.log.open("rb") as log:
            log.seek(self.log_read)
            text = log.read()
        self.log_read += len(text)
        return text.decode(errors="replace")

    def fault(self, what: str, why: str) -> None:
        self.faults.append(f"{what[:300]}: {why}")
        print(self.faults[-1], flush=True)

    def check_log(self, what: str) -> list[str]:
        """Gives the long stalls that have been logged since the last call."""
        self.pinger.sendall(b"PING\r\n")  # once it is answered, the iteration of the last request has been logged
        assert self.pinger.recv(100) == b"+PONG\r\n", f"the node has ended in: {what[:300]}"
        lines = re.finditer(r"loop\.stall .*cpu_ms=(\d+).*", self.new_log())
        return [line[0] for line in lines if int(line[1]) >= STALL_CPU_MS]

    def request(self, what: str, send: Callable[[], Result], cancel: Callable[[], object] | None = None,
                cpu_seconds: float = 0, prepare: Callable[[], object] = lambda: None) -> Result:
        """Gives the result of send. Once the node has computed for cpu_seconds, calls cancel, and expects it to stop.

        A stall in user mode is the request's own work, and a fault at once. But as time in the kernel, a virtual
        machine also counts what its host spends on backing a page that is touched for the first time. So a request that
        stalls only there is sent again, and is a fault if it does so every time. If its work depends on what it
        changes, prepare must restore that.
        """
        for _ in range(ATTEMPTS):
            prepare()
            with self.watching(what, cancel, cpu_seconds):
                result = send()
            if not (stalls := self.check_log(what)):
                return result
            if worked := [line for line in stalls if int(line.rpartition("user_ms=")[2]) >= STALL_CPU_MS]:
                self.fault(what, worked[0])
                return result
            print(f"{what[:100]}: {stalls[0]}", flush=True)
        self.fault(what, f"it stalled {ATTEMPTS} times")
        return result

    @contextlib.contextmanager
    def watching(self, what: str, cancel: Callable[[], object] | None, cpu_seconds: float) -> Iterator[None]:
        began, peak, done = self.cpu_seconds(), self.memory_kib("VmHWM"), threading.Event()
        cancelled_at: list[float] = []

        def watch() -> None:
            while cancel is not None and not done.wait(0.02):
                if (now := self.cpu_seconds()) - began > cpu_seconds:
                    cancelled_at.append(now)
                    cancel()

        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            yield
        finally:
            done.set()
            watcher.join()
        self.requests += 1
        if cancelled_at and self.cpu_seconds() - cancelled_at[0] > CPU_SECONDS_TO_STOP:
            self.fault(what, f"it computed for {self.cpu_seconds() - cancelled_at[0]:.1f} s after a cancel")
        if self.memory_kib("VmHWM") > max(peak, MEMORY_CAP_KIB):
            self.fault(what, f"the node grew to {self.memory_kib('VmHWM') >> 10} MiB")


@contextlib.contextmanager
def watched_node(binary: str) -> Iterator[Watched]:
    """A node with the default budgets of a machine of 1 GiB. With one shard, a PING meets the loop that a request has
    held up. It is not aged, as requests are judged by the CPU time of the whole process."""
    with Cluster(binary, options=["--shards", "1", "--memory", "256MiB"], aged=False) as cluster:
        began = time.monotonic()
        watched = Watched(cluster)
        yield watched
        watched.check_log("the end")
        watched.pinger.close()
        watched.node.stop()
        print(f"{watched.requests} requests in {time.monotonic() - began:.0f} s")
        assert not watched.faults, f"{len(watched.faults)} requests stalled the node or took too much"
