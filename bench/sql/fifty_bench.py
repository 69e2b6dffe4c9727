"""Fifty million rows are loaded, indexed, queried, backed up and restored, on three nodes with --memory 1GiB.

The answers are checked. --scale multiplies the size.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
import random

from figures import MIB, SECONDS, Sample, Work
from rounds import Run, arguments
from servers import cairn, scratch
from watched import ACCOUNTS_A_BRANCH, Watched


def check_accounts(database: Watched, branches: int, when: str) -> None:
    rows = branches * ACCOUNTS_A_BRANCH
    with database.timed(Work(f"{when}: a count and two sums of all rows", SECONDS), rows):
        database.sql.expect("SELECT count(*), sum(aid), sum(abalance) FROM pgbench_accounts",
                            rows, rows * (rows + 1) // 2, 7000)
    with database.timed(Work(f"{when}: a join and GROUP BY of all rows", SECONDS), rows):
        database.sql.expect("SELECT count(*), min(n), max(n) FROM (SELECT count(*) AS n FROM pgbench_accounts "
                            "JOIN pgbench_branches USING (bid) GROUP BY bid) AS counts",
                            branches, ACCOUNTS_A_BRANCH, ACCOUNTS_A_BRANCH)
    with database.timed(Work(f"{when}: a branch through the index", SECONDS), ACCOUNTS_A_BRANCH):
        database.sql.expect(f"SELECT count(*), max(aid) FROM pgbench_accounts WHERE bid = {branches}",
                            ACCOUNTS_A_BRANCH, rows)
    with database.timed(Work(f"{when}: 1,000 look-ups", SECONDS), 1000):
        for aid in random.sample(range(rows), 1000):
            database.sql.expect(f"SELECT bid FROM pgbench_accounts WHERE aid = {aid + 1}",
                                aid // ACCOUNTS_A_BRANCH + 1)


def measure(run: Run, scale: float) -> None:
    with scratch() as place:
        settings = ("--memory", "1GiB", "--backup-places", str(place))
        with cairn(3, settings) as ours:
            database = Watched(ours, run, scale)
            branches = database.scaled(500)
            rows = database.need(branches)
            with database.timed(Work(f"`CREATE INDEX` on {rows:,} rows", SECONDS), rows):
                database.sql("CREATE INDEX ON pgbench_accounts (bid)")
            database.sql(f"UPDATE pgbench_accounts SET abalance = 7 WHERE aid > {rows - 1000}")
            check_accounts(database, branches, "Loaded")
            with database.timed(Work("Backup", SECONDS), rows):
                ours.command("backup", "create", "--to", place, "--quiet")
            run.record(Work("The disk of one node", MIB), ours.name, Sample(database.nodes[0].disk_mib()))
        with cairn(3, settings) as ours:
            database = Watched(ours, run, scale)
            with database.timed(Work("Restore into a new cluster", SECONDS), rows):
                ours.command("backup", "restore", "--from", place, "--quiet")
            check_accounts(database, branches, "Restored")


def main() -> None:
    parser = arguments(__doc__, rounds=1)
    parser.add_argument("--scale", type=float, default=1)
    options = parser.parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            measure(run, options.scale)


if __name__ == "__main__":
    main()
