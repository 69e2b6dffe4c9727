#!/usr/bin/python3
"""Functions, policies, views, cursors and ctids read few rows, and random statements agree with cairn.rewrites off.

Usage: rewrites_test.py CAIRN [FIRST_SEED SEEDS]. sql/statements/rewrites.sql has what must not be rewritten.
"""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts the rows that each plan reads
# test-retry: no, it compares answers
# test-seed: SEED 20
import re
import sys

from cluster import Cluster, by_tier
from generator import Generator
from oracle import ask, connect
from reads import count_table_reads, run

ROWS = 20000  # enough for column segments
STATEMENTS_PER_SEED = 100
# What shows in a plan that the random statements have reached a rewrite.
SIGNS = {"a subquery's list of keys": r"Index Cond: .*ARRAY SubPlan", "an inlined expression": r"COALESCE\(.*, 3\) - ",
         "a switch between two scans": r"NOT \(\(me\(\) .* IS TRUE"}
SCHEMA = f"""
    CREATE ROLE member;
    CREATE TABLE task (id int PRIMARY KEY, author int, assignee int, due int, data jsonb);
    INSERT INTO task SELECT g, g % 4000, g * 3 % 4000, g * 13 % {ROWS}, jsonb_build_object('ref', g)
        FROM generate_series(1, {ROWS}) g;
    CREATE INDEX ON task (author); CREATE INDEX ON task (assignee); CREATE INDEX ON task (due);
    CREATE INDEX ON task (((data ->> 'ref')::int));
    CREATE TABLE person (id int PRIMARY KEY, name text UNIQUE);
    INSERT INTO person SELECT g, 'p' || g FROM generate_series(1, 1000) g;
    CREATE TABLE log AS SELECT generate_series(1, 2000) n;
    CREATE FUNCTION me() RETURNS int LANGUAGE sql STABLE AS $$SELECT current_setting('app.me')::int$$;
    CREATE FUNCTION is_mine(who bigint) RETURNS bool LANGUAGE sql STABLE AS 'SELECT who = public.me()';
    CREATE FUNCTION is_known(who int) RETURNS bool LANGUAGE sql STABLE RETURN EXISTS (SELECT FROM person WHERE id = $1);
    CREATE FUNCTION is_first(n int) RETURNS bool LANGUAGE sql IMMUTABLE RETURN n + 0 = 1;
    CREATE INDEX ON person (is_first(id));
    CREATE FUNCTION mixed(a numeric, b numeric) RETURNS int LANGUAGE sql IMMUTABLE RETURN coalesce(a, 3) - b % 4;
    CREATE FUNCTION mixed(a text, b text) RETURNS text LANGUAGE sql STABLE STRICT RETURN greatest(a, 'b') || left(b, 1);
    CREATE FUNCTION id_of(text) RETURNS int LANGUAGE sql STABLE AS 'SELECT id FROM person WHERE name = $1';
    CREATE FUNCTION tasks(after int = -1) RETURNS SETOF task LANGUAGE sql STABLE STRICT
        AS 'SELECT * FROM task WHERE due + 0 > after';
    CREATE FUNCTION others(p person) RETURNS SETOF task LANGUAGE sql STABLE
        BEGIN ATOMIC SELECT * FROM tasks() WHERE assignee <> p.id; END;
    CREATE VIEW involved AS SELECT id, author who FROM task UNION ALL SELECT id, assignee FROM task;
    CREATE VIEW wide AS SELECT p.*, t.due + 1 due, s.n, o.name other FROM person p LEFT JOIN task t ON t.id = p.id
        LEFT JOIN (SELECT author, count(*) n FROM task GROUP BY 1) s ON s.author = p.id
        LEFT JOIN person o ON o.id = t.author;
    GRANT ALL ON task, person TO member; ALTER TABLE task ENABLE ROW LEVEL SECURITY;
    CREATE POLICY written ON task USING (is_mine(author));
    CREATE POLICY assigned ON task USING (assignee = (SELECT me()));
    CREATE POLICY guarded ON task USING (current_setting('app.x', true) IS NOT NULL
        AND id = current_setting('app.x')::int);
    SET app.me = 7;
    ANALYZE"""
