"""The speed and recall of the approximate index of vectors, beside Cairn's exact search.

The vectors are random, and lie in clusters of 20. A search asks for the ten nearest.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import random

from databases import sql, tool
from figures import Pair, Sample, Work
from rounds import Run, Stopwatch, System, arguments
from servers import cairn

DIMENSIONS, QUERIES = 384, 50
EXACT = "exact"
SETTINGS = {EXACT: "enable_seqscan = on",
            **{f"`ef_search` {effort}": f"enable_seqscan = off; SET hnsw.ef_search = {effort}"
               for effort in (10, 40, 200)}}


def main() -> None:
    options = arguments(__doc__, vectors=50_000).parse_args()
    chance = random.Random(1)
    centres = [[chance.gauss(0, 1) for _ in range(DIMENSIONS)] for _ in range(options.vectors // 20)]

    def vector() -> str:  # the cosine of two in one cluster is about 0.7
        return "[" + ",".join(f"{x + chance.gauss(0, 0.65):.2f}" for x in chance.choice(centres)) + "]"

    rows = "".join(f"{n}\t{vector()}\n" for n in range(options.vectors))
    queries = "".join(f"SELECT {n}, id FROM {{0}} ORDER BY v <=> '{vector()}' LIMIT 10;" for n in range(QUERIES))

    def search(system: System) -> Sample:
        statements = queries.format("plain" if system.name == EXACT else "points")
        with Stopwatch(system) as watch:
            found = set(sql(system.port, f"SET {SETTINGS[system.name]}; {statements}").split())
        sample = watch.rate(QUERIES)
        sample.medians["recall"] = len(found & nearest) / len(nearest)
        return sample

    with Run(options) as run, cairn() as ours:
        sql(ours.port, "CREATE EXTENSION vector")
        for table in ("plain", "points"):
            sql(ours.port, f"CREATE TABLE {table} (id int, v vector({DIMENSIONS}))")
            tool("psql", ours.port, "-Xc", f"COPY {table} FROM STDIN", text=rows)
        nearest = set(sql(ours.port, queries.format("plain")).split())
        sql(ours.port, "CREATE INDEX ON points USING hnsw (v vector_cosine_ops)")
        pairs = tuple(Pair(name, EXACT) for name in SETTINGS if name != EXACT)
        run.compare(Work(f"Searches among {options.vectors:,} vectors", pairs=pairs),
                    [ours.named(name) for name in SETTINGS], search)


if __name__ == "__main__":
    main()
