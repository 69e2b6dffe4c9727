"""pgbench's tpcb-like and select-only, beside PostgreSQL.

The clients are spread over Cairn's nodes, or with --led connect to the leader. They start as soon as a plain
`pgbench -i` has ended on both systems.
--seconds is the length of a turn. It begins --warm-up seconds after the clients have connected, because PostgreSQL
starts a process for each client, whose first transactions are slow.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import subprocess
from contextlib import ExitStack, contextmanager
from itertools import islice
from typing import Iterable, Iterator, NamedTuple

from databases import (add_led, add_slow_disk, counted, database_arguments, databases, placed, progress_of, shares,
                       slow_down, tool, variant)
from figures import Sample, Work
from postgres import BIN
from rounds import Failed, Run, Stopwatch, System, geometric_mean, positive

SCRIPTS = ("tpcb-like", "select-only")
MIB_PER_SCALE = 15
LONGEST_RUN_SECONDS = 3600  # pgbench needs a limit, but the turn ends it


class Interval(NamedTuple):
    seconds: float
    transactions: float


def intervals(lines: Iterable[str]) -> Iterator[Interval]:
    """One for each line of pgbench's --progress. A busy pgbench skips lines, so their lengths can differ."""
    before = 0.0
    for line in lines:
        now, rate = progress_of(line)
        seconds, before = now - before, now
        yield Interval(seconds, seconds * rate)
    raise Failed("pgbench ended before its turn")


def total(progress: Iterator[Interval], count: int) -> Interval:
    return Interval(*map(sum, zip(*islice(progress, count))))


@contextmanager
def running(port: int, clients: int, script: str) -> Iterator[Iterator[Interval]]:
    # With -n no pgbench empties the history first, as the others would be writing it.
    command = [BIN / "pgbench", "-h", "127.0.0.1", "-p", port, "-U", "cairn", "-M", "prepared", "-c", clients, "-j", 2,
               "-b", script, "-n", "-T", LONGEST_RUN_SECONDS, "--progress", 1, "cairn"]
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                          text=True) as process:
        try:
            yield intervals(process.stderr or ())
        finally:
            process.terminate()


def turn(system: System, clients: int, script: str, warm_up: int, seconds: int) -> Sample:
    """pgbench reports no progress until all its clients have connected."""
    with ExitStack() as stack:
        runs = [stack.enter_context(running(port, share, script)) for port, share in shares(system.ports, clients)]
        for progress in runs:
            total(progress, warm_up)
        with Stopwatch(system) as watch:
            totals = [total(progress, seconds) for progress in runs]
            stack.close()  # so that the system can rest
    return watch.sample(sum(each.transactions / each.seconds for each in totals),
                        sum(each.transactions for each in totals))


def main() -> None:
    parser = database_arguments(__doc__, rounds=5, scale=100, seconds=6)
    parser.add_argument("--warm-up", type=positive, default=3, metavar="N", help="[3]")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 16, 256])
    parser.add_argument("--only", nargs="+", choices=SCRIPTS, default=SCRIPTS)
    add_slow_disk(parser)
    add_led(parser)
    options = parser.parse_args()
    with Run(options, variant(options)) as run, databases(options, data_mib=MIB_PER_SCALE * options.scale) as systems:
        for system in reversed(systems):  # Cairn's clients start just after its load
            tool("pgbench", system.port, "-i", "-s", options.scale)
        slow_down(systems)
        for clients in options.clients:
            for script in options.only:
                work = Work(f"{script} at scale {options.scale}, {counted(clients, 'client')}", target=0.7)
                run.compare(work, systems, lambda system: turn(placed(system, options), clients, script,
                                                               options.warm_up, options.seconds))
        run.combine(Work("Geometric mean", target=1), list(run.samples), geometric_mean)


if __name__ == "__main__":
    main()