# Statements, the rows that they give, and how many they may read.
COUNTED = [
    ("SELECT * FROM tasks() WHERE author = 7", 5, 5),
    ("SELECT * FROM tasks() ORDER BY due DESC LIMIT 3", 3, 40),
    ("SELECT * FROM task WHERE is_mine(author) AND is_known(author)", 5, 10),
    ("SET LOCAL enable_seqscan = off; SELECT * FROM person WHERE is_first(id)", 1, 1),
    ("SELECT * FROM tasks(NULL)", 0, 0),
    ("SELECT * FROM tasks(id_of('p1')) WHERE id <= 50", 50, 51),
    ("SELECT * FROM person p, others(p) o WHERE p.id = 1 AND o.author = 7", 5, 6),
    ("""WITH source AS (SELECT t.* FROM json_to_record('{"after": 0}') a (after int), tasks(after := a.after) t)
        SELECT * FROM source WHERE author = 7""", 5, 5),
    ("SET LOCAL ROLE member; TABLE task", 10, 10),
    ("SET LOCAL ROLE member; SET LOCAL app.me = 2000; TABLE task", 5, 10),
    ("SET LOCAL ROLE member; SELECT * FROM tasks() WHERE 1 / (id - 8) < 1", 10, 10),
    ("SET LOCAL ROLE member; UPDATE task SET due = 0 RETURNING id", 10, 10),
    ("SELECT * FROM involved WHERE who = (SELECT id FROM person WHERE name = 'p7')", 10, 11),
    ("SELECT * FROM (SELECT *, (SELECT 7) me FROM task) t WHERE author = me", 5, 5),
    ("SELECT count(*) FROM wide", 1, 1000),
    ("SELECT (SELECT max(due) FROM wide WHERE id < 10)", 1, 18),
    ("SELECT * FROM person p JOIN task ON (data ->> 'ref')::int = p.id WHERE p.id <= 100", 100, 200),
    ("DECLARE c CURSOR FOR SELECT * FROM task ORDER BY due; FETCH 100 c", 100, 256),
    ("DECLARE c CURSOR FOR TABLE task; FETCH 100 c", 100, 256),
    ("SELECT * FROM task ORDER BY due LIMIT 1 OFFSET 1000", 1, 1001),
    ("SELECT * FROM task WHERE id > 9 ORDER BY id LIMIT 10 OFFSET 1500", 10, 1520),
    ("DELETE FROM task WHERE ctid IN (SELECT ctid FROM task WHERE due < 900 LIMIT 500) RETURNING id", 500, 900),
    ("DELETE FROM log WHERE ctid IN (SELECT ctid FROM log LIMIT 100) RETURNING n", 100, 100),
    ("DELETE FROM log WHERE ctid = ANY (ARRAY(SELECT ctid FROM log LIMIT 100)) RETURNING n", 100, 100),
]


def check_counts(cairn):
    failures = []
    for sql, rows, read_max in COUNTED * 2:  # a second scan of a table would make segments
        read, got = count_table_reads(cairn, "BEGIN", *sql.split(";"), "ROLLBACK")
        if len(got) != rows or read > read_max:
            failures.append(f"{sql}: {len(got)} rows, read {read}")
    assert not failures, "\n".join(failures)
    assert count_table_reads(cairn, "BEGIN; SET LOCAL cairn.rewrites = off", COUNTED[0][0], "ROLLBACK")[0] >= ROWS


def check_ctids(cairn):
    """A ctid finds a row of its own table once, and none that a policy hides."""
    for options in ("", "WITH (partitioning = 'hash', partitions = 2)", "WITH (partitioning = 'group', key = 'id')"):
        run(cairn, f"CREATE TABLE own (id int PRIMARY KEY, name text) {options}")
        run(cairn, "INSERT INTO own VALUES (1), (2)")
        ((own, foreign),) = run(cairn, "SELECT o.ctid, p.ctid FROM own o JOIN person p USING (id) WHERE id = 2")
        keys = ", ".join(f"'{key}'" for key in (own, foreign, own, "", own[:10], own[:12], own + "00" * 70000))
        assert run(cairn, f"SELECT id FROM own WHERE ctid IN ({keys}, NULL)") == [("2",)]
        assert run(cairn, f"DELETE FROM own WHERE ctid = '{foreign}' RETURNING id") == []
        assert run(cairn, f"DELETE FROM own WHERE ctid = '{own}' RETURNING id") == [("2",)]
        run(cairn, "DROP TABLE own")
    keys = ", ".join(f"'{key}'" for key, in run(cairn, "SELECT ctid FROM task WHERE id IN (7, 8)"))
    assert run(cairn, f"SET LOCAL ROLE member; SELECT id FROM task WHERE ctid IN ({keys})") == [("7",)]


