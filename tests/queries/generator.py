"""Random tables, queries and changes from a seed. A statement has one right answer, and raises no error."""
# SPDX-License-Identifier: Apache-2.0
import random
from dataclasses import dataclass

Column = tuple[str, str]  # how a statement names it, and "int" or "text"
DECLARATIONS = {"int": ["int", "int", "bigint", "smallint"], "text": ["text", "varchar(8)"]}
WORDS = ["", "a", "ab", "abc", "b", "B", "ba", "é"]
COMPARISONS = ["=", "=", "=", "<>", "<", "<=", ">", ">="]


@dataclass
class Table:
    name: str
    columns: list[Column]
    rows: int


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.tables: list[Table] = []
        self.aliases = 0

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: str) -> str:
        return self.random.choice(choices)

    def literal(self, kind: str, nulls: float = 0.04) -> str:
        if self.chance(nulls):
            return f"NULL::{kind}"
        return f"({self.random.randint(-2, 9)})" if kind == "int" else f"'{self.pick(*WORDS)}'::text"

    def create_table(self, rows: int) -> list[str]:
        name = f"t{len(self.tables)}"
        columns = [("id", "int"), ("a", "int"), ("b", "int"), ("s", "text"), ("c", self.pick("int", "text"))]
        self.tables.append(Table(name, columns, rows))
        declared = [f"{column} {self.pick(*DECLARATIONS[kind])}" for column, kind in columns]
        key = self.pick("", ", PRIMARY KEY (id)", ", PRIMARY KEY (id)", ", UNIQUE (id)", ", PRIMARY KEY (a, id)")
        statements = [f"CREATE TABLE {name} ({', '.join(declared)}{key})"]
        for _ in range(self.random.randint(0, 3)):
            keys = [column + self.pick("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
                    for column in self.random.sample(["a", "b", "s", "c", "(a + b)"], self.random.randint(1, 2))]
            predicate = self.pick("", "", "", " WHERE b IS NOT NULL", " WHERE a > 2", " WHERE b NOT IN (1, 2)",
                                  " WHERE s IN ('a', 'b') OR a <= 4")
            included = self.pick("", "", " INCLUDE (s)", " INCLUDE (id, a, b, s, c)")
            statements.append(f"CREATE INDEX ON {name} ({', '.join(keys)}){included}{predicate}")
        values = [", ".join([str(row)] + [self.literal(kind, 0 if f"({column}," in key else 0.15)
                                          for column, kind in columns[1:]])
                  for row in self.random.sample(range(rows), rows)]
        statements += [f"INSERT INTO {name} VALUES ({'), ('.join(values)})"] if rows else []
        return statements + ([f"ANALYZE {name}"] if self.chance(0.7) else [])

    def column(self, kind: str, scope: list[Column]) -> str:
        return self.pick(*[name for name, its_kind in scope if its_kind == kind] or [self.literal(kind)])

    def value(self, kind: str, scope: list[Column], depth: int) -> str:
        if depth <= 0 or self.chance(0.5):
            return self.column(kind, scope) if self.chance(0.8) else self.literal(kind)
        first, second = self.value(kind, scope, depth - 1), self.value(kind, scope, depth - 1)
        form = self.random.randrange(6)
        if form == 0:
            return f"CASE WHEN {self.condition(scope, depth - 1)} THEN {first} ELSE {second} END"
        if form == 1:
            return f"{self.pick('coalesce', 'nullif', 'greatest')}({first}, {second})"
        if form == 2 and depth > 1:
            source, inner = self.table(small=True)
            result = f"{self.pick('min', 'max')}({self.column(kind, inner)})"
            result = "count(*)::int" if kind == "int" and self.chance(0.4) else result
            return f"(SELECT {result} FROM {source} WHERE {self.link(inner, scope, depth - 1)})"
        return f"({first} {self.pick('+', '-')} {second})" if kind == "int" else f"({first} || {second})"

    def link(self, inner: list[Column], outer: list[Column], depth: int) -> str:
        kind = self.pick("int", "int", "int", "text")
        equal = f"{self.column(kind, inner)} {self.pick('=', *COMPARISONS)} {self.column(kind, outer)}"
        return equal if self.chance(0.5) else f"{equal} AND {self.condition(inner + outer, depth - 1)}"

    def subquery_condition(self, kind: str, scope: list[Column], depth: int) -> str:
        source, inner = self.table(small=True)
        where = self.link(inner, scope, depth) if self.chance(0.6) else self.condition(inner, depth - 1)
        if self.chance(0.4):
            return f"{self.pick('', 'NOT ')}EXISTS (SELECT FROM {source} WHERE {where})"
        test = self.pick("IN", "IN", "NOT IN", "< ANY", ">= ALL")
        return f"{self.value(kind, scope, 0)} {test} (SELECT {self.value(kind, inner, 1)} FROM {source} WHERE {where})"

    def condition(self, scope: list[Column], depth: int) -> str:
        kind = self.pick("int", "int", "text")
        form = self.random.randrange(12 if depth > 0 else 6)
        if form >= 10:
            return self.subquery_condition(kind, scope, depth)
        if form >= 6:
            first, second = self.condition(scope, depth - 1), self.condition(scope, depth - 1)
            return f"{self.pick('', '', '', 'NOT ')}({first} {self.pick('AND', 'OR')} {second})"
        left = self.value(kind, scope, depth - 1)
        if form == 0:
            return f"{left} IS {self.pick('', 'NOT ')}NULL"
        if form == 1:
            values = ", ".join(self.literal(kind) for _ in range(self.random.choice([1, 2, 3, 9])))
            return f"{left} {self.pick('IN', 'IN', 'NOT IN')} ({values})"
        if form == 2 and kind == "text":
            return f"{left} LIKE '{self.pick(*WORDS)}%'"
        if form == 2:
            return f"{left} BETWEEN {self.literal(kind)} AND {self.literal(kind)}"
        right = self.literal(kind) if self.chance(0.6) else self.value(kind, scope, depth - 1)
        return f"({left} {self.pick('IS DISTINCT FROM', *COMPARISONS)} {right})"

    def alias(self) -> str:
        self.aliases += 1
        return f"x{self.aliases}"

    def table(self, small: bool) -> tuple[str, list[Column]]:
        table = self.random.choice([table for table in self.tables if not small or table.rows < 50])
        alias = self.alias()
        return f"{table.name} {alias}", [(f"{alias}.{name}", kind) for name, kind in table.columns]

    def item(self, depth: int, small: bool, lateral: list[Column]) -> tuple[str, list[Column]]:
        if depth <= 0 or self.chance(0.7):
            return self.table(small)
        alias, kinds = self.alias(), ["int", "int", "text"]
        query = self.query(kinds, depth - 1, lateral, small=True)
        if self.chance(0.2):
            query = f"WITH w AS {self.pick('', 'MATERIALIZED ')}({query}) SELECT * FROM w"
        columns = [(f"{alias}.r{i}", kind) for i, kind in enumerate(kinds)]
        return f"{'LATERAL ' if lateral else ''}({query}) {alias}", columns

    def joins(self, depth: int, small: bool) -> tuple[str, list[Column]]:
        source, scope = self.item(depth, small, [])
        for _ in range(self.random.choice([0, 0, 1] if small else [0, 0, 1, 1, 2])):
            kind = self.pick("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
            lateral = small and kind in ("JOIN", "LEFT JOIN") and self.chance(0.3)
            right, columns = self.item(depth, True, scope if lateral else [])
            on = f"{self.column('int', scope)} = {self.column('int', columns)}"
            if self.chance(0.4):
                on += f" AND {self.condition(scope + columns, depth - 1)}"
            source, scope = f"{source} {kind} {right} ON {on}", scope + columns
        return source, scope

    def aggregate(self, kind: str, scope: list[Column]) -> str:
        argument = self.value(kind, scope, 1)
        if not any(name in argument for name, _ in scope):
            argument = self.column(kind, scope)
        function = self.pick("min", "max", "count", "sum") if kind == "int" else self.pick("min", "max")
        only = f" FILTER (WHERE {self.condition(scope, 0)})" if self.chance(0.2) else ""
        return f"{function}({self.pick('', '', 'DISTINCT ')}{argument}){only}"

    def window(self, scope: list[Column]) -> str:
        function = self.pick("rank()", "dense_rank()", "count(*)", f"sum({self.column('int', scope)})")
        edges = f"{self.pick('UNBOUNDED', '1', '2')} PRECEDING AND {self.pick('CURRENT ROW', '1 FOLLOWING')}"
        frame = self.pick("", f"RANGE BETWEEN {edges}", f"GROUPS BETWEEN {edges} EXCLUDE {self.pick('TIES', 'GROUP')}")
        return (f"{function} OVER (PARTITION BY {self.column('text', scope)} "
                f"ORDER BY {self.column('int', scope)}{self.pick('', ' DESC')} {frame})")

    def select(self, kinds: list[str], depth: int, outer: list[Column], small: bool) -> str:
        source, scope = self.joins(depth, small or self.chance(0.6))
        where = [self.condition(scope, depth) for _ in range(self.random.choice([0, 1, 1, 2]))]
        if outer:
            where.append(self.link(scope, outer, depth))
        grouping = ""
        if self.chance(0.25):
            keys = self.random.sample(scope, self.random.randint(0, 2))
            results = [self.column(kind, keys) if self.chance(0.5) else self.aggregate(kind, scope) for kind in kinds]
            names = ", ".join(name for name, _ in keys)
            grouping = f" GROUP BY {self.pick('', '', '', 'ROLLUP ') if keys else ''}({names})"
            if self.chance(0.3):
                grouping += f" HAVING {self.pick('count(*) > 1', self.condition(keys, 0))}"
        else:
            results = [self.window(scope) if kind == "int" and self.chance(0.06) else self.value(kind, scope, depth)
                       for kind in kinds]
        named = ", ".join(f"{result} AS r{i}" for i, result in enumerate(results))
        return (f"SELECT {self.pick('', '', '', 'DISTINCT ')}{named} FROM {source}"
                f"{' WHERE ' + ' AND '.join(where) if where else ''}{grouping}")

    def query(self, kinds: list[str], depth: int, outer: list[Column], small: bool = False) -> str:
        """If it ends with LIMIT, it is ordered by all its results."""
        query = self.select(kinds, depth, outer, small)
        if self.chance(0.15):
            operation = f"{self.pick('UNION', 'UNION', 'INTERSECT', 'EXCEPT')}{self.pick('', ' ALL')}"
            query += f" {operation} {self.select(kinds, depth - 1, outer, small)}"
        if self.chance(0.3):
            order = [f"{i + 1}{self.pick('', '', ' DESC', ' NULLS FIRST')}" for i in range(len(kinds))]
            offset, limit = self.pick("0", "0", "2"), self.pick("1", "7", "ALL")
            query += f" ORDER BY {', '.join(order)} OFFSET {offset} LIMIT {limit}"
        return query

    def first_rows(self) -> str:
        """A query whose plan can stop early, if the indexes allow it. It is ordered by all its results."""
        source, scope = self.table(small=self.chance(0.2))
        if self.chance(0.4):
            right, columns = self.item(1, True, [])
            on = self.link(columns, scope, 1)
            on += f" OR {self.link(columns, scope, 0)}" if self.chance(0.2) else ""
            source, scope = f"{source} {self.pick('', 'LEFT ')}JOIN {right} ON {on}", scope + columns[:2]
        conditions = [self.condition(scope, 0), self.subquery_condition("int", scope, 1),
                      f"{self.column('int', scope)} = {self.literal('int')} AND {scope[0][0]} > 3"]
        source += f" WHERE {self.pick(*conditions)}" if self.chance(0.6) else ""
        first, second, third = (name for name, _ in self.random.sample(scope, 3))
        number, direction = self.column("int", scope), self.pick("", " DESC")
        frame = self.pick("", "GROUPS 1 PRECEDING", "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW EXCLUDE GROUP")
        window = f"OVER ({self.pick('', '', f'PARTITION BY {second}')} ORDER BY {first}{direction} {frame})"
        other, others = self.table(small=False)
        query = self.pick(
            f"SELECT {first}, {self.pick(second, scope[0][0])}, {third} FROM {source}",
            f"SELECT DISTINCT {first}, {second}, 0 FROM {source}",
            f"SELECT {first}, {self.aggregate('int', scope)}, count(*) FROM {source} "
            f"GROUP BY {self.pick(first, f'{second}, {first}')} {self.pick('', 'HAVING count(*) > 1')}",
            f"SELECT {first}, rank() {window}, sum({number}) {window} FROM {source}",
            f"SELECT * FROM (SELECT {first} AS f, row_number() OVER (ORDER BY {first}{direction}) n, 0 "
            f"FROM {source}) v WHERE n {self.pick('<', '<=', '=')} {self.literal('int')}",
            f"SELECT min({first}), max({self.pick(first, second)}), min({number}) FROM {source}",
            f"SELECT * FROM (SELECT {first} AS f, {second} AS g, (SELECT min({others[1][0]}) FROM {other} "
            f"WHERE {others[0][0]} = {number}) FROM {source}) v",
            f"SELECT {number}, {scope[0][0]}, 0 FROM {source} "
            f"UNION ALL SELECT {self.column('int', others)}, {others[0][0]}, 1 FROM {other}")
        return (f"{query} ORDER BY 1{direction}{self.pick('', '', '', ' NULLS FIRST', ' NULLS LAST')}, "
                f"2{self.pick(direction, direction, ' DESC')}, 3 LIMIT {self.pick('1', '2', '3', '20', '150')}")

    def lookups(self) -> str:
        """A query that may look up rows of the largest table for each row of another."""
        source, outer = self.table(small=self.chance(0.7))
        large, alias = self.tables[-1], self.alias()
        table, inner = f"{large.name} {alias}", [(f"{alias}.{name}", kind) for name, kind in large.columns]
        key, number, left = self.column("int", inner), self.column("int", inner), self.column("int", outer)
        key = self.pick(key, inner[0][0])
        link = self.pick(f"{key} = {left}", f"{key} = {left}", f"{key} BETWEEN {left} AND {left} + 1",
                         f"({key} = {left} OR {self.column('text', inner)} = {self.column('text', outer)})",
                         f"{key} = {left} AND {number} > {self.column('int', outer)}",
                         f"{key} IN ({left}, {self.value('int', outer, 1)})")
        link += f" AND {self.condition(self.random.choice([inner, inner + outer]), 1)}" if self.chance(0.4) else ""
        where = self.pick("true", f"{outer[0][0]} < {self.literal('int')}", f"{outer[0][0]} = {self.literal('int')}",
                          self.condition(outer, 0))
        join, first, other = self.pick("JOIN", "LEFT JOIN"), outer[0][0], self.condition(outer, 0)
        exists = f"{self.pick('', '', 'NOT ')}EXISTS (SELECT FROM {table} WHERE {link})"
        return self.pick(
            f"SELECT {first}, count({key}), sum({number}) FROM {source} {join} {table} ON {link} WHERE {where} "
            "GROUP BY 1",
            f"SELECT {first}, (SELECT {self.aggregate('int', inner)} FROM {table} WHERE {link}) FROM {source} "
            f"WHERE {where}",
            f"SELECT {first}, v.* FROM {source} {join} LATERAL (SELECT {number} AS n, {inner[0][0]} FROM {table} "
            f"WHERE {link} ORDER BY 1{self.pick('', ' DESC')}, 2 LIMIT 2) v ON true WHERE {where}",
            f"SELECT {first}, v.* FROM {source} {join} (SELECT {key} AS k, count(*), max({number}) FROM {table} "
            f"GROUP BY 1) v ON v.k = {left} WHERE {where}",
            f"SELECT {first} FROM {source} WHERE {where} AND {self.pick(exists, f'({other} OR {exists})')}",
            f"SELECT {first}, CASE WHEN {other} THEN {exists} END FROM {source} WHERE {where}",
            f"SELECT {first} FROM {source} WHERE {where} AND {left} IN (SELECT {key} FROM {table} "
            f"WHERE {self.condition(inner, 0)})",
            f"SELECT {inner[0][0]} FROM {table} WHERE EXISTS (SELECT FROM {source} WHERE {link} AND {where})")

    def change(self) -> str:
        target, scope = self.table(small=self.chance(0.7))
        where = self.condition(scope, 2)
        if self.chance(0.25):
            return f"DELETE FROM {target} WHERE id % 7 = {self.random.randrange(7)} AND {where} RETURNING *"
        number, text = self.value("int", scope, 2), self.value("text", scope, 1)
        return f"UPDATE {target} SET b = {number} % 10, s = left({text}, 3) WHERE {where} RETURNING *"

    def statement(self) -> str:
        self.aliases = 0
        if self.chance(0.08):
            return self.change()
        if self.chance(0.3):
            return self.first_rows()
        if self.chance(0.3):
            return self.lookups()
        return self.query([self.pick("int", "int", "text") for _ in range(self.random.randint(1, 3))], 2, [])
