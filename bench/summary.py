#!/usr/bin/python3
"""Writes the README's table of ratios, and docs/ratios.svg, from the tables of docs/benchmarks.md."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys
from pathlib import Path
from typing import NamedTuple, Sequence

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "bench" / "lib"))
from chart import Bar, svg  # noqa: E402
from page import read_table, write_tables  # noqa: E402

README, PAGE, CHART = ROOT / "README.md", ROOT / "docs" / "benchmarks.md", ROOT / "docs" / "ratios.svg"


class Headline(NamedTuple):
    """A bar of the chart. If it stands for several rows of the page, it shows their lowest and highest ratio."""
    workload: str
    peer: str
    table: str
    rows: str  # a regular expression for the start of the cells "Work | Cairn | Compared with"
    in_readme: bool = False


HEADLINES = (
    Headline("pgbench, geometric mean", "PostgreSQL", "sql/pgbench", "Geometric mean", in_readme=True),
    Headline("pgbench with clients at the leader", "PostgreSQL", "sql/pgbench, led", "Geometric mean"),
    Headline("TPC-C without waits", "PostgreSQL", "sql/tpcc", "New orders", in_readme=True),
    Headline("Indexing a million rows", "PostgreSQL", "sql/chores", "`CREATE INDEX` on", in_readme=True),
    Headline("Deleting 333,333 scattered rows", "PostgreSQL", "sql/chores", "`DELETE`", in_readme=True),
    Headline("Searches by trigrams, of `jsonb` and of full text", "PostgreSQL", "sql/search, one node", "Searches"),
    Headline("TPC-H, a minute after the load", "PostgreSQL", "analytics/tpch", ".* after the load .* PostgreSQL:",
             in_readme=True),
    Headline("TPC-H with warm caches", "PostgreSQL", "analytics/tpch", "TPC-H on tables .* PostgreSQL:"),
    Headline("TPC-H with warm caches", "DuckDB", "analytics/tpch", "TPC-H on tables .* DuckDB:", in_readme=True),
    Headline("ClickBench with warm caches", "DuckDB", "analytics/clicks", "ClickBench on a table", in_readme=True),
    Headline("ClickBench, geometric mean", "DuckDB", "analytics/clicks", "Geometric mean", in_readme=True),
    Headline("`redis-benchmark`: `GET`", "Valkey", "keys/redis_apps", r"`GET` \|"),
    Headline("`redis-benchmark`: `SET`", "Valkey", "keys/redis_apps", r"`SET` \|", in_readme=True),
    Headline("`redis-benchmark`: pipelined `SET`", "Valkey", "keys/redis_apps", "`SET`, 16 deep"),
    Headline("Durable writes of keys, 64 clients", "etcd", "keys/compare", r"Write, 64 clients \|.* etcd:"),
    Headline("Linearizable reads of keys, 64 clients", "etcd", "keys/compare", r"Read, 64 clients \|.* etcd:"),
    Headline("Finds, inserts and updates of documents", "MongoDB", "protocols/mongo", ".* MongoDB:", in_readme=True),
    Headline("12 databases on six nodes", "three nodes", "sql/spread, databases", r".*\| 6 nodes:"),
    Headline("TPC-C on six nodes, with a table group", "three nodes", "sql/spread, tpcc", r".*\| 6 nodes:"),
    Headline("TPC-C on six nodes, without one", "three nodes", "sql/spread, tpcc", r".*\| 6 nodes, unadvised:"),
)


class Result(NamedTuple):
    bar: Bar
    spread: str  # empty for several rows, and where the page has none
    build: str  # the release or the commit that was measured


def result_of(headline: Headline, page: Path) -> Result:
    table, note = read_table(page, headline.table)
    rows = [row for row in table
            if re.match(headline.rows, " | ".join((row["Work"], row["Cairn"], row["Compared with"])))]
    if not rows:
        raise ValueError(f"the table {headline.table} has no row for '{headline.workload}'")
    build = re.search(r"(?<=[Rr]elease )\d+\.\d+\.\d+|(?<=at commit )\w+", note)
    if build is None:
        raise ValueError(f"the note below the table {headline.table} names no release and no commit")
    ratios = sorted((row["Ratio"] for row in rows), key=float)
    ratio, spread = (ratios[0], rows[0].get("Spread", "")) if len(rows) == 1 else (f"{ratios[0]} to {ratios[-1]}", "")
    return Result(Bar(headline.workload, headline.peer, ratio), spread, build[0])


def markdown(results: Sequence[Result]) -> str:
    lines = [("Workload", "Compared with", "Ratio", "Spread of the rounds", "Measured at"), ("---",) * 5,
             *((*result.bar, result.spread, result.build) for result in results)]
    return "".join("|" + "".join(f" {cell} |" if cell else " |" for cell in line) + "\n" for line in lines)


def write(page: Path, readme: Path, chart: Path) -> None:
    results = [result_of(headline, page) for headline in HEADLINES]
    chosen = [result for headline, result in zip(HEADLINES, results) if headline.in_readme]
    write_tables(readme, {"summary": markdown(chosen)})
    chart.write_text(svg([bar._replace(workload=bar.workload.replace("`", "")) for bar, _, _ in results]))


if __name__ == "__main__":
    write(PAGE, README, CHART)
