"""Enumerates a PostgreSQL's functions, operators, types and casts, and compares each with Cairn's."""
# SPDX-License-Identifier: Apache-2.0
import collections
import itertools
import random
import re
import sys
from typing import Any, Iterator, NamedTuple

import psycopg2

import value_exceptions as exceptions
from recording import opens_session, recorded_whole
from surface_parts import VALUES, part_of_function, part_of_type
from value_samples import OWN_TYPES, SAMPLES, argument, literal

FIRST_USER_OID = 16384
MISSING = {"0A000", "42883", "42846", "42725", "42704", "42804"}
# These run in a zone without summer time, so that their recorded answers hold all year.
USE_TODAYS_OFFSET = ("timetz(time) timetz", "cast(time,timetz) timetz")
# Of each catalog: a row's function or name, its types, and the columns to compare. Oids are compared by their names.
CATALOGS = {
    "pg_proc": """SELECT proname, proargtypes::text, prorettype, prokind, proretset, provariadic, proisstrict,
        provolatile, proallargtypes, proargmodes, prosecdef, procost > 0 AS procost, prorows > 0 AS prorows,
        prosrc <> '' OR prosqlbody IS NOT NULL AS prosrc FROM pg_proc WHERE pronamespace = 11""",
    "pg_operator": """SELECT o.oprname, concat_ws(' ', nullif(o.oprleft, 0), o.oprright), o.oprresult, o.oprkind,
        proname AS oprcode, c.oprname AS oprcom, n.oprname AS oprnegate, o.oprrest, o.oprjoin FROM pg_operator o
        LEFT JOIN pg_proc p ON p.oid = o.oprcode LEFT JOIN pg_operator c ON c.oid = o.oprcom
        LEFT JOIN pg_operator n ON n.oid = o.oprnegate""",
    "pg_aggregate": """SELECT proname, proargtypes::text, prorettype, aggkind, aggnumdirectargs, aggtransfn, aggfinalfn,
        aggcombinefn, aggfinalextra, aggfinalmodify, oprname AS aggsortop, aggtranstype, agginitval FROM pg_aggregate
        JOIN pg_proc p ON p.oid = aggfnoid LEFT JOIN pg_operator o ON o.oid = aggsortop""",
    "pg_cast": """SELECT 'cast', castsource || ' ' || casttarget, casttarget, castcontext, castmethod,
        proname || ' ' || proargtypes::text AS castfunc FROM pg_cast LEFT JOIN pg_proc p ON p.oid = castfunc""",
    "pg_type": """SELECT 'type', oid::text, oid, typname, typlen, typbyval, typtype, typcategory, typispreferred,
        typdelim, typsubscript, typelem, typarray, typinput, typoutput, typreceive, typsend, typmodin, typmodout,
        typanalyze, typalign, typstorage, typnotnull, typtypmod, typndims, typcollation FROM pg_type
        WHERE oid < 10000 AND typtype <> 'c' AND typelem NOT IN (SELECT oid FROM pg_type WHERE typtype = 'c')""",
}


class Entry(NamedTuple):
    name: str
    types: list[str]
    result: str
    columns: dict[str, Any]

    def __str__(self) -> str:
        return f"{self.name}({','.join(self.types)}) {self.result}"


@opens_session
def connect(port: int) -> Any:
    psycopg2.extensions.string_types.clear()  # values stay as the server's text
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute(f"SET TIME ZONE 'America/New_York'; DROP TYPE IF EXISTS mood, pair; {OWN_TYPES}")
    cursor.execute("SET default_text_search_config = 'english'")
    return cursor


@recorded_whole
def answer(cursor: Any, query: str) -> Any:
    """The type and the rows, or an SQLSTATE."""
    try:
        cursor.execute(query)
    except psycopg2.Error as error:
        assert error.pgcode is not None, f"the connection was lost in: {query}"
        return error.pgcode
    return min(cursor.description[0].type_code, FIRST_USER_OID), cursor.fetchall()


@recorded_whole
def type_of_answer(cursor: Any, query: str) -> Any:
    found = answer(cursor, query)
    return found if isinstance(found, str) else found[:1]


