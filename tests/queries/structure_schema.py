"""Random tables, views and policies for structure.py. They have few rows, few values and many NULLs.

The text between `/*+` and `*/` is for Cairn alone. The names of a table's partitions and children begin with its own.
"""
# SPDX-License-Identifier: Apache-2.0
from dataclasses import replace

from shrinking import plain
from structure import KINDS, LANGUAGE, STORED, Relation, Structure, columns_of

ROLE = "member"
PRELUDE = [
    "CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    "CREATE DOMAIN caseless AS text COLLATE ci",
    "CREATE DOMAIN amount AS int CHECK (VALUE > -1000000)",
    "CREATE FUNCTION as_caseless(text) RETURNS caseless LANGUAGE sql IMMUTABLE AS 'SELECT $1'",
    "CREATE FUNCTION either(anycompatible, anycompatible) RETURNS anycompatible LANGUAGE sql IMMUTABLE "
    "AS 'SELECT coalesce($2, $1)'",
    "CREATE FUNCTION adjust() RETURNS trigger LANGUAGE plpgsql AS "
    "'BEGIN IF NEW.a = 3 THEN RETURN NULL; END IF; NEW.c = NEW.s; RETURN NEW; END'",
]
# Bounds that leave no value out, once a default partition is added.
BOUNDS = {
    ("RANGE", "int"): ["FROM (MINVALUE) TO (2)", "FROM (2) TO (4)"], ("LIST", "int"): ["IN (0, 3)", "IN (1, NULL)"],
    ("RANGE", "text"): ["FROM ('A') TO ('a')", "FROM ('a') TO ('b')"], ("LIST", "text"): ["IN ('a', NULL)", "IN ('B')"],
    ("RANGE", "a, b"): ["FROM (0, 2) TO (1, MAXVALUE)", "FROM (2, MINVALUE) TO (3, 3)"],
    ("RANGE", "(a - b)"): ["FROM (MINVALUE) TO (0)", "FROM (0) TO (2)"],
}
TABLES, VIEWS = 5, 4


