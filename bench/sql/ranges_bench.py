"""GiST indexes on ranges, networks and points, and an exclusion constraint, beside PostgreSQL.

The data is generated. Periods last from a minute to a day, and each search finds about ten rows or fewer. Cairn's
clients all use its first node. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
from databases import database_arguments, databases, pgbench, sql, variant
from figures import SECONDS, Sample, Work
from rounds import Failed, Run, Stopwatch, System

SCHEMA = """
CREATE EXTENSION btree_gist;
CREATE TABLE items AS SELECT g AS id,
    tstzrange(to_timestamp(g * 1800), to_timestamp(g * 1800 + (60 << (g * 7919 % 10007 % 11)::int))) AS during,
    network(set_masklen('1.0.0.0'::inet + g * 256, 22 + (g % 7)::int)) AS net,
    point(g * 7919 % 10007, g * 104729 % 10009) AS place
    FROM generate_series(1::bigint, {rows}) g;
CREATE INDEX ON items USING gist (during);
CREATE INDEX ON items USING gist (net inet_ops);
CREATE INDEX ON items USING gist (place);
ANALYZE items;
"""
SEARCHES = {
    "Overlaps of periods": "during && tstzrange(to_timestamp(:n::int8 * 1800), to_timestamp(:n::int8 * 1800 + 3600))",
    "Networks around an address": "net >>= '1.0.0.1'::inet + :n::int8 * 256",
    "Points in a box": "place <@ box '(0,0),(70,70)' + point(:n::int8 % 9973, :n::int8 * 31 % 9967)",
}
BOOKINGS = """
DROP TABLE IF EXISTS bookings;
CREATE TABLE bookings (room int, during tstzrange, EXCLUDE USING gist (room WITH =, during WITH &&));
"""
HOUR = "tstzrange(to_timestamp({0} * 3600), to_timestamp({0} * 3600 + 3600))"


def book(system: System, count: int, hour: str) -> Sample:
    sql(system.port, BOOKINGS)
    with Stopwatch(system) as watch:
        sql(system.port, f"INSERT INTO bookings SELECT 1, {HOUR.format(hour)} FROM generate_series(1::int8, {count}) g")
    return watch.sample(watch.seconds, count)


def main() -> None:
    options = database_arguments(__doc__, rounds=3, rows=200_000, bookings=100_000, seconds=1, clients=4).parse_args()
    with Run(options, variant(options)) as run, databases(options) as systems:
        def repeat(name: str, script: str) -> None:
            run.compare(Work(name, target=0.4), systems,
                        lambda system: pgbench(system, [system.port], options.clients, "-n", "-f", "-",
                                               "-T", options.seconds, script=script))

        for system in reversed(systems):
            sql(system.port, SCHEMA.format(rows=options.rows))
        for name, condition in SEARCHES.items():
            query = f"SELECT id FROM items WHERE {condition}"
            some = "".join(f"{query.replace(':n', str(n))} ORDER BY id;" for n in range(1, options.rows, 9973))
            if len({sql(system.port, some) for system in systems}) != 1:
                raise Failed(f"the answers differ: {query}")
            repeat(name, f"\\set n random(1, {options.rows})\n{query}")
        for order, hour in ("in order", "g"), ("shuffled", "g * 7919 % 1000003"):
            run.compare(Work(f"{options.bookings:,} bookings of one room, {order}", SECONDS, target=0.4), systems,
                        lambda system: book(system, options.bookings, hour))
        repeat("Single bookings of 100 rooms", "\\set room random(1, 100)\n\\set n random(1, 1000000)\n"
               f"INSERT INTO bookings VALUES (:room, {HOUR.format(':n::int8')}) ON CONFLICT DO NOTHING")


if __name__ == "__main__":
    main()
