"""Indexes of ranges, addresses and shapes: seeded searches and exclusion constraints agree with PostgreSQL.

PostgreSQL reads its tables without indexes. The optional second argument is the seed.
"""
# SPDX-License-Identifier: Apache-2.0
import ipaddress
import random
import subprocess
import sys

from cluster import Cluster, by_tier
from oracle import ask, connect
from postgres import BIN
from reads import count_reads
from recording import RecordedPostgres

ROWS, SEARCHES, WRITES = by_tier((500, 30, 20), (3000, 250, 150))
chance = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
OF_RANGES = "&& && @> <@ << >> &< &> -|-".split()
OF_ORDER = "= < <= > >=".split()
OF_AREAS = "&& && && @> <@ ~= << >> &< &> <<| |>> &<| |&>".split()
# From a small integer to a bound, in rising order; and the least and the greatest bound.
ELEMENTS = {
    "int4": ("int4", str, -2**31, 2**31 - 2),
    "int8": ("int8", lambda n: str(2**62 + n), -2**63, 2**63 - 2),
    "num": ("numeric", lambda n: f"{n // 2 + 0.5 if n < 0 else str(n // 2) + '.5' + '0' * 20 + str(n % 2)}",
            "'-Infinity'", "'NaN'"),
    "date": ("date", lambda n: f"date '2000-01-01' + {n}", "'-infinity'", "'infinity'"),
    "tstz": ("timestamptz", lambda n: f"timestamptz '2000-01-01 00:00+00' + interval '{n} microseconds'",
             "'-infinity'", "'infinity'"),
    "float": ("float8", lambda n: str(n / 7), "'-Infinity'", "'NaN'"),
    "uuid": ("uuid", lambda n: f"'{2**127 + n * 2**73:032x}'", f"'{'0' * 32}'", f"'{'f' * 32}'"),
}


def length():
    return chance.randrange(4 ** chance.choice([0, 1, 1, 1, 2, 2, 3, 8]) + 1)


def random_range(stem):
    element, bound, least, greatest = ELEMENTS[stem]
    start = chance.randrange(-300, 300)
    lower = chance.choice([bound(start)] * 20 + ["NULL", least])
    upper = chance.choice([bound(start + length())] * 20 + ["NULL", greatest])
    return f"{stem}range(({lower})::{element}, ({upper})::{element}, '{chance.choice('[(')}{chance.choice(')]')}')"


def random_address():
    first = ipaddress.ip_address(chance.choice(["0.0.0.0", "10.0.0.0", "255.255.252.0", "::", "2001:db8::",
                                                "ffff:" * 7 + "fc00"]))
    bits = first.max_prefixlen
    return f"inet '{first + chance.randrange(1024)}/{bits - chance.choice([0, 0, 1, 4, 7, chance.randint(0, bits)])}'"


def random_shape(kind):
    scale = chance.choice([1, 1, 1, 1 / 64, 2**28 if kind in ("point", "box") else 1])
    x, y, width, height = (n * scale for n in (chance.randint(-40, 40), chance.randint(-40, 40), length(), length()))
    if kind == "polygon":  # no two share a line, where PostgreSQL's answers depend on rounding
        x, y, width, height = (n + chance.random() for n in (x, y, width, height))
    x += chance.choice([0, 0, 4e-7])
    return {"point": f"point '({x},{y})'", "box": f"box '({x},{y}),({x + width},{y + height})'",
            "circle": f"circle '<({x},{y}),{width}>'",
            "polygon": f"polygon '({x},{y}),({x + width},{y}),({x},{y + height})'"}[kind]


def random_cube():
    low = [chance.randint(-6, 6) for _ in range(chance.randint(1, 3))]
    return f"cube(ARRAY{low}::float8[], ARRAY{[x + chance.choice([-1, 1]) * length() for x in low]}::float8[])"


def value(kind):
    if chance.random() < 0.02:
        return f"NULL::{kind}"
    if kind.endswith("multirange"):
        return f"{kind}({', '.join(random_range(kind[:-10]) for _ in range(chance.randrange(4)))})"
    if kind.endswith("range"):
        return random_range(kind[:-5])
    if kind == "cube":
        return random_cube()
    return random_address() if kind == "inet" else random_shape(kind)


