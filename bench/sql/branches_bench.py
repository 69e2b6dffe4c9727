"""Branching rows and files, beside loading them; pgbench in a branch; templates beside PostgreSQL; idle copies.

`pgbench -i` loads 100,000 rows for each unit of --scale, and four clients put --mib of files of 4 MiB. That is done
once, and each round branches it. The growth of the disks leaves out the log, which is reused.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
import http.client
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from databases import database_arguments, databases, pgbench_totals, tool, variant
from figures import CAIRN, CORE_PERCENT, MILLISECONDS, SECONDS, Pair, Sample, Work
from postgres import BIN
from processes import await_rest
from projects import Project, create_branch
from rounds import Failed, Run, Stopwatch, System, rotated
from servers import Cairn, cairn, output, scratch
from statements import connect, run as execute
from watched import ACCOUNTS_A_BRANCH, Session

FILE_MIB, CLIENTS, SMALL_TABLES, TEMPLATES_A_ROUND = 4, 4, 100, 5


def put(port: int, path: str, content: bytes) -> None:
    with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("PUT", path, content)
        if connection.getresponse().status != 200:
            raise Failed(f"{path} was not stored")


def stored_mib(system: Cairn) -> float:
    nodes = system.cluster.nodes
    return sum(node.disk_mib("*.sst*") for node in nodes) + nodes[0].metric("cairn_file_volume_bytes") / 2**20


def pgbench(system: System, branch: Project | None, seconds: int) -> Sample:
    login = f"user={branch.user} password={branch.password}" if branch else "user=cairn"
    with scratch() as logs:
        with Stopwatch(system) as watch:
            report = output(BIN / "pgbench", "-h", "127.0.0.1", "-p", system.port, "-n", "-M", "prepared", "-c",
                            CLIENTS, "-T", seconds, "--log", f"dbname=cairn {login}", cwd=logs)
        waits_us = [int(line.split()[2]) for log in logs.iterdir() for line in log.read_text().splitlines()]
    sample = watch.sample(*pgbench_totals(report))
    sample.maxima["longest wait ms"] = max(waits_us) / 1000
    return sample


def branch_much(run: Run, system: Cairn, scale: int, mib: int) -> Project:
    """Returns the first branch."""
    rows, branches, content = scale * ACCOUNTS_A_BRANCH, [], os.urandom(FILE_MIB << 20)
    work = Work(f"Branching {rows:,} rows and {mib:,} MiB of files", SECONDS, 5)
    put(system.port, "/files", b"")
    with Stopwatch(system) as loading, ThreadPoolExecutor(CLIENTS) as pool:
        tool("pgbench", system.port, "-i", "-s", scale)
        list(pool.map(lambda number: put(system.port, f"/files/{number}", content), range(mib // FILE_MIB)))
    loaded_mib = stored_mib(system)
    for number in run.rounds:
        before_mib = stored_mib(system)
        with Stopwatch(system) as watch:
            branches.append(create_branch(system.cluster.nodes[0], f"round{number}"))
        sample = watch.duration(rows)
        sample.medians["% more disk"] = 100 * (stored_mib(system) - before_mib) / loaded_mib
        run.record(work, CAIRN, sample)
        run.record(work, "loading them", loading.duration(rows))
    if execute(connect(system.port, **branches[0].login), "SELECT count(*) FROM pgbench_accounts") != [(rows,)]:
        raise Failed("the branch lacks rows")
    return branches[0]


def work_in_both(run: Run, system: Cairn, branch: Project, seconds: int) -> None:
    """A first turn, which does not count, lets each leader move to the clients' node."""
    sides = [("in a branch", branch), ("in its parent", None)]
    work = Work(f"pgbench, {CLIENTS} clients", pairs=(Pair("in a branch", "in its parent", 0.9),))
    for _, side in sides:
        pgbench(system, side, 15)
    for number in run.rounds:
        for name, side in rotated(sides, number):
            run.record(work, name, pgbench(system, side, seconds))

    def seconds_of_branching() -> float:
        began = time.monotonic()
        create_branch(system.cluster.nodes[0], "busy")
        return time.monotonic() - began

    with ThreadPoolExecutor(1) as pool:
        branching = pool.submit(seconds_of_branching)
        turns = [pgbench(System(CAIRN, system.ports), None, seconds)]
        while not branching.done():
            turns.append(pgbench(System(CAIRN, system.ports), None, seconds))
    sample = Sample(max(turn.maxima["longest wait ms"] for turn in turns),
                    medians={"transactions/s at first": turns[0].figure, "branching s": branching.result()})
    run.record(Work("pgbench's longest wait while its database is branched", MILLISECONDS, limit=1000), CAIRN, sample)


def copy_templates(run: Run, systems: list[System]) -> None:
    for system in systems:
        Session(system.port)("CREATE DATABASE small")
        with closing(connect(system.port, "small")) as template:
            for number in range(SMALL_TABLES):
                execute(template, f"CREATE TABLE t{number} (id serial PRIMARY KEY, name text UNIQUE);"
                                  f"INSERT INTO t{number} (name) SELECT generate_series(1, 10)")
    work = Work(f"`CREATE DATABASE` from a template of {SMALL_TABLES} small tables, and a first write", MILLISECONDS, 1)
    for number in run.rounds:
        for system in rotated(systems, number):
            sql = Session(system.port)
            with Stopwatch(system) as watch:
                for name in (f"copy_{number}_{each}" for each in range(TEMPLATES_A_ROUND)):
                    sql(f"CREATE DATABASE {name} TEMPLATE small")
                    with closing(connect(system.port, name)) as copy:
                        execute(copy, "INSERT INTO t0 (name) VALUES ('new')")
            run.record(work, system.name, watch.sample(1000 * watch.seconds / TEMPLATES_A_ROUND, TEMPLATES_A_ROUND))


def rest(run: Run, system: System, branches: int) -> None:
    """Each measurement is as long as the period of the slowest sweep."""
    def percent_of_a_core() -> float:
        await_rest(system.pids())
        with Stopwatch(system, rests=False) as watch:
            time.sleep(30)
        return 100 * watch.cpu_seconds / watch.seconds / len(system.ports)

    without, sql = percent_of_a_core(), Session(system.port)
    for number in range(branches):
        sql(f"CREATE DATABASE idle_{number} TEMPLATE small")
    time.sleep(15)
    run.record(Work(f"A node with {branches} idle copies of that database", CORE_PERCENT, limit=2), CAIRN,
               Sample(percent_of_a_core(), medians={"without them": without}))


def main() -> None:
    options = database_arguments(__doc__, rounds=3, scale=100, mib=1024, seconds=8, branches=200).parse_args()
    with Run(options, variant(options)) as run:
        with cairn(options.nodes) as system:
            branch = branch_much(run, system, options.scale, options.mib)
            work_in_both(run, system, branch, options.seconds)
        with databases(options) as systems:
            copy_templates(run, systems)
            rest(run, systems[0], options.branches)


if __name__ == "__main__":
    main()
