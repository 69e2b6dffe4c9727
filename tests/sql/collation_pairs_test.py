#!/usr/bin/python3
"""Each kind of expression that has or passes on a collation meets each clause that follows one, beside PostgreSQL.

The collation ignores case, so a lost or an invented collation changes the answer. Each pair runs for text, varchar,
char and name, as a typed query and as a stored view. Expressions are also stored in checks, indexes and columns.
Where the "C" of a name meets that collation, the two differ in what they refuse, so only answers are compared there.
The quick tier gives each expression and each clause a few partners; the full tier tries every second pair.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import by_tier  # noqa: E402
from recording import RecordedPostgres  # noqa: E402
from scripts import answer, statements  # noqa: E402
from shared_cluster import shared_cluster  # noqa: E402
from statements import connect  # noqa: E402

TYPES = ("text", "varchar", "char(1)", "name")
SCHEMA = """
SET check_function_bodies = off;
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN folded AS {type} COLLATE ci;
CREATE DOMAIN above AS folded;
CREATE DOMAIN plain AS {type};
CREATE DOMAIN listed AS {type}[] COLLATE ci;
CREATE TYPE pair AS (f {type} COLLATE ci, g folded, h {type});
CREATE TABLE t (id int PRIMARY KEY, s {type} COLLATE ci, p {type}, d folded, c pair, a {type}[] COLLATE ci, ds folded[],
                l listed);
INSERT INTO t SELECT n, v, v, v, ROW(v, v, v)::pair, ARRAY[v], ARRAY[v::folded], ARRAY[v]
FROM unnest(ARRAY['a', 'A', 'b', 'B', 'c', NULL]) WITH ORDINALITY u (v, n);
CREATE FUNCTION of_id(n int) RETURNS folded IMMUTABLE LANGUAGE sql AS $$ SELECT substr('aAbBc', nullif(n, 6), 1) $$;
CREATE FUNCTION inlined(v {type}) RETURNS folded IMMUTABLE LANGUAGE sql AS $$ SELECT v $$;
CREATE FUNCTION called(v {type}) RETURNS folded IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN v; END $$;
CREATE FUNCTION resolved(v {type}) RETURNS above IMMUTABLE RETURN v;
CREATE FUNCTION one_output(n int, OUT x folded) IMMUTABLE LANGUAGE sql AS $$ SELECT of_id(n) $$;
CREATE FUNCTION defaulted(n int, v text = '') RETURNS folded IMMUTABLE LANGUAGE sql AS $$ SELECT of_id(n) || v $$;
CREATE FUNCTION unwrapped(v folded) RETURNS {type} IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN v; END $$;
CREATE FUNCTION same(v anyelement) RETURNS anyelement IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN v; END $$;
CREATE FUNCTION as_array(n int) RETURNS folded[] IMMUTABLE LANGUAGE sql AS $$ SELECT ARRAY[of_id(n)] $$;
CREATE FUNCTION as_list(n int) RETURNS listed IMMUTABLE LANGUAGE sql AS $$ SELECT ARRAY[of_id(n)::{type}] $$;
CREATE FUNCTION as_pair(n int) RETURNS pair IMMUTABLE LANGUAGE sql
    AS $$ SELECT ROW(of_id(n), of_id(n), of_id(n))::pair $$;
CREATE FUNCTION as_set(n int) RETURNS SETOF folded STABLE LANGUAGE sql AS $$ SELECT of_id(n) $$;
CREATE FUNCTION as_rows(n int) RETURNS SETOF t STABLE LANGUAGE sql AS $$ SELECT * FROM t WHERE id = n $$;
CREATE FUNCTION as_column(n int) RETURNS TABLE (x folded) LANGUAGE plpgsql
    AS $$ BEGIN x = of_id(n); RETURN NEXT; END $$;
CREATE FUNCTION as_table(n int) RETURNS TABLE (x folded, y {type}) STABLE LANGUAGE sql
    AS $$ SELECT of_id(n), p FROM t WHERE id = n $$;