def condition(kind, stored):
    operators = OF_AREAS if kind != "point" else "~= << >> <<| |>>".split()
    other = chance.choice([value(kind), chance.choice(stored)])
    if kind == "inet":
        operators = "&& << <<= >> >>=".split() * 2 + OF_ORDER
    elif kind == "cube":
        operators = "&& @> <@ =".split()
    elif kind.endswith("range"):
        stem = kind.removesuffix("range").removesuffix("multi")
        operators, other = chance.choice([
            (OF_RANGES + OF_ORDER, other), (OF_RANGES + OF_ORDER, other), (OF_RANGES, value(stem + "range")),
            (OF_RANGES, value(stem + "multirange"))])
        if chance.random() < 0.1:
            return f"v @> ({ELEMENTS[stem][1](chance.randrange(-300, 300))})::{ELEMENTS[stem][0]}"
    elif kind == "point" and chance.random() < 0.7:
        return f"v <@ {value(chance.choice(['box', 'circle', 'polygon']))}"
    elif kind != "point" and chance.random() < 0.1:
        return f"v @> {value('point')}"
    sign = chance.choice(operators)
    several = ", ".join(chance.sample(stored, chance.choice([2, 2, 5, 300])))
    return chance.choice([f"v {sign} {other}", f"{other} {sign} v"] * 3
                         + [f"v {sign} (SELECT {other})", f"v {sign} ANY (ARRAY[{several}])"])


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql[:500]}: {answer.message}"
    return answer.rows


def agree(postgres, cairn, sql, may_fail=False):
    theirs, ours = ask(postgres, sql), ask(cairn, sql)
    assert theirs == ours and (may_fail or ours.sqlstate is None), f"{sql[:2000]}\n{theirs}\n{ours}"
    return ours


def compare_searches(postgres, cairn, kind, index, partitioned=False):
    stored = [value(kind) for _ in range(ROWS)]
    agree(postgres, cairn, f"CREATE TABLE t (id int PRIMARY KEY, room int, name text, v {kind})" + partitioned * """
        PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (200);
        CREATE TABLE t2 PARTITION OF t DEFAULT""")
    agree(postgres, cairn, "INSERT INTO t VALUES " + ", ".join(
        f"({i}, {i % 3 if i % 5 else i}, 'n{i % 2}', {v})" for i, v in enumerate(stored)))
    rows(cairn, f"CREATE INDEX searched ON t USING {index}")
    for number in range(SEARCHES):
        if number == SEARCHES // 2:  # the rest see the transaction's own writes
            agree(postgres, cairn, f"BEGIN; UPDATE t SET v = {stored[0]} WHERE id % 4 = 0;"
                                   f"DELETE FROM t WHERE id % 7 = 0 AND {condition(kind, stored)}")
        more = chance.choice(["true", "true", "room = 1", "room IN (0, 2, 5)", "room > 1", "name = 'n1'",
                              condition(kind, stored)])
        query = f"SELECT count(*), sum(id * 7 % 1009) FROM t WHERE {condition(kind, stored)} AND {more}"
        agree(postgres, cairn, query)
        assert "NULL::" in query or "searched" in str(rows(cairn, f"EXPLAIN {query}")), query
    sign = "~=" if kind == "point" else "&&"
    agree(postgres, cairn, f"SELECT a.id, count(b.id) FROM t a LEFT JOIN t b ON b.v {sign} a.v AND b.room = a.room "
                           "WHERE a.id < 40 GROUP BY 1 ORDER BY 1")
    agree(postgres, cairn, "COMMIT")
    assert rows(cairn, f"SELECT * FROM cairn.check_table('{'t2' if partitioned else 't'}')") == []
    agree(postgres, cairn, "DROP TABLE t")


def compare_exclusions(postgres, cairn, kind, elements):
    agree(postgres, cairn, f"CREATE TABLE t (id int, room int, v {kind}, w int4range, EXCLUDE USING gist ({elements}))")
    outcomes = set()
    for number in range(WRITES):
        def insert(count):
            return "INSERT INTO t VALUES " + ", ".join(
                f"({100 * number + i}, {chance.randrange(4)}, {value(kind)}, {value('int4range')})"
                for i in range(count))
        some = f"(SELECT max(id) FROM t WHERE id <= {chance.randint(0, 100 * number)})"
        change = [insert(8) + " ON CONFLICT DO NOTHING", insert(1), insert(3), insert(70),
                  f"UPDATE t SET v = {value(kind)}, room = 1 WHERE id = {some}", f"DELETE FROM t WHERE id = {some}"]
        outcomes.add(agree(postgres, cairn, change[number % len(change)], may_fail=True).sqlstate)
    assert outcomes == {None, "23P01"}, (elements, outcomes)
    agree(postgres, cairn, "SELECT id FROM t ORDER BY id")
    agree(postgres, cairn, "DROP TABLE t")


def check_changes_that_keep_the_entry(postgres, cairn):
    agree(postgres, cairn, """CREATE TABLE t (id int, v int4multirange, EXCLUDE USING gist (id WITH <>, v WITH &&));
        INSERT INTO t VALUES (1, '{[1,2), [8,9)}'), (2, '{[4,5)}'), (2, '{[4,6)}')""")
    for change in "v = '{[1,9)}' WHERE id = 1", "id = 3 WHERE v @> 5":
        assert agree(postgres, cairn, f"UPDATE t SET {change}", may_fail=True).sqlstate == "23P01"
    agree(postgres, cairn, "DROP TABLE t")


