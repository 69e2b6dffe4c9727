"""What CQL statements do. Each check gets a session that uses a keyspace."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import json
import random
import uuid
from typing import Any

from cassandra import AlreadyExists, InvalidRequest
from cassandra.protocol import ConfigurationException, SyntaxException
from cassandra.query import UNSET_VALUE, BatchStatement, SimpleStatement
from cassandra.util import Date, Duration, Time
from cluster import wait_until
from cql_client import fails, same


def rows(session: Any, text: str, page_size: int = 5000) -> list[Any]:
    return list(session.execute(SimpleStatement(text, fetch_size=page_size)))


def check_types(session: Any) -> None:
    samples: dict[str, tuple[str, Any]] = {
        "ascii": ("'a''b'", "a'b"), "bigint": ("-9223372036854775808", -2**63), "blob": ("0x00ff", b"\0\xff"),
        "boolean": ("true", True), "date": ("'1969-12-31'", Date(-1)),
        "decimal": ("-1.50e-3", decimal.Decimal("-.00150")),
        "double": ("1e100", 1e100), "duration": ("1y2d3ms", Duration(12, 2, 3000000)), "float": ("-0.5", -0.5),
        "inet": ("'::1'", "::1"), "int": ("7", 7), "smallint": ("-300", -300), "text": ("$$é'$$", "é'"),
        "time": ("'01:02:03.000000004'", Time(3723000000004)), "tinyint": ("-128", -128),
        "varint": (str(-2**80), -2**80),
        "timestamp": ("'2020-02-29 12:00:00.5+0130'", datetime.datetime(2020, 2, 29, 10, 30, 0, 500000)),
        "uuid": (str(uuid.UUID(int=5)), uuid.UUID(int=5)), "list<int>": ("[2, 1, 2]", [2, 1, 2]),
        "set<text>": ("{'b', 'a', 'b'}", {"a", "b"}),
        "map<int, frozen<list<int>>>": ("{2: [], 1: [1]}", {1: [1], 2: []}),
        "tuple<int, text>": ("(1, null)", (1, None)),
    }
    names = ", ".join(f"c{i}" for i in range(len(samples)))
    literals, values = zip(*samples.values())
    session.execute(f"CREATE TABLE types (k int PRIMARY KEY, {', '.join(f'c{i} {t}' for i, t in enumerate(samples))})")
    session.execute(f"INSERT INTO types (k, {names}) VALUES (1, {', '.join(literals)})")
    session.execute(session.prepare(f"INSERT INTO types (k, {names}) VALUES (2{', ?' * len(values)})"), values)
    text = rows(session, "SELECT JSON * FROM types WHERE k = 1")[0][0]
    session.execute("INSERT INTO types JSON %s", [text.replace('"k": 1', '"k": 3')])
    same(json.loads(text)["c16"], "2020-02-29 10:30:00.500Z")
    same(rows(session, f"SELECT {names} FROM types WHERE k IN (1, 2, 3)"), [values] * 3)


def check_order_and_paging(session: Any) -> None:
    """Random slices in both directions, with pages of any size, against a sorted list."""
    dice = random.Random(1)
    session.execute("CREATE TABLE wide (p int, a varint, b text, s int STATIC, v int, PRIMARY KEY (p, a, b)) "
                    "WITH CLUSTERING ORDER BY (a DESC, b ASC)")
    session.execute("CREATE INDEX ON wide (v)")
    keys = [(p, a, b) for p in range(3) for a in (2**70, 256, 1, 0, -1, -129) for b in ("", "a", "a\0", "b")]
    model = [(*key, key[0], dice.randrange(3)) for key in keys if dice.random() < 0.7]
    batch, insert = BatchStatement(), session.prepare("INSERT INTO wide (p, a, b, s, v) VALUES (?, ?, ?, ?, ?)")
    for row in model:
        batch.add(insert, row)
    session.execute(batch)
    for _ in range(25):
        p, a, b = dice.choice(keys)
        size, limit, backward = dice.randint(1, 9), dice.randint(1, 20), dice.random() < 0.5
        where, wanted = dice.choice([(f"a > {a}", lambda row: row[1] > a),
                                     (f"a IN ({a}, 1)", lambda row: row[1] in (a, 1)),
                                     (f"(a, b) <= ({a}, '{b}')", lambda row: row[1:3] <= (a, b)),
                                     (f"a = {a} AND b >= '{b}'", lambda row: row[1] == a and row[2] >= b)])
        expected = [row for row in model if row[0] == p and wanted(row)][::-1 if backward else 1][:limit]
        order = "ASC" if backward else "DESC"
        text = f"SELECT * FROM wide WHERE p = {p} AND {where} ORDER BY a {order} LIMIT {limit}"
        same(rows(session, text, size), expected)
    session.execute("UPDATE wide SET s = 9 WHERE p = 3")
    ring = (1, 0, 2, 3)  # by their tokens
    everything = sorted([*model, (3, None, None, 9, None)], key=lambda row: ring.index(row[0]))
    for size in (1, 7):
        same(rows(session, "SELECT * FROM wide", size), everything)
        same(rows(session, "SELECT * FROM wide WHERE v = 1", size), [row for row in everything if row[4] == 1])
        same(rows(session, "SELECT DISTINCT p FROM wide WHERE token(p) > token(1)", size), [(0,), (2,), (3,)])
        same(rows(session, "SELECT p FROM wide PER PARTITION LIMIT 2", size), [(p,) for p in (1, 1, 0, 0, 2, 2, 3)])
        same(rows(session, "SELECT count(v) FROM wide GROUP BY p", size),
             [(sum(r[0] == p for r in model),) for p in ring])
    for operator in "<", "<=":  # tools that split the ring end its last range with the least token
        text = f"SELECT DISTINCT p FROM wide WHERE token(p) > token(0) AND token(p) {operator} {-2**63}"
        same(rows(session, text), [(2,), (3,)])
    same(rows(session, "SELECT token(p) FROM wide WHERE p = 3"), [(9010454139840013625,)])
    session.execute("DELETE FROM wide WHERE p = 0 AND (a, b) > (0, 'a')")
    session.execute("DELETE FROM wide WHERE p IN (1, 3)")
    left = [row for row in model if row[0] == 2 or (row[0] == 0 and row[1:3] <= (0, "a"))]
    same(rows(session, "SELECT * FROM wide"), left)
    same(rows(session, "SELECT * FROM wide WHERE v = 1"), [row for row in left if row[4] == 1])


def check_collections(session: Any) -> None:
    session.execute("CREATE TYPE place (city text)")
    session.execute("CREATE TABLE things (k int PRIMARY KEY, l list<int>, m map<text, int>, u place, f frozen<place>)")
    session.execute("INSERT INTO things (k, l, m, f) VALUES (1, [1, 2, 2, 3], {'a': 1, 'b': 2}, {city: 'Oslo'})")
    for target in ("l", "keys(m)", "entries(m)", "f"):
        session.execute(f"CREATE INDEX ON things ({target})")
    session.execute("ALTER TYPE place ADD zip int")
    session.execute("UPDATE things SET l[0] = 7, l = [0] + l, l -= [3], m['c'] = 3, m -= {'a'}, u.zip = 5 WHERE k = 1")
    session.execute(session.prepare("UPDATE things SET l = ?, u.city = ? WHERE k = 1"), [UNSET_VALUE, "Rome"])
    same(rows(session, "SELECT l, m, u, f FROM things"),
         [([0, 7, 2, 2], {"b": 2, "c": 3}, ("Rome", 5), ("Oslo", None))])
    for where, count in (("l CONTAINS 2", 1), ("l CONTAINS 3", 0), ("m CONTAINS KEY 'c'", 1),
                         ("m CONTAINS KEY 'a'", 0), ("m['b'] = 2", 1), ("m['b'] = 3", 0),
                         ("f = {city: 'Oslo'}", 1)):
        same((where, len(rows(session, f"SELECT k FROM things WHERE {where}"))), (where, count))
    fails(InvalidRequest, "ALLOW FILTERING", session.execute, "SELECT k FROM things WHERE m CONTAINS 2")
    same(rows(session, "SELECT k FROM things WHERE m CONTAINS 2 ALLOW FILTERING"), [(1,)])
    same(rows(session, "SELECT m['c'], m['a'..'b'], m['d'..] FROM things"), [(3, {"b": 2}, None)])
    session.execute("CREATE TABLE places (p frozen<place> PRIMARY KEY)")
    fails(InvalidRequest, "partition key", session.execute, "ALTER TYPE place ADD street text")
    fails(InvalidRequest, "still used", session.execute, "DROP TYPE place")


def check_changes_of_one_list(session: Any) -> None:
    """Each sees what the earlier ones of its statement have done."""
    session.execute("CREATE TABLE queue (k int PRIMARY KEY, l list<int>)")
    for statement, result in (("DELETE l[0], l[1] FROM queue", [20, 40]),
                              ("UPDATE queue SET l = l + [50], l[4] = 51", [10, 20, 30, 40, 51]),
                              ("UPDATE queue SET l = [1, 2] + l, l[1] = 3, l[2] = 4", [1, 3, 4, 20, 30, 40]),
                              ("UPDATE queue SET l = l - [10, 30], l[1] = 5", [20, 5]),
                              ("UPDATE queue SET l[0] = 30, l = l + [30, 6], l = l - [30]", [20, 40, 6])):
        session.execute("INSERT INTO queue (k, l) VALUES (1, [10, 20, 30, 40])")
        session.execute(statement + " WHERE k = 1")
        same((statement, rows(session, "SELECT l FROM queue")), (statement, [(result,)]))
    fails(InvalidRequest, "list has size 2", session.execute, "UPDATE queue SET l = l - [6], l[2] = 0 WHERE k = 1")
    session.execute("BEGIN BATCH DELETE l[0], l[0] FROM queue WHERE k = 1; UPDATE queue SET l[2] = 7 WHERE k = 1; "
                    "APPLY BATCH")
    same(rows(session, "SELECT l FROM queue"), [([7],)])


def check_conditions_and_counters(session: Any) -> None:
    session.execute("CREATE TABLE seats (show int, seat int, sold int STATIC, buyer text, PRIMARY KEY (show, seat))")
    take = "INSERT INTO seats (show, seat, buyer) VALUES (1, 1, '{}') IF NOT EXISTS"
    same(rows(session, take.format("a")), [(True,)])
    same(rows(session, take.format("b")), [(False, 1, 1, None, "a")])
    sale = ("BEGIN BATCH UPDATE seats SET sold = 1 WHERE show = 1 IF sold = null; "
            "UPDATE seats SET buyer = '{}' WHERE show = 1 AND seat = 2; APPLY BATCH")
    same([rows(session, sale.format(buyer))[0][0] for buyer in "cd"], [True, False])
    same(rows(session, "DELETE FROM seats WHERE show = 1 AND seat = 1 IF buyer IN ('x', 'y')"), [(False, "a")])
    same(rows(session, "SELECT sold, buyer FROM seats"), [(1, "a"), (1, "c")])
    session.execute("CREATE TABLE hits (k int PRIMARY KEY, n counter)")
    for pending in [session.execute_async("UPDATE hits SET n = n + 2 WHERE k = 1") for _ in range(20)]:
        pending.result()
    session.execute("UPDATE hits SET n = n -1 WHERE k = 1")
    same(rows(session, "SELECT n FROM hits"), [(39,)])


def check_order_in_a_batch(session: Any) -> None:
    """A deletion or the greater value wins, with a warning where that may not be the last statement."""
    session.execute("CREATE TABLE twice (p int, c int, v int, m map<int, int>, s int STATIC, PRIMARY KEY (p, c))")
    row = "WHERE p = 1 AND c = 1"

    def warns(*statements: str) -> bool:
        return bool(session.execute(f"BEGIN BATCH {'; '.join(statements)}; APPLY BATCH").response_future.warnings)

    def update(assignment: str) -> str:
        return f"UPDATE twice SET {assignment} {row}"

    for earlier in (f"DELETE FROM twice {row}", "DELETE FROM twice WHERE p = 1", f"DELETE v FROM twice {row}",
                    update("v = 9")):
        same((earlier, warns(earlier, update("v = 2"))), (earlier, True))
        same([v for v, in rows(session, "SELECT v FROM twice") if v], [9] if "9" in earlier else [])
    session.execute("ALTER TABLE twice ADD l list<int>")
    for first, second, column, wanted in (("v = 2", "v = -1", "v", -1), ("m[1] = 2", "m[1] = 3", "m", {0: 0, 1: 3}),
                                          ("m = m - {1}", "m[1] = 1", "m", {0: 0}),
                                          ("m = null", "m[1] = 1", "m", {1: 1}),
                                          ("m = {1: 5, 2: 1}", "m = {1: 4}", "m", {1: 5, 2: 1}),
                                          ("l[0] = 7", "l[0] = 8", "l", [8, 2]), ("l = l - [1]", "l[1] = 1", "l", [1]),
                                          ("l = l + [1]", "l = l - [1]", "l", [2, 1])):
        for pair in ((first, second), (second, first)):
            session.execute(update("m = {0: 0}, l = [1, 2]"))
            warns(*map(update, pair))
            same((pair, rows(session, f"SELECT {column} FROM twice")), (pair, [(wanted,)]))
    for earlier, later, warned in (("m[1] = 2", "m[1] = 1", True), ("m = m - {1}", "m = m + {1: 1}", True),
                                   ("m[1] = 2", "m = {2: 2}", True), ("m[1] = 2", "m[2] = 1", False),
                                   ("m = m + {1: 1}", "m = m + {2: 2}", False), ("v = 1", "v = null", False),
                                   ("s = 1, v = 1", "s = 1, m = {}", False)):
        same((earlier, later, warns(update(earlier), update(later))), (earlier, later, warned))
    same(warns(update("v = 3"), f"DELETE FROM twice {row}"), False)
    same(warns(f"DELETE FROM twice {row}", "INSERT INTO twice (p, c, s) VALUES (1, 2, 5)"), False)


def check_empty_collections(session: Any) -> None:
    """A condition orders a missing collection as the empty one, unless it is frozen."""
    session.execute("CREATE TABLE bare (k int PRIMARY KEY, v int, l list<int>, s set<int>, m map<int, int>, "
                    "f frozen<list<int>>)")
    session.execute("INSERT INTO bare (k, l) VALUES (1, [])")

    def holding(column: str, value: str) -> list[str]:
        return [op for op in ("<", "<=", "=", "!=", ">=", ">")
                if rows(session, f"UPDATE bare SET v = 1 WHERE k = 1 IF {column} {op} {value}")[0][0]]

    for column, empty, filled in (("l", "[]", "[-1]"), ("s", "{}", "{-1}"), ("m", "{}", "{-1: 0}")):
        same(holding(column, filled), ["<", "<=", "!="])
        same(holding(column, empty), ["<=", "=", ">="])
    same(holding("f", "[1]"), ["!="])


def check_refused_static_conditions(session: Any) -> None:
    """The answer has them within the rows that were checked, or else within the partition's first row."""
    session.execute("CREATE TABLE shelves (p int, c int, s int STATIC, r int, PRIMARY KEY (p, c))")
    update = "UPDATE shelves SET s = 2 WHERE p = 1 IF s = 1"
    same(rows(session, update), [(False,)])
    for c in 4, 5, 6:
        session.execute(f"INSERT INTO shelves (p, c, r) VALUES (1, {c}, {c}0)")
    session.execute("DELETE FROM shelves WHERE p = 1 AND c = 4")
    same(rows(session, update), [(False, None)])
    session.execute("UPDATE shelves SET s = 7 WHERE p = 1")
    same(rows(session, update), [(False, 7)])
    same(rows(session, f"BEGIN BATCH {update}; APPLY BATCH"), [(False, 1, 5, 7)])
    same(rows(session, "INSERT INTO shelves (p, s) VALUES (1, 8) IF NOT EXISTS"), [(False, 1, 5, 7, 50)])
    on_rows = "".join(f"DELETE FROM shelves WHERE p = 1 AND c = {c} IF r = 0; " for c in (4, 5, 6))
    both = f"BEGIN BATCH {update}; {on_rows} APPLY BATCH"
    same(rows(session, both), [(False, 1, 5, 7, 50), (False, 1, 6, 7, 60)])
    session.execute("DELETE FROM shelves WHERE p = 1 AND c > 0")
    same(rows(session, both), [(False, 1, None, 7, None)])
    same(rows(session, f"BEGIN BATCH {update}; APPLY BATCH"), [(False, 1, None, 7)])


