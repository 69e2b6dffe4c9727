"""Selective searches of jsonb, trigrams and text, and inserts under those GIN indexes, beside PostgreSQL.

Each search finds at most ten rows. That of text names a word of every tenth row, and a rare one. Cairn's clients all
use its first node. --seconds is the length of a turn. Each turn of inserts adds the same number of rows to either
system, with 13 terms each. Before its turns, either system runs each search --warm-up times to fill its caches.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
from databases import database_arguments, databases, pgbench, sql, variant
from figures import Work
from rounds import Failed, Run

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
    "Searches of `jsonb`": "doc @> format('{\"owner\": %s}', :n::int)::jsonb",
    "Searches by trigrams": "name LIKE '%' || left(md5(:n::int::text), 7) || '%'",
    "Searches of full text": "words @@ format('common3 & rare%s', :n::int)::tsquery",
}
INSERT = """\\set n random(10000000, 2000000000)
INSERT INTO items SELECT g, jsonb_build_object('kind', g % 10, 'owner', g / 10), left(md5(g::text), 8),
    format('common%s rare%s', g % 10, g / 10)::tsvector FROM generate_series(:n::int + 1, :n::int + {rows}) g
"""
# The rows of a statement, and the statements of a client in a turn.
INSERTS = {"Inserts of one row under three GIN indexes": (1, 1000), "Inserts of 100 rows under them": (100, 50)}


def main() -> None:
    options = database_arguments(__doc__, rounds=5, rows=1_000_000, seconds=2, clients=4,
                                 warm_up=15_000).parse_args()
    with Run(options, variant(options)) as run, databases(options) as systems:
        for system in reversed(systems):
            sql(system.port, SCHEMA.format(rows=options.rows))
        for name, condition in SEARCHES.items():
            script = f"\\set n random(1, {options.rows // 10})\nSELECT id FROM items WHERE {condition}"
            for system in systems:
                pgbench(system, [system.port], options.clients, "-n", "-f", "-",
                        "-t", options.warm_up // options.clients + 1, script=script)
            run.compare(Work(name, target=0.4), systems,
                        lambda system: pgbench(system, [system.port], options.clients, "-n", "-f", "-",
                                               "-T", options.seconds, script=script))
            samples = "".join(f"SELECT count(*), sum(id) FROM items WHERE {condition.replace(':n', str(n))};"
                              for n in range(1, 100))
            if len({sql(system.port, samples) for system in systems}) != 1:
                raise Failed(f"{name}: the answers differ")
        for name, (rows, statements) in INSERTS.items():
            run.compare(Work(name, target=0.4), systems,
                        lambda system: pgbench(system, [system.port], options.clients, "-n", "-f", "-",
                                               "-t", statements, script=INSERT.format(rows=rows)))


if __name__ == "__main__":
    main()
