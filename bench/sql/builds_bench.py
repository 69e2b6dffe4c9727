"""Cairn beside other builds of itself: another commit, or other options of the compiler.

Each build gets three nodes with the default settings. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
# bench-arguments: NAME=BINARY …
from contextlib import ExitStack

from cluster import Cluster
from databases import pgbench, tool
from figures import Work
from rounds import Run, System, arguments
from servers import cairn, cairn_of, generate

REPORT = "SELECT bid, abalance % 10, count(*), max(aid::text) FROM pgbench_accounts GROUP BY 1, 2"


def main() -> None:
    parser = arguments(__doc__, rounds=5, scale=1, seconds=2)
    parser.add_argument("builds", nargs="+", metavar="NAME=BINARY")
    options = parser.parse_args()
    if not all("=" in build for build in options.builds):
        parser.error("give each build as NAME=BINARY")
    with Run(options) as run, ExitStack() as stack:
        systems: list[System] = [stack.enter_context(cairn())]
        for name, _, program in (build.partition("=") for build in options.builds):
            systems.append(cairn_of(stack.enter_context(Cluster(program, 3, aged=False)), name))
        for system in systems:
            tool("pgbench", system.port, "-i", "-s", options.scale)
        turn = ("-n", "-T", options.seconds)
        run.compare(Work("A grouped report, 1 client"), systems,
                    lambda system: pgbench(system, [system.port], 1, "-f", "-", *turn, script=REPORT))
        for script in "select-only", "simple-update":
            run.compare(Work(f"pgbench's {script}, 16 clients"), systems,
                        lambda system: pgbench(system, system.ports, 16, "-b", script, *turn))
        run.compare(Work("Redis requests, 48 clients, 16 deep"), systems,
                    lambda system: generate(system, options.seconds, "--clients", 48, "--pipeline", 16))


if __name__ == "__main__":
    main()