def check_static_values_alone(session: Any) -> None:
    """As in Cassandra, they are a row whatever is selected, unless the query restricts the rows."""
    session.execute("CREATE TABLE lone (p int, c int, r int, s int STATIC, PRIMARY KEY (p, c))")
    session.execute("INSERT INTO lone (p, s) VALUES (1, 2)")
    for selected, row in (("*", (1, None, 2, None)), ("r", (None,)), ("p", (1,)), ("count(*)", (1,))):
        same(rows(session, f"SELECT {selected} FROM lone WHERE p = 1"), [row])
    for restriction in ("c > 0", "r = 0 ALLOW FILTERING"):
        same(rows(session, f"SELECT * FROM lone WHERE p = 1 AND {restriction}"), [])


def check_decimal_average(session: Any) -> None:
    """Cassandra's running mean: each step is rounded half to even, at the largest scale so far."""
    session.execute("CREATE TABLE means (p int, c int, d decimal, PRIMARY KEY (p, c))")
    cases = [("", "0"), ("1 2", "1"), ("1 4", "3"), ("-1 -2", "-1"), ("1.1 1.2", "1.1"), ("1.10 1.2", "1.15"),
             ("1 2 2.00", "1.33"), ("0 0 2", "1"), ("1e2 3e2", "200"), (f"0 {10**30 + 1}", str(10**30 // 2))]
    for p, (values, mean) in enumerate(cases):
        for c, value in enumerate(values.split()):
            session.execute(f"INSERT INTO means (p, c, d) VALUES ({p}, {c}, {value})")
        same((values, str(rows(session, f"SELECT avg(d) FROM means WHERE p = {p}")[0][0])), (values, mean))
    same(rows(session, "SELECT avg(cast(d AS double)) FROM means WHERE p = 1"), [(1.5,)])
    same(rows(session, "SELECT sum(d) FROM means WHERE p = 5"), [(decimal.Decimal("2.30"),)])


def check_expiry(session: Any) -> None:
    session.execute("CREATE TABLE brief (k int PRIMARY KEY, v int, s set<int>) WITH default_time_to_live = 9000")
    session.execute("INSERT INTO brief (k, v, s) VALUES (1, 1, {1})")
    session.execute("UPDATE brief USING TTL 1 SET s = s + {2} WHERE k = 1")
    session.execute("INSERT INTO brief (k, v) VALUES (2, 2) USING TTL 1")
    assert 8000 < rows(session, "SELECT ttl(v) FROM brief WHERE k = 1")[0][0] <= 9000
    wait_until(lambda: rows(session, "SELECT k, v, s FROM brief") == [(1, 1, {1})], "a row and an element expire")


def check_schema_changes(session: Any) -> None:
    session.execute("CREATE TABLE moving (k int PRIMARY KEY, a int)")
    select = session.prepare("SELECT * FROM moving WHERE k = ?")
    session.execute("INSERT INTO moving (k, a) VALUES (1, 2)")
    for change, row in (("ADD b text", (1, 2, None)), ("DROP a", (1, None)), ("ADD a text", (1, None, None)),
                        ("RENAME k TO key", None)):
        session.execute(f"ALTER TABLE moving {change}")
        if row is not None:
            same(session.execute(select, [1]).one(), row)
    keyspaces = session.cluster.metadata.keyspaces  # an earlier event's refresh may overtake that of the last change
    wait_until(lambda: list(keyspaces[session.keyspace].tables["moving"].columns) == ["key", "a", "b"],
               "the driver knows the new columns")
    fails(AlreadyExists, "moving", session.execute, "CREATE TABLE moving (k int PRIMARY KEY)")
    session.execute("TRUNCATE moving")
    same(rows(session, "SELECT count(*) FROM moving"), [(0,)])
    for kind, words, text in (
            (InvalidRequest, "trigger", "CREATE TRIGGER t ON moving USING 't'"),
            (SyntaxException, "line 2:6", "SELECT *\nFROM  WHERE"),
            (SyntaxException, "64 levels", "SELECT " + "(" * 100000),
            (ConfigurationException, "one data center",
             "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'mars': 1}")):
        fails(kind, words, session.execute, text)
    session.execute("DROP TABLE moving")


CHECKS = [check_types, check_order_and_paging, check_collections, check_conditions_and_counters, check_expiry,
          check_schema_changes, check_empty_collections, check_static_values_alone, check_decimal_average,
          check_order_in_a_batch, check_changes_of_one_list, check_refused_static_conditions]
