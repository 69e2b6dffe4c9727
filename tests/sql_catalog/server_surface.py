"""Finds where Cairn's system relations, settings and functions about the server differ from a running PostgreSQL's.

Each comparison yields (kind, name, what was seen). server_surface.txt lists the kinds.
"""
# SPDX-License-Identifier: Apache-2.0
import re
from collections import Counter
from dataclasses import dataclass, field, replace
from typing import Any, Iterator

import psycopg

from recording import Digest, opens_session, recorded, recorded_whole
from surface_parts import SERVER, part_of_function

Difference = tuple[str, str, Any]
Row = tuple[Any, ...]  # of texts and None

SYSTEM_SCHEMAS = "('pg_catalog'::regnamespace, 'information_schema'::regnamespace)"


@dataclass
class Answer:
    columns: list[tuple[str, int]] = field(default_factory=list)
    rows: list[Row] = field(default_factory=list)
    sqlstate: str | None = None
    message: str = ""


@opens_session
def connect(port: int) -> Any:
    return psycopg.connect(f"host=127.0.0.1 port={port} dbname=cairn user=cairn", autocommit=True,
                           prepare_threshold=None)


@recorded_whole
def ask(connection: Any, sql: str) -> Answer:
    try:
        cursor = connection.execute(sql)
    except psycopg.Error as error:
        assert error.sqlstate is not None, (sql, error)
        return Answer(sqlstate=error.sqlstate, message=f"{error.sqlstate} {error.diag.message_primary}")
    result = cursor.pgresult
    rows = [[result.get_value(row, column) for column in range(result.nfields)] for row in range(result.ntuples)]
    return Answer([(column.name, column.type_code) for column in cursor.description or []],
                  [tuple(None if value is None else value.decode() for value in row) for row in rows])


@recorded_whole
def ask_and_undo(connection: Any, *statements: str) -> Answer:
    """The answer to the last statement, or the first error."""
    with connection.transaction(force_rollback=True):
        for sql in statements:
            answer = ask(connection, sql)
            if answer.sqlstate:
                break
    return answer


class Server:
    def __init__(self, port: int) -> None:
        self.connection = connect(port)

    def ask(self, sql: str) -> Answer:
        return ask(self.connection, sql)

    def ask_and_undo(self, *statements: str) -> Answer:
        return ask_and_undo(self.connection, *statements)

    def rows(self, sql: str) -> list[Row]:
        answer = self.ask(sql)
        assert answer.sqlstate is None, (sql, answer.message)
        return answer.rows


def failure(name: str, answer: Answer) -> Difference:
    return "refused" if answer.sqlstate == "0A000" else "error", name, answer.message


def unshared(ours: list[Any], theirs: list[Any] | Digest) -> str:
    if isinstance(theirs, Digest):
        return f"in Cairn: {ours}; in PostgreSQL: {theirs}"
    return (f"only in Cairn: {list(Counter(ours) - Counter(theirs))}; "
            f"only in PostgreSQL: {list(Counter(theirs) - Counter(ours))}")


# ---- relations ----

# Oids differ between servers, so they are compared by these names.
OID_NAMES = {
    "pg_class": "oid::regclass", "pg_type": "oid::regtype", "pg_namespace": "nspname", "pg_authid": "rolname",
    "pg_proc": "pronamespace::regnamespace || '.' || proname", "pg_operator": "oprname", "pg_am": "amname",
    "pg_constraint": "connamespace::regnamespace || '.' || conname", "pg_database": "datname", "pg_language": "lanname",
    "pg_collation": "collnamespace::regnamespace || '.' || collname", "pg_opclass": "opcname", "pg_enum": "enumlabel",
    "pg_attrdef": "adrelid::regclass || '.' || adnum", "pg_rewrite": "ev_class::regclass", "pg_publication": "pubname",
    "pg_trigger": "tgrelid::regclass || '.' || tgname", "pg_policy": "polrelid::regclass || '.' || polname",
    "pg_publication_rel": "prrelid::regclass", "pg_default_acl": "defaclnamespace::regnamespace"}
