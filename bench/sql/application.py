"""An application that a folder describes, and pgbench as its clients.

  schema.sql    creates and fills the tables; psql runs it, so it can include other files with \\ir
  NAME.pgbench  a transaction, as a script of pgbench. A line `-- weight N` makes it N times as frequent
  check.sql     optional; queries that must return no row at the end. `:NAME` is how often that script has run

Each node has its own pgbench. In a script, `:first_client + :client_id` numbers the clients of all of them.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import signal
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Callable, Iterator

from databases import pgbench_totals, progress_of, shares, tool
from figures import Sample
from postgres import BIN
from rounds import Failed, Stopwatch, System

LONGEST_RUN_SECONDS = 86_400  # pgbench needs a limit
RAMP_SECONDS = 1  # before a turn counts


def scripts_of(folder: Path) -> list[Path]:
    if not (scripts := sorted(folder.glob("*.pgbench"))) or not (folder / "schema.sql").exists():
        raise Failed(f"{folder} needs a schema.sql, and at least one NAME.pgbench")
    return scripts


def weight_of(script: Path) -> int:
    found = re.search(r"^-- weight (\d+)$", script.read_text(), re.MULTILINE)
    return int(found[1]) if found else 1


def run_file(system: System, file: Path, *words: str) -> str:
    return tool("psql", system.port, "-XAtq", "-v", "ON_ERROR_STOP=1", *words, "-f", file,
                host=system.host_of(system.port))


def create(system: System, folder: Path) -> None:
    scripts_of(folder)
    run_file(system, folder / "schema.sql")


class Pgbench(subprocess.Popen[str]):
    """The clients of one node."""

    def __init__(self, host: str, port: int, clients: int, scripts: list[Path], *words: str) -> None:
        command = [BIN / "pgbench", "-h", host, "-p", port, "-U", "cairn", "-n", "-M", "prepared", "-c", clients,
                   "-T", LONGEST_RUN_SECONDS, "--progress", 1, "--progress-timestamp", *words,
                   *(f"--file={script}@{weight_of(script)}" for script in scripts), "cairn"]
        super().__init__(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.reported = 0.0  # the time of its last report

    def next_rate(self) -> float:
        assert self.stderr is not None
        self.reported, rate = progress_of(self.stderr.readline())
        return rate

    def transactions(self, began: float, ended: float) -> float:
        """A report that straddles either time counts in proportion."""
        count = 0.0
        while (before := self.reported) < ended:
            rate = self.next_rate()
            count += rate * max(min(self.reported, ended) - max(before, began), 0)
        return count

    def finish(self) -> list[int]:
        """How often each script has run."""
        report, errors = self.communicate()
        if self.returncode != 0:
            raise Failed(f"pgbench failed:\n{errors[-3000:]}")
        total = pgbench_totals(report)[1]
        return list(map(int, re.findall(r"^ - (\d+) transactions \(", report, re.MULTILINE))) or [total]


@contextmanager
def clients_of(system: System, folder: Path, clients: int, *words: str) -> Iterator[Callable[[int], Sample]]:
    """Yields a function that lets them work for so many seconds, and checks the results. `words` are for pgbench.

    They stay connected, and are suspended between turns: logging in to a saturated node would take most of a turn."""
    def tell(number: signal.Signals) -> None:
        for each in running:
            each.send_signal(number)

    def work(seconds: int) -> Sample:
        tell(signal.SIGCONT)
        time.sleep(RAMP_SECONDS)
        with Stopwatch(system, rests=False) as watch:
            began = time.time()
            time.sleep(seconds)
            ended = time.time()
        count = sum(each.transactions(began, ended) for each in running)
        tell(signal.SIGSTOP)
        return watch.rate(count)

    scripts, running = scripts_of(folder), list[Pgbench]()
    with ExitStack() as stack:
        first = 0
        for port, share in shares(system.ports, clients):
            running.append(stack.enter_context(Pgbench(system.host_of(port), port, share, scripts, *words,
                                                       f"-Dfirst_client={first}")))
            stack.callback(running[-1].kill)
            first += share
        for each in running:
            each.next_rate()  # which it reports once all its clients have connected
        tell(signal.SIGSTOP)
        yield work
        tell(signal.SIGALRM)  # pgbench takes it for the end of its time, and lets the open transactions end
        tell(signal.SIGCONT)
        counts = map(sum, zip(*(each.finish() for each in running)))
    if (check := folder / "check.sql").exists():
        if wrong := run_file(system, check, *(f"--set={script.stem}={n}" for script, n in zip(scripts, counts))):
            raise Failed(f"{check} finds wrong results on {system.name}:\n{wrong[:3000]}")
