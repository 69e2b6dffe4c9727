#!/usr/bin/python3
"""Random expressions and queries mean the same in Cairn and PostgreSQL after they are stored.

Each expression goes into a view and a check, and into a generated column and an index if PostgreSQL takes it there;
otherwise Cairn must refuse it too. Each query goes into a view. They are read under another time zone and search_path
than they were made in, and again after pg_dump has carried them from Cairn to Cairn. The views' text must be
PostgreSQL's.

Usage: stored_test.py CAIRN [EXPRESSIONS [SEED]]. There is one query for every ten expressions.
"""
# SPDX-License-Identifier: Apache-2.0
# test-seed: 300 SEED
# test-cluster: node
import random
import subprocess
import sys

from expressions import ROWS, TABLE, any_expression
from generator import Generator
from oracle import ask, connect, read, report
from postgres import BIN
from recording import Digest, RecordedPostgres, recorded
from shared_cluster import shared_cluster

BATCH = 100
MAKER = "SET search_path = made; SET TIME ZONE 'America/New_York'"
READER = "SET search_path = decoy; SET TIME ZONE 'Asia/Kolkata'"
COLUMNS = [declaration.split()[0] for declaration in TABLE.replace(", 2)", ")").split(", ")]


@recorded
def lines_of(connection, sql):
    return read(connection, sql)[0][0].splitlines()