CATALOG_COLUMNS = {"objid": "classid", "refobjid": "refclassid", "objoid": "classoid"}
OID_TYPES = (26, 30, 1028)
NODE_TREE = 194
PLACEHOLDERS = {None, "", "0", "-"}
NULLS, ONLY_PLACEHOLDERS, VALUES = "0", "1", "2"  # from the emptiest column to the fullest
# Cairn has no TOAST tables, checks foreign keys without triggers, and lists no system columns.
OWN_MACHINERY = re.compile(r"pg_toast|RI_ConstraintTrigger")
# Its pg_depend also lacks the rows of publications and default privileges, and those from a trigger to a column, from
# a default to a type, from a routine to its language, and from a partition key or a view's rule to its own relation.
FILTERS = {"pg_attribute": "WHERE attnum > 0",
           "pg_depend": """WHERE classid NOT IN (826, 6106) AND NOT (classid = 2620 AND refobjsubid > 0)
               AND (classid, refclassid) NOT IN ((2604, 1247), (1255, 2612)) AND NOT (objsubid > 0 AND deptype = 'i')
               AND (objid, refobjid, deptype::text) NOT IN (SELECT oid, ev_class, 'n' FROM pg_rewrite)"""}
# Since 15.20, PostgreSQL keeps a private version number among the options of every column.
COLUMN_VERSION = re.compile(r"pg_attver=\d+,?|,pg_attver=\d+")
# Other tests compare the rows of built-in objects in these.
OF_VALUES = ("pg_proc", "pg_type", "pg_cast", "pg_operator", "pg_aggregate")


class SampleReader:
    """Picks the rows about the sample schema, in a form that does not depend on the server."""

    def __init__(self, connection: Any, references: dict[tuple[str, str], str]) -> None:
        self.connection, self.references = connection, references
        self.names = {catalog: {row[0]: row[1] for row in ask(connection, f"SELECT oid, {name} FROM {catalog}").rows}
                      for catalog, name in OID_NAMES.items()}

    def names_in(self, relation: str, column: str, row: dict[str, Any]) -> dict[str, str]:
        if column in CATALOG_COLUMNS:
            return self.names.get(self.names["pg_class"].get(row[CATALOG_COLUMNS[column]], ""), {})
        guess = "pg_class" if "rel" in column else "pg_authid"
        if relation in OID_NAMES and column == "oid":
            guess = relation
        return self.names.get(self.references.get((relation, column), guess), {})

    def value(self, relation: str, column: str, type_oid: int, row: dict[str, Any]) -> str | None:
        if not row[column]:
            return None if row[column] is None else ""
        if column == "attoptions":
            options = COLUMN_VERSION.sub("", row[column])
            return None if options == "{}" else options
        if type_oid == NODE_TREE or (column == "relfilenode" and row[column] != "0"):
            return "present"
        if type_oid in OID_TYPES:
            names = self.names_in(relation, column, row)
            return re.sub(r"\d+", lambda oid: names.get(oid[0], oid[0]), row[column])
        return re.sub(r"^\d+_\d+_|(?<=[a-z])_\d{5,}$|^\d{4}-\d\d-\d\d \d\d:.*", "#", row[column])

    def rows(self, relation: str, answer: Answer) -> list[Row]:
        found = []
        for values in answer.rows:
            if not re.search(r"sample|\d{5}", str(values)):
                continue
            row = dict(zip((name for name, _ in answer.columns), values))
            named = tuple(self.value(relation, name, type_oid, row) for name, type_oid in answer.columns)
            about = str([value for name, value in zip(row, named) if name != "reltoastrelid"])
            if re.search(r"'sample(_[acrs]\w+)?['.]", about) and not OWN_MACHINERY.search(about):
                found.append(named)
        return found


@dataclass
class Relation:
    """What is compared of a system relation."""
    answer: Answer  # with the rows about the sample schema
    filling: str = ""  # for each column, if there are any rows at all: NULLS, ONLY_PLACEHOLDERS or VALUES


@recorded_whole
def read_relation(reader: SampleReader, name: str, qualified: str) -> Relation:
    first = ["SELECT pg_advisory_xact_lock(1, 2)"] if name == "pg_locks" else []
    answer = ask_and_undo(reader.connection, *first, f"SELECT * FROM {qualified} {FILTERS.get(name, '')}")
    filling = "".join(NULLS if values == {None} else ONLY_PLACEHOLDERS if values <= PLACEHOLDERS else VALUES
                      for values in map(set, zip(*answer.rows)))
    return Relation(replace(answer, rows=sorted(reader.rows(name, answer), key=repr)), filling)


