#!/usr/bin/python3
"""Batch work on three nodes of Cairn, beside Spark, DuckDB and GNU sort, on the same cores and files.

    bench/jobs.py build/cairn [--duckdb PYTHON] [--spark PYTHON] [--tpch DIR] [--scale 0.1] [--only words sort]

PYTHON is an interpreter that has the engine (conda-forge: python-duckdb, pyspark); an engine without one is left out.
DIR holds dss.ddl, *.tbl and qgen's 1.sql to 22.sql, from the TPC-H kit. At --scale 1 the words are 1 GB, the cached
table has 10 million rows, and the sort 2 GB. A query's time is the best of --runs, after the engine has started, and
its answer must equal Cairn's. The peers read local files; Cairn reads its own, which have three replicas.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import itertools
import json
import math
import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Sequence

import psycopg2

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import Cluster  # noqa: E402

Answer = tuple[float, Sequence[Sequence[Any]]]


class Peer:
    def __init__(self, engine: str, python: Path, directory: Path) -> None:
        variables = {"PATH": f"{python.parent}:{os.environ['PATH']}", "PYTHONPATH": "", "SPARK_LOCAL_IP": "127.0.0.1"}
        self.process = subprocess.Popen([python, Path(__file__).resolve().with_name("jobs_peer.py"), engine], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=directory,
                                        env=os.environ | variables)
        self.run("SELECT 1")

    def run(self, statement: str) -> Answer:
        assert self.process.stdin and self.process.stdout
        print(json.dumps(statement), file=self.process.stdin, flush=True)
        seconds, rows = json.loads(next(line for line in self.process.stdout if line.startswith("answer "))[7:])
        return seconds, rows


class Cairn:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[0].port, user="cairn", dbname="cairn")
        connection.autocommit = True
        self.cursor = connection.cursor()

    def run(self, statement: str) -> Answer:
        began = time.monotonic()
        self.cursor.execute(statement)
        rows = self.cursor.fetchall() if self.cursor.description else []
        return time.monotonic() - began, rows

    def command(self, verb: str, *arguments: str | Path) -> bytes:
        return subprocess.run([self.cluster.binary, verb, "--address", self.cluster.nodes[0].address, *arguments],
                              check=True, stdout=subprocess.PIPE).stdout

    def upload(self, path: Path) -> str:
        self.command("fs", "cp", "--quiet", path, f"cairn:/bench/{path.name}")
        return f"/bench/{path.name}"


def tpch_definitions(directory: Path) -> dict[str, str]:
    return dict(re.findall(r"create table (\w+) +\((.*?)\);", (directory / "dss.ddl").read_text().lower(), re.S))


def tpch_columns(definition: str) -> dict[str, str]:
    """The types that a table's columns have in files."""
    return {name: "text" if "char" in kind else kind
            for name, kind in re.findall(r"(\w+_\w+) +(\w+(?:\(.*?\))?)", definition)}


def tpch_query(directory: Path, number: int) -> str:
    """qgen puts the limit in a statement of its own, gives an interval a precision, and makes a view for query 15."""
    text = (directory / f"{number}.sql").read_text()
    text = re.sub(r"create view (.*?) as(.*?);(.*)drop view \w+;", r"with \1 as (\2) \3", text, flags=re.S)
    return re.sub(r"--.*|limit -1|;|(?<=day) \(3\)", "", text)


def same(ours: Any, theirs: Any) -> bool:
    """Engines round their averages differently."""
    try:
        return math.isclose(float(ours), float(theirs), rel_tol=1e-5, abs_tol=1e-5)
    except (TypeError, ValueError):
        return str(ours) == str(theirs)


def report(work: str, seconds: dict[str, float]) -> None:
    others = "".join(f"  {name} {value:.3f} s (Cairn is {value / seconds['cairn']:.2f} times as fast)"
                     for name, value in seconds.items() if name != "cairn")
    print(f"{work:44} cairn {seconds['cairn']:.3f} s{others}", flush=True)


