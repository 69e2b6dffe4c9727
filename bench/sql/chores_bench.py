"""Index builds, also concurrent, and large DELETE, UPDATE and INSERT … SELECT, beside PostgreSQL.

Each round loads pgbench's accounts anew, 100,000 for each unit of --scale. DELETE and UPDATE change every third row,
and their time includes a VACUUM, which Cairn has no need of. CPU time is for each row that is indexed or changed.
Other builds of Cairn, given as NAME=BINARY, take their turns too.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
from contextlib import ExitStack

from cluster import Cluster
from databases import database_arguments, databases, tool, variant
from figures import SECONDS, Work
from rounds import Run, rotated
from servers import cairn_of
from watched import ACCOUNTS_A_BRANCH, Watched

INDEX_TARGET, DELETE_TARGET = 0.25, 0.2


def do_chores(database: Watched, branches: int) -> None:
    rows, sql = branches * ACCOUNTS_A_BRANCH, database.sql
    third = rows // 3

    def timed(name: str, target: float | None, count: int, *statements: str) -> None:
        with database.timed(Work(f"{name} {count:,} rows", SECONDS, target), count):
            for statement in statements:
                sql(statement)

    tool("pgbench", database.system.port, "-i", "-s", branches)
    timed("`CREATE INDEX` on", INDEX_TARGET, rows, "CREATE INDEX locked ON pgbench_accounts (abalance, bid)")
    timed("`CREATE INDEX CONCURRENTLY` on", INDEX_TARGET, rows,
          "CREATE INDEX CONCURRENTLY ON pgbench_accounts (bid)")
    sql("DROP INDEX locked")
    sql("CREATE TABLE archive (LIKE pgbench_accounts INCLUDING ALL); INSERT INTO archive VALUES (0)")
    timed("`INSERT … SELECT`, into a table in use, of", None, third,
          "INSERT INTO archive SELECT * FROM pgbench_accounts WHERE aid % 3 = 0")
    timed("`UPDATE` of a scattered", None, third,
          "UPDATE pgbench_accounts SET abalance = 1 WHERE aid % 3 = 0", "VACUUM pgbench_accounts")
    timed("`DELETE` of a scattered", DELETE_TARGET, third,
          "DELETE FROM pgbench_accounts WHERE aid % 3 = 0", "VACUUM pgbench_accounts")
    sql.expect("SELECT count(*), sum(abalance) FROM pgbench_accounts WHERE bid > 0", rows - third, 0)


def main() -> None:
    parser = database_arguments(__doc__, rounds=3, scale=10)
    parser.add_argument("builds", nargs="*", metavar="NAME=BINARY")
    options = parser.parse_args()
    with Run(options, variant(options)) as run:
        for number in run.rounds:
            with databases(options) as systems, ExitStack() as stack:
                for name, _, program in (build.partition("=") for build in options.builds):
                    systems.append(cairn_of(stack.enter_context(Cluster(program, options.nodes, aged=False)), name))
                for system in rotated(systems, number):
                    with run.single_turn(system, systems):
                        do_chores(Watched(system, run, 1), options.scale)


if __name__ == "__main__":
    main()