def compare_relations(cairn: Server, postgres: Server) -> Iterator[Difference]:
    references = {(table, column): target for table, column, target in postgres.rows(
        "SELECT fktable, fkcols[1], pktable FROM pg_get_catalog_foreign_keys() WHERE pkcols = '{oid}'")}
    readers = [opens_session(SampleReader)(server.connection, references) for server in (cairn, postgres)]
    relations = postgres.rows(f"SELECT oid::regclass, relname FROM pg_class WHERE relnamespace IN {SYSTEM_SCHEMAS} "
                              "AND relkind IN ('r', 'v') ORDER BY 2")
    assert len(relations) > 200
    for qualified, name in relations:
        our_relation, their_relation = (read_relation(reader, name, qualified) for reader in readers)
        ours, theirs = our_relation.answer, their_relation.answer
        if ours.sqlstate:
            yield failure(name, ours)
            continue
        assert [column for column, _ in ours.columns] == [column for column, _ in theirs.columns], name
        if their_relation.filling and not our_relation.filling:
            yield "empty", name, "PostgreSQL has rows"
        elif len(ours.rows) != len(theirs.rows):
            yield "rows", name, unshared(ours.rows, theirs.rows)
        for at, (column, type_oid) in enumerate(theirs.columns):
            if ours.columns[at][1] != type_oid:
                yield "type", f"{name}.{column}", (ours.columns[at][1], type_oid)
            our_values, their_values = ([row[at] for row in answer.rows] for answer in (ours, theirs))
            if len(our_values) == len(their_values) and Counter(our_values) != Counter(their_values):
                yield "value", f"{name}.{column}", unshared(our_values, their_values)
            elif our_relation.filling and their_relation.filling and not their_values and name not in OF_VALUES:
                if our_relation.filling[at] < their_relation.filling[at]:
                    yield "value", f"{name}.{column}", "only NULL or placeholders"


# ---- settings ----

def other_value(setting: dict[str, Any]) -> str:
    """One that PostgreSQL takes. For all but strings it is not the default."""
    if setting["vartype"] == "bool":
        return "no" if setting["setting"] == "on" else "yes"
    if setting["vartype"] == "enum":
        return str([word for word in re.findall(r"[^{},\"]+", setting["enumvals"]) if word != setting["setting"]][0])
    if setting["vartype"] == "string":  # those that need a restart are refused anyway, and include this run's paths
        return "any" if setting["context"] == "postmaster" else str(setting["setting"])
    long_enough = 600000 if setting["unit"] == "ms" else 2048
    return f"{min(float(setting['max_val']), max(float(setting['min_val']), long_enough)):.0f}"


def compare_settings(cairn: Server, postgres: Server) -> Iterator[Difference]:
    facts = ("SELECT name, setting, unit, category, context, vartype, source, min_val, max_val, enumvals, boot_val, "
             "reset_val, short_desc <> '' AS is_described FROM pg_settings")
    ours, theirs = ({row[0]: dict(zip((name for name, _ in answer.columns), row)) for row in answer.rows}
                    for answer in (server.ask(facts) for server in (cairn, postgres)))
    assert len(theirs) > 340
    assert all(row["is_described"] == "t" and row["category"] for row in ours.values())
    assert all(description for _, _, description in cairn.rows("SHOW ALL"))
    for name, setting in theirs.items():
        shown = cairn.ask(f"SHOW {name}")
        if shown.sqlstate:
            yield failure(name, shown)
            continue
        settable = setting["context"] in ("user", "superuser")
        of_value = ["setting", "min_val", "max_val", "enumvals"] if settable else []
        for column in ["vartype", "unit", "category", "context", *of_value]:
            if ours[name][column] != setting[column]:
                yield "value", f"{name}.{column}", (ours[name][column], setting[column])
        for column in ("min_val", "max_val", "enumvals", "boot_val", "reset_val", "source"):
            if ours[name][column] is None and setting[column] is not None:
                yield "value", f"{name}.{column}", None
        if shown != postgres.ask(f"SHOW {name}") and ours[name]["setting"] == setting["setting"]:
            yield "value", name, shown
        change = f"SET LOCAL {name} = " + (f"'{other_value(setting)}'" if other_value(setting) else "DEFAULT")
        our_change, their_change = (server.ask_and_undo(change, f"SHOW {name}") for server in (cairn, postgres))
        if (our_change.rows, our_change.sqlstate) != (their_change.rows, their_change.sqlstate):
            yield failure(name, our_change) if our_change.sqlstate else ("value", name, (our_change, their_change))


# ---- functions ----

def oid_of(catalog: str, condition: str) -> str:
    return f"(SELECT min(oid) FROM {catalog} WHERE {condition})"