class Schema:
    def __init__(self, maker: Structure) -> None:
        self.maker = maker
        self.statements: list[str] = []
        self.declared: dict[str, str] = {}  # the columns of the family that is being made
        self.hashed: dict[str, str] = {}  # for a type, a table that is spread by a key of that type

    def add(self, sql: str) -> None:
        self.statements.append(plain(sql))

    def declare(self) -> None:
        maker = self.maker
        types = {"int": ["int", "int", "int", "bigint", "smallint", "numeric", "amount"],
                 "text": ["text", "varchar(8)"] + [f"text {LANGUAGE}"] * 2 * maker.has_language,
                 "caseless": ["caseless", "text COLLATE ci", "varchar(8) COLLATE ci"]}
        self.declared = {name: maker.pick(*types[KINDS[name]]) for name in STORED}
        self.declared["id"] = maker.pick("int", "int", "bigint")
        if maker.chance(0.25):
            self.declared["n"] = "int GENERATED ALWAYS AS (coalesce(a, 0) + b) STORED"

    def columns(self, table: Relation, shuffled: bool) -> str:
        names = self.maker.random.sample(table.columns, len(table.columns)) if shuffled else table.columns
        return ", ".join(f"{name} {self.declared[name]}{' NOT NULL' * (name == 'id' and bool(table.key))}"
                         f"{' DEFAULT 2' * (name == 'b')}" for name in names)

    def key(self, table: Relation) -> str:
        kind = self.maker.pick("PRIMARY KEY", "PRIMARY KEY", "UNIQUE") if table.key == ["id"] else "UNIQUE"
        table.has_primary_key = kind == "PRIMARY KEY"
        kind += " NULLS NOT DISTINCT" * (table.key == ["a", "b"] and self.maker.chance(0.5))
        return f", {kind} ({', '.join(table.key)})" if table.key else ""

    def placement(self, table: Relation, definition: str) -> str:
        maker = self.maker
        key = "id" if table.has_primary_key else maker.pick("id", "a", "b", "s")
        form = maker.pick("plain", "plain", "hash", "hash", "group", "range", "all")
        beside = self.hashed.get(self.declared[key])
        if form == "plain" or (form == "range" and "PRIMARY" not in definition):
            return ""
        if form in ("hash", "group") and beside and maker.chance(0.7):
            options = f"key = '{key}', colocate_with = '{beside}'"
        elif form in ("hash", "group"):
            options = f"partitioning = '{form}', key = '{key}', partitions = {maker.pick('2', '3')}"
            self.hashed[self.declared[key]] = table.name
        else:
            options = "replicas = 'all'" if form == "all" else "partitioning = 'range', split_at = '3'"
        return f" /*+ WITH ({options}) */"

    def create(self, table: Relation, definition: str) -> None:
        self.add(f"CREATE TABLE {table.name} {definition}{self.placement(table, definition)}")

    def fill(self, table: Relation, counts: list[int]) -> None:
        maker = self.maker
        rows = [f"({number}, {', '.join(maker.constant(KINDS[name], 0.25) for name in STORED[1:])})"
                for number in maker.random.sample(range(12), maker.random.choice(counts))]
        if maker.chance(0.25):  # the planner expects many more rows than there are
            self.add(f"INSERT INTO {table.name} (id, a, b) SELECT g, g % 50, g FROM generate_series(1, 300) g")
            self.add(f"ANALYZE {table.name}")
            self.add(f"DELETE FROM {table.name} WHERE id = b AND s IS NULL")
        if rows:
            self.add(f"INSERT INTO {table.name} ({', '.join(STORED)}) VALUES {', '.join(rows)} ON CONFLICT DO NOTHING")

    def plain_table(self, table: Relation) -> list[Relation]:
        table.key = self.maker.random.choice([[], ["id"], ["id"], ["id"], ["a", "b"], ["c", "a"]])
        self.create(table, f"({self.columns(table, self.maker.chance(0.2))}{self.key(table)})")
        self.fill(table, [0, 1, 5, 8, 8, 12])
        return [table]

    def inherited_table(self, parent: Relation) -> list[Relation]:
        maker, family = self.maker, self.plain_table(parent)
        for number in range(maker.random.randint(1, 3)):
            child = replace(parent, name=f"{parent.name}_{number}", has_children=False)
            above = maker.random.sample(family, min(len(family), maker.random.choice([1, 1, 2])))
            for table in above:
                table.has_children = True
            has_key = bool(parent.key) and maker.chance(0.5)
            if maker.chance(0.5):
                self.create(child, f"(CHECK (id > -9){self.key(child) * has_key}) "
                                   f"INHERITS ({', '.join(table.name for table in above)})")
            else:
                self.create(child, f"(gone int, {self.columns(child, True)}{self.key(child) * has_key})")
                self.add(f"ALTER TABLE {child.name} DROP gone")
                self.add(f"ALTER TABLE {child.name} {', '.join(f'INHERIT {table.name}' for table in above)}")
            family.append(child)
            self.fill(child, [0, 2, 4])
            if not has_key:
                child.key, child.has_primary_key = [], False
        return family

    def partitions(self, parent: Relation, levels: list[tuple[str, str]]) -> list[Relation]:
        maker, (method, column), family = self.maker, levels[0], []
        bounds = ([f"FOR VALUES WITH (MODULUS 2, REMAINDER {i})" for i in range(2)] if method == "HASH" else
                  [f"FOR VALUES {bound}" for bound in BOUNDS[method, KINDS.get(column, column)]] + ["DEFAULT"])
        divided = maker.random.choice(bounds) if levels[1:] else None
        for number, bound in enumerate(bounds):
            child, below = replace(parent, name=f"{parent.name}_{number}"), []
            if bound == divided:
                self.add(f"CREATE TABLE {child.name} PARTITION OF {parent.name} {bound} "
                         f"PARTITION BY {levels[1][0]} ({levels[1][1]})")
                below = self.partitions(child, levels[1:])
            elif maker.chance(0.3):
                self.create(child, f"({self.columns(child, True)})")
                self.add(f"ALTER TABLE {parent.name} ATTACH PARTITION {child.name} {bound}")
            else:
                self.add(f"CREATE TABLE {child.name} PARTITION OF {parent.name} {bound}")
            family += [child] + below if method != "HASH" else []
        return family

    def partitioned_table(self, table: Relation) -> list[Relation]:
        maker = self.maker
        columns = ["id", "a", "a", "b"] + ["s"] * (LANGUAGE not in self.declared["s"])
        levels = [(maker.pick("RANGE", "RANGE", "LIST", "LIST", "HASH"), maker.pick(*columns))
                  for _ in range(maker.random.choice([1, 1, 2]))]
        if maker.chance(0.2):
            levels[0] = ("RANGE", maker.pick("a, b", "(a - b)"))
        table.is_hashed = any(method == "HASH" for method, _ in levels)
        if maker.chance(0.6) and levels[0][1] != "(a - b)":
            table.key = sorted({"id", *", ".join(column for _, column in levels).split(", ")})
        self.add(f"CREATE TABLE {table.name} ({self.columns(table, False)}{self.key(table)}) "
                 f"PARTITION BY {levels[0][0]} ({levels[0][1]})")
        family = self.partitions(table, levels)
        self.fill(table, [5, 8, 12])
        return [table] + maker.random.sample(family, min(len(family), 1))

    def policies(self, table: Relation) -> None:
        """They read only earlier tables, so they can't be recursive."""
        maker, scope = self.maker, columns_of(table.name, STORED)
        self.add(f"ALTER TABLE {table.name} ENABLE ROW LEVEL SECURITY")
        for number in range(maker.random.randint(1, 3)):
            maker.begin(1 if maker.relations else 0)
            command = maker.pick("ALL", "SELECT", "UPDATE", "DELETE") if number else "ALL"
            check = f" WITH CHECK ({maker.pick('true', 'true', maker.condition(scope, 0))})"
            self.add(f"CREATE POLICY p{number} ON {table.name}{' AS RESTRICTIVE' * (number == 2)} FOR {command} "
                     f"USING ({maker.condition(scope, 1)} OR id % 3 = {number})"
                     f"{check * (command in ('ALL', 'UPDATE') and maker.chance(0.7))}")

    def table(self, name: str) -> None:
        maker, table = self.maker, Relation(name, family=name, is_table=True)
        self.declare()
        table.columns = list(self.declared)
        family = maker.random.choice([self.plain_table, self.inherited_table, self.partitioned_table])(table)
        for _ in range(maker.random.randint(0, 2)):
            keys = maker.random.sample(["a", "b DESC", "s", "c", "(a + b)"], maker.random.randint(1, 2))
            self.add(f"CREATE INDEX ON {maker.random.choice(family).name} ({', '.join(keys)})"
                     f"{maker.pick('', '', ' WHERE b IS NOT NULL', ' INCLUDE (id, s)', ' /*+ WITH (buckets = 2) */')}")
        if maker.chance(0.3):
            self.add(f"ANALYZE {name}")
        if maker.chance(0.2):
            events = maker.pick("INSERT", "UPDATE", "INSERT OR UPDATE")
            # The two hash rows differently, so an update would move, and insert, other rows.
            self.add(f"CREATE TRIGGER adjust BEFORE {'UPDATE' if table.is_hashed else events} "
                     f"ON {maker.random.choice(family).name} FOR EACH ROW EXECUTE FUNCTION adjust()")
        for member in family[:2]:
            if maker.chance(0.35):
                self.policies(member)
        maker.relations += [table] + family[1:3] + [table] * len(family[1:2])

    def view(self, name: str) -> None:
        maker = self.maker
        options = maker.pick("", "", " WITH (security_barrier)", " WITH (security_invoker)")
        if maker.chance(0.4):
            maker.begin(2)
            names = maker.some_names(4)
            self.add(f"CREATE VIEW {name}{options} AS {maker.query(names, 1, [])}")
            maker.relations.append(Relation(name, names))
            return
        maker.begin(1)
        base = maker.random.choice([relation for relation in maker.relations if relation.family])
        names, scope = maker.random.sample(STORED, len(STORED)), columns_of("x", STORED)
        computed = f", {maker.value('int', scope, 1)} AS n" if maker.chance(0.4) else ""
        check = maker.pick("", "", " WITH LOCAL CHECK OPTION", " WITH CASCADED CHECK OPTION")
        self.add(f"CREATE VIEW {name}{options} AS SELECT {', '.join(names)}{computed} FROM {base.name} x "
                 f"WHERE {maker.condition(scope, 1)} OR id % 2 = 0{check}")
        maker.relations.append(Relation(name, names + ["n"] * bool(computed), base.family, key=base.key))

    def function(self, name: str) -> None:
        """The planner may put its query in the place of a call."""
        maker = self.maker
        maker.begin(2)
        names = [column for column in maker.some_names() if column != "c"] or ["a"]
        declared = ", ".join(f"{column} {KINDS[column]}" for column in names)
        # PostgreSQL sorts by the collation of the query's result if it inlines the call, and else by the default.
        results = ", ".join(f"{column}::{KINDS[column]}" for column in names).replace("text", 'text COLLATE "default"')
        self.add(f"CREATE FUNCTION {name}(int) RETURNS TABLE ({declared}) LANGUAGE sql STABLE "
                 f"{maker.pick('', 'STRICT ')}BEGIN ATOMIC "
                 f"SELECT {results} FROM ({maker.query(names, 1, [('$1', 'int')])}) q; END")
        maker.functions.append(Relation(name, names))


def create_schema(maker: Structure) -> list[str]:
    """The statements that make it. The maker learns its relations."""
    schema = Schema(maker)
    for number in range(TABLES):
        schema.table(f"t{number}")
    for number in range(VIEWS):
        schema.view(f"v{number}")
    schema.function(f"v{VIEWS}")
    maker.may_lock = True
    return schema.statements
