"""ALTER COLUMN TYPE on a table of short rows and on one of long rows, beside PostgreSQL.

The figure is the CPU time of one replica for each row, with the checkpoint that follows the statement. Cairn
changes integer to bigint without a rewrite; the other change rewrites the table in both systems, and in PostgreSQL its
indexes too.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
from databases import database_arguments, databases, variant
from figures import CPU_MICROSECONDS, Work
from rounds import Run, Stopwatch, System, rotated
from watched import Session

DIGEST_CHARACTERS = 44  # of SHA-256 in base64
TARGET = 1 / 1.5


def retype(system: System, run: Run, nodes: int, rows: int, digests: int) -> None:
    sql = Session(system.port)
    sql("""CREATE TABLE items (id int PRIMARY KEY, kind int NOT NULL, amount int NOT NULL, body text NOT NULL);
            CREATE INDEX ON items (kind)""")
    sql(f"""INSERT INTO items SELECT id, id % 1000, id,
                   (SELECT string_agg(encode(sha256(convert_to(id || ' ' || part, 'UTF8')), 'base64'), '')
                    FROM generate_series(1, {digests}) part)
            FROM generate_series(1, {rows}) id""")
    sql("VACUUM ANALYZE items")
    sql("CHECKPOINT")
    for kind in ("bigint", "numeric"):
        with Stopwatch(system) as watch:
            sql(f"ALTER TABLE items ALTER amount TYPE {kind}")
            sql("CHECKPOINT")
        run.record(Work(f"To `{kind}`, {rows:,} rows of {digests * DIGEST_CHARACTERS:,} bytes", CPU_MICROSECONDS,
                        TARGET), system.name, watch.cost(rows * nodes))
    sql.expect("SELECT sum(amount) FROM items", rows * (rows + 1) // 2)
    sql("DROP TABLE items")


def main() -> None:
    options = database_arguments(__doc__, rounds=3, mib=160).parse_args()
    with Run(options, variant(options)) as run:
        for number in run.rounds:
            for digests in (2, 36):
                with databases(options) as systems:
                    for system in rotated(systems, number):
                        with run.single_turn(system, systems):
                            retype(system, run, options.nodes, (options.mib << 20) // (digests * DIGEST_CHARACTERS),
                                   digests)


if __name__ == "__main__":
    main()