BOOK = "'sample.book'::regclass"
INDEX = "'sample.book_recent'::regclass"
ROLE = "'sample_clerk'::regrole"
DATABASE = oid_of("pg_database", "datname = 'cairn'")
# An argument of each type. For a function that a pattern matches, the next table comes first.
ARGUMENTS = {
    "oid": BOOK, "regclass": BOOK, "text": "'sample.book'", "name": "'cairn'", "bool": "false", "bytea": "'a'",
    "int2": "1", "int4": "1", "int8": "12", "float8": "0", "numeric": "4096", "xid": "'3'", "xid8": "'12'",
    "char": "'r'", "interval": "'0'", "timestamptz": "'2020-01-01'", "pg_lsn": "'16/B374D848'", "tid": "'(0,1)'",
    "pg_snapshot": "'10:20:12,15'", "txid_snapshot": "'10:20:12,15'", "aclitem": "'sample_clerk=r/cairn'",
    "_aclitem": "'{sample_clerk=r*w/cairn}'", "oidvector": "'23 1043'", "_int4": "'{1}'", "_text": "'{a=b}'",
    "any": "1", "anyarray": "ARRAY[5, 6]", "cstring": "'10:20:12'", "regnamespace": "'sample'",
    "pg_node_tree": "(SELECT conbin FROM pg_constraint WHERE conname = 'book_pages_check')",
    "pg_attribute": "(SELECT a FROM pg_attribute a WHERE attrelid = 'sample.author'::regclass AND attname = 'key')",
    "pg_type": "(SELECT t FROM pg_type t WHERE typname = 'code')"}
SPECIAL_ARGUMENTS: dict[str, dict[str, str]] = {
    r"sequence_(l|pa)|^(next|curr|set)val": {"oid": "'sample.ticket'::regclass", "regclass": "'sample.ticket'",
                                             "int8": "500"},
    "serial_sequence": {"1": "'id'"}, "function": {"oid": "'sample.twice'::regproc", "int4": "2"},
    "indexam": {"oid": "403", "text": "'can_order'"}, "index_has": {"regclass": INDEX, "text": "'index_scan'"},
    "indexdef|index_(col|pos)": {"oid": INDEX, "regclass": INDEX, "text": "'desc'", "int2": "4"},
    "viewdef": {"oid": "'sample.active'::regclass", "text": "'sample.active'", "int4": "0"},
    "ruledef": {"oid": oid_of("pg_rewrite", "ev_class = 'sample.active'::regclass")},
    "get_constraintdef": {"oid": oid_of("pg_constraint", "conname = 'book_author_id_fkey'")},
    "triggerdef": {"oid": oid_of("pg_trigger", "tgname = 'kept'")}, "partkey": {"oid": "'sample.sale'::regclass"},
    "partition": {"oid": "'sample.sale_2024'::regclass", "regclass": "'sample.sale_2024'"},
    "userbyid|acl": {"oid": ROLE, "text": "'select'", "cstring": "'=r/cairn'"}, "_db_|database": {"oid": DATABASE},
    "tablespace": {"oid": "1663", "name": "'pg_default'"}, "encoding": {"int4": "6", "name": "'LATIN1'"},
    "^_pg_char|format_type|type_is": {"oid": "1043", "int4": "44"}, "^_pg_num": {"oid": "1700", "int4": "524294"},
    "^_pg_(date|interval)": {"oid": "1186", "int4": "470286338"}, "obj_description": {"name": "'pg_class'"},
    "(xact|txid)_status": {"int8": "2", "xid8": "'2'"},
    "(describe|identify)_object": {"0": "1259"},
    "object_address": {"0": "'table'", "1": "'{sample,book}'", "2": "'{}'"},
    "setting|set_config": {"0": "'work_mem'", "text": "'5MB'"}, "size_bytes": {"text": "'3 MB'"},
    "relation_size": {"text": "'main'"}, "pg_lsn_in": {"cstring": "'a/b'"}, "collation_for": {"any": "'a'::name"},
    "collation": {"oid": oid_of("pg_collation", "collname = 'bytewise'"), "text": "'sample.bytewise'"},
    "opclass": {"oid": oid_of("pg_opclass", "opcname = 'int4_ops'")},
    "ts_config": {"oid": "'english'::regconfig"}, "operator_is": {"oid": oid_of("pg_operator", "oprname = '='")},
    "to_regproc$": {"text": "'sample.twice'"}, "to_regprocedure": {"text": "'sample.twice(int, int)'"},
    "to_regoper$": {"text": "'||/'"}, "to_regoperator": {"text": "'+(int, int)'"}, "to_regrole": {"text": "'cairn'"},
    "to_regnamespace": {"text": "'sample'"}, "publication": {"text": "'sample_authors'"},
    "reset_shared": {"text": "'bgwriter'"}, "logfile": {"text": "'stderr'"}, "(cancel|terminate)_b": {"int4": "-1"},
    "stat_get_backend": {"int4": "(SELECT i FROM pg_stat_get_backend_idset() i "
                                 "WHERE pg_stat_get_backend_pid(i) = pg_backend_pid())"},
    "gin_clean": {"regclass": "'sample.book_details'"}, "tmpdir": {"oid": "1663"}}
