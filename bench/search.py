#!/usr/bin/python3
"""Selective searches of jsonb, trigrams and text: three Cairn nodes beside PostgreSQL with two standbys.

    bench/search.py [--rows 1000000] [--vectors 50000] [--seconds 5] [--clients 4] [CAIRN]

Each search finds at most ten rows. The systems run one after the other. Cairn alone then gives the recall
and the speed of its approximate index, on random vectors that lie in clusters of 20.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import random
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster  # noqa: E402
from sql import replicated_postgres, run  # noqa: E402

SCHEMA = """
CREATE EXTENSION pg_trgm;
CREATE TABLE items AS SELECT g AS id, jsonb_build_object('kind', g % 10, 'owner', g / 10) AS doc,
    left(md5((g / 10)::text), 8) AS name, format('common%s rare%s', g % 10, g / 10)::tsvector AS words
    FROM generate_series(1, {rows}) g;
CREATE INDEX ON items USING gin (doc jsonb_path_ops);
CREATE INDEX ON items USING gin (name gin_trgm_ops);
CREATE INDEX ON items USING gin (words);
ANALYZE items;
"""
SEARCHES = {
    "jsonb `@>`": "doc @> format('{\"owner\": %s}', :n::int)::jsonb",
    "Trigrams, LIKE": "name LIKE '%' || left(md5(:n::int::text), 7) || '%'",
    "Full text, two words": "words @@ format('common3 & rare%s', :n::int)::tsquery",
}
DIMENSIONS, QUERIES = 384, 50


def measure(port: int, options: argparse.Namespace) -> dict[str, float]:
    run("psql", port, "-Xv", "ON_ERROR_STOP=1", text=SCHEMA.format(rows=options.rows))
    rates = {}
    for name, condition in SEARCHES.items():
        script = f"\\set n random(1, {options.rows // 10})\nSELECT id FROM items WHERE {condition}"
        report = run("pgbench", port, "-n", "-M", "prepared", "-f", "-", "-c", str(options.clients),
                     "-T", str(options.seconds), text=script)
        rate = re.search(r"tps = ([\d.]+)", report)
        if rate is None:
            sys.exit(report)
        rates[name] = float(rate[1])
    return rates


def measure_vectors(port: int, count: int) -> None:
    chance = random.Random(1)
    centres = [[chance.gauss(0, 1) for _ in range(DIMENSIONS)] for _ in range(count // 20)]

    def vector() -> str:  # the cosine of two in one cluster is about 0.7
        return "[" + ",".join(f"{x + chance.gauss(0, 0.65):.2f}" for x in chance.choice(centres)) + "]"

    def search(setting: str) -> tuple[set[str], float]:
        began = time.monotonic()
        found = run("psql", port, "-XAtq", text=f"SET {setting}; {queries}")
        return set(found.split()), QUERIES / (time.monotonic() - began)

    run("psql", port, "-Xc", f"CREATE EXTENSION vector; CREATE TABLE points (id int, v vector({DIMENSIONS}))")
    run("psql", port, "-Xc", "COPY points FROM STDIN", text="".join(f"{n}\t{vector()}\n" for n in range(count)))
    queries = "".join(f"SELECT {n}, id FROM points ORDER BY v <=> '{vector()}' LIMIT 10;" for n in range(QUERIES))
    exact, speed = search("enable_seqscan = on")
    print(f"\n| {count:,} vectors | Recall of 10 | Searches/s |\n| --- | --- | --- |\n| Exact | 1 | {speed:.1f} |")
    run("psql", port, "-Xc", "CREATE INDEX ON points USING hnsw (v vector_cosine_ops)")
    for effort in (10, 40, 200):
        found, speed = search(f"enable_seqscan = off; SET hnsw.ef_search = {effort}")
        print(f"| `hnsw.ef_search = {effort}` | {len(found & exact) / len(exact):.3f} | {speed:.1f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("rows", 1_000_000), ("vectors", 50_000), ("seconds", 5), ("clients", 4)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    options = parser.parse_args()
    with replicated_postgres() as primary:
        theirs = measure(primary.port, options)
    with Cluster(options.cairn, 3, ()) as cluster:
        print("| Searches/s | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
        for work, speed in measure(cluster.port, options).items():
            print(f"| {work} | {speed:,.0f} | {theirs[work]:,.0f} | {speed / theirs[work]:.2f} |", flush=True)
        if options.vectors > 0:
            measure_vectors(cluster.port, options.vectors)


if __name__ == "__main__":
    main()