@recorded_whole
def catalog_rows(cursor: Any, query: str) -> tuple[list[str], list[Any]]:
    """With the names of the columns."""
    cursor.execute(query)
    return [column.name for column in cursor.description], cursor.fetchall()


def rounded(result: Any) -> str:
    return re.sub(r"-?\d+(\.\d+)?(e-\d+)?", lambda number: str(round(float(number[0]), 9) + 0), str(result))


class Comparison:
    def __init__(self, postgres_port: int, cairn_port: int, seed: str, calls: int) -> None:
        self.postgres, self.cairn = connect(postgres_port), connect(cairn_port)
        self.seed, self.calls = seed, calls
        self.type_names = dict(answer(self.postgres, "SELECT oid, typname FROM pg_type")[1])
        self.counts: collections.Counter[str] = collections.Counter()

    def differ(self, subject: str, expected: Any, actual: Any) -> None:
        self.counts["differences"] += 1
        print(f"{subject}\n  expected: {str(expected)[:200]}\n  Cairn:    {str(actual)[:200]}")

    def entries(self, cursor: Any, catalog: str) -> Iterator[Entry]:
        columns, rows = catalog_rows(cursor, CATALOGS[catalog])
        for row in rows:
            *types, result = [self.type_names.get(oid, oid) for oid in [*row[1].split(), row[2]]]
            if part_of_function(row[0], [*types, result]) == VALUES:
                yield Entry(row[0], types, result, dict(zip(columns[3:], row[3:])))

    def compare_query(self, entry: Entry, select_list: str) -> bool:
        """Returns whether the two agree."""
        query = "SELECT " + select_list
        if exceptions.reason(exceptions.DIFFERENT_CALLS, query):
            return True
        self.counts["calls"] += 1
        if str(entry) in USE_TODAYS_OFFSET:
            query = f"SET LOCAL TIME ZONE 'Asia/Kolkata'; {query}"
        ask = type_of_answer if exceptions.reason(exceptions.ONLY_TYPE, str(entry)) else answer
        actual = ask(self.cairn, query)
        expected = "0A000" if exceptions.reason(exceptions.REFUSED, str(entry)) else ask(self.postgres, query)
        if isinstance(expected, str) or isinstance(actual, str):
            # Two complaints about the data agree. One about a missing feature agrees only with itself.
            agree = expected == actual or all(isinstance(state, str) and state not in MISSING
                                              for state in (expected, actual))
        elif re.match(r"\w*cmp(_|$)", entry.name):  # only the sign is defined
            agree = re.sub(r"[1-9]\d*", "1", str(expected)) == re.sub(r"[1-9]\d*", "1", str(actual))
        else:
            agree = expected == actual or (bool(exceptions.reason(exceptions.ROUNDED, str(entry)))
                                           and rounded(expected) == rounded(actual))
        if not agree:
            self.differ(query, expected, actual)
        return agree

    def compare_calls(self, entry: Entry, template: str, types: list[str]) -> None:
        chance = random.Random(f"{self.seed} {entry}")  # a new function leaves the other calls as they are
        lists = [template.format(*(argument(entry.name, name, chance if i else None) for name in types))
                 for i in range(self.calls)]
        all(self.compare_query(entry, select_list) for select_list in dict.fromkeys(lists))

    def use_function(self, entry: Entry) -> None:
        types, name = list(entry.types), f'pg_catalog."{entry.name}"'
        if entry.columns["provariadic"] != "0":
            types[-1:] = [self.type_names[entry.columns["provariadic"]]] * 2
        if "populate_record" in entry.name:
            types[0] = "pair"
        call = f"{name}({', '.join(['{}'] * len(types))})"
        if types[:1] == ["cstring"] and entry.result in SAMPLES:
            call, types[0] = call.replace("{}", "textout({}::text)", 1), entry.result
        if entry.columns["prokind"] == "w":
            self.compare_calls(entry, call + " OVER (ORDER BY n) FROM generate_series(1, 3) n", types)
        elif re.fullmatch("jsonb?_to_record(set)?", entry.name):
            self.compare_calls(entry, f"* FROM {call} t(a json, b int[])", types)
        elif entry.result == "record":
            self.compare_calls(entry, f"t::text FROM {call} t LIMIT 5", types)
        elif entry.columns["prokind"] == "f":
            self.compare_calls(entry, call + " LIMIT 5", types)

    def use_aggregate(self, entry: Entry) -> None:
        if entry.columns["aggkind"] == "n":
            direct, fed = [], entry.types or ["int4"]
            call = f"{entry.name}({', '.join('xy'[:len(entry.types)]) or '*'})"
        else:
            direct, fed = entry.types[:int(entry.columns["aggnumdirectargs"])], entry.types[-1:]
            call = f"{entry.name}({'{}' * len(direct)}) WITHIN GROUP (ORDER BY x)"
        rows = ", ".join(["(" + ", ".join(["{}"] * len(fed)) + ")"] * 3)
        self.compare_calls(entry, f"{call} FROM (VALUES {rows}) t({', '.join('xy'[:len(fed)])})", direct + fed * 3)

    def use_operator(self, entry: Entry) -> None:
        self.compare_calls(entry, "{} " * (len(entry.types) - 1) + entry.name + " {}", entry.types)

    def use_cast(self, entry: Entry) -> None:
        self.compare_calls(entry, f'{{}}::"{entry.result}"', entry.types[:1])

    def use_type(self, entry: Entry) -> None:
        name, element = entry.result, entry.result.removeprefix("_")
        if name != element and element in SAMPLES:
            self.compare_calls(entry, f'ARRAY[{{}}, {{}}]::text::"{name}"', [element] * 2)
        for text in [*SAMPLES[name], "(1,x"] if name in SAMPLES else []:
            self.compare_query(entry, literal(name, text))
        if exceptions.reason(exceptions.REFUSED, str(entry)):
            self.compare_query(entry, literal(name, None))

    def compare_row(self, catalog: str, entry: Entry, own: Entry | None) -> None:
        for column, value in entry.columns.items() if own else [("row", "a row")]:
            subject, actual = f"{catalog}.{column} of {entry}", own.columns[column] if own else None
            if value != actual and not exceptions.reason(exceptions.DIFFERENT_ROWS, subject):
                self.differ(subject, value, actual)

    def compare_all(self) -> None:
        uses = {"pg_type": self.use_type, "pg_cast": self.use_cast, "pg_operator": self.use_operator,
                "pg_aggregate": self.use_aggregate, "pg_proc": self.use_function}
        for catalog, use in uses.items():
            own = {str(entry): entry for entry in self.entries(self.cairn, catalog)}
            for entry in sorted(self.entries(self.postgres, catalog), key=str):
                if catalog == "pg_proc" and exceptions.reason(exceptions.NOT_CALLABLE, str(entry)):
                    self.counts["pg_proc: SQL can't call them"] += 1
                    continue
                refused = exceptions.reason(exceptions.REFUSED, str(entry))
                self.counts[f"{catalog}: {'refused' if refused else 'compared'}"] += 1
                use(entry)
                if not refused:
                    self.compare_row(catalog, entry, own.get(str(entry)))
        self.compare_unlisted_casts()

    def compare_added_since(self, older: Any) -> None:
        for catalog, use in ("pg_aggregate", self.use_aggregate), ("pg_proc", self.use_function):
            added = set(map(str, self.entries(self.cairn, catalog))) - set(map(str, self.entries(older, catalog)))
            for entry in self.entries(self.postgres, catalog):
                if str(entry) in added and not exceptions.reason(exceptions.NOT_CALLABLE, str(entry)):
                    self.counts["compared"] += 1
                    use(entry)

    def compare_unlisted_casts(self) -> None:
        """Those through text, and those that must not exist."""
        types = [name for name in SAMPLES if part_of_type(name) == VALUES and not name.startswith("reg")]
        for source, target in itertools.product(types, types if self.calls > 2 else ["text", "int4"]):
            entry = Entry("cast", [source, target], target, {})
            self.compare_query(entry, f'{argument("cast", source, None)}::"{target}"')

    def finish(self) -> None:
        for what, count in sorted(self.counts.items()):
            print(f"{count:6} {what}")
        sys.exit(1 if self.counts["differences"] else 0)