CREATE FUNCTION as_outputs(v {type}, OUT x folded, OUT y {type}) IMMUTABLE LANGUAGE sql AS $$ SELECT v::folded, v $$;
CREATE FUNCTION both_ways(v anyelement, OUT x anyelement, OUT n int) IMMUTABLE LANGUAGE sql AS $$ SELECT v, 1 $$;
CREATE FUNCTION as_record(n int) RETURNS record LANGUAGE sql AS $$ SELECT n, of_id(n)::{type} $$;
CREATE FUNCTION is_a(v {type}) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN v = 'A'; END $$;
CREATE FUNCTION is_a_inlined(v {type}) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT v = 'A' $$;
CREATE FUNCTION is_folded_a(v folded) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN v = 'A'; END $$;
CREATE FUNCTION is_folded_a_inlined(v folded) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT v = 'A' $$;
CREATE FUNCTION is_folded_a_resolved(v folded) RETURNS bool IMMUTABLE RETURN v = 'A';
CREATE FUNCTION step(state int, n int) RETURNS int LANGUAGE sql AS $$ SELECT n $$;
CREATE AGGREGATE latest(int) (sfunc = step, stype = int, finalfunc = of_id);
CREATE OPERATOR ### (rightarg = int, function = of_id);
"""
# Each gives the letter of the row `t`. These may also be stored in a table's definition.
OF_THE_ROW = """
one_output(id); defaulted(id); defaulted(id, ''); p::name::text;
s; p; d; p COLLATE ci; s COLLATE "C"; s COLLATE "default"; p::folded; p::above; s::plain; d::{type};
(p COLLATE "C")::folded; (s COLLATE "default")::folded; s::text; s::varchar(3); s::char(1); p::text; (c).f; (c).g;
(c).h; (ROW(p, p, p)::pair).f; (ROW(s, s, s)::pair).h; (ROW(id, s)).f2; a[1]; ds[1]; l[1]; (a[1:1])[1]; (ARRAY[s])[1];
(ARRAY[p]::folded[])[1]; (ARRAY[p]::listed)[1]; (ARRAY[p::folded])[1]; (array_append(a, 'x'))[1]; (a || p)[1];
array_to_string(a, ''); of_id(id); inlined(p); called(p); resolved(p); called(p COLLATE "C"); unwrapped(p);
unwrapped(d); same(d); same(s); same(p); (as_array(id))[1]; (as_list(id))[1]; (as_pair(id)).f; (as_pair(id)).g;
(as_pair(id)).h; (as_outputs(p)).x; (as_outputs(s)).y; ### id; (both_ways(s)).x; (both_ways(p)).x; d::folded;
(d COLLATE "C")::folded; CASE WHEN id > 0 THEN s END; CASE WHEN id > 0 THEN p ELSE d END;
CASE s WHEN 'x' THEN 'x' ELSE p END; CASE WHEN id > 0 THEN of_id(id) ELSE 'x' END; coalesce(s, p); coalesce(p, d);
coalesce(of_id(id), NULL); nullif(s, 'x'); nullif(p, d || 'x'); greatest(s, NULL); least(p, of_id(id)); s || '';
p || ''; of_id(id) || ''; substr(d, 1); btrim(p, s || 'x') || p; to_jsonb(s) #>> '{{}}'; jsonb_build_array(p) ->> 0;
(jsonb_populate_record(NULL::pair, jsonb_build_object('f', p))).f
"""
IN_A_QUERY = """
(SELECT s); (SELECT p COLLATE ci); (SELECT of_id(id)); (ARRAY(SELECT s))[1]; (SELECT v FROM (VALUES (s)) w (v));
(SELECT t.*::t).s; (SELECT v FROM (VALUES (1, p), (2, d)) w (n, v) WHERE n = 1);
(SELECT v FROM (VALUES (p COLLATE ci)) w (v)); (WITH w AS (SELECT s AS v) SELECT v FROM w);
(WITH w AS MATERIALIZED (SELECT of_id(id) AS v) SELECT v FROM w);
(WITH RECURSIVE w (v) AS (SELECT s UNION SELECT v FROM w) SELECT v FROM w); (SELECT p UNION SELECT s);
(SELECT s INTERSECT SELECT p); (SELECT p UNION ALL SELECT of_id(id) LIMIT 1); (SELECT p COLLATE ci UNION SELECT p);
(SELECT s UNION SELECT p COLLATE "C"); (SELECT v FROM unnest(a) v); (SELECT v FROM unnest(ds) v);
(SELECT v FROM unnest(as_array(id)) v); (SELECT unnest(l)); (SELECT v FROM unnest(a, ARRAY[p]) w (u, v));
(SELECT f FROM unnest(ARRAY[c])); (SELECT v FROM unnest(a) WITH ORDINALITY w (v, n)); (SELECT v FROM of_id(id) v);
(SELECT v FROM as_set(id) v); (SELECT as_set(id)); (SELECT x FROM as_column(id)); (SELECT x FROM as_table(id));
(SELECT y FROM as_table(id)); (SELECT r.s FROM as_rows(t.id) r); (SELECT r.p FROM as_rows(t.id) r);
(SELECT (as_rows(id)).d); (SELECT g FROM as_pair(id)); (SELECT x FROM as_outputs(p));
(SELECT v FROM ROWS FROM (of_id(id), as_set(id)) w (v, u)); (SELECT v FROM as_record(id) w (n int, v folded));
(SELECT v FROM jsonb_to_record(jsonb_build_object('v', p)) w (v folded)); (SELECT x FROM both_ways(s));
(SELECT p COLLATE ci UNION SELECT p UNION ALL SELECT p COLLATE "default" LIMIT 1);
(SELECT min(u.s) FROM t u WHERE u.id = t.id); (SELECT max(of_id(u.id)) FROM t u WHERE u.id = t.id);
(SELECT latest(u.id) FROM t u WHERE u.id = t.id); (SELECT (array_agg(u.d))[1] FROM t u WHERE u.id = t.id);
(SELECT string_agg(u.p, '' ORDER BY u.s) FROM t u WHERE u.id = t.id);
(SELECT string_agg(u.s, '') FROM t u WHERE u.id = t.id);
(SELECT mode() WITHIN GROUP (ORDER BY u.s) FROM t u WHERE u.id = t.id);
(SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY u.d) FROM t u WHERE u.id = t.id);
(SELECT first_value(u.s) OVER () FROM t u WHERE u.id = t.id);
(SELECT lag(u.p, 1, u.d) OVER () FROM t u WHERE u.id = t.id);
(SELECT v FROM (SELECT p AS v) x JOIN (SELECT s AS v) y USING (v));
(SELECT v FROM (SELECT p AS v) x FULL JOIN (SELECT s AS v) y USING (v) LIMIT 1);
(SELECT u.s FROM t u WHERE u.id = t.id GROUP BY ROLLUP (u.s) HAVING grouping(u.s) = 0)
"""
CONDITIONS = """
@ = 'A'::text; @ = 'A'; 'A' <> @; @ < 'B'; @ IN ('A', 'x'); @ NOT IN ('A', 'B'); @ IN ('A', 'x', chr(id));
'A' IN (@, chr(id)); @ = ANY ('{{A,x}}'); @ <> ALL (ARRAY['A', 'x']); @ >= ANY (ARRAY['B'::{type}]);
'A' = ANY (ARRAY[@]); @ BETWEEN 'A' AND 'B'; @ IS DISTINCT FROM 'A'; nullif(@, 'A') IS NULL;
CASE @ WHEN 'A' THEN true ELSE false END; (@, 1) = ('A', 1); (@, id) < ('A', 2); (@, 1) IN (('A', 1), ('x', 2));
ascii(greatest(@, 'Bb')) = 66; ARRAY[(@)::{type}] = '{{A}}'; ARRAY[(@)::{type}] && '{{A}}'; ;
array_position(ARRAY[(@)::{type}], 'A') = 1; @ = upper(p::text COLLATE "C"); @ = 'A'::folded; @ = of_id(2);
@ IN (of_id(2), of_id(4)); @ = 'A'::name; @ IN ('A'::varchar, 'x'::varchar); is_a((@)::{type});
is_a_inlined((@)::{type}); is_folded_a((@)::{type}); is_folded_a_inlined((@)::{type}); is_folded_a_resolved((@)::{type})
"""
QUERIES = """
SELECT id FROM t WHERE @ IN (SELECT 'A'::{type}) ORDER BY 1; SELECT 'C' IN (SELECT @ FROM t);
SELECT 'B' < ALL (SELECT @ FROM t WHERE id = 3); SELECT id FROM t ORDER BY @, id;
SELECT min(id) FROM t GROUP BY @ ORDER BY 1; SELECT count(DISTINCT @) FROM t;
SELECT count(*) FROM (SELECT DISTINCT @ FROM t) q; SELECT count(*) FROM (SELECT DISTINCT ON (@) id FROM t) q;
SELECT count(*) FROM t GROUP BY ROLLUP (@) ORDER BY 1;
SELECT id, count(*) OVER (PARTITION BY @), rank() OVER (ORDER BY @) FROM t ORDER BY 1;
SELECT ascii(min(@)), array_agg(id ORDER BY @, id) FROM t WHERE id IN (1, 4);
SELECT count(*) FROM (SELECT @ FROM t UNION SELECT 'C') q;
SELECT count(*) FROM (SELECT 'C' INTERSECT SELECT @ FROM t) q;
SELECT count(*) FROM (SELECT @ FROM t EXCEPT ALL SELECT 'C') q;
SELECT count(*) FROM (SELECT @ FROM t UNION SELECT 'C' UNION SELECT 'x' COLLATE "C") q;
SELECT count(*) FROM (SELECT 'x' COLLATE "C" UNION (SELECT @ FROM t UNION SELECT 'C')) q;
SELECT count(*) FROM (SELECT @ FROM t UNION ALL SELECT 'C' UNION ALL SELECT 'x'::folded) q (v) WHERE v = 'A';
SELECT count(*) FROM (SELECT @ FROM t UNION ALL SELECT c FROM (SELECT 'A' COLLATE "C") c (c)) q (v) WHERE v = 'A'::text;
SELECT count(*) FROM t JOIN (VALUES ('A'), ('B')) j (k) ON @ = k;
SELECT count(*) FROM (SELECT @ AS k FROM t) q JOIN (SELECT 'A' AS k) j USING (k);
SELECT count(*) FROM (SELECT @ AS k FROM t) q FULL JOIN (SELECT 'A' AS k) j ON q.k = j.k WHERE j.k IS NOT NULL
"""


def items(text, type_name):
    return [item.strip().format(type=type_name) for item in " ".join(text.split()).split(";")]


def put(expression, clause):
    return clause.replace("@", f"({expression})")


def typed_and_stored(query):
    columns = "a, b, c" if "rank()" in query else "a, b" if "array_agg(id" in query else "a"
    return [query, f"BEGIN; CREATE VIEW stored ({columns}) AS {query}; SELECT * FROM stored", "ROLLBACK"]


def in_definitions(expression, condition):
    return [f"BEGIN; CREATE TABLE u (LIKE t, CHECK (id > 1 OR {condition})); INSERT INTO u SELECT * FROM t", "ROLLBACK",
            f"BEGIN; CREATE TABLE u (LIKE t, x bool GENERATED ALWAYS AS ({condition}) STORED);"
            "INSERT INTO u SELECT * FROM t; SELECT x FROM u ORDER BY id", "ROLLBACK",
            f"BEGIN; CREATE TABLE u (LIKE t); CREATE UNIQUE INDEX ON u (({expression})) WHERE {condition};"
            f"INSERT INTO u SELECT * FROM t; SELECT id FROM u WHERE {condition} ORDER BY 1", "ROLLBACK",
            f"BEGIN; CREATE TABLE u AS SELECT {expression} AS x FROM t; SELECT count(*) FROM u WHERE x = 'A'",
            "ROLLBACK"]


def with_variables(type_name):
    for declared in "folded", "above", "plain", type_name:
        yield f"PREPARE p ({declared}) AS SELECT $1 = 'A'::text, count(*) FROM t WHERE p = $1; EXECUTE p ('a')"
        yield "DEALLOCATE ALL"
    for declared in "folded", f"{type_name} COLLATE ci", "t.s%TYPE", "t.p%TYPE":
        yield (f"CREATE OR REPLACE FUNCTION v() RETURNS bool[] LANGUAGE plpgsql AS $$ DECLARE x {declared} = 'a';"
               "r record; BEGIN SELECT x AS f, of_id(1) AS g INTO r;"
               "RETURN ARRAY[x = 'A'::text, r.f = 'A'::text, r.g = 'A'::text]; END $$; SELECT v()")
    for condition in f"'a'::{type_name} COLLATE ci IN ('A', 'x')", "of_id(1) = 'A'::text":
        yield (f"BEGIN; CREATE TABLE u (x bool DEFAULT ({condition})); CREATE POLICY own ON u USING ({condition});"
               "INSERT INTO u DEFAULT VALUES RETURNING x")
        yield "ROLLBACK"


def cases(type_name, every):
    """Yields each expression with every `every`-th clause, beginning at another one for each."""
    of_row = items(OF_THE_ROW, type_name)
    conditions = items(CONDITIONS, type_name)
    queries = [f"SELECT {condition} FROM t ORDER BY id" for condition in conditions] + items(QUERIES, type_name)
    yield from with_variables(type_name)
    shift = TYPES.index(type_name) * 7
    for number, expression in enumerate(of_row + items(IN_A_QUERY, type_name), shift):
        yield put(expression, queries[0])
        for query in queries[number % every::every]:
            yield from typed_and_stored(put(expression, query))
        if expression in of_row and number % min(every, len(TYPES)) == 0:
            yield from in_definitions(expression, put(expression, conditions[number % len(conditions)]))


def differences(cairn, postgres, type_name, every):
    schema = "collation_pairs_" + type_name[:4]
    objects = statements(SCHEMA.format(type=type_name))
    for statement in [f"CREATE SCHEMA {schema}", f"SET search_path = {schema}", *objects]:
        for connection in cairn, postgres:
            assert "sqlstate" not in answer(connection, statement, ["sqlstate"]), statement
    if type_name == "name":  # PostgreSQL hashes a name by its bytes, whatever its collation
        answer(postgres, "SET enable_hashagg = off; SET enable_hashjoin = off; SET enable_memoize = off", [])
    for statement in cases(type_name, every):
        got, wanted = answer(cairn, statement, ["sqlstate"]), answer(postgres, statement, ["sqlstate"])
        is_conflict = {got.get("sqlstate"), wanted.get("sqlstate")} & {"42P21", "42P22"}
        if got != wanted and not (type_name == "name" and is_conflict):
            yield f"{type_name}: {statement}\n  Cairn:      {got}\n  PostgreSQL: {wanted}"


if __name__ == "__main__":
    with shared_cluster(sys.argv[1]) as cluster, RecordedPostgres() as server:
        both = connect(cluster.port), connect(server.port)
        found = [text for type_name in TYPES for text in differences(*both, type_name, by_tier(19, 2))]
        print(*found, sep="\n")
        sys.exit(len(found) != 0)