@recorded
def reload_schema(port):
    address = ["-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "-d", "cairn"]
    dump = subprocess.run([BIN / "pg_dump", *address, "-n", "made"], capture_output=True, check=True).stdout
    read(connect(port), "DROP SCHEMA made CASCADE")
    restored = subprocess.run([BIN / "psql", "-X1q", "-v", "ON_ERROR_STOP=1", *address], input=dump,
                              capture_output=True)
    assert restored.returncode == 0, restored.stderr


class Comparison:
    def __init__(self, postgres_port, cairn_port):
        self.ports = postgres_port, cairn_port
        self.postgres, self.cairn = connect(postgres_port), connect(cairn_port)
        self.differences = self.stored = 0

    def run(self, sql):
        for connection in (self.postgres, self.cairn):
            answer = ask(connection, sql)
            assert answer.sqlstate is None, f"{answer}: {sql}"

    def differ(self, what, expected, got):
        report(what, expected, got)
        self.differences += 1

    def compare_values(self, sql, sources):
        """The query has one result for each of the sources, which are what a report shows."""
        expected, got = ask(self.postgres, sql), ask(self.cairn, sql)
        assert expected.sqlstate is None, f"{expected}: {sql}"
        if got.rows == expected.rows and not got.sqlstate:
            return
        if got.sqlstate or len(got.rows) != len(expected.rows) or isinstance(expected.rows, Digest):
            self.differ(sql, expected, got)
            return
        for source, left, right in zip(sources, zip(*expected.rows), zip(*got.rows)):
            if left != right:
                self.differ(source, left, right)

    def compare_text(self, view):
        sql = f"SELECT pg_get_viewdef('made.{view}')"
        expected, got = (lines_of(connection, sql) for connection in (self.postgres, self.cairn))
        if expected == got:
            return
        if len(expected) != len(got) or isinstance(expected, Digest):
            self.differ(sql, expected, got)
            return
        for left, right in zip(expected, got):
            if left != right:
                self.differ(sql, left, right)

    def store_expressions(self, expressions):
        """Returns the immutable ones."""
        self.run(f"CREATE TYPE mood AS ENUM ('sad', 'fine', 'glad'); CREATE TABLE base (id int, {TABLE})")
        self.run("INSERT INTO base VALUES " + ", ".join(f"({i}, {row})" for i, row in enumerate(ROWS)))
        results = ", ".join(f"{text} AS e{i}" for i, text in enumerate(expressions))
        self.run(f"CREATE VIEW computed AS SELECT {results}, base.* FROM base")
        self.run("CREATE TABLE checked AS SELECT * FROM computed WITH NO DATA; ALTER TABLE checked " +
                 ", ".join(f"ADD CHECK (({text}) IS NOT DISTINCT FROM e{i})" for i, text in enumerate(expressions)))
        types = read(self.postgres, "SELECT format_type(atttypid, atttypmod) FROM pg_attribute "
                                    "WHERE attrelid = 'computed'::regclass AND attnum > 0 ORDER BY attnum")
        immutable, columns = [], []
        for text, (type_name,) in zip(expressions, types):
            sql = f"BEGIN; CREATE INDEX ON base (({text}))"
            refusal = ask(self.postgres, sql).sqlstate
            column = f", e{len(immutable)} {type_name} GENERATED ALWAYS AS ({text}) STORED"
            # PostgreSQL finds no collation for a constant pattern in a generated column.
            fits = refusal is None and ask(self.postgres, f"CREATE TABLE probe ({TABLE}{column})").sqlstate != "42P22"
            ask(self.postgres, "ROLLBACK")
            if fits:
                columns.append(column)
                immutable.append(text)
            elif refusal is not None:
                got = ask(self.cairn, sql).sqlstate
                ask(self.cairn, "ROLLBACK")
                if got != refusal and (got or "ROW(" not in text):  # PostgreSQL never folds ROW() < ROW()
                    self.differ(sql, refusal, got)
        if ask(self.cairn, f"BEGIN; CREATE TABLE probe ({TABLE}{''.join(columns)})").sqlstate:
            for column in columns:
                got = ask(self.cairn, f"ROLLBACK; BEGIN; CREATE TABLE probe ({TABLE}{column})")
                if got.sqlstate:
                    self.differ(column, None, got)
        ask(self.cairn, "ROLLBACK")
        self.run(f"CREATE TABLE generated (id int, {TABLE}{''.join(columns)}); CREATE TABLE indexed (id int, {TABLE})")
        for start in range(0, len(immutable), 10):
            self.run(f"CREATE INDEX ON indexed ({', '.join(f'({text})' for text in immutable[start:start + 10])})")
        self.stored += 2 * len(expressions) + 2 * len(immutable)
        return immutable

    def read_expressions(self, expressions, immutable):
        def results(count):
            return ", ".join(f"e{i}" for i in range(count))
        self.compare_values(f"SELECT {results(len(expressions))} FROM made.computed ORDER BY id", expressions)
        self.run("TRUNCATE made.checked, made.generated, made.indexed;"
                 "INSERT INTO made.checked SELECT * FROM made.computed;"
                 f"INSERT INTO made.generated (id, {', '.join(COLUMNS)}) SELECT * FROM made.base;"
                 "INSERT INTO made.indexed SELECT * FROM made.base")
        self.compare_values(f"SELECT {results(len(immutable))} FROM made.generated ORDER BY id", immutable)

    def read_indexes(self, immutable):
        """Finds rows by the first key of each index, which were written from the other session."""
        self.run(f"{MAKER}; SET enable_seqscan = off")
        for text in immutable[::10]:
            self.compare_values(f"SELECT id FROM indexed WHERE ({text}) = (SELECT {text} FROM base WHERE id = 0) "
                                "ORDER BY id", [text])
        self.run("RESET enable_seqscan")

    def store_queries(self, generator, count):
        for rows in (6, 12, 20):
            self.run("; ".join(generator.create_table(rows)))
        views = []
        for i in range(count):
            query = generator.query([generator.pick("int", "int", "text") for _ in range(2)], 2, [])
            if ask(self.postgres, query).sqlstate is None:  # PostgreSQL lacks some FULL JOINs
                self.run(f"CREATE VIEW q{i} AS {query}")
                views.append((f"q{i}", query))
        return views

    def read_queries(self, views):
        for view, query in views:
            expected, got = (ask(c, f"SELECT * FROM made.{view}", False) for c in (self.postgres, self.cairn))
            if expected != got:
                self.differ(query, expected, got)

    def dump_and_restore(self):
        self.run("TRUNCATE made.checked")  # its checks hold only in the zone that filled it
        for port in self.ports:
            reload_schema(port)

    def compare_batch(self, seed, count):
        chance = random.Random(seed)
        expressions = [any_expression(chance) for _ in range(count)]
        self.run(f"CREATE SCHEMA made; {MAKER}")
        immutable = self.store_expressions(expressions)
        views = self.store_queries(Generator(seed), count // 10)
        for restored in (False, True):
            if restored:
                self.dump_and_restore()
            self.run(READER)
            self.read_expressions(expressions, immutable)
            self.read_queries(views)
            # PostgreSQL drops repeated sort keys when it restores a view.
            for view in ["computed"] + [view for view, _ in views if not restored]:
                self.compare_text(view)
            self.read_indexes(immutable)
        self.run("DROP SCHEMA made CASCADE")


def main():
    count, seed = (int(argument) for argument in (sys.argv[2:] + ["300", "1"][len(sys.argv) - 2:]))
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, shared_cluster(sys.argv[1]) as cluster:
        comparison = Comparison(oracle.port, cluster.port)
        comparison.run("CREATE SCHEMA decoy; CREATE TYPE decoy.mood AS ENUM ('glad', 'fine', 'sad')")
        for start in range(0, count, BATCH):
            comparison.compare_batch(seed + start // BATCH, min(BATCH, count - start))
        print(f"{count} expressions in {comparison.stored} places: {comparison.differences} differences")
        sys.exit(comparison.differences != 0)


if __name__ == "__main__":
    main()