class Bench:
    def __init__(self, cairn: Cairn, peers: dict[str, Peer], options: argparse.Namespace) -> None:
        self.cairn, self.peers, self.options, self.directory = cairn, peers, options, cairn.cluster.directory

    def compare(self, work: str, statements: dict[str, str]) -> dict[str, float]:
        engines: dict[str, Cairn | Peer] = {"cairn": self.cairn, **self.peers}
        answers = {name: min((engine.run(statements[name]) for _ in range(self.options.runs)), key=lambda a: a[0])
                   for name, engine in engines.items() if name in statements}
        for name, (_, rows) in answers.items():
            pairs = itertools.zip_longest(itertools.chain(*answers["cairn"][1]), itertools.chain(*rows))
            assert all(same(*pair) for pair in pairs), f"{work}: {name} has another answer"
        seconds = {name: answer[0] for name, answer in answers.items()}
        report(work, seconds)
        return seconds

    def words(self) -> None:
        """100,000 words with Zipf's frequencies. A block of 8 MB is repeated."""
        rng, path = random.Random(1), self.directory / "words.txt"
        words = ["".join(rng.choices("etaoinshrdlucmfw", k=rng.randint(2, 10))) for _ in range(100000)]
        drawn = rng.choices(words, [1 / rank for rank in range(1, len(words) + 1)], k=1200000)
        block = "".join(" ".join(drawn[i:i + 12]) + "\n" for i in range(0, len(drawn), 12)).encode()
        with path.open("wb") as file:
            file.writelines([block] * math.ceil(1e9 * self.options.scale / len(block)))
        sources = {"cairn": f"string_to_table(line, ' ') AS word FROM read_text('{self.cairn.upload(path)}')",
                   "spark": f"explode(split(value, ' ')) AS word FROM text.`{path}`",
                   "duckdb": f"unnest(string_split(line, ' ')) AS word FROM read_csv('{path}', header = false, "
                             "columns = {'line': 'varchar'}, delim = '|', quote = '', auto_detect = false)"}
        self.compare(f"word count of {path.stat().st_size / 1e6:.0f} MB", {
            name: f"SELECT word, count(*) AS c FROM (SELECT {source}) w GROUP BY word ORDER BY c DESC, word LIMIT 10"
            for name, source in sources.items()})
        path.unlink()

    def write_tpch_table(self, table: str, definition: str) -> None:
        """DuckDB writes the Parquet if it is there, and otherwise Cairn."""
        columns = tpch_columns(definition)
        source, path = self.options.tpch.resolve() / f"{table}.tbl", self.directory / f"{table}.parquet"
        if "duckdb" in self.peers:
            self.peers["duckdb"].run(f"COPY (FROM read_csv('{source}', delim = '|', header = false, "
                                     f"columns = {columns})) TO '{path}'")
            self.cairn.upload(path)
        else:
            self.cairn.run(f"COPY (SELECT * FROM read_csv('{self.cairn.upload(source)}', header => false, "
                           f"delimiter => '|') AS t ({', '.join(map(' '.join, columns.items()))})) "
                           f"TO '/bench/{path.name}'")
            self.cairn.command("fs", "cp", "--quiet", f"cairn:/bench/{path.name}", path)
        self.cairn.run(f"CREATE VIEW {table} AS SELECT * FROM read_parquet('/bench/{path.name}')")
        for name, peer in self.peers.items():
            local = f"parquet.`{path}`" if name == "spark" else f"'{path}'"
            peer.run(f"CREATE TEMPORARY VIEW {table} AS SELECT * FROM {local}")

    def tpch(self) -> None:
        if self.options.tpch is None:
            return
        for table, definition in tpch_definitions(self.options.tpch).items():
            self.write_tpch_table(table, definition)
        totals = dict.fromkeys(["cairn", *self.peers], 0.0)
        for number in self.options.queries or range(1, 23):
            text = tpch_query(self.options.tpch, number)
            for name, seconds in self.compare(f"  query {number}", dict.fromkeys(totals, text)).items():
                totals[name] += seconds
        report("TPC-H on Parquet, all queries", totals)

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
            if "duckdb" in self.peers:
                self.peers["duckdb"].run(f"CREATE TABLE {table} AS {query}")
        for work, query in {
                "200 groups": "SELECT country, count(*), sum(amount), avg(amount) FROM events GROUP BY 1 ORDER BY 1",
                f"{users} groups": "SELECT user_id, sum(amount) FROM events GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
                "join": "SELECT segment, count(*), sum(amount) FROM events JOIN users USING (user_id) "
                        "GROUP BY 1 ORDER BY 1"}.items():
            self.compare(f"{events} cached rows, {work}", dict.fromkeys(["cairn", "duckdb"], query))

    def sort(self) -> None:
        """Lines of 100 bytes. Cairn writes three sorted parts, each three times; GNU sort one local file."""
        rng, path, lines = random.Random(2), self.directory / "lines.txt", int(2e7 * self.options.scale)
        with path.open("w") as file:
            file.writelines(f"{rng.getrandbits(64):016x}\t{i:082}\n" for i in range(lines))
        stored, began = self.cairn.upload(path), time.monotonic()
        self.cairn.command("job", "mapreduce", "--input", stored, "--output", "/bench/sorted", "--mapper", "cat",
                           "--reducer", "cat", "--reducers", "3", "--task-memory", "256MiB")
        seconds, began = {"cairn": time.monotonic() - began}, time.monotonic()
        environment = os.environ | {"LC_ALL": "C"}
        subprocess.run(["sort", "-t", "\t", "-k", "1,1", "-S", "768M", "-o", path, path], check=True, env=environment)
        report(f"MapReduce sort of {lines / 1e4:.0f} MB", seconds | {"GNU sort": time.monotonic() - began})
        parts = [self.directory / f"part-{i:05}" for i in range(3)]
        for part in parts:
            self.cairn.command("fs", "cp", "--quiet", f"cairn:/bench/sorted/{part.name}", part)
        with subprocess.Popen(["sort", "-m", *parts], stdout=subprocess.PIPE, env=environment) as merged:
            assert subprocess.run(["cmp", "-", path], stdin=merged.stdout).returncode == 0


def main() -> None:
    works = ["words", "tpch", "cache", "sort"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ["binary", "--duckdb", "--spark", "--tpch"]:
        parser.add_argument(name, type=Path)
    parser.add_argument("--scale", type=float, default=0.1)
    parser.add_argument("--runs", type=int, default=2)
    parser.add_argument("--shards", default="1")
    parser.add_argument("--only", choices=works, nargs="+", default=works)
    parser.add_argument("--queries", type=int, nargs="+", help="of TPC-H")
    options = parser.parse_args()
    with Cluster(options.binary, 3, ["--shards", options.shards, "--job-programs"]) as cluster:
        cairn = Cairn(cluster)
        cluster.nodes[0].http("PUT", "/webhdfs/v1/bench?op=MKDIRS")
        peers = {name: Peer(name, python.absolute(), cluster.directory)
                 for name, python in [("spark", options.spark), ("duckdb", options.duckdb)] if python}
        for work in options.only:
            getattr(Bench(cairn, peers, options), work)()
        for peer in peers.values():
            peer.process.communicate()


if __name__ == "__main__":
    main()
