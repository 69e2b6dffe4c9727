"""Every operator class of pg_opclass spares rows for each of its operators, or CREATE INDEX says that it does not.

Further arguments choose types. A new type needs a line in VALUES, unless its indexes all give a notice.
nearest_test.py covers hnsw and ivfflat.
"""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as its subject is plans, and it builds hundreds of indexes
import re
import sys

from cluster import Cluster
from oracle import ask, connect
from reads import count_reads

ROWS = 60
TEXT, DAY = "lpad(g::text, 3, '0')", "date '2020-01-01' + g"
# The value of row g. It is cast to the type through its text.
VALUES = {name: value for names, value in {
    "int2 int4 int8 oid float4 float8 numeric money xid xid8 cid interval cube regconfig regdictionary": "g",
    "text bpchar name bytea citext ltree lquery tsvector tsquery pg_node_tree": f"'w' || {TEXT} || md5(g::text)",
    "bool": "g > 3", "char": "chr(32 + g)", "bit varbit": "g::bit(8)", "uuid": "lpad(g::text, 32, '0')",
    "date timestamp timestamptz": DAY, "time timetz": "time '00:00' + g * interval '1 minute'",
    "inet": "'10.0.' || g || '.0/24'", "macaddr macaddr8": "lpad(g::text, 12, '0')", "pg_lsn": "'0/' || g",
    "jsonb": "jsonb_build_object('k' || g, g)", "hstore": "'k' || g || '=>1'", "anyarray": "ARRAY[g]",
    "anyenum": "'e' || g", "record tid point": "ROW(g, g)", "vector halfvec": "'[' || g || ']'",
    "sparsevec": "'{1:' || g || '}/1'", "int2vector oidvector": "g", "aclitem": "'u' || g || '=r/cairn'",
    "refcursor": TEXT,
    "int4range int8range numrange anyrange": "int4range(g, g + 1)",
    "daterange tsrange tstzrange": f"daterange({DAY}, {DAY} + 1)",
    "int4multirange int8multirange nummultirange anymultirange": "int4multirange(int4range(g, g + 1))",
    "datemultirange tsmultirange tstzmultirange": f"datemultirange(daterange({DAY}, {DAY} + 1))",
    "box polygon": "box(point(g, g), point(g + 0.5, g + 0.5))", "circle": "circle(point(g, g), 0.25)",
}.items() for name in names.split()}
COLUMN_TYPES = {"anyarray": "int[]", "anyenum": "label", "record": "pair", "bit": "bit(8)", "char": '"char"',
                "anyrange": "int4range", "anymultirange": "int4multirange"}
# $1 is the value of the third row, and $2 that of the third from the end.
ORDER = ["= $1", "< $1", "<= $1", "> $2"]
SIDES = ["<< $1", ">> $2"]
SETS = ["&& $1", "@> $1", "<@ $1"]
AREAS = [*SETS, *SIDES, "~= $1", "&< $1", "&> $2", "<<| $1", "|>> $2", "&<| $1", "|&> $2"]
CONDITIONS = {
    "inet": [*ORDER, "&& $1", "<< $1", "<<= $1", ">> $1", ">>= $1"], "anyarray": ["= $1", *SETS],
    "point": [*SIDES, "~= $1", "<<| $1", "|>> $2", "<@ box '0,0,3,3'", "<@ circle '1,1,2'", "<@ polygon '0,0,5,0,0,5'"],
    "box": AREAS, "polygon": AREAS, "circle": AREAS, "tsvector": ["@@ 'w003:*'"], "tsquery": ["@> $1", "<@ $1"],
    "jsonb": ["@> $1", "? 'k3'", "?| '{k3}'", "?& '{k3}'", "@? '$.k3 ? (@ == 3)'", "@@ '$.k3 == 3'"],
    "jsonb_path_ops": ["@> $1", "@? '$.k3 ? (@ == 3)'", "@@ '$.k3 == 3'"], "cube": ["= $1", *SETS],
    "hstore": ["@> $1", "? 'k3'", "?| '{k3}'", "?& '{k3}'"], "ltree": [*ORDER, "@> $1", "<@ $1", "~ 'w003*'"],
}


