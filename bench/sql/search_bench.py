"""Selective searches of jsonb, trigrams and text, beside PostgreSQL.

Each search finds at most ten rows. Cairn's clients all use its first node. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
from databases import database_arguments, databases, pgbench, sql, variant
from figures import Work
from rounds import Run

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


def main() -> None:
    options = database_arguments(__doc__, rounds=5, rows=1_000_000, seconds=2, clients=4).parse_args()
    with Run(options, variant(options)) as run, databases(options) as systems:
        for system in reversed(systems):
            sql(system.port, SCHEMA.format(rows=options.rows))
        for name, condition in SEARCHES.items():
            script = f"\\set n random(1, {options.rows // 10})\nSELECT id FROM items WHERE {condition}"
            run.compare(Work(name, target=0.2 if "trigrams" in name else 0.5), systems,
                        lambda system: pgbench(system, [system.port], options.clients, "-n", "-f", "-",
                                               "-T", options.seconds, script=script))


if __name__ == "__main__":
    main()