class WrappingGenerator(Generator):
    """Its queries also read the tables through functions, unions and views with left joins."""
    wraps = False

    def value(self, kind, scope, depth):
        if self.wraps and self.chance(0.1):
            return f"public.mixed({self.column(kind, scope)}, {super().value(kind, scope, depth - 1)})"
        return super().value(kind, scope, depth)

    def condition(self, scope, depth):
        if not self.wraps or self.chance(0.9):
            return super().condition(scope, depth)
        key, bound = self.column("int", scope), self.pick(self.literal("int"), "(SELECT 4)")
        return (f"({key} {self.pick('<', '>', '>=')} {bound} OR "
                f"({self.pick(bound, self.literal('int'))} = {key} AND {super().condition(scope, 0)}))")

    def membership(self, table):
        """A policy's subquery. It reads an earlier table, whose own policies then apply, but never leads back."""
        earlier = [other for other in self.tables[:self.tables.index(table)] if other.rows < 50]
        if not earlier:
            return f"id IN (SELECT generate_series(1, {self.literal('int')}))"
        other = self.random.choice(earlier)
        inner = [(f"m.{name}", kind) for name, kind in other.columns]
        outer = [(f"{table.name}.{name}", kind) for name, kind in table.columns]
        key, result = self.pick(outer[0][0], self.column("int", outer)), self.column("int", inner)
        rows = f"FROM {other.name} m WHERE {self.condition(inner, 0)}"
        return self.pick(f"{key} IN (SELECT {result} {rows})", f"({key}, s) IN (SELECT {result}, m.s {rows})",
                         f"{key} IN (SELECT {result} {rows} ORDER BY 1 LIMIT 3)",
                         f"EXISTS (SELECT {rows} AND {result} = {key})",
                         f"EXISTS (SELECT {rows} AND {key} = {result} AND {self.link(inner, outer, 0)})")

    def policies(self, table):
        own, member = table.columns, self.membership(table)
        switch = f"public.me() {self.pick('=', '>', '<>')} {self.literal('int')} + 3"
        simple = [f"USING (public.is_mine(a) OR {self.condition(own, 0)})",
                  f"USING (b < 5 AND ({self.condition(own, 0)} OR id < 20))"]
        choices = [simple, [f"USING ({member})"], [f"USING ({member})", "USING (id < 3)"],
                   [f"USING ({switch})", f"USING ({self.pick(member, 'id < 9')})"],
                   [*simple, f"AS RESTRICTIVE USING ({self.pick(switch, member, f'NOT {member}')} OR id = 4)"]]
        return [f"CREATE POLICY p{i} ON {table.name} {text}" for i, text in enumerate(self.random.choice(choices))]

    def wrap(self, table):
        name, own = table.name, table.columns
        partner = self.random.choice([other for other in self.tables if other.rows < 50]).name
        right = self.pick(partner, partner, f"(SELECT a AS id, b AS a, count(*) b FROM {partner} GROUP BY 1, 2)",
                          f"(SELECT DISTINCT a AS id, 1 a, 2 b FROM {partner})")
        on = self.pick("r.id = l.a", "r.id = l.b AND r.a = l.a", "r.id = l.a AND r.b > 2", "r.id IN (l.a, l.b)")
        scope = own + [("n", "int"), ("$2", "text")]
        return [f"""CREATE FUNCTION {name}_rows(n bigint, word text) RETURNS SETOF {name} LANGUAGE sql STABLE
                    {self.pick('', 'STRICT')} AS $$SELECT id, a, {self.pick('b', 'coalesce(n, b)')}, s, c FROM {name}
                    WHERE a > n OR {self.condition(scope, 0)} {self.pick('', '', 'ORDER BY id LIMIT 9')}$$""",
                f"CREATE VIEW {name}_union AS SELECT * FROM {name} WHERE a < 4 UNION ALL "
                f"SELECT * FROM {name} WHERE b = (SELECT max(a) FROM {partner})",
                f"CREATE VIEW {name}_joined AS SELECT l.id, l.a, r.b + 1 b, l.s, l.c FROM {name} l "
                f"LEFT JOIN {right} r ON {on}",
                f"ALTER TABLE {name} ENABLE ROW LEVEL SECURITY", *self.policies(table)]

    def wrapped_table(self, small, outer):
        source, scope = super().table(small)
        number = self.pick(self.column("int", outer), self.column("int", outer), "public.me()", "(SELECT 1)")
        call = f"_rows({number}, {self.column('text', outer)})"
        return source.replace(" ", self.pick("", call, call, "_union", "_joined") + " "), scope

    def table(self, small):
        return self.wrapped_table(small, []) if self.wraps else super().table(small)

    def item(self, depth, small, lateral):
        if lateral and self.chance(0.5):
            return self.wrapped_table(small, lateral)
        return super().item(depth, small, lateral)

    def first_rows(self):
        if self.chance(0.6):
            return super().first_rows()
        source, scope = self.table(small=False)
        first, second = self.column("int", scope), self.pick(scope[0][0], self.column("int", scope))
        order, direction = self.random.choice([(">", ""), (">=", ""), ("<", " DESC"), ("<", "")])
        page = (f"SELECT {first} f, {second} g FROM {source} "
                f"WHERE ({first}, {second}) {order} ({self.literal('int')}, {self.literal('int')})")
        both = f"WITH w AS NOT MATERIALIZED ({page}) SELECT * FROM w WHERE f > 2 UNION ALL SELECT * FROM w WHERE g = 3"
        return f"{self.pick(page, page, both)} ORDER BY 1{direction}, 2{direction} LIMIT 7"

    def change(self):
        self.wraps = False
        sql = super().change()
        self.wraps = True
        return sql


