"""Reports each statement for which Cairn reads over 20 times the rows that PostgreSQL's plan reads.

    ./dev bench rows_read [--seeds 10] [--first-seed 1]       random statements on random tables
    ./dev bench rows_read --schema DUMP --log JSONLOG         an application's statements on its tables

For the second form, run the application on a PostgreSQL with log_statement=all and log_destination=jsonlog, and dump
its database with pg_dump --schema-only --no-owner. Its tables get made-up rows, and lose their checks and foreign keys.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2
import argparse
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterator

from cluster import PATIENT, Cluster
from generator import Generator
from oracle import ask, connect
from postgres import Postgres
from reads import reads_too_much
from rounds import binary

COLUMNS = """SELECT c.oid::regclass, quote_ident(a.attname), format_type(a.atttypid, a.atttypmod), t.typcategory,
    EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique AND a.attnum = ANY (indkey))
    FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid JOIN pg_type t ON t.oid = a.atttypid
    WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND a.attnum > 0 AND NOT a.attisdropped
    AND a.attgenerated = '' AND c.relnamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema')
    ORDER BY c.oid, a.attnum"""


def made_up(kind: str, category: str, number: str) -> str:
    """A value of the type for a number, or NULL."""
    values = {"N": number, "S": f"({number})::text", "B": "g % 2 = 0", "A": "'{}'", "E": f"enum_first(NULL::{kind})",
              "D": f"timestamp '2020-01-01' + ({number}) * interval '1 hour'", "T": "'1 s'"}
    others = {"uuid": f"md5(({number})::text)", "json": "'{}'", "jsonb": "'{}'", "bytea": "''"}
    return f"({values.get(category) or others.get(kind, 'NULL')})::{kind}"


def fill(postgres: Any, rows: int, statements: list[str]) -> Iterator[str]:
    """Fills the tables that the statements name. A value that need not be unique occurs in five rows."""
    tables: dict[Any, dict[Any, str]] = {}
    words = set(re.findall(r"\w+", " ".join(statements)))
    for table, column, kind, category, unique in ask(postgres, COLUMNS).rows:
        number = "g" if unique == "t" else f"1 + g * 7 % {rows // 5}"
        tables.setdefault(table, {})[column] = made_up(str(kind), str(category), number)
    for table, values in tables.items():
        if re.findall(r"\w+", table)[-1] in words:
            yield (f"INSERT INTO {table} ({', '.join(values)}) OVERRIDING SYSTEM VALUE "
                   f"SELECT {', '.join(values.values())} FROM generate_series(1, {rows}) g")


def logged_statements(path: Path) -> list[str]:
    """One of each form, with the values of its parameters in their places."""
    found: dict[str, str] = {}
    for line in path.read_text().splitlines():
        entry = json.loads(line)
        match = re.match(r"(?:statement|execute [^:]*): \s*((?:select|update|delete|with)\b.*)",
                         entry.get("message", ""), re.I | re.S)
        if match and not re.search(r"advisory|pg_sleep|set_config|;\s*\w", match[1]):
            values = dict(re.findall(r"(\$\d+) = (NULL|'(?:[^']|'')*')", entry.get("detail", "")))
            sql = re.sub(r"\$\d+", lambda parameter: values.get(parameter[0], "NULL"), match[1]).rstrip("; \n")
            found.setdefault(re.sub(r"'[^']*'|\d+", "", match[1]), sql)
    return list(found.values())


def application(options: argparse.Namespace, ports: list[int], postgres: Any, cairn: Any) -> list[str]:
    schema = re.sub(r"ALTER TABLE [^;]* FOREIGN KEY [^;]*;", "", options.schema.read_text())
    schema = re.sub(r",\n +CONSTRAINT \S+ CHECK .*\)(?=,?\n)", "", schema)
    for port in ports:
        subprocess.run(["psql", "-Xq", "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "-1"], input=schema,
                       text=True, stdout=subprocess.DEVNULL, check=True)
    statements = logged_statements(options.log)
    for sql in [*fill(postgres, options.rows, statements), "ANALYZE"]:
        answer = ask(postgres, sql)
        answer = answer if answer.sqlstate else ask(cairn, sql)
        if answer.sqlstate:
            print(f"-- left empty: {sql[:50]}: {answer.message}")
    return statements


def random_statements(options: argparse.Namespace, postgres: Any, cairn: Any) -> Iterator[str]:
    for seed in range(options.first_seed, options.first_seed + options.seeds):
        generator = Generator(seed)
        setup = [f"CREATE SCHEMA seed{seed}", f"SET search_path = seed{seed}"]
        for rows in (6, 30, options.rows, options.rows):
            setup += generator.create_table(rows)
        for connection in (postgres, cairn):
            assert not ask(connection, ";".join([*setup, "ANALYZE t0, t1, t2, t3"])).sqlstate
        print(f"-- seed {seed}")
        yield from (generator.statement() for _ in range(150))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=10)
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--rows", type=int, default=2000, help="of each large table")
    parser.add_argument("--schema", type=Path)
    parser.add_argument("--log", type=Path)
    parser.add_argument("--plans", action="store_true", help="print both plans of each such statement")
    options = parser.parse_args()
    settings = ["fsync=off", "jit=off", "max_parallel_workers_per_gather=0"]
    with Postgres(settings) as oracle, Cluster(binary(), 1, PATIENT, aged=False) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        ask(cairn, "SET cairn.distribute = 'never'")
        count = found = 0
        for sql in (application(options, [oracle.port, cluster.port], postgres, cairn) if options.schema
                    else random_statements(options, postgres, cairn)):
            too_much = reads_too_much(postgres, cairn, sql)
            count += too_much is not None
            if too_much:
                found += 1
                for connection in [postgres, cairn] * options.plans:
                    print("\n".join(f"-- {row[0]}" for row in ask(connection, f"EXPLAIN {sql}").rows), end="\n\n")
    print(f"-- {found} of {count} statements that both could run read too many rows")
    sys.exit(found != 0)


if __name__ == "__main__":
    main()
