"""One empty node of each system: how soon it takes a write, and what it uses at rest."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import signal
import time
from pathlib import Path
from typing import Iterator, Sequence

from cluster import free_port, wait_until
from figures import CORE_PERCENT, MIB, MILLISECONDS, Sample, Work
from processes import memory_mib, stat_fields
from rounds import Failed, Run, Stopwatch, System, binary, rotated
from servers import output, scratch
from stores import built, etcd_command, redis_command

NAMES = {"cairn": "Cairn", "etcd": "etcd", "redis": "Redis"}
SETTLING_SECONDS, REST_SECONDS = 3, 5


def has_ended(pid: int) -> bool:
    try:
        return stat_fields(pid)[0] == b"Z"
    except (OSError, IndexError):
        return True


@contextlib.contextmanager
def started(run: Run, name: str, ports: Sequence[int]) -> Iterator[System]:
    """probe starts the server, so that no start of its own is counted."""
    def command(directory: Path) -> list[object]:
        if name == "etcd":
            return etcd_command("default", directory, ports[0], {"default": ports[1]})
        if name == "redis":
            return redis_command("redis-server", directory, ports[0])
        return [binary(), "serve", "--listen", f"127.0.0.1:{ports[0]}", "--data", directory, "--log-level", "warn"]

    with scratch() as directory:
        took, number = output(built("probe"), "ready", "etcd" if name == "etcd" else "resp", ports[0],
                              directory / "log", *command(directory / "data"), may_fail=True).split()
        pid = int(number)
        try:
            if took == "-":
                raise Failed(f"one node of {NAMES[name]} did not start: {(directory / 'log').read_text()[-500:]}")
            run.record(Work("From an empty directory to the first write", MILLISECONDS, table="nodes"), NAMES[name],
                       Sample(float(took)))
            yield System(NAMES[name], ports, lambda: [pid])
        finally:
            if pid != 0 and not has_ended(pid):
                os.kill(pid, signal.SIGKILL)
                wait_until(lambda: has_ended(pid), f"{NAMES[name]} has ended")


def compare(run: Run, names: Sequence[str], starts: int) -> None:
    ports = {name: (free_port(), free_port()) for name in names}
    for number in range(starts - 1):
        for name in rotated(names, number):
            with started(run, name, ports[name]):
                pass
    with contextlib.ExitStack() as stack:
        systems = {name: stack.enter_context(started(run, name, ports[name])) for name in rotated(names, starts - 1)}
        time.sleep(SETTLING_SECONDS)
        with contextlib.ExitStack() as resting:
            watches = {name: resting.enter_context(Stopwatch(systems[name], rests=False)) for name in names}
            time.sleep(REST_SECONDS)
        for name, watch in watches.items():
            run.record(Work("Memory of an empty node", MIB, limit=60, table="nodes"), NAMES[name],
                       Sample(memory_mib(watch.pids[0])))
            run.record(Work("CPU of an idle node", CORE_PERCENT, limit=0.5, table="nodes"), NAMES[name],
                       Sample(100 * watch.cpu_seconds / watch.seconds))
