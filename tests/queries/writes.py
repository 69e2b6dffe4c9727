"""Random tables with rules, and random statements that change their rows and their definitions.

All tables have the same columns, and each column has one kind of rule, so a statement knows which errors it can meet:

    id   the primary key, by which some tables are partitioned     c    a CHECK or a domain
    u    a unique key or an exclusion constraint                   n    NOT NULL, perhaps by a domain
    ref  a foreign key                                             who  policies
    v    no rule; g is generated from it                           s    perhaps caseless; triggers write it

No result depends on the order of rows. A statement that changes many keys moves them to a range that it does not
change, and the triggers compute from their own row, or add to a log or a sum.
"""
# SPDX-License-Identifier: Apache-2.0
import random
from dataclasses import dataclass, field
from typing import Callable, Sequence, TypeVar

T = TypeVar("T")
ROLES = ["writer_ann", "writer_bob"]
COLUMNS = ["id", "u", "ref", "v", "c", "n", "who", "s"]
ERRORS = {"id": {"23505", "23503"}, "ref": {"23503"}, "c": {"23514"}, "n": {"23502"}}
WEAK_MODES = ["ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE"]
STRONG_MODES = ["SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"]
ACTIONS = ["CASCADE"] * 5 + ["SET NULL", "SET NULL", "SET DEFAULT", "NO ACTION", "RESTRICT"]

# The emulation of undo sets app.undo, as no trigger fires in an undo. A skipped action would break its foreign key.
# No change of a key is skipped, or keeps its value: only PostgreSQL takes the stronger lock before it knows.
ROUTINES = [
    "CREATE TABLE log (entry text); CREATE TABLE total (name text PRIMARY KEY, n int)",
    "GRANT ALL ON log, total TO PUBLIC",
    "INSERT INTO total VALUES ('a', 0), ('b', 0), ('c', 0), ('d', 0)",
    "CREATE DOMAIN small AS int CHECK (VALUE < 100); CREATE DOMAIN required AS int NOT NULL",
    "CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    *(f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
      f"IF current_setting('app.undo', true) = 'on' THEN RETURN NEW; END IF; {body}; RETURN coalesce(NEW, OLD); END $$"
      for name, body in {
          "stamp": "NEW.s := right(concat(NEW.s, left(TG_OP, 1)), 6)",
          "skip": "IF pg_trigger_depth() = 1 AND coalesce(NEW.v, OLD.v) % 7 = 3 AND (TG_OP <> 'UPDATE' OR "
                  "(NEW.id, NEW.u) IS NOT DISTINCT FROM (OLD.id, OLD.u)) THEN RETURN NULL; END IF",
          "note": "INSERT INTO log VALUES (concat_ws(' ', TG_NAME, TG_TABLE_NAME, TG_OP, current_user, "
                  "OLD.id, OLD.ref, OLD.v, '>', NEW.id, NEW.ref, NEW.v, NEW.s))",
          "add_up": "UPDATE total SET n = n + coalesce(NEW.v, 0) - coalesce(OLD.v, 0) WHERE name = TG_ARGV[0]",
          "note_statement": "IF pg_trigger_depth() = 1 THEN INSERT INTO log VALUES (TG_NAME || TG_OP); END IF",
          "note_rows": "INSERT INTO log SELECT concat_ws(' ', TG_NAME, TG_OP, id, v, g) FROM changed",
      }.items()),
]


@dataclass
class Table:
    name: str
    has_key: bool = True
    partitioned: bool = False
    parent: "Table | None" = None
    unique: str = ""  # the constraint on u
    foreign_key: str = ""
    ids: list[int] = field(default_factory=list)  # of rows that probably exist
    lost_ids: list[int] = field(default_factory=list)
    errors: set[str] = field(default_factory=set)  # that a change of any row can meet


