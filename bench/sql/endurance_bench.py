"""pgbench's tpcb-like after a long run, beside its own first minutes.

The clients are spread over the nodes, and never pause for more than it takes to connect again. A round compares one of
the first minutes with one of the last.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import sys

from databases import pgbench, tool
from figures import Pair, Work
from processes import peak_mib
from rounds import Run, arguments
from servers import cairn


def main() -> None:
    options = arguments(__doc__, rounds=3, minutes=20, scale=100, clients=16).parse_args()
    first, last = "first minutes", f"minutes up to {options.minutes}"
    work = Work(f"tpcb-like at scale {options.scale}, {options.clients} clients", pairs=(Pair(last, first, 0.8),))
    with Run(options) as run, cairn() as ours:
        tool("pgbench", ours.port, "-i", "-s", options.scale)
        for minute in range(options.minutes):
            sample = pgbench(ours, ours.ports, options.clients, "-n", "-T", 60, rests=False)
            sample.maxima = {"a node's peak MiB": peak_mib(ours.pids())}
            print(f"minute {minute + 1}: {sample.figure:.0f}/s, {sample.cpu_us:.0f} µs of CPU", file=sys.stderr)
            if minute < options.rounds:
                run.record(work, first, sample)
            if minute >= options.minutes - options.rounds:
                run.record(work, last, sample)


if __name__ == "__main__":
    main()