def check_large_statements(postgres, cairn):
    """These keep the entries that they have read. The only conflict is one between a stored row and a new one."""
    agree(postgres, cairn, "CREATE TABLE t (room int, v int4range, EXCLUDE USING gist (room WITH =, v WITH &&))")
    insert = "INSERT INTO t SELECT g % 2, int4range(40 * g + {}, 40 * g + {}) FROM generate_series(1, 1100) g ORDER BY "
    agree(postgres, cairn, insert.format(0, "1 + g % 20") + "g")
    for order in ["g", "-g", "md5(g::text)"] * by_tier(1, 10):
        overlapping = insert.format(f"30 * (g <> {chance.randint(1, 1100)})::int", 35)
        assert agree(postgres, cairn, overlapping + order, may_fail=True).sqlstate == "23P01"
    agree(postgres, cairn, insert.format(20, 40) + "-g")
    agree(postgres, cairn, "DROP TABLE t")


def check_little_is_read(cairn):
    rows(cairn, "DEALLOCATE ALL; PREPARE free AS SELECT * FROM stays WHERE room = $1 AND during && int8range($2, $3)")
    assert [len(rows(cairn, f"EXECUTE free (1, 100, {100 + 20 * n})")) for n in range(9)] == list(range(9))
    for query, count, read_max in [
            ("SELECT * FROM stays WHERE room = 1 AND during && (SELECT int8range(100, 140))", 2, 2),
            ("SELECT * FROM stays WHERE during @> 505::int8", 1, 1),
            ("SELECT * FROM stays WHERE during @> 505::int8 OR during -|- '[20,30)'", 3, 3),
            ("SELECT * FROM stays a JOIN stays b ON a.during -|- b.during WHERE a.id BETWEEN 11 AND 20", 20, 30)]:
        assert len(rows(cairn, query)) == count, query
        assert count_reads(cairn, query) <= read_max, rows(cairn, f"EXPLAIN ANALYZE {query}")
    assert ask(cairn, "INSERT INTO stays VALUES (0, 1, '[515,516)')").sqlstate == "23P01"


def check_rebuilds(port):
    cairn = connect(port)
    rows(cairn, """CREATE TABLE stays (id int PRIMARY KEY, room int, during int4range,
            EXCLUDE USING gist (during WITH &&, room WITH =));
        INSERT INTO stays SELECT g, g % 2, int4range(10 * g, 10 * g + 10) FROM generate_series(1, 1500) g""")
    for change in ("ALTER TABLE stays ALTER during TYPE int8range USING during::text::int8range",
                   "REINDEX TABLE CONCURRENTLY stays"):
        rows(cairn, change)
        rows(cairn, "ANALYZE stays")
        check_little_is_read(cairn)
    address = ["-h", "127.0.0.1", "-p", str(port), "-U", "cairn"]
    dump = subprocess.run([BIN / "pg_dump", *address, "--clean", "-t", "stays"], check=True, capture_output=True).stdout
    subprocess.run([BIN / "psql", *address, "-Xq", "-v", "ON_ERROR_STOP=1"], input=dump, check=True)
    rows(cairn, "ANALYZE stays")
    check_little_is_read(cairn)


def main():
    with RecordedPostgres() as peer, Cluster(sys.argv[1], 3) as cluster:
        postgres, cairn = connect(peer.port), connect(cluster.port)
        agree(postgres, cairn, """CREATE EXTENSION btree_gist; CREATE EXTENSION cube;
            CREATE TYPE floatrange AS RANGE (subtype = float8); CREATE TYPE uuidrange AS RANGE (subtype = uuid)""")
        rows(cairn, "SET enable_seqscan = off")
        for case in [("int4range", "gist (room, v)"), ("int8range", "spgist (v)", True), ("numrange", "gist (v, room)"),
                     ("daterange", "brin (v)"), ("tstzrange", "gist (name, v) INCLUDE (room)"),
                     ("int4multirange", "gist (v)"), ("inet", "gist (v inet_ops)"), ("point", "spgist (v)"),
                     ("box", "gist (room, v)"), ("circle", "gist (v)"), ("polygon", "gist (v)"), ("cube", "gist (v)"),
                     ("floatrange", "gist (v)"), ("uuidmultirange", "gist (v)")]:
            compare_searches(postgres, cairn, *case)
        for case in [("tstzrange", "room WITH =, v WITH &&"), ("numrange", "room WITH <>, v WITH &&"),
                     ("daterange", "v WITH &&, w WITH &&"), ("int4range", "v WITH -|-"), ("circle", "v WITH &&"),
                     ("int8multirange", "v WITH &&, room WITH ="), ("inet", "v inet_ops WITH &&"),
                     ("int4range", "(id % 9) WITH =, room WITH <>"), ("cube", "v WITH &&"),
                     ("floatrange", "room WITH =, v WITH &&")]:
            compare_exclusions(postgres, cairn, *case)
        check_changes_that_keep_the_entry(postgres, cairn)
        check_large_statements(postgres, cairn)
        check_rebuilds(cluster.port)


if __name__ == "__main__":
    main()