@dataclass
class Statement:
    kind: str
    sql: str
    table: Table | None = None
    errors: set[str] = field(default_factory=set)  # that it can meet
    one_row: bool = False  # it changes or locks no more, so the order of its checks and waits is defined
    locks_only: int | None = None  # the id of the one row that it locks, if that does not hold up a foreign key
    seeks: int | None = None  # the id of the one row that it updates or deletes
    frees_keys: bool = False
    keys: list[tuple[str, int]] = field(default_factory=list)  # that it may add, and that other rows may have had
    new_storage: bool = False  # older snapshots can't read the table after it


class Writes:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.counter = 10
        self.recent: list[tuple[Table, int]] = []  # the rows that the last statements named
        self.risky_keys: list[tuple[str, int]] = []  # of the statement that is being made
        self.repeatable = False  # that statement's transaction
        # For a MERGE that inserts and updates, PostgreSQL 15 mixes the new rows of both in its transition tables.
        self.keeps_new_rows = seed % 3 == 0
        self.defers = self.pick("keys", "foreign keys")  # not both, so that a commit can meet only one error
        a, b, c = (Table(name, partitioned=self.chance(0.3)) for name in "abc")
        d = Table("d", has_key=False, partitioned=self.chance(0.2))
        b.parent, c.parent, d.parent = a, self.pick(a, b, b, None if c.partitioned else c), self.pick(a, c, None)
        self.tables = [a, b, c, d]

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: T) -> T:
        return self.random.choice(choices)

    def weighted(self, choices: dict[T, float]) -> T:
        return self.random.choices(list(choices), list(choices.values()))[0]

    def number(self, limit: int) -> int:
        return self.random.randrange(limit)

    def fresh(self) -> int:
        """No row has had it, in any of the three ranges of a thousand."""
        self.counter += 1
        return self.counter + 1000 * self.number(3)

    # ---- definitions ----

    def deferral(self, what: str) -> str:
        return self.pick("", " DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED") if self.defers == what else ""

    def create_table(self, table: Table) -> list[str]:
        name = table.name
        if not table.partitioned:
            table.unique = self.pick("", "UNIQUE (u)", "UNIQUE (u) INCLUDE (v)", f"UNIQUE (u){self.deferral('keys')}",
                                     "EXCLUDE (u WITH =)")
        if table.parent:
            table.foreign_key = (f"FOREIGN KEY (ref) REFERENCES {table.parent.name} ON DELETE {self.pick(*ACTIONS)} "
                                 f"ON UPDATE {self.pick(*ACTIONS)}{self.deferral('foreign keys')}")
        parts = [f"id int{' PRIMARY KEY' * table.has_key}, u int, ref int, v int DEFAULT 0",
                 f"c {self.pick('small', 'int CHECK (c < 100)')}, n {self.pick('required', 'int NOT NULL')} DEFAULT 0",
                 f"who text, s text{self.pick('', ' COLLATE caseless')}",
                 "g int GENERATED ALWAYS AS (v * 2) STORED", table.unique, table.foreign_key]
        create = f"CREATE TABLE {name} ({', '.join(filter(None, parts))})"
        bounds = ["DEFAULT", "FOR VALUES FROM (1000) TO (2000)", "FOR VALUES FROM (2000) TO (3000)"]
        partitions = [f"CREATE TABLE {name}{i} PARTITION OF {name} {bound}" for i, bound in enumerate(bounds)]
        return [*([f"{create} PARTITION BY RANGE (id)", *partitions] if table.partitioned else [create]),
                f"GRANT ALL ON {name} TO PUBLIC"]

    def create_view(self, table: Table) -> str:
        return (f"CREATE VIEW {table.name}_view {self.pick('', 'WITH (security_invoker) ')}AS SELECT "
                f"{', '.join(COLUMNS)} FROM {table.name} WHERE v < 45 WITH CHECK OPTION; "
                f"GRANT ALL ON {table.name}_view TO PUBLIC")

    def setup(self) -> list[str]:
        statements = list(ROUTINES)
        for table in self.tables:
            statements += self.create_table(table)
            statements.append(f"INSERT INTO {table.name} ({', '.join(COLUMNS)}) VALUES {self.rows(table, 8, '')}")
        statements += [self.create_view(table) for table in self.tables[:3]]
        for _ in range(self.number(12)):
            make = self.pick(self.trigger, self.trigger, self.policy, self.index)
            statements.append(make(self.pick(*self.tables)).sql)
        return statements

    def trigger(self, table: Table) -> Statement:
        events = self.pick("INSERT", "UPDATE", "DELETE", "UPDATE OF v, ref", *["INSERT OR UPDATE OR DELETE"] * 3)
        event = self.pick("INSERT", "UPDATE", "DELETE")
        if not self.keeps_new_rows and event == "INSERT":
            event = "UPDATE"
        age = "NEW" if self.keeps_new_rows and event != "DELETE" else "OLD"
        when = self.pick("BEFORE", "AFTER")
        timing, rest = self.pick(
            ("BEFORE INSERT OR UPDATE", "FOR EACH ROW EXECUTE FUNCTION stamp()"),
            (f"BEFORE {self.pick('UPDATE', 'UPDATE' if table.partitioned else events)}",
             "FOR EACH ROW EXECUTE FUNCTION skip()"),
            (f"{when} {events}", "FOR EACH ROW EXECUTE FUNCTION note()"),
            (f"AFTER {events}", "FOR EACH ROW EXECUTE FUNCTION note()"),
            ("AFTER UPDATE", "FOR EACH ROW WHEN (OLD.g IS DISTINCT FROM NEW.g) EXECUTE FUNCTION note()"),
            (f"AFTER {events}", f"FOR EACH ROW EXECUTE FUNCTION add_up('{table.name}')"),
            (f"BEFORE {events}", "EXECUTE FUNCTION note_statement()"),
            (f"AFTER {event}", f"REFERENCING {age} TABLE AS changed EXECUTE FUNCTION note_rows()"))
        name = f"t{self.number(5)}"
        sql = self.weighted({f"CREATE OR REPLACE TRIGGER {name} {timing} ON {table.name} {rest}": 6,
                             f"DROP TRIGGER IF EXISTS {name} ON {table.name}": 1,
                             f"ALTER TABLE {table.name} {self.pick('ENABLE', 'ENABLE', 'DISABLE')} TRIGGER USER": 1})
        return Statement("DDL", sql, table, new_storage=True)

    def policy(self, table: Table) -> Statement:
        def condition() -> str:
            return self.pick("who IS NULL OR who = current_user", "who IS DISTINCT FROM 'nobody'", "v % 9 <> 8", "true",
                             "who IS NULL OR who IN (SELECT current_user::text FROM total)")
        command = self.pick("ALL", "ALL", "SELECT", "INSERT", "UPDATE", "DELETE")
        using = f" USING ({condition()})" * (command != "INSERT")
        checks = command == "INSERT" or (command in ("ALL", "UPDATE") and self.chance(0.5))
        name, on = f"p{self.number(3)}", table.name
        return Statement("DDL", f"ALTER TABLE {on} {self.pick('ENABLE', 'ENABLE', 'DISABLE')} ROW LEVEL SECURITY; "
                         f"DROP POLICY IF EXISTS {name} ON {on}; DROP POLICY IF EXISTS base ON {on}; "
                         f"CREATE POLICY base ON {on} USING ({condition()}); "
                         f"CREATE POLICY {name} ON {on} AS {self.pick('PERMISSIVE', 'RESTRICTIVE')} FOR {command} "
                         f"TO {self.pick('PUBLIC', *ROLES)}{using}{f' WITH CHECK ({condition()})' * checks}", table)

    def index(self, table: Table) -> Statement:
        name = f"{table.name}_i{self.number(3)}"
        keys = self.pick("(v)", "(ref)", "(g DESC, id)", "(lower(s)) WHERE v > 5", "(ref) INCLUDE (v, s)", "(s, v)")
        return Statement("DDL", self.weighted({f"CREATE INDEX IF NOT EXISTS {name} ON {table.name} {keys}": 3,
                                               f"DROP INDEX IF EXISTS {name}": 1}), table)

    def alteration(self, table: Table) -> Statement:
        name = table.name
        action = self.pick(
            f"ADD IF NOT EXISTS x int DEFAULT {self.pick('7', '(random() * 0)::int')}", "DROP IF EXISTS x",
            f"ADD IF NOT EXISTS y int GENERATED ALWAYS AS (v + {self.number(9)}) STORED", "DROP IF EXISTS y",
            "ADD IF NOT EXISTS x int, ADD IF NOT EXISTS z text DEFAULT 'z'", "DROP IF EXISTS z",
            f"ALTER n {self.pick('SET', 'SET', 'DROP')} NOT NULL", f"ALTER v SET DEFAULT {self.number(9)}",
            f"DROP CONSTRAINT IF EXISTS low, ADD CONSTRAINT low CHECK (c < {self.pick(48, 60)})"
            f"{self.pick('', ' NOT VALID')}", "DROP CONSTRAINT IF EXISTS low")
        if "NOT VALID" in action:
            table.errors.add("23514")
        choices = [f"ALTER TABLE {name} {action}"] * 5
        choices.append(f"ALTER TABLE {name} ADD IF NOT EXISTS x int; "
                       f"ALTER TABLE {name} ALTER x TYPE {self.pick('int', 'bigint')} USING coalesce(x, v)")
        choices.append("ALTER DOMAIN small DROP CONSTRAINT IF EXISTS lower; "
                       f"ALTER DOMAIN small ADD CONSTRAINT lower CHECK (VALUE < {self.pick(49, 60, 70)})")
        if table.foreign_key:
            choices.append(f"ALTER TABLE {name} DROP CONSTRAINT {name}_ref_fkey, ADD {table.foreign_key}")
        if table.partitioned and not self.children(table):
            choices.append(f"ALTER TABLE {name} DETACH PARTITION {name}1; UPDATE {name}1 SET v = v + 1; "
                           f"ALTER TABLE {name} ATTACH PARTITION {name}1 FOR VALUES FROM (1000) TO (2000)")
        return Statement("DDL", self.pick(*choices), table, new_storage=True)

    def loss(self) -> tuple[str, str]:
        """A statement that loses the rows of d, which no table refers to, and its undo."""
        d = self.tables[3]
        if self.chance(0.5) and not d.errors:  # the emulation would check what is NOT VALID
            return ("DROP TABLE IF EXISTS lost; CREATE TABLE lost AS TABLE d; TRUNCATE d",
                    "CALL cairn.undo('d') <|> DO $$ BEGIN SET LOCAL app.undo = on; EXECUTE (SELECT format("
                    "'INSERT INTO d (%1$s) SELECT %1$s FROM lost', string_agg(attname, ',')) FROM pg_attribute "
                    "WHERE attrelid = 'd'::regclass AND attnum > 0 AND NOT attisdropped AND attgenerated = ''); END $$")
        return ("DROP TABLE d <|> ALTER TABLE d DROP CONSTRAINT IF EXISTS d_ref_fkey",
                f"CALL cairn.undo('d') <|> {f'ALTER TABLE d ADD {d.foreign_key}' if d.foreign_key else 'SELECT'}")

    # ---- values ----

    def children(self, table: Table) -> list[Table]:
        return [child for child in self.tables if child.parent is table]

    def known_id(self, table: Table) -> int:
        """Often that of a row that a recent statement named, so that sessions meet."""
        recent = [known for other, known in self.recent if other is table]
        chosen = self.pick(*(recent if recent and self.chance(0.6) else table.ids or [0]))
        self.recent = [*self.recent[-3:], (table, chosen)]
        return chosen

    def value(self, table: Table, column: str, risky: bool) -> str:
        """A risky value may break the column's rule."""
        if column in ("id", "u"):
            used = self.pick(self.known_id(table), *table.lost_ids[-1:]) if risky and column == "id" else self.number(6)
            chosen = used if risky else self.fresh()
            self.risky_keys += [(column, chosen)] * risky
            table.ids += [chosen] * (column == "id")
            return "NULL" if column == "u" and not risky and self.chance(0.5) else str(chosen)
        if column == "ref":
            if table.parent is None or not (risky or table.parent.ids and self.chance(0.8)):
                return "NULL"
            if table.parent.partitioned and self.repeatable:  # PostgreSQL would accept a parent beyond the snapshot
                return "NULL"
            return str(self.known_id(table.parent) if risky else self.pick(*table.parent.ids))
        if column == "who":
            return self.pick("'nobody'", *(f"'{role}'" for role in ROLES)) if risky else "NULL"
        if column == "s":
            return self.pick("NULL", "'a'", "'B'", "'b'")
        if risky and column in ("c", "n") and self.chance(0.4):
            return "100" if column == "c" else self.pick("NULL", "nullif(1, 1)")
        return str(self.number(50 if column == "c" else 30))

    def row(self, table: Table, risky: str, probes: bool = False) -> list[str]:
        """With a duplicate key and no parent, either error may come."""
        return ["NULL" if column == "ref" and risky in ("id", "u") and not probes else
                self.value(table, column, column == risky) for column in COLUMNS]

    def rows(self, table: Table, count: int, risky: str, probes: bool = False) -> str:
        return ", ".join(f"({', '.join(self.row(table, risky, probes))})" for _ in range(count))

    def errors(self, table: Table, columns: Sequence[str]) -> set[str]:
        found = set(table.errors)
        for column in columns:
            found |= {"23P01" if "EXCLUDE" in table.unique else "23505"} if column == "u" else ERRORS.get(column, set())
        if "id" in columns:
            found.update(*(other.errors for other in self.tables))
        return found

    def condition(self, table: Table, alias: str = "") -> str:
        low = self.number(30)
        return alias + self.pick(f"id IN ({self.known_id(table)}, {self.known_id(table)})", f"id % 3 = {low % 3}",
                                 f"v BETWEEN {low} AND {low + 12}", f"id >= {self.known_id(table)}",
                                 f"v % 2 = {low % 2}", "ref IS NOT NULL", f"s = {self.value(table, 's', False)}")

    def returning(self) -> str:
        return self.pick("", " RETURNING *", " RETURNING id, v")

    def target(self, table: Table) -> tuple[str, set[str]]:
        through_view = table.name != "d" and self.chance(0.1)
        return (f"{table.name}_view", {"44000"}) if through_view else (table.name, set())

    # ---- changes ----

    def insert(self, table: Table) -> Statement:
        count, risky = self.pick(1, 1, 2, 3), self.pick("", "", "", "", "id", "u", "u", "ref", "c", "n", "who")
        target, errors = self.target(table)
        return Statement("INSERT", f"INSERT INTO {target} ({', '.join(COLUMNS)}) VALUES "
                         f"{self.rows(table, count, risky)}{self.returning()}", table,
                         errors | self.errors(table, [risky, "ref"]), count == 1)

    def copy(self, table: Table) -> Statement:
        risky = self.pick("", "", "", "", "id", "u", "c")
        lines = " ".join(",".join(self.row(table, risky)) for _ in range(self.pick(1, 2, 4)))
        data = lines.replace("NULL", "").replace("'", "")
        return Statement("COPY", f"COPY {table.name} ({', '.join(COLUMNS)}) FROM STDIN (FORMAT csv) -- {data}", table,
                         self.errors(table, [risky, "ref"]))

    def upsert(self, table: Table) -> Statement:
        by_u = table.unique and "DEFERRABLE" not in table.unique and self.chance(0.4)
        key, count = "u" if by_u else "id", self.pick(1, 1, 2)
        column = self.pick("s", "s", "s", "ref", "c")
        action = self.pick("NOTHING", *[f"UPDATE SET v = t.v + 1, {column} = excluded.{column}"
                                        f"{self.pick('', '', ' WHERE t.v < 25')}"] * 2)
        clause = f"({key}) DO {action}"
        if ("EXCLUDE" in table.unique) if by_u else not table.has_key:
            clause = "DO NOTHING"
        return Statement("upsert", f"INSERT INTO {table.name} AS t ({', '.join(COLUMNS)}) VALUES "
                         f"{self.rows(table, count, key, True)} ON CONFLICT {clause}{self.returning()}", table,
                         self.errors(table, ["ref"]) | {"21000"}, count == 1)

    def update_row(self, table: Table) -> Statement:
        chosen, (target, errors) = self.known_id(table), self.target(table)
        column = self.pick("s", "s", "s", "s", "id", "id", "u", "ref", "c", "n", "who")
        value = self.value(table, column, self.chance(0.2 if column == "id" else 0.7))
        if column == "id":
            self.lose(table, chosen)
        where = self.pick(*[f"id = {chosen}"] * 4, f"id = {chosen} AND v % 2 = {self.number(2)}", f"id + 0 = {chosen}",
                          *[f"ctid = (SELECT ctid FROM {target} WHERE id = {chosen})"]
                          * (target == table.name and table.has_key and not table.partitioned))
        if column == "u" or (column == "id" and value == str(chosen)):
            where += f" AND {column} IS DISTINCT FROM {value}"
        one_row = table.has_key and not (column == "id" and self.children(table))
        return Statement("UPDATE", f"UPDATE {target} SET v = v + 1, {column} = {value} WHERE {where}{self.returning()}",
                         table, errors | self.errors(table, [column]), one_row,
                         chosen if one_row and column == "s" else None, chosen, column == "id")

    def update_rows(self, table: Table) -> Statement:
        column, start = self.pick("s", "s", "s", "ref", "c", "n", "who", "id"), 1000 * self.number(3)
        target, errors = self.target(table)
        assignment = f"v = (t.v + {self.number(9)}) % 40, {column} = {self.value(table, column, self.chance(0.4))}"
        source, where = "", self.condition(table, "t.")
        if column == "id":
            assignment = f"id = t.id + {self.pick(*(other - start for other in (0, 1000, 2000) if other != start))}"
            where += f" AND t.id BETWEEN {start} AND {start + 999}"
        elif table.parent and self.chance(0.3):
            source, where = f" FROM {table.parent.name} p", f"p.id = t.ref AND {self.condition(table.parent, 'p.')}"
            assignment = "v = (t.v + p.v) % 40"
        return Statement("UPDATE", f"UPDATE {target} t SET {assignment}{source} WHERE {where}"
                         f"{self.pick('', ' RETURNING t.*')}", table, errors | self.errors(table, [column]),
                         frees_keys=column == "id")

    def lose(self, table: Table, lost: int) -> None:
        table.ids = [other for other in table.ids if other != lost]
        table.lost_ids.append(lost)

    def delete(self, table: Table) -> Statement:
        chosen, (target, _) = self.known_id(table), self.target(table)
        by_key = self.chance(0.8)
        where = f"id = {chosen}" if by_key else f"{self.condition(table)} AND id % 2 = {chosen % 2}"
        self.lose(table, chosen)
        return Statement("DELETE", f"DELETE FROM {target} WHERE {where}{self.returning()}", table,
                         self.errors(table, ["id"]) - {"23505"}, by_key and table.has_key and not self.children(table),
                         seeks=chosen if by_key else None, frees_keys=True)

    def replace(self, table: Table) -> Statement:
        """Another row takes the key of a deleted one."""
        row = [str(self.known_id(table)), *self.row(table, "")[1:]]
        self.risky_keys.append(("id", int(row[0])))
        return Statement("DELETE", f"DELETE FROM {table.name} WHERE id = {row[0]}; INSERT INTO {table.name} "
                         f"({', '.join(COLUMNS)}) VALUES ({', '.join(row)})", table, self.errors(table, ["id"]),
                         frees_keys=True)

    def move_rows(self, table: Table) -> Statement:
        columns = ", ".join(column for column in COLUMNS if column not in ("u", "ref"))
        chosen, d = self.known_id(table), self.tables[3]
        return Statement("DELETE", f"WITH gone AS (DELETE FROM {table.name} WHERE id = {chosen} "
                         f"RETURNING *) INSERT INTO d ({columns}) SELECT {columns} FROM gone{self.returning()}", table,
                         self.errors(table, ["id"]) | d.errors, seeks=chosen, frees_keys=True)

    def merge(self, table: Table) -> Statement:
        ids = {self.known_id(table) if self.chance(0.7) else self.fresh() for _ in range(self.pick(1, 2, 4))}
        source = ", ".join(f"({key}, {self.number(30)})" for key in sorted(ids))
        clauses = [f"WHEN MATCHED AND t.v % 4 = {self.number(4)} THEN {self.pick('DELETE', 'DELETE', 'DO NOTHING')}",
                   f"WHEN MATCHED{self.pick('', ' AND t.v < 25')} THEN UPDATE SET v = (t.v + m.v) % 40",
                   "WHEN NOT MATCHED THEN INSERT (id, v) VALUES (m.id, m.v)"]
        chosen = [clause for clause in clauses if self.chance(0.7)] or clauses[1:]
        if self.keeps_new_rows and chosen[-2:] == clauses[1:]:
            chosen.remove(self.pick(*clauses[1:]))
        self.risky_keys += [("id", key) for key in ids if "INSERT" in chosen[-1]]
        return Statement("MERGE", f"MERGE INTO {table.name} t USING (VALUES {source}) m (id, v) ON t.id = m.id "
                         f"{' '.join(chosen)}", table, self.errors(table, ["id"]),
                         len(ids) == 1 and table.has_key and not self.children(table), frees_keys=True)

    def select(self, table: Table) -> Statement:
        chosen, by_key = self.known_id(table), self.chance(0.5)
        lock = self.pick("", " FOR UPDATE", " FOR NO KEY UPDATE", " FOR SHARE")
        one_row = by_key and table.has_key
        return Statement("SELECT", f"SELECT * FROM {table.name} WHERE "
                         f"{f'id = {chosen}' if by_key else self.condition(table)}{lock}", table, set(), one_row,
                         chosen if one_row and lock != " FOR UPDATE" else None)

    def copy_rows(self, table: Table) -> Statement:
        chosen, added = self.known_id(table), self.fresh()
        table.ids.append(added)
        return Statement("INSERT", f"INSERT INTO {table.name} (id, v, c) SELECT {added}, max(v), max(c) "
                         f"FROM {table.name} WHERE id >= {chosen}{self.returning()}", table, set(table.errors), True)

    def lock(self, table: Table, mode: str) -> Statement:
        return Statement("LOCK", f"LOCK {table.name} IN {mode} MODE", table, one_row=True)

    def change(self, tables: Sequence[Table], repeatable: bool = False) -> Statement:
        recent = [table for table, _ in self.recent if any(table is other for other in tables)]
        table = self.pick(*(recent if recent and self.chance(0.5) else tables))
        growth = 3 if len(table.ids) < 6 else 1 if len(table.ids) < 14 else 0.3
        makers: dict[Callable[[Table], Statement], float] = {
            self.insert: 4 * growth, self.copy: growth, self.upsert: 3, self.update_row: 7, self.update_rows: 4,
            self.delete: 2, self.replace: 0.7, self.merge: 3, self.select: 2,
            self.copy_rows: growth, self.move_rows: 0.5 * (len(tables) == len(self.tables) and table.has_key)}
        self.risky_keys, self.repeatable = [], repeatable
        statement = self.weighted(makers)(table)
        statement.keys = self.risky_keys
        return statement

    def definition(self) -> Statement:
        make = self.pick(self.trigger, self.policy, self.index, self.alteration, self.alteration)
        return make(self.pick(*self.tables))
