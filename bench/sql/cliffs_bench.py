"""Everyday queries that should not read a whole table, beside one PostgreSQL.

The queries are those of tests/queries/shapes.py. The run fails if one takes over 10 times PostgreSQL's time. A turn's
time is the median of one client's --runs, with an unnamed statement for each, as most drivers send it. Cairn has its
default settings. The client asks each of three nodes, and the slowest counts. The catalog queries look for one table
among --tables.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg
import statistics
import time
from typing import Any, Sequence

from databases import postgres
from figures import MILLISECONDS, Sample, Work
from rounds import Failed, Run, Stopwatch, System, arguments, geometric_mean
from servers import cairn
from shapes import CATALOG_SHAPES, SHAPES, Shape, connect, many_tables, schema

RATIO_MIN = 0.1


def milliseconds(connection: Any, shape: Shape) -> float:
    began = time.perf_counter()
    result = connection.pgconn.exec_params(shape.sql.encode(), shape.parameters)
    took = 1000 * (time.perf_counter() - began)
    if result.error_message:
        raise Failed(f"{shape.name}: {result.error_message.decode()}")
    return took


def slowest(system: System, connections: Sequence[Any], shape: Shape, runs: int) -> Sample:
    with Stopwatch(system, rests=False) as watch:
        times = [statistics.median(milliseconds(connection, shape) for _ in range(runs)) for connection in connections]
    return watch.sample(max(times), runs * len(connections))


def main() -> None:
    parser = arguments(__doc__, orders=200_000, tables=1000, runs=21)
    parser.add_argument("--only", default="", metavar="TEXT", help="the shapes whose names contain this")
    options = parser.parse_args()
    shapes = {Work(shape.name, MILLISECONDS, RATIO_MIN, table="queries"): shape
              for shape in SHAPES + CATALOG_SHAPES if options.only in shape.name}
    if not shapes:
        parser.error(f"no shape has '{options.only}' in its name")
    with Run(options) as run, postgres(1, ["shared_buffers=512MB"]) as theirs, cairn() as ours:
        connections = {system.name: [connect(port) for port in system.ports] for system in (theirs, ours)}
        for sql in many_tables(options.tables) + schema(options.orders):
            for first, *_ in connections.values():
                first.execute(sql)
        connections[theirs.name][0].execute("VACUUM")  # for its index-only scans
        for work, shape in shapes.items():
            run.compare(work, [ours, theirs],
                        lambda system: slowest(system, connections[system.name], shape, options.runs))
        run.combine(Work(f"Geometric mean of {len(shapes)} queries", MILLISECONDS), list(shapes), geometric_mean)
        if slow := [work.name for work in shapes if (run.rows(work)[0].ratio or 0) < RATIO_MIN]:
            raise Failed(f"over {1 / RATIO_MIN:.0f} times PostgreSQL's time: {'; '.join(slow)}")


if __name__ == "__main__":
    main()
