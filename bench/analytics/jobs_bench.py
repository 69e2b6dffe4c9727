"""Word count, cached columns and a MapReduce sort on three nodes, beside Spark, DuckDB and GNU sort.

At --scale 1 the words are 1 GB, the cached table has 10 million rows, and the sort 2 GB. With --tpch, a folder with
dss.ddl, *.tbl and qgen's 1.sql to 22.sql from the TPC-H kit, its queries run on Parquet too. Each query runs once
before its rounds, and every answer must equal Cairn's. The peers read local files; Cairn reads its own, which have
three replicas.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-psycopg2 time
import argparse
import itertools
import math
import os
import random
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from engines import CairnEngine, Engine, Peer, peer, tpch_columns, tpch_definitions, tpch_query
from figures import SECONDS, Pair, Sample, Work
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, output_and_usage

PEERS_OF = {"words": "Spark DuckDB", "tpch": "Spark DuckDB", "cache": "DuckDB", "sort": ""}


def same(ours: Any, theirs: Any) -> bool:
    """Engines round their averages differently."""
    try:
        return math.isclose(float(ours), float(theirs), rel_tol=1e-5, abs_tol=1e-5)
    except (TypeError, ValueError):
        return str(ours) == str(theirs)


class Jobs:
    def __init__(self, run: Run, ours: CairnEngine, peers: dict[str, Peer], options: argparse.Namespace) -> None:
        self.run, self.cairn, self.peers, self.options = run, ours, peers, options
        self.directory = ours.cluster.directory

    def compare(self, work: Work, statements: dict[str, str]) -> None:
        def measure(engine: Engine) -> Sample:
            with Stopwatch(engine) as watch:
                seconds, rows = engine.run(statements[engine.name])
            pairs = itertools.zip_longest(itertools.chain(*wanted), itertools.chain(*rows))
            if not all(same(*pair) for pair in pairs):
                raise Failed(f"{work.name}: {engine.name} has another answer")
            return watch.sample(seconds, 1)

        others = [engine for engine in self.peers.values() if engine.name in statements]
        _, wanted = self.cairn.run(statements["Cairn"])
        for engine in others:
            measure(engine)
        self.run.compare(work, [self.cairn, *others], measure)

    def words(self) -> None:
        """100,000 words with Zipf's frequencies. A block of 8 MB is repeated."""
        rng, path = random.Random(1), self.directory / "words.txt"
        words = ["".join(rng.choices("etaoinshrdlucmfw", k=rng.randint(2, 10))) for _ in range(100000)]
        drawn = rng.choices(words, [1 / rank for rank in range(1, len(words) + 1)], k=1200000)
        block = "".join(" ".join(drawn[i:i + 12]) + "\n" for i in range(0, len(drawn), 12)).encode()
        with path.open("wb") as file:
            file.writelines([block] * math.ceil(1e9 * self.options.scale / len(block)))
        sources = {"Cairn": f"string_to_table(line, ' ') AS word FROM read_text('{self.cairn.upload(path)}')",
                   "Spark": f"explode(split(value, ' ')) AS word FROM text.`{path}`",
                   "DuckDB": f"unnest(string_split(line, ' ')) AS word FROM read_csv('{path}', header = false, "
                             "columns = {'line': 'varchar'}, delim = '|', quote = '', auto_detect = false)"}
        name = f"Word count of {path.stat().st_size / 1e6:,.0f} MB in SQL"
        self.compare(Work(name, SECONDS, pairs=(Pair("Cairn", "Spark", 2), Pair("Cairn", "DuckDB"))), {
            name: f"SELECT word, count(*) AS c FROM (SELECT {source}) w GROUP BY word ORDER BY c DESC, word LIMIT 10"
            for name, source in sources.items()})
        path.unlink()

    def write_tpch_table(self, table: str, definition: str) -> None:
        source, path = self.options.tpch.resolve() / f"{table}.tbl", self.directory / f"{table}.parquet"
        self.peers["DuckDB"].run(f"COPY (FROM read_csv('{source}', delim = '|', header = false, "
                                 f"columns = {tpch_columns(definition)})) TO '{path}'")
        self.cairn.upload(path)
        self.cairn.run(f"CREATE VIEW {table} AS SELECT * FROM read_parquet('/bench/{path.name}')")
        for name, engine in self.peers.items():
            local = f"parquet.`{path}`" if name == "Spark" else f"'{path}'"
            engine.run(f"CREATE TEMPORARY VIEW {table} AS SELECT * FROM {local}")

    def tpch(self) -> None:
        for table, definition in tpch_definitions(self.options.tpch).items():
            self.write_tpch_table(table, definition)
        queries = {Work(f"Query {number}", SECONDS, table="queries"): tpch_query(self.options.tpch, number)
                   for number in self.options.queries or range(1, 23)}
        for work, text in queries.items():
            self.compare(work, dict.fromkeys(["Cairn", *self.peers], text))
        self.run.combine(Work("TPC-H on Parquet", SECONDS), list(queries), sum)

    def cache(self) -> None:
        events, users = int(1e7 * self.options.scale), int(1e6 * self.options.scale) + 3
        tables = {"events": f"SELECT i * 2654435761 % {users} AS user_id, (i * 40503 % 200)::int AS country, "
                            f"(i % 10007)::float8 / 8 AS amount FROM generate_series(1::bigint, {events}) t (i)",
                  "users": f"SELECT i AS user_id, (i % 10)::int AS segment "
                           f"FROM generate_series(0::bigint, {users}) t (i)"}
        for table, query in tables.items():
            self.cairn.run(f"COPY ({query}) TO '/bench/{table}.parquet'")
            self.cairn.run(f"CREATE VIEW {table} AS SELECT * "
                           f"FROM read_parquet('/bench/{table}.parquet', cache => true, split_size => '2MiB')")
            self.cairn.run(f"SELECT count(t) FROM {table} t")
            self.peers["DuckDB"].run(f"CREATE TABLE {table} AS {query}")
        queries = {
            "into 200 groups": "SELECT country, count(*), sum(amount), avg(amount) FROM events GROUP BY 1 ORDER BY 1",
            f"into {users:,} groups": "SELECT user_id, sum(amount) FROM events GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
            f"joined with {users:,} rows": "SELECT segment, count(*), sum(amount) FROM events "
                                           "JOIN users USING (user_id) GROUP BY 1 ORDER BY 1"}
        for work, query in queries.items():
            self.compare(Work(f"{events:,} cached rows {work}", SECONDS, 0.33),
                         dict.fromkeys(["Cairn", "DuckDB"], query))

    def sort(self) -> None:
        """Lines of 100 bytes. Cairn writes three sorted parts, each three times; GNU sort one local file."""
        def measure(system: System) -> Sample:
            with Stopwatch(system) as watch:
                if system is self.cairn:
                    self.cairn.command("job", "mapreduce", "--input", stored, "--output", "/bench/sorted", "--mapper",
                                       "cat", "--reducer", "cat", "--reducers", "3", "--task-memory", "256MiB")
                else:
                    _, used, _ = output_and_usage("sort", "-t", "\t", "-k", "1,1", "-S", "768M", "-o", result, path,
                                                  env=environment)
            return watch.duration(lines) if system is self.cairn else Sample(watch.seconds, 1e6 * used / lines)

        rng, path, lines = random.Random(2), self.directory / "lines.txt", int(2e7 * self.options.scale)
        with path.open("w") as file:
            file.writelines(f"{rng.getrandbits(64):016x}\t{i:082}\n" for i in range(lines))
        stored, result, environment = self.cairn.upload(path), path.with_name("sorted"), os.environ | {"LC_ALL": "C"}
        parts = [self.directory / f"part-{i:05}" for i in range(3)]
        for _ in self.run.rounds:
            self.run.take_turns(Work(f"MapReduce sort of {lines / 1e4:,.0f} MB", SECONDS, 0.5),
                                [self.cairn, System("GNU sort")], measure, repeatable=False)
            for part in parts:
                self.cairn.command("fs", "cp", "--quiet", f"cairn:/bench/sorted/{part.name}", part)
            with subprocess.Popen(["sort", "-m", *parts], stdout=subprocess.PIPE, env=environment) as merged:
                if subprocess.run(["cmp", "-", result], stdin=merged.stdout).returncode != 0:
                    raise Failed("the sorted parts differ from GNU sort's result")
            self.cairn.command("fs", "rm", "--recursive", "cairn:/bench/sorted")
            for local in [*parts, result]:
                local.unlink()