def compare_seed(cairn, seed, seen):
    """Adds to `seen` the SIGNS that its plans have."""
    generator = WrappingGenerator(seed)
    setup = [f"CREATE SCHEMA seed{seed}", f"SET search_path = seed{seed}"]
    setup += [sql for rows in (6, 12, 30, 200) for sql in generator.create_table(rows)]
    setup += [sql for table in generator.tables for sql in generator.wrap(table)]
    for sql in setup + [f"GRANT ALL ON {what} seed{seed} TO member" for what in ("SCHEMA", "ALL TABLES IN SCHEMA")]:
        run(cairn, sql)
    generator.wraps = True
    tried = with_rows = 0
    while tried < STATEMENTS_PER_SEED or with_rows <= STATEMENTS_PER_SEED / 3:  # an empty answer proves little
        assert tried < 3 * STATEMENTS_PER_SEED, (seed, with_rows)
        tried += 1
        sql, role, answers = generator.statement(), generator.pick("member", "NONE"), []
        method = generator.pick("enable_seqscan", "enable_hashjoin", "enable_sort")
        for disabled in (["cairn.rewrites", "enable_indexscan", "enable_nestloop"], [method]):
            run(cairn, f"BEGIN; SET LOCAL ROLE {role};" + "".join(f"SET LOCAL {name} = off;" for name in disabled))
            answers.append(ask(cairn, sql, re.search(r"LIMIT \w+$", sql) is not None))
            if disabled == [method] and answers[-1].sqlstate is None:
                plan = "\n".join(line for line, in run(cairn, f"EXPLAIN {sql}"))
                seen.update(name for name, sign in SIGNS.items() if re.search(sign, plan))
            run(cairn, "ROLLBACK")
        assert answers[0] == answers[1], (seed, role, method, sql, answers)
        with_rows += bool(answers[0].rows)


def main():
    first, count = map(int, sys.argv[2:] or (1, by_tier(3, 40)))
    with Cluster(sys.argv[1], aged=False) as cluster:  # it creates a role, and splits would change the counts
        cairn = connect(cluster.port)
        for sql in SCHEMA.split(";\n"):
            run(cairn, sql)
        check_ctids(cairn)
        seen = set()
        for seed in range(first, first + count):
            compare_seed(cairn, seed, seen)
        assert seen == set(SIGNS) or sys.argv[2:], f"no random statement had {set(SIGNS) - seen}"
        run(cairn, "RESET search_path")
        check_counts(cairn)


if __name__ == "__main__":
    main()
