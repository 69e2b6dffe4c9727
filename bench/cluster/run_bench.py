"""What an application's tests wait for: the start of `cairn run`, the reset of a small branch, and many branches.

The start is the time until the command runs. The branch has a table of 1,000 rows with an index, a key, a record and a
file, on one node. Four clients make and drop the many branches, and any refusal ends the benchmark.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import Node
from figures import CAIRN, MILLISECONDS, Sample, Work
from projects import Project, change_projects, create_project
from rounds import Run, arguments
from servers import cairn
from small_branches import fill_small_project, make_and_drop, read_branch

CLIENTS = 4


def record_time(run: Run, work: Work, seconds: float) -> None:
    run.record(work, CAIRN, Sample(1000 * seconds, maxima={"slowest ms": 1000 * seconds}))


def start(run: Run, binary: str) -> None:
    began = time.time()
    printed = subprocess.run([binary, "run", "--", "date", "+%s.%N"], check=True, stdout=subprocess.PIPE).stdout
    record_time(run, Work("Until the command of cairn run starts", MILLISECONDS, limit=500), float(printed) - began)


def reset(run: Run, node: Node, branch: Project) -> None:
    began = time.monotonic()
    change_projects(node, "reset", name=branch.name)
    record_time(run, Work("Resetting a small branch", MILLISECONDS, limit=200), time.monotonic() - began)
    read_branch(node, branch)


def many(run: Run, node: Node, parent: Project, count: int) -> None:
    began = time.monotonic()
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda number: make_and_drop(node, parent, f"b{number}"), range(count)))
    run.record(Work(f"Making and dropping {count:,} branches"), CAIRN, Sample(count / (time.monotonic() - began)))


def main() -> None:
    options = arguments(__doc__, rounds=15, branches=5000).parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            start(run, options.cairn)
        with cairn(1) as system:
            node = system.cluster.nodes[0]
            parent = create_project(node, "app")
            fill_small_project(node, parent)
            branch = Project.from_answer(change_projects(node, "branch", name="test", project=parent.name))
            for _ in run.rounds:
                reset(run, node, branch)
            many(run, node, parent, options.branches)


if __name__ == "__main__":
    main()
