"""Random queries and writes of many shapes, over the relations of structure_schema.py.

Each statement has one right answer:

- LIMIT, DISTINCT ON and the windows that count rows are ordered by all the values that can be seen afterwards.
- Where several rows of FROM may match one row of an UPDATE or a DELETE, nothing is taken from them.
- A group of `caseless` values may show any of its spellings. So such a value is only compared under its own collation,
  and the test compares the results whose names begin with `c` in lower case.

A column's name says its kind, so USING and NATURAL can join any two items.
"""
# SPDX-License-Identifier: Apache-2.0
import re
from dataclasses import dataclass, field, replace

from generator import COMPARISONS, Column, Generator
from shrinking import part

KINDS = {"id": "int", "a": "int", "b": "int", "s": "text", "c": "caseless", "n": "int", "u": "text"}
STORED = ["id", "a", "b", "s", "c"]  # the columns of every table
WORDS = ["a", "a", "A", "b", "B", ""]
LANGUAGE = 'COLLATE "und-x-icu"'


@dataclass
class Relation:
    name: str
    columns: list[str] = field(default_factory=STORED.copy)
    family: str = ""  # the table that holds its rows, or that table's topmost parent; empty if it can't be written
    is_table: bool = False
    has_children: bool = False  # by INHERITS
    is_hashed: bool = False  # by PARTITION BY HASH, which puts rows into other partitions than in PostgreSQL
    key: list[str] = field(default_factory=list)
    has_primary_key: bool = False


@dataclass
class Source:
    """A FROM clause, or a part of it."""
    text: str
    scope: list[Column]
    names: list[str]  # what `*` gives
    merged: list[str] = field(default_factory=list)  # by USING
    is_join: bool = False


def optional(text: str) -> str:
    return part("optional", text)


def columns_of(alias: str, names: list[str]) -> list[Column]:
    return [(f"{alias}.{name}", KINDS[name]) for name in names]


