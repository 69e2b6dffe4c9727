"""Statements on one day of a table with PARTITION BY, among 2,000 partitions and among 10.

Each table has three nodes of its own, which do not poll while idle. One client sends simple queries to their leader.
The figure is the nodes' CPU time for a statement. The turns are short, so that both meet the same speed of the machine.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2
import time
from datetime import date, timedelta

from databases import leading_ports
from figures import CPU_MICROSECONDS, Pair, Work
from rounds import Run, Stopwatch, arguments, rotated
from servers import Cairn, cairn
from watched import Session

FILLED_DAYS, ROWS, TURN_STATEMENTS = 10, 10000, 50
REST_SECONDS = 20  # for the work that follows the load
STATEMENTS = {
    "A lookup": "SELECT v FROM events WHERE id = {old} AND day = '{day}'",
    "The sum of a day": "SELECT sum(v) FROM events WHERE day >= '{day}' AND day < '{next}' AND v > -{new}",
    "A join within a day": """SELECT count(*) FROM events a JOIN events b USING (id, day)
                              WHERE a.day = '{day}' AND b.day = '{day}' AND a.v > -{new}""",
    "`INSERT`": "INSERT INTO events VALUES ({new}, '{day}', 1)",
    "`UPDATE`": "UPDATE events SET v = v + 1 WHERE id = {old} AND day = '{day}'",
    "`DELETE`": "DELETE FROM events WHERE id = {new} AND day = '{day}'",
}


def day(number: int) -> date:
    return date(2020, 1, 1) + timedelta(number)


def load(system: Cairn, partitions: int) -> Session:
    sql = Session(system.port)
    sql("CREATE TABLE events (id int, day date, v int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day)")
    sql = Session(leading_ports(system)[0])
    sql(";".join(f"CREATE TABLE events_{n} PARTITION OF events FOR VALUES FROM ('{day(n)}') TO ('{day(n + 1)}')"
                 for n in range(partitions)))
    sql(f"INSERT INTO events SELECT n, date '{day(0)}' + n % {FILLED_DAYS}, n FROM generate_series(0, {ROWS - 1}) n")
    sql("ANALYZE events")
    return sql


def main() -> None:
    options = arguments(__doc__, rounds=61, partitions=2000).parse_args()
    settings = ["--idle-poll", "0s"]
    with (Run(options) as run, cairn(3, settings, f"{options.partitions:,} partitions") as many,
          cairn(3, settings, f"{FILLED_DAYS} partitions") as few):
        sessions = {many.name: load(many, options.partitions), few.name: load(few, FILLED_DAYS)}
        time.sleep(REST_SECONDS)
        for name, statement in STATEMENTS.items():
            work = Work(name, CPU_MICROSECONDS, pairs=(Pair(many.name, few.name, 1 / 1.3),))
            for turn in run.rounds:
                texts = [statement.format(old=n % ROWS, new=ROWS + n, day=day(n % FILLED_DAYS),
                                          next=day(n % FILLED_DAYS + 1))
                         for n in range(turn * TURN_STATEMENTS, (turn + 1) * TURN_STATEMENTS)]
                for system in rotated([many, few], turn):
                    with Stopwatch(system, rests=False) as watch:
                        for text in texts:
                            sessions[system.name](text)
                    run.record(work, system.name, watch.cost(TURN_STATEMENTS))
        for sql in sessions.values():
            sql.expect("SELECT count(*) FROM events", ROWS)


if __name__ == "__main__":
    main()
