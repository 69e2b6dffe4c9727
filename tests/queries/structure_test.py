#!/usr/bin/python3
"""Random joins, subqueries, set operations and writes get PostgreSQL's answers from three nodes.

Usage: structure_test.py CAIRN [FIRST_SEED SEEDS | FILE]

A seed makes a schema (structure_schema.py) and 500 statements (structure.py). They run alone or in transactions, as the
owner or under policies, with literals or with parameters, distributed always or by default. Each query also runs as
Cairn prints it for a view. `1 220` compares over 100,000 statements.

A difference is printed as a short script, in which the text between `/*+` and `*/` is for Cairn alone. Such a script
can be given as FILE. Once the fault is mended, add it to structure_cases.sql, which runs if there are no arguments.
PostgreSQL 15 itself is at times wrong about grouping sets, so try such a script on version 18 first.
"""
# SPDX-License-Identifier: Apache-2.0
# test-seed: SEED 2
import re
import sys
from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path

from cluster import Cluster, by_tier
from oracle import Answer, ask, connect, report
from recording import RecordedPostgres, recorded
from shrinking import plain, replace_leaves, shrink
from structure import Structure
from structure_schema import PRELUDE, ROLE, create_schema

CASES = Path(__file__).with_name("structure_cases.sql")
STATEMENTS_PER_SEED = 500
COMMITS_FROM = 400  # the statements before see the first rows, so a case needs no earlier write
# Which of several bad rows a write meets first is not defined.
BAD_ROW = {"21000", "23502", "23505", "23514", "42501", "44000"}
BAD_NAME = {"42702", "42703", "42712", "42803", "42P01"}  # or which of several bad names
LOCKS = "FOR (UPDATE|SHARE|KEY SHARE)"
# Pairs of patterns: a statement, and the error that Cairn may give for it although PostgreSQL gives none.
REFUSED = [
    # PostgreSQL refuses these too, unless its planner happens to remove the outer join or the set operation.
    (LOCKS, "cannot be applied to the nullable side|is not allowed with"),
    ("DO UPDATE", "conflicting row is not visible through view"),  # so does PostgreSQL from 15.20 on
    # The reference lists these.
    ("BEGIN ATOMIC .*MERGE", "in BEGIN ATOMIC is not supported"),
    ("DO UPDATE .* WHERE", r"row-level security policy \(USING expression\)"),
    ("ALTER TABLE", "is not supported while function .* joins its table with USING"),
    ("CREATE VIEW", "a view with a column of USING whose name another item"),
]
BEGINS = ["BEGIN", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE"]
WAYS = ["plain"] * 7 + ["prepared"] * 2 + ["stored"]
PLANS = ["enable_hashjoin = off", "enable_nestloop = off", "enable_seqscan = off", "cairn.cache_tables = always",
         "cairn.distributed_joins = shuffle"]
GRANTS = f"GRANT ALL ON ALL TABLES IN SCHEMA structure TO {ROLE}"
RESET = ["ROLLBACK; RESET ROLE", "/*+ RESET ALL; SET search_path = structure */"]


def for_cairn(sql):
    return re.sub(r"/\*\+(.*?)\*/", r"\1", sql)


@recorded
def answer(connection, sql) -> Answer:
    """See structure.py for what is ordered, and what is in lower case."""
    got = ask(connection, sql)
    caseless = [name.startswith("c") for name, _ in got.columns]
    rows = [tuple(value.lower() if value and lowered else value for value, lowered in zip(row, caseless))
            for row in got.rows]
    is_ordered = re.search(r"LIMIT \w+(; (EXECUTE|FETCH) .*)?$", sql) and not re.search("INSERT|UPDATE|DELETE", sql)
    return replace(got, rows=rows if is_ordered else sorted(rows, key=repr))


def with_parameters(marked):
    """Equal literals become one parameter, so that the expressions of GROUP BY stay equal to those of the results."""
    values = {}
    for kind in ("int", "text"):
        marked = replace_leaves(marked, f"{kind} literal",
                                lambda text, kind=kind: f"${values.setdefault((text, kind), len(values) + 1)}")
    literals, types = (f"({', '.join(pair[i] for pair in values)})" if values else "" for i in range(2))
    return f"DEALLOCATE ALL; PREPARE p{types} AS {plain(marked)}; EXECUTE p{literals}"


def contents(families):
    return " UNION ALL ".join(f"SELECT '{name}', s::text COLLATE \"C\", lower(x::text) FROM {name} x"
                              for name in families)


def mentioned(script, statements):
    """The statements of the script that make what the others name, directly or not."""
    def names(sql):
        return re.findall(r"\b([tv]\d)(?:_\d)*\b", sql)

    needed, kept = set(names(" ".join(statements))), []
    for sql in reversed(script):
        if names(sql)[0] in needed:
            needed.update(names(sql))
            kept.append(sql)
    return kept[::-1]


class Refusal(Exception):
    """Cairn has refused a statement as REFUSED allows, so the transaction can't go on."""


class Difference(Exception):
    def __init__(self, what, expected, got):
        self.what, self.expected, self.got = what, expected, got

    def symptom(self):
        return self.what, self.expected.sqlstate, self.got.sqlstate


def is_refused(sql, got):
    return any(re.search(statement, sql) and re.search(error, got.message) for statement, error in REFUSED)


def expect(what, expected, got):
    if got != expected and not any({got.sqlstate, expected.sqlstate} <= errors for errors in (BAD_ROW, BAD_NAME)):
        raise Difference(what, expected, got)


@dataclass
class Step:
    marked: str
    changes: list  # families of tables
    way: str

    def sql(self):
        sql = plain(self.marked)
        if self.way == "prepared":
            return with_parameters(self.marked)
        if self.way == "stored" and self.changes:  # so a write is printed and parsed again, too
            return f"CREATE PROCEDURE stored() BEGIN ATOMIC {sql}; END; CALL stored(); DROP PROCEDURE stored"
        if self.way == "stored":
            return f"CLOSE ALL; DECLARE stored CURSOR FOR {sql}; FETCH ALL stored"
        return sql


class Comparison:
    def __init__(self, postgres_port, cairn_port):
        self.postgres, self.cairn = connect(postgres_port), connect(cairn_port)
        self.counts = Counter()
        self.schema, self.committed = [], []  # the statements that have made the tables, and changed them since
        self.queries = []  # of this seed
        self.last = ""  # the statement that Cairn was last asked to answer
        ask(self.postgres, "SET statement_timeout = '5s'")
        for connection in (self.postgres, self.cairn):
            ask(connection, f"CREATE ROLE {ROLE}")

    def run(self, *statements):
        for sql in statements:
            if not sql.startswith("/*+"):
                expected = ask(self.postgres, sql)
                assert expected.sqlstate is None, f"{sql}: {expected}"
            got = ask(self.cairn, for_cairn(sql))
            assert got.sqlstate is None, f"{sql}: {got}"

    def create(self, schema, committed=()):
        """PostgreSQL may refuse a random view or policy; then all statements that name it fail too."""
        self.run(*RESET, "DROP SCHEMA IF EXISTS structure CASCADE", "SET search_path = structure",
                 f"CREATE SCHEMA structure; GRANT ALL ON SCHEMA structure TO {ROLE}", "; ".join(PRELUDE))
        self.schema, self.committed = [], list(committed)
        for sql in schema:
            if ask(self.postgres, sql).sqlstate is None:
                got = ask(self.cairn, for_cairn(sql))
                if is_refused(sql, got):
                    ask(self.postgres, f"DROP VIEW {sql.split()[2]}")
                    continue
                assert got.sqlstate is None, ";\n".join([*mentioned(self.schema, [sql]), sql, f"-- {got}"])
                self.schema.append(sql)
        self.run(GRANTS, *committed)

    def compare_printed(self, query, expected, in_block):
        names = [f"{name}{i}" for i, (name, _) in enumerate(expected.columns)]
        begin, end = ("SAVEPOINT s", "ROLLBACK TO s") if in_block else ("BEGIN", "ROLLBACK")
        self.last = f"CREATE VIEW printed ({', '.join(names)}) AS {query}"
        got = ask(self.cairn, f"{begin}; {self.last}; SELECT pg_get_viewdef('printed')")
        if got.sqlstate:
            ask(self.cairn, end)
            if is_refused(self.last, got):
                return
        else:
            self.last = " ".join(got.rows[0][0].rstrip(";").split())
            got = answer(self.cairn, f"{end}; {self.last}")
        expect("the printed query", *(replace(each, tag=None, columns=[type_oid for _, type_oid in each.columns],
                                              rows=sorted(each.rows, key=repr)) for each in (expected, got)))

    def compare_contents(self, families):
        sql = contents(families)
        expect("the rows afterwards", answer(self.postgres, sql), answer(self.cairn, sql))

    def compare(self, step, in_block):
        """Returns PostgreSQL's SQLSTATE. Raises a Difference or a Refusal."""
        self.last = sql = step.sql()
        if in_block:
            ask(self.postgres, "SAVEPOINT s")
        expected = answer(self.postgres, sql)
        undoes = in_block and expected.sqlstate is not None
        got = None
        # Cairn checks uniqueness when a statement ends, and so accepts some updates that PostgreSQL refuses.
        depends_on_order = expected.sqlstate == "23505" and re.search("UPDATE|MERGE", sql)
        if expected.sqlstate in (None, *BAD_ROW, *BAD_NAME) and not depends_on_order:
            got = answer(self.cairn, "SAVEPOINT s; " * undoes + sql)
        for connection in ([self.postgres] + [self.cairn] * (got is not None)) * undoes:
            ask(connection, "ROLLBACK TO s")
        if got is None:
            return "not compared"
        if is_refused(sql, got):
            raise Refusal
        expect("the answer", expected, got)
        if step.changes and expected.sqlstate not in BAD_NAME:
            self.compare_contents(step.changes)
        elif not expected.sqlstate and not re.search(LOCKS, sql):  # a view can't lock
            self.compare_printed(plain(step.marked), got, in_block)
        return expected.sqlstate

    def difference_after(self, prefix, step):
        """Tries a statement, and leaves the rows as they were."""
        in_block = bool(step.changes) or any(sql.startswith("BEGIN") for sql in prefix)
        try:
            self.run(*prefix, *["BEGIN"] * in_block)
            self.compare(step, in_block)
        except Difference as difference:
            return difference
        except (Refusal, AssertionError):  # a shorter prefix may fail
            pass
        finally:
            self.run(*RESET)
        return None

    def explain(self, seed, prefix, step, difference):
        """Prints a short case. The tables have the rows from before the transaction."""
        def fails(prefix, step):
            nonlocal difference
            found = self.difference_after(prefix, step)
            is_same = found is not None and found.symptom() == difference.symptom()
            difference = found if is_same else difference
            return is_same

        if committed := self.committed:
            self.create(self.schema)
            if not fails(prefix, step):
                self.create(self.schema, committed)
        if fails(prefix, step):
            for sql in reversed(prefix):
                shorter = [other for other in prefix if other is not sql]
                has_writes = any(not other.startswith(("/*+", "SET", "BEGIN")) for other in shorter)
                if not (sql.startswith("BEGIN") and has_writes) and fails(shorter, step):
                    prefix = shorter
            step.way = "plain" if fails(prefix, replace(step, way="plain")) else step.way
            step.marked = shrink(step.marked, lambda marked: fails(prefix, replace(step, marked=marked)))
            fails(prefix, step)
        last = {"the rows afterwards": [contents(step.changes)], "the printed query": [self.last]}
        self.print_case(f"seed {seed}: a difference in {difference.what}",
                        prefix + [step.sql()] + last.get(difference.what, []))
        report("", difference.expected, difference.got)

    def print_case(self, title, statements):
        statements = self.committed + statements
        script = mentioned(self.schema, statements) + [GRANTS] * (f"SET ROLE {ROLE}" in statements) + statements
        print(f"\n-- {title}\n" + ";\n".join(script), end=";", flush=True)

    def next_step(self, maker, may_write, may_alter):
        if may_alter and maker.chance(0.06):
            return Step(*maker.alteration(), "plain")
        if may_write and maker.chance(0.55):
            return Step(*maker.write(), maker.pick(*WAYS))
        if self.queries and maker.chance(0.05):  # its plan is cached, perhaps for another role or other tables
            return replace(maker.random.choice(self.queries[-20:]))
        self.queries.append(Step(maker.read(), [], maker.pick(*WAYS)))
        return replace(self.queries[-1])

    def transaction(self, seed, maker, may_commit):
        """Runs a few statements with the same settings, in a block or not. Returns their number."""
        in_block, commits = maker.chance(0.5), may_commit and maker.chance(0.5)
        settings = ["cairn.distribute = always"] * maker.chance(0.5) + [each for each in PLANS if maker.chance(0.15)]
        role = [f"SET ROLE {ROLE}"] * maker.chance(0.3)
        prefix = [f"/*+ SET {setting} */" for setting in settings] + role
        prefix += [maker.pick(*BEGINS)] * in_block
        steps = [self.next_step(maker, in_block or commits, in_block and not commits and not role)
                 for _ in range(maker.random.randint(3, 8))]
        written = []
        self.run(*prefix)
        try:
            for step in steps:
                outcome = self.compare(step, in_block)
                self.counts["not compared" if outcome == "not compared" else "compared"] += 1
                written += [plain(step.marked)] * (outcome is None and bool(step.changes))
            self.run(*["COMMIT"] * (in_block and commits), *RESET)
            if commits and written:
                self.committed += role + written + ["RESET ROLE"] * len(role)
                families = sorted({name for step in steps for name in step.changes})
                prefix, written, step = [], [], Step(contents(families), [], "plain")
                self.compare_contents(families)
        except (Difference, Refusal) as stop:
            self.run(*RESET)
            if commits and (isinstance(stop, Difference) or not in_block):
                self.create(self.schema, self.committed)
            self.counts["differences" if isinstance(stop, Difference) else "not compared"] += 1
            if isinstance(stop, Difference):
                self.explain(seed, prefix + ["BEGIN"] * (bool(written) and not in_block) + written, step, stop)
        except AssertionError:
            self.print_case(f"seed {seed}: a node or the session has failed", prefix + written + [self.last])
            raise
        return len(steps)

    def compare_seed(self, seed):
        maker = Structure(seed)
        self.create(create_schema(maker))
        self.queries, done = [], 0
        while done < STATEMENTS_PER_SEED:
            done += self.transaction(seed, maker, may_commit=done >= COMMITS_FROM)

    def compare_file(self, path):
        """Each case begins with a comment after an empty line, and has a schema of its own."""
        for case in path.read_text().split("\n\n--"):
            self.create([])
            for sql in re.sub(r"(?m)^--.*", "", "--" + case + "\n").split(";\n"):
                if sql.strip().startswith("/*+"):
                    self.run(sql.strip())
                elif sql.strip():
                    expected, got = answer(self.postgres, sql), answer(self.cairn, for_cairn(sql))
                    if expected != got:
                        report(sql.strip(), expected, got)
                        self.counts["differences"] += 1


def main():
    arguments = sys.argv[2:]
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, Cluster(sys.argv[1], 3) as cluster:
        comparison = Comparison(oracle.port, cluster.port)
        if len(arguments) < 2:
            comparison.compare_file(Path(arguments[0]) if arguments else CASES)
        first, count = map(int, arguments) if len(arguments) == 2 else (1, 0 if arguments else by_tier(2, 20))
        for seed in range(first, first + count):
            comparison.compare_seed(seed)
        counts = comparison.counts
        print(", ".join(f"{what}: {number}" for what, number in sorted(counts.items())))
        assert counts["not compared"] <= counts["compared"] / 8, "PostgreSQL refuses too many of the statements"
        sys.exit(counts["differences"] != 0)


if __name__ == "__main__":
    main()