def main() -> None:
    parser = arguments(__doc__, shards=1)
    for name in ("--duckdb", "--spark"):
        parser.add_argument(name, type=Path, metavar="PYTHON", help="has it; by default it comes from conda-forge")
    parser.add_argument("--without-spark", action="store_true")
    parser.add_argument("--tpch", type=Path, metavar="KIT")
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--only", choices=list(PEERS_OF), nargs="+")
    parser.add_argument("--queries", type=int, nargs="+", help="of TPC-H")
    options = parser.parse_args()
    works = options.only or [work for work in PEERS_OF if work != "tpch" or options.tpch]
    if "tpch" in works and not options.tpch:
        parser.error("tpch needs --tpch")
    pythons = {"DuckDB": options.duckdb} | ({} if options.without_spark else {"Spark": options.spark})
    with Run(options) as run, ExitStack() as stack:
        peers = {name: stack.enter_context(peer(name, python)) for name, python in pythons.items()
                 if any(name in PEERS_OF[work].split() for work in works)}
        ours = CairnEngine(stack.enter_context(cairn(3, ["--shards", str(options.shards), "--job-programs"])).cluster)
        ours.make_folder()
        for work in works:
            getattr(Jobs(run, ours, peers, options), work)()


if __name__ == "__main__":
    main()