class Structure(Generator):
    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.relations: list[Relation] = []
        self.with_queries: list[Relation] = []  # those that are in scope
        self.functions: list[Relation] = []  # they take an int, and return rows
        self.has_language = self.chance(0.3)  # some texts have a collation, and so can't meet a caseless one
        self.may_lock = False  # a view or a stable function may not
        self.budget = 0  # how many more relations the statement should read

    def begin(self, budget: int) -> None:
        self.aliases, self.budget = 0, budget

    def maybe(self, probability: float, text: str) -> str:
        return optional(text) if self.chance(probability) else ""

    def kind(self) -> str:
        return self.pick("int", "int", "int", "text", "caseless")

    def some_names(self, most: int = 3) -> list[str]:
        return self.random.sample(list(KINDS), self.random.randint(1, most))

    # ---- expressions ----

    def constant(self, kind: str, nulls: float) -> str:
        if self.chance(nulls):
            return "NULL"
        return str(self.random.randint(0, 4)) if kind == "int" else f"'{self.pick(*WORDS)}'"

    def literal(self, kind: str, nulls: float = 0.05) -> str:
        constant = self.constant(kind, nulls)
        if kind == "caseless":
            return self.pick(f"{constant}::caseless", f"({part('text literal', constant + '::text')} COLLATE ci)")
        return part(f"{kind} literal", constant if constant.isdigit() else f"{constant}::{kind}")

    def column(self, kind: str, scope: list[Column]) -> str:
        names = [name for name, its_kind in scope if its_kind == kind]
        return part(kind, self.random.choice(names) if names else self.literal(kind))

    def value(self, kind: str, scope: list[Column], depth: int) -> str:
        """Below a depth of 2 it has no subquery."""
        depth = depth if self.budget > 0 else min(depth, 1)
        form = self.random.randrange(16) if depth > 0 else -1
        if form == 0:
            text = f"coalesce({self.value(kind, scope, depth - 1)}, {self.constant(kind, 0)})"
        elif form == 1:
            text = (f"CASE {self.column(tested := self.kind(), scope)} WHEN {self.constant(tested, 0.1)} "
                    f"THEN {self.value(kind, scope, depth - 1)} END")
        elif form == 2:
            text = self.converted(kind, scope, depth - 1)
        elif form in (3, 4) and depth > 1:
            name = {"int": "a", "text": "s", "caseless": "c"}[kind]
            query = self.query([name], depth - 1, scope)
            text = self.pick(f"(SELECT * FROM ({query}) q ORDER BY 1{self.direction()} LIMIT 1)",
                             f"(SELECT max({name}) FROM ({query}) q)",
                             f"(ARRAY(SELECT * FROM ({query}) q ORDER BY 1))[{self.pick('1', '2')}]")
        elif form == 5 and depth > 1:
            source = self.stored()
            text = (f"(SELECT {self.aggregate(kind, source.scope)} FROM {source.text}"
                    f"{self.where(source.scope, scope, depth - 1)}"
                    f"{self.maybe(0.2, ' HAVING count(*) ' + self.pick('= 0', '> 1'))})")
        elif form == 6 and self.chance(0.4):
            fields = f"{self.value(kind, scope, depth - 1)}, {self.column('int', scope)}"
            text = self.pick(f"(ROW({fields})).f1", f"(ARRAY[{self.column(kind, scope)}, {self.literal(kind)}])[1]",
                             f"(SELECT {self.value(kind, scope, 1)})" if depth > 1 else self.column(kind, scope),
                             f"either({self.column(kind, scope)}, {self.column(kind, scope)})")
        else:
            text = super().value(kind, scope, depth)
        return part(kind, text)

    def converted(self, kind: str, scope: list[Column], depth: int) -> str:
        if kind == "int":
            return self.pick(f"({self.condition(scope, depth)})::int", f"length({self.column('text', scope)})",
                             f"({self.column('int', scope)})::{self.pick('bigint', 'numeric', 'amount')}")
        if kind == "text":  # the detour through bytes drops the collation
            return self.pick(f"encode(lower({self.column('caseless', scope)})::bytea, 'escape')",
                             f"({self.column('int', scope)})::text", f"upper({self.column('text', scope)})")
        text = self.value("text", scope, depth)
        return self.pick(f"({text} COLLATE ci)", f"upper({self.column('caseless', scope)})",
                         *([] if self.has_language else [f"({text})::caseless", f"as_caseless({text})"]))

    def comparison(self, left: list[Column], right: list[Column], operator: str) -> str:
        kind = self.kind()
        other = "text" if kind == "caseless" and not self.has_language and self.chance(0.5) else kind
        first, second = self.value(kind, left, self.chance(0.4)), self.value(other, right, self.chance(0.4))
        if first == second:
            second = self.constant(kind, 0)
        collation = self.maybe(0.15, " " + self.pick(LANGUAGE, "COLLATE ci", 'COLLATE "C"')) if kind == "text" else ""
        return part("bool", f"({first}{collation} {operator} {second})")

    def equality(self, left: list[Column], right: list[Column]) -> str:
        """Between columns of both sides, if they have a kind in common. PostgreSQL needs that for FULL JOIN."""
        kinds = [kind for _, kind in left if any(kind == other for _, other in right)]
        kind = self.pick(*kinds or ["int"])
        return f"{self.column(kind, left)} = {self.column(kind, right)}" if kinds else "true"

    def link(self, inner: list[Column], outer: list[Column], depth: int) -> str:
        text = self.comparison(inner, outer, self.pick("=", "=", "=", "IS NOT DISTINCT FROM", *COMPARISONS))
        if self.chance(0.3):
            text = f"({text} {self.pick('AND', 'AND', 'OR')} {self.condition(inner + outer, depth - 1)})"
        return part("bool", text)

    def subquery_condition(self, kind: str, scope: list[Column], depth: int) -> str:
        names = self.some_names(self.random.choice([1, 1, 2]))
        query = self.query(names, depth - 1, scope if self.chance(0.6) else [])
        if self.chance(0.35):
            return f"({self.pick('', 'NOT ')}EXISTS ({query}))"
        test = self.pick("IN", "IN", "NOT IN", f"{self.pick(*COMPARISONS)} {self.pick('ANY', 'ALL')}")
        return f"(({', '.join(self.value(KINDS[name], scope, 1) for name in names)}) {test} ({query}))"

    def condition(self, scope: list[Column], depth: int) -> str:
        """At a depth of 0 it has no subquery."""
        depth = depth if self.budget > 0 else 0
        form, kind = self.random.randrange(14), self.kind()
        if form <= 1:
            text = self.comparison(scope, scope, self.pick("IS DISTINCT FROM", *COMPARISONS))
        elif form == 2:
            constants = ", ".join(self.constant(kind, 0.07) for _ in range(self.random.randint(1, 3)))
            text = f"{self.value(kind, scope, 1)} {self.pick('IN', 'NOT IN')} ({constants})"
        elif form == 3:
            text = f"{self.condition(scope, depth - 1)} IS {self.pick('NOT TRUE', 'NOT FALSE', 'NULL', 'FALSE')}"
        elif form == 4:
            left, right = (f"{self.column(kind, scope)}, {self.value('int', scope, 0)}" for _ in range(2))
            text = self.pick(f"({left}) {self.pick('IS DISTINCT FROM', *COMPARISONS)} ({right})",
                             f"({left}) IS {self.pick('', 'NOT ')}NULL")
        elif form == 5:
            text = (f"{self.column(kind, scope)} {self.pick('= ANY', '= ANY', '<> ALL', '< ANY')} "
                    f"(ARRAY[{self.value(kind, scope, 0)}, {self.literal(kind)}])")
        elif form == 6 and self.chance(0.25):
            text = self.pick("true", "false", "NULL::bool")
        elif form <= 8 and depth > 0:
            text = self.subquery_condition(kind, scope, depth)
        else:
            text = super().condition(scope, depth)
        return part("bool", f"({text})")

    def direction(self) -> str:
        return self.pick("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")

    def aggregate(self, kind: str, scope: list[Column]) -> str:
        argument, distinct = self.column(kind, scope), self.pick("", "DISTINCT ")
        if kind == "caseless" and self.chance(0.3):
            argument = f"({self.column('text', scope)} COLLATE ci)"
        if self.chance(0.6):
            return super().aggregate(kind, scope)
        if kind == "int" and self.chance(0.7):
            return self.pick("count(*)", f"count({distinct}{self.column(self.kind(), scope)})",
                             f"bool_or({self.condition(scope, 1)})::int")
        return self.pick(f"(array_agg({distinct}{argument} ORDER BY {argument}{self.direction()}))[2]",
                         f"percentile_disc(0.5) WITHIN GROUP (ORDER BY {argument})")

    # ---- FROM ----

    def row_values(self, alias: str, relation: Relation) -> list[Column]:
        """What can be computed from a whole row, or from a system column."""
        choices = [(f"lower({alias}::text)", "text"), (f"({alias} IS NULL)::int", "int"),
                   (f"num_nulls({alias})", "int"), (f"lower(row_to_json({alias})::text)", "text"),
                   (f"({alias}).{relation.columns[0]}", KINDS[relation.columns[0]])]
        choices += [(f"lower(coalesce({alias}, {alias})::text)", "text"),
                    (f"({alias} IS NOT DISTINCT FROM {alias})::int", "int")][:2 * self.chance(0.5)]
        if relation.is_table:
            name = f"{alias}.tableoid::regclass::text"
            choices += [(f"left({name}, 2)" if relation.is_hashed else name, "text")] * 2
            choices += [(f"num_nulls({alias}.{column})", "int")
                        for column in ["tableoid", "xmin"] + ["ctid"] * (not relation.has_children)]
        return [self.random.choice(choices)] if self.chance(0.35) else []

    def named(self, text: str, relation: Relation, listed: bool = False) -> Source:
        alias = self.alias()
        return Source(f"{text} {alias}{'(' + ', '.join(relation.columns) + ')' if listed else ''}",
                      columns_of(alias, relation.columns) + self.row_values(alias, relation), relation.columns)

    def stored(self) -> Source:
        self.budget -= 1
        relation = self.random.choice(self.with_queries if self.with_queries and self.chance(0.5) else self.relations)
        only = self.maybe(0.2 if relation.has_children else 0.02, "ONLY ") if relation.is_table else ""
        return self.named(only + relation.name, relation)

    def table(self, small: bool) -> tuple[str, list[Column]]:
        source = self.stored()
        return source.text, source.scope

    def from_item(self, depth: int, outer: list[Column], beside: list[Column]) -> Source:
        form = self.random.randrange(20)
        lateral = bool(beside) and self.chance(0.5)
        seen, prefix, names = outer + beside * lateral, "LATERAL " * lateral, self.some_names()
        if form == 0:
            rows = [", ".join(self.value(KINDS[name], seen, 0) for name in names)
                    for _ in range(self.random.randint(1, 3))]
            return self.named(f"{prefix}(VALUES ({'), ('.join(rows)}))", Relation("", names), listed=True)
        if form == 1:
            elements = ", ".join(self.value(KINDS[names[0]], seen, 0) for _ in range(2))
            call, name = self.random.choice([(f"unnest(ARRAY[{elements}])", names[0]),
                                             (f"generate_series(1, ({self.column('int', seen)})::int % 4)", "a")])
            return self.named(f"{call} WITH ORDINALITY", Relation("", [name, "b" if name == "n" else "n"]), listed=True)
        if form == 2:
            results = ", ".join(f"{self.value(KINDS[name], seen, 1)} AS {name}" for name in names)
            where = self.maybe(0.3, f" WHERE {self.condition(seen, 0)}")
            return self.named(f"{prefix}(SELECT {results}{where})", Relation("", names))
        if form == 3 and self.functions:
            function = self.random.choice(self.functions)
            self.budget -= 1
            return self.named(f"{function.name}(({self.value('int', seen, 1)})::int)", function)
        if form == 4 and self.may_lock and self.chance(0.1):
            source = self.stored()
            return self.named(f"(SELECT * FROM {source.text} FOR {self.pick('UPDATE', 'KEY SHARE')})",
                              Relation("", source.names))
        if form <= 8 and depth > 0 and self.budget > 0:
            return self.named(f"{prefix}({self.query(names, depth - 1, seen)})", Relation("", names))
        return self.stored()

    def join(self, left: Source, depth: int, outer: list[Column]) -> Source:
        kind = self.pick("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
        right = self.from_item(depth, outer, left.scope if kind in ("JOIN", "LEFT JOIN") else [])
        if self.budget > 0 and self.chance(0.2):
            right = self.join(right, depth, outer)
        second = f"({right.text})" if right.is_join else right.text
        scope, merged = left.scope + right.scope, []
        common = [name for name in left.names if name in right.names]
        unique = [name for name in common if (left.names + right.names).count(name) == 2]
        if unique and self.chance(0.25):
            if unique == common and self.chance(0.3):
                merged, text = common, f"{left.text} NATURAL {kind} {second}"
            else:
                merged = self.random.sample(unique, min(len(unique), self.random.choice([1, 1, 2])))
                text = f"{left.text} {kind} {second} USING ({', '.join(merged)})"
                if self.chance(0.4):
                    text += f" AS {(alias := self.alias())}"
                    scope += columns_of(alias, merged) * 2
        elif self.chance(0.06):
            text = f"{left.text} {self.pick(f'CROSS JOIN {second}', f'{kind} {second} ON true')}"
        else:
            on = (self.equality(left.scope, right.scope) if kind == "FULL JOIN" or self.chance(0.25) else
                  self.link(left.scope, right.scope, 0))
            more = optional(f" AND {self.condition(scope + outer, depth)}") if self.chance(0.3) else ""
            text = f"{left.text} {kind} {second} ON {on}{more}"
        names = merged + [name for name in left.names + right.names if name not in merged]
        if len(set(names)) == len(names) and self.chance(0.4):
            # It has no whole row, as PostgreSQL 15 takes that of a missing join for a row of NULLs.
            return Source(f"({text}) {(alias := self.alias())}", columns_of(alias, names), names)
        text = part("from", text.replace(left.text, part("from", left.text), 1))
        return Source(text, scope, names, left.merged + right.merged + merged, is_join=True)

    def from_clause(self, depth: int, outer: list[Column]) -> Source:
        source = self.from_item(depth, outer, [])
        while self.budget > 0 and self.chance(0.45):
            source = self.join(source, depth, outer)
        if self.budget > 0 and self.chance(0.08):
            other = self.from_item(depth, outer, source.scope)
            return Source(source.text + optional(f", {other.text}"), source.scope + other.scope,
                          source.names + other.names, source.merged + other.merged)
        return source

    def where(self, scope: list[Column], outer: list[Column], depth: int) -> str:
        conditions = [self.link(scope, outer, depth)] if outer and self.chance(0.7) else []
        conditions += [self.condition(scope + outer * self.chance(0.2), depth)] if self.chance(0.45) else []
        return optional(f" WHERE {' AND '.join(conditions)}" if conditions else "")

    # ---- queries ----

    def grouping(self, scope: list[Column], of_subquery: bool) -> tuple[str, list[Column], list[Column]]:
        """The clause, the keys that a subquery may name, and all the values of a group."""
        keys = self.random.sample(scope, min(len(scope), self.random.choice([0, 1, 1, 2, 2, 3])))
        nameable = [key for key in keys if "(" not in key[0] and ":" not in key[0]]
        if keys and self.chance(0.2):
            keys.append((f"coalesce({keys[0][0]}, {self.constant(keys[0][1], 0)})", keys[0][1]))
        # Two columns of a subquery may be one of its table, and before version 18 PostgreSQL's sets then confuse them.
        may_be_same = of_subquery and len({kind for _, kind in set(keys)}) < len(set(keys))
        has_sets = bool(keys) and self.chance(0.35) and not may_be_same
        # In grouping sets, PostgreSQL 15 may take this key for the column without COLLATE.
        if keys and keys[0][1] == "text" and not has_sets and self.chance(0.6):
            keys.insert(self.random.randint(0, 1), (f"({keys[0][0]} COLLATE ci)", "caseless"))
        listed = ", ".join(name for name, _ in keys)
        values = keys + [(self.aggregate(kind, scope), kind) for kind in ("int", self.kind(), self.kind())]
        if has_sets:
            first, last = keys[0][0], keys[-1][0]
            values.append((f"GROUPING({first}, {last})", "int"))
            listed = self.pick(f"ROLLUP ({listed})", f"CUBE ({listed})", f"{first}, ROLLUP ({listed})",
                               f"GROUPING SETS (({listed}), ({last}), (), ({last}))",
                               f"DISTINCT ROLLUP ({listed}), CUBE ({last})")
        return f" GROUP BY {listed or '()'}", nameable, values

    def windows(self, scope: list[Column]) -> list[Column]:
        """The values that the results may have, among them those of window functions."""
        kind = self.kind()
        partition = self.pick("", f"PARTITION BY {self.column(self.kind(), scope)} ")
        if self.chance(0.6):
            function = f"{self.pick('min', 'max')}({self.column(kind, scope)})"
            order = self.pick("", f"ORDER BY {self.column(self.kind(), scope)}{self.direction()}")
            calls = [(self.window(scope), "int"), (f"{function} OVER ({partition}{order})", kind)]
            return self.random.sample(scope, min(len(scope), 3)) + calls
        seen = self.random.sample(scope, min(len(scope), 3))
        order = ", ".join(name + self.direction() for name, _ in seen)
        window = f"OVER ({self.pick('', f'PARTITION BY {seen[-1][0]} ')}ORDER BY {order} ROWS 1 PRECEDING)"
        function = self.pick("lag", "lead", "first_value", "min")
        return seen + [(f"row_number() {window}", "int"), (f"{function}({seen[0][0]}) {window}", seen[0][1])]

    def through_record(self, names: list[str], depth: int, outer: list[Column], distinct: str) -> str:
        """Whole rows are the results of a subquery, and are compared there."""
        relation = self.random.choice(self.relations)
        first, second = self.named(relation.name, relation), self.from_item(depth - 1, outer, [])
        row, on = first.text.split()[-1], self.equality(first.scope, second.scope)
        rows = f"{row} AS r FROM {first.text} {self.pick('', 'LEFT ', 'RIGHT ', 'FULL ')}JOIN {second.text} ON {on}"
        query = self.pick(f"SELECT {rows}", f"SELECT DISTINCT {rows}", f"SELECT {rows} GROUP BY 1",
                          f"SELECT {rows} ORDER BY 1{self.direction()} LIMIT 3",
                          f"SELECT {rows} {self.pick('UNION', 'EXCEPT ALL')} SELECT y FROM {relation.name} y "
                          f"WHERE {self.condition(columns_of('y', relation.columns), 0)}")
        alias = self.alias()
        scope = columns_of(f"({alias}.r)", relation.columns) + [(f"num_nulls({alias}.r)", "int")]
        self.budget -= 1
        listed = ", ".join(f"{self.value(KINDS[name], scope, 1)} AS {name}" for name in names)
        return f"SELECT {distinct}{listed} FROM ({query}) {alias}{self.where(scope, outer, depth)}"

    def select_of(self, names: list[str], depth: int, outer: list[Column], distinct: str = "") -> str:
        if self.chance(0.05):
            return self.through_record(names, depth, outer, distinct)
        source = self.from_clause(depth, outer)
        clauses = f" FROM {source.text}{self.where(source.scope, outer, depth)}"
        nameable = source.scope + outer * self.chance(0.2)
        bare = [(name, KINDS[name]) for name in source.merged if source.names.count(name) == 1]
        values = source.scope + bare * 3
        if self.chance(0.25):
            clause, nameable, values = self.grouping(values, re.search(r"SELECT|\b(v|wx)\d", source.text) is not None)
            if self.chance(0.15):  # in a subquery, these aggregates still belong to this query
                nameable = nameable + [(f"max({name})", kind) for name, kind in source.scope[:5] if "(" not in name]
            having = self.condition(values, 0) if self.chance(0.6) else self.condition(nameable, depth)
            clauses += clause + self.maybe(0.35, f" HAVING {having}")
        if self.chance(0.12):
            nameable, values = [], self.windows(values)
        results = [self.value(KINDS[name], nameable, depth + 1) if self.chance(0.25) else
                   self.value(KINDS[name], values, self.random.randint(0, 1)) for name in names]
        if self.chance(0.03) and not distinct:
            results[0] = part(KINDS[names[0]], f"unnest(ARRAY[{results[0]}, {self.column(KINDS[names[0]], values)}])")
        listed = ", ".join(f"{result} AS {name}" for result, name in zip(results, names))
        return f"SELECT {distinct or self.maybe(0.12, 'DISTINCT ')}{listed}{clauses}"

    def recursive(self, name: str, names: list[str], depth: int, outer: list[Column]) -> str:
        """The first column counts the rounds."""
        def typed(text: str, kind: str) -> str:
            casts = {"int": "int", "text": 'text COLLATE "default"', "caseless": "text COLLATE ci"}
            return f"({text})::{casts[kind]}"

        start = ", ".join(typed(column, KINDS[column]) for column in names[1:])
        own = self.named(name, Relation(name, names))
        other = self.stored()
        step = ", ".join(typed(self.value(KINDS[column], own.scope + other.scope, 1), KINDS[column])
                         for column in names[1:])
        rounds = own.scope[0][0]
        return (f"SELECT 0, {start} FROM ({self.query(names[1:], depth - 1, outer)} ) q UNION{self.pick('', ' ALL')} "
                f"SELECT {rounds} + 1, {step} FROM {own.text} {self.pick('', 'LEFT ')}JOIN {other.text} "
                f"ON {self.comparison(own.scope, other.scope, '=')} WHERE {rounds} < {self.pick('1', '2')}")

    def with_clause(self, depth: int, outer: list[Column]) -> str:
        """Adds its query to those in scope."""
        name, names = f"w{self.alias()}", self.some_names()
        if self.chance(0.3):
            names = ["n"] + ([column for column in names if column != "n"] or ["a"])
            text = f"RECURSIVE {name}({', '.join(names)}) AS ({self.recursive(name, names, depth, outer)})"
        else:
            how = self.maybe(0.5, self.pick("MATERIALIZED ", "NOT MATERIALIZED "))
            text = f"{name} AS {how}({self.query(names, depth - 1, outer)})"
        self.with_queries.append(Relation(name, names))
        self.budget += 1
        return optional(f"WITH {text} ")

    def set_operation(self, names: list[str], depth: int, outer: list[Column]) -> str:
        first, second = (self.query(names, depth - 1, outer) for _ in range(2))
        operation = self.pick("UNION", "UNION ALL", "UNION ALL", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL")
        return part("query", f"({first}) {operation} ({second})")

    def order(self, names: list[str]) -> str:
        return " ORDER BY " + ", ".join(f"{i + 1}{self.direction()}" for i in range(len(names)))

    def query(self, kinds: list[str], depth: int, outer: list[Column], small: bool = False) -> str:
        """`kinds` are the names of its results. If it ends with LIMIT, it is ordered by all of them."""
        names, in_scope = kinds, len(self.with_queries)
        nests = depth > 0 and self.budget > 1
        text = self.with_clause(depth, outer) if nests and self.chance(0.12) else ""
        if nests and self.chance(0.15):
            text += self.set_operation(names, depth, outer)
            if self.chance(0.2):
                text = f"SELECT * FROM ({text}) q{optional(f'{self.order(names)} LIMIT 3')}"
        elif self.chance(0.03):
            text += (f"{self.select_of(names, depth, outer)} ORDER BY 1{self.direction()} "
                     f"FETCH FIRST {self.pick('1', '3')} ROWS WITH TIES")
        elif self.chance(0.06):
            text += f"{self.select_of(names, depth, outer, 'DISTINCT ON (1) ')}{self.order(names)} LIMIT ALL"
        else:
            text += self.select_of(names, depth, outer)
            offset = f"abs({self.column('int', outer)})" if outer and self.chance(0.3) else self.pick("0", "0", "1")
            text += self.maybe(0.15, f"{self.order(names)} OFFSET {offset} "
                                     f"LIMIT {self.pick('0', '1', '2', '5', '5', 'ALL')}")
        del self.with_queries[in_scope:]
        return part("query", text)

    def with_other_names(self, statement: str) -> str:
        """Drops a column's qualifier, or gives two items one alias. The name may then mean another column, or none."""
        columns, aliases = re.findall(r"\bx\d+\.\w+\b", statement), re.findall(r"\bx\d+\b", statement)
        if not columns or "RECURSIVE" in statement or self.chance(0.85):
            return statement
        old = self.pick(*columns) if self.chance(0.6) else self.pick(*aliases)
        return re.sub(rf"\b{re.escape(old)}\b", old.split(".")[1] if "." in old else self.pick(*aliases), statement)

    def read(self) -> str:
        return self.with_other_names(self.any_query())

    def any_query(self) -> str:
        self.begin(self.random.randint(2, 5))
        if self.chance(0.06):
            source = self.from_clause(1, [])
            locks = self.maybe(0.5, f" FOR {self.pick('UPDATE', 'SHARE')} OF {source.scope[0][0].split('.')[0]}")
            return f"SELECT * FROM {source.text}{self.where(source.scope, [], 1)}{locks}"
        keyed = [relation for relation in self.relations if relation.has_primary_key and not relation.has_children]
        if keyed and self.chance(0.03):  # the key determines the other columns
            first = self.named((relation := self.random.choice(keyed)).name, relation)
            source, own = self.join(first, 1, []), first.scope[:len(relation.columns)]
            return (f"SELECT {self.value('int', own, 2)} AS a, {self.column('caseless', own)} AS c, "
                    f"{self.aggregate('int', source.scope)} AS n FROM {source.text} GROUP BY x1.id")
        return self.query(self.some_names(6), 2, [])

    # ---- writes ----

    def new_value(self, name: str, scope: list[Column]) -> str:
        value = self.value(KINDS[name], scope, 2)
        if name == "id":
            return f"coalesce({value}, 0) + {self.pick('0', '1', '10', '20')}"
        return f"{value} % 5" if KINDS[name] == "int" else f"left({value}, 2)"

    def assignments(self, target: Relation, scope: list[Column]) -> str:
        names = self.random.sample(STORED, self.random.randint(1, 2))
        values = [self.new_value(name, scope) for name in names]
        if self.chance(0.15):
            return f"({', '.join(names)}) = {self.pick('ROW(', '(SELECT ')}{', '.join(values)})"
        if target.is_table and self.chance(0.1):
            values[0] = "DEFAULT"
        return f"{names[0]} = {values[0]}" + "".join(optional(f", {name} = {value}")
                                                     for name, value in zip(names[1:], values[1:]))

    def distinct_source(self) -> tuple[Source, str]:
        """A subquery, and its column that has no value twice."""
        names = self.some_names()
        query = f"SELECT DISTINCT ON (1) * FROM ({self.query(names, 1, [])}) q{self.order(names)}"
        return self.named(f"({query})", Relation("", names)), names[0]

    def insert(self, target: Relation, alias: str) -> str:
        names = ["id"] + self.random.sample(STORED[1:], self.random.randint(1, 4))
        if self.chance(0.4):
            rows = [f"({self.random.randrange(25)}, {', '.join(self.constant(KINDS[name], 0.2) for name in names[1:])})"
                    for _ in range(self.random.randint(1, 3))]
            source = f"VALUES {rows[0]}{''.join(optional(', ' + row) for row in rows[1:])}"
        else:
            values = ", ".join(self.new_value(name, columns_of("y", names)) for name in names)
            source = (f"SELECT {self.pick('', 'DISTINCT ON (1) ')}{values} FROM ({self.query(names, 1, [])}) y"
                      f"{self.order(names)} LIMIT 4")
        text = f"INSERT INTO {target.name} AS {alias} ({', '.join(names)}) {source}"
        if not target.key or self.chance(0.3):
            return text
        key, both = ", ".join(target.key), columns_of(alias, STORED) + columns_of("excluded", STORED)
        both += self.row_values(self.pick(alias, "excluded"), replace(target, is_table=False))
        if self.chance(0.3):
            return f"{text} ON CONFLICT {self.pick('', f'({key}) ')}DO NOTHING"
        return f"{text} ON CONFLICT ({key}) DO UPDATE SET {self.assignments(target, both)}{self.where(both, [], 1)}"

    def merge(self, target: Relation, named: str, own: list[Column]) -> str:
        if self.chance(0.6):
            source, name = self.distinct_source()
            on = f"{self.column(KINDS[name], own)} = {source.scope[0][0]}"
        else:
            source = self.from_clause(1, [])
            on = self.link(own, source.scope, 1)
        both, names = own + source.scope, ["id"] + self.random.sample(STORED[1:], 2)
        values = ", ".join(self.new_value(name, source.scope) for name in names)
        actions = [("MATCHED", both, f"UPDATE SET {self.assignments(target, both)}"), ("MATCHED", both, "DELETE"),
                   ("NOT MATCHED", source.scope, f"INSERT ({', '.join(names)}) VALUES ({values})"),
                   (self.pick("MATCHED", "NOT MATCHED"), source.scope, "DO NOTHING")]
        chosen = self.random.sample(actions, self.random.randint(1, 3))
        text = f"MERGE INTO {named} USING {source.text} ON {on}"
        for i, (when, scope, action) in enumerate(chosen):
            is_last = all(later != when for later, _, _ in chosen[i + 1:])
            condition = "" if is_last and self.chance(0.6) else f" AND {self.condition(scope, 1)}"
            text += optional(f" WHEN {when}{condition} THEN {action}")
        return text

    def modification(self, target: Relation, results: list[str], may_merge: bool) -> str:
        alias, form = self.alias(), self.random.randrange(10 if may_merge and target.is_table else 8)
        own = columns_of(alias, STORED) + self.row_values(alias, replace(target, has_children=True))
        named = f"{self.maybe(0.2, 'ONLY ') if target.has_children else ''}{target.name} AS {alias}"
        if form >= 8:
            return self.merge(target, named, own)
        seen = own
        if form < 3:
            text = self.insert(target, alias)
        else:
            joined, where = "", self.where(own, [], 2)
            if self.chance(0.3):
                source, name = self.distinct_source()
                seen = own + source.scope
                joined = source.text
                where = (f" WHERE {self.column(KINDS[name], own)} = {source.scope[0][0]}"
                         f"{self.maybe(0.3, ' AND ' + self.condition(seen, 1))}")
            elif self.chance(0.4):
                source = self.from_clause(1, [])
                joined, where = source.text, f" WHERE {self.link(own, source.scope, 2)}"
            text = (f"UPDATE {named} SET {self.assignments(target, seen)}{joined and ' FROM '}" if form < 6 else
                    f"DELETE FROM {named}{joined and ' USING '}") + joined + where
        listed = ", ".join(f"{self.value(KINDS[name], seen, self.random.choice([0, 0, 2]))} AS {name}"
                           for name in results)
        return text + optional(f" RETURNING {listed}" if results else "")

    def alteration(self) -> tuple[str, list[str]]:
        """As `write`. Its transaction is not to commit."""
        table = self.random.choice([relation for relation in self.relations if relation.is_table])
        root, name = table.family, table.name
        detach = [f"ALTER TABLE {root} DETACH PARTITION {root}_1"] * (not table.is_hashed)
        return self.pick(
            f"ALTER TABLE {root} ADD {self.alias()} int DEFAULT 3", f"TRUNCATE {self.pick('', 'ONLY ')}{name}",
            f"CREATE INDEX ON {name} ({self.pick(*STORED)})", f"ALTER TABLE {root} ALTER b SET DEFAULT 4",
            *detach, f"ALTER TABLE {root}_0 NO INHERIT {root}",
            f"CREATE TABLE {root}_9 () INHERITS ({name}); INSERT INTO {root}_9 (id, a, c) VALUES (30, 1, 'a')",
            f"ALTER TABLE {name} {self.pick('ENABLE', 'DISABLE')} ROW LEVEL SECURITY"), [root]

    def write(self) -> tuple[str, list[str]]:
        """Also gives the families of tables that it changes."""
        self.begin(self.random.randint(1, 3))
        targets = [relation for relation in self.relations if relation.family]
        first, names = self.random.choice(targets), self.some_names()
        if self.chance(0.8):
            text = self.with_clause(1, []) if self.chance(0.1) else ""
            text += self.modification(first, names if self.chance(0.6) else [], may_merge="RECURSIVE" not in text)
            self.with_queries.clear()
            return self.with_other_names(text), [first.family]
        text = f"WITH w AS ({self.modification(first, names, may_merge=False)}) "
        self.with_queries.append(Relation("w", names))
        self.budget = 2
        second = self.random.choice(targets)
        if second.family != first.family and self.chance(0.5):
            text += self.modification(second, self.some_names(), may_merge=False)
        else:
            text += self.query(self.some_names(), 0, [])
        self.with_queries.clear()
        return text, sorted({first.family, second.family})