# For has_…_privilege: the object by name and by oid, and a privilege.
PRIVILEGES = {
    "sequence": ("'sample.ticket'", "'sample.ticket'::regclass", "usage"), "database": ("'cairn'", DATABASE, "create"),
    "schema": ("'sample'", "'sample'::regnamespace", "usage"), "language": ("'sql'", "14", "usage"),
    "function": ("'sample.longest()'", "'sample.longest'::regproc", "execute"),
    "type": ("'sample.mood'", "'sample.mood'::regtype", "usage"), "tablespace": ("'pg_default'", "1663", "create"),
    "server": ("'none'", "1", "usage"), "foreign": ("'none'", "1", "usage"),
    "parameter": ("'log_statement'", "", "set"),
    "role": ("'sample_readers'", "'sample_readers'::regrole", "member")}
NEED_EXTENSION_FILES = ("pg_extension_config_dump", "pg_extension_update_paths")  # left to the tests of extensions
UNTYPED = ("any", "anyarray", "pg_node_tree", "pg_attribute", "pg_type")


def arguments_of(name: str, types: list[str]) -> list[str]:
    if subject := re.match(r"(?:pg_)?has_([a-z]+)", name):
        by_name, by_oid, privilege = PRIVILEGES.get(subject[1], ("'sample.book'", BOOK, "select"))
        choices = [("'sample_clerk'", ROLE), (by_name, by_oid), *[("'id'", "1")] * (subject[1] == "column"),
                   (f"'{privilege}'", "")]
        return [pair[type_name in ("oid", "int2")] for pair, type_name in zip(choices[-len(types):], types)]
    fitting = [given for pattern, given in SPECIAL_ARGUMENTS.items() if re.search(pattern, name)]
    special = fitting[0] if fitting else {}
    return [special.get(str(at), (ARGUMENTS | special).get(type_name, "NULL"))
            for at, type_name in enumerate(types)]


@recorded
def call(connection: Any, sql: str) -> Answer:
    answer = ask_and_undo(connection, sql)
    return replace(answer, rows=sorted(answer.rows, key=repr))


def compare_answers(name: str, sql: str, cairn: Server, postgres: Server) -> Iterator[Difference]:
    ours = call(cairn.connection, sql)
    if ours.sqlstate == "0A000":
        yield failure(name, ours)
        return
    theirs = call(postgres.connection, sql)
    if ours.sqlstate != theirs.sqlstate:
        yield "error", name, (sql, ours.message, theirs.message)
    elif ours.columns != theirs.columns:
        yield "type", name, unshared(ours.columns, theirs.columns)
    elif ours.rows != theirs.rows:
        yield "null" if ours.rows == [(None,)] else "value", name, unshared(ours.rows, theirs.rows)


def compare_functions(cairn: Server, postgres: Server) -> Iterator[Difference]:
    type_names = {oid: name for oid, name in postgres.rows("SELECT oid, typname FROM pg_type")}
    called = 0
    for schema, name, parameters, result, kind in postgres.rows(
            "SELECT pronamespace::regnamespace, proname, proargtypes, prorettype, prokind FROM pg_proc "
            f"WHERE pronamespace IN {SYSTEM_SCHEMAS} ORDER BY 2, 3"):
        types = [type_names[oid] for oid in parameters.split()]
        if part_of_function(name, [*types, type_names[result]]) != SERVER or "internal" in types:
            continue  # SQL has no value of the type `internal`
        if name in NEED_EXTENSION_FILES:
            continue
        arguments = [value if type_name in UNTYPED or value == "NULL" else f'({value})::"{type_name}"'
                     for value, type_name in zip(arguments_of(name, types), types)]
        text = f'{schema}."{name}"({", ".join(arguments)})'
        called += 1
        sql = f"SELECT * FROM {text}" if type_names[result] == "record" and kind == "f" else f"SELECT {text}"
        yield from compare_answers(f"{name}()", sql, cairn, postgres)
    assert called > 500, called