def conditions(method, name, kind):
    if method in ("hash", "bloom") or name.endswith("_bloom_ops"):
        return ["= $1"]
    if name.endswith("_trgm_ops"):
        return ["= $1", "% $1", "LIKE '%w003%'", "ILIKE '%W003%'", "~ 'w003'"]
    if method == "btree" or "minmax" in name:
        return ORDER
    if kind.endswith("range"):
        return ["= $1", *SETS, *SIDES, "&< $1", "&> $2", "-|- $1"]
    return CONDITIONS.get(name, CONDITIONS.get(kind, ORDER))


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer.message}"
    return answer.rows


def promised(connection, wanted):
    """Those conditions that no notice has ruled out."""
    limit = re.search(r"speeds up (.*); other conditions read the table", "".join(connection.notices))
    signs = re.split(",? ", limit[1].replace("equality", "=")) if limit else None
    return [condition for condition in wanted if signs is None or condition.split()[0] in signs]


def check_type(connection, kind, classes):
    """Yields what fails."""
    column = COLUMN_TYPES.get(kind, kind)
    rows(connection, f"CREATE TABLE t AS SELECT g, ({VALUES.get(kind, 'NULL')})::text::{column} AS v "
                     f"FROM generate_series(1, {ROWS}) g")
    order = "g" if ask(connection, "SELECT v FROM t ORDER BY v").sqlstate else "v"
    literals = [f"{text}::{column}" for text, in rows(connection, f"SELECT format('%L', v) FROM t ORDER BY {order}")]
    for method, name in classes:
        connection.notices.clear()
        rows(connection, f"CREATE INDEX i ON t USING {method} (v {name})")
        for condition in promised(connection, conditions(method, name, kind)):
            query = "SELECT g FROM t WHERE v " + condition.replace("$1", literals[2]).replace("$2", literals[-3])
            read = count_reads(connection, query)
            if read is None and ask(connection, query).sqlstate in ("42883", "0A000") and condition in ORDER:
                continue  # the type has no such operator
            if kind not in VALUES or read is None or read > ROWS // 6:
                yield f"{method} {name} of {kind}: {query} reads {read} rows"
        rows(connection, "DROP INDEX i")
    rows(connection, "DROP TABLE t")


def main():
    with Cluster(sys.argv[1], aged=False) as cluster:  # plans are the subject, and hundreds of indexes are built
        connection = connect(cluster.port)
        for name, in rows(connection, "SELECT name FROM pg_available_extensions ORDER BY 1"):
            rows(connection, f'CREATE EXTENSION IF NOT EXISTS "{name}" CASCADE')
        labels = ", ".join(f"'e{g + 1}'" for g in range(ROWS))
        rows(connection, f"CREATE TYPE label AS ENUM ({labels}); CREATE TYPE pair AS (a int, b int)")
        classes = {"int4": [("brin", "int4_bloom_ops"), ("brin", "int4_minmax_multi_ops")]}
        for kind, method, name in rows(connection, """
                SELECT typname, amname, opcname FROM pg_opclass JOIN pg_am a ON a.oid = opcmethod
                JOIN pg_type t ON t.oid = opcintype WHERE amname NOT IN ('hnsw', 'ivfflat')
                AND typname <> 'unknown' ORDER BY 1, 2, 3"""):
            classes.setdefault(kind, []).append((method, name))
        rows(connection, "SET enable_seqscan = off")
        failures = [failure for kind in sys.argv[2:] or classes
                    for failure in check_type(connection, kind, classes[kind])]
        assert not failures, "\n".join(failures)
        count = sum(map(len, classes.values()))
        print(count, "operator classes")
        assert count > 200
        rows(connection, "CREATE TABLE t (a int, b int); CREATE INDEX ON t USING brin (a, b)")
        assert "also limit the keys before it" in connection.notices[-1]


if __name__ == "__main__":
    main()
