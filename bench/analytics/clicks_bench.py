"""ClickBench's queries on generated rows, in a table or in Parquet files, beside DuckDB.

KIT holds ClickBench's create.sql and queries.sql for PostgreSQL. page_views.py makes the rows. Cairn has three nodes of
one shard and 3 GiB each. All answers are compared.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2
# bench-arguments: KIT
import argparse
import re
from pathlib import Path

import page_views
from cluster import Cluster
from engines import CairnEngine
from loaded import loaded_cairn, making
from passes import Queries, beside_duckdb, cache, duckdb, duckdb_tables, on_files, suite_arguments, upload
from rounds import Run

TARGET = 0.5


def clicks_definition(options: argparse.Namespace) -> str:
    return str(re.findall(r"(?s)\((.*)\)", (options.kit / "create.sql").read_text().lower())[0])


def clicks_queries(options: argparse.Namespace) -> Queries:
    lines = (options.kit / "queries.sql").read_text().strip().splitlines()
    return {number: lines[number - 1].rstrip("; ") for number in options.queries or range(1, len(lines) + 1)}


def clicks_files(options: argparse.Namespace) -> Path:
    kept: Path = options.cache / f"clicks-{options.rows}-parquet"
    if not kept.exists():
        columns = re.findall(r"(?m)^ *(\w+) +(\w+)", clicks_definition(options))
        with making(kept) as partial, duckdb(options) as peer:
            peer.run(page_views.views(options.rows))
            for first in range(0, options.rows, page_views.PART_ROWS):
                peer.run(f"COPY ({page_views.part(columns, options.rows, first)}) "
                         f"TO '{partial}/hits.{first:010}.parquet'")
    return kept


def on_a_table(run: Run, files: Path, options: argparse.Namespace) -> None:
    def load(cluster: Cluster) -> None:
        ours = CairnEngine(cluster)
        upload(ours, files)
        ours.run(f"CREATE TABLE hits ({definition})")
        for path in sorted(files.iterdir()):
            ours.run(f"INSERT INTO hits SELECT * FROM read_parquet('/bench/{path.name}')")
            ours.command("fs", "rm", f"cairn:/bench/{path.name}")

    definition = clicks_definition(options)
    with (duckdb(options, duckdb_tables(options, files, {"hits": definition})) as theirs,
          loaded_cairn(options.cache / f"clicks-{options.rows}", load) as cluster):
        beside_duckdb(run, f"ClickBench on a table, {options.rows:,} rows", CairnEngine(cluster), theirs,
                      clicks_queries(options), options, TARGET)


def main() -> None:
    options = suite_arguments(__doc__, rows=10_000_000).parse_args()
    with Run(options, "Parquet" * options.parquet) as run, cache(options):
        files = clicks_files(options)
        if options.parquet:
            on_files(run, f"ClickBench on Parquet, {options.rows:,} rows", files, clicks_queries(options), options,
                     TARGET)
        else:
            on_a_table(run, files, options)


if __name__ == "__main__":
    main()
