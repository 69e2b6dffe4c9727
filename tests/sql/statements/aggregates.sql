-- Users' aggregates.
CREATE TABLE t (id int PRIMARY KEY, kind int, word text, short varchar(9));
INSERT INTO t VALUES (1, 1, 'a', 'p'), (2, 1, NULL, 'q'), (3, 2, 'c', NULL), (4, 1, 'a', 's'), (5, 3, NULL, NULL);
CREATE FUNCTION join_words(text, text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT concat_ws(', ', $1, $2) $$;
CREATE AGGREGATE joined(text) (SFUNC = join_words, STYPE = text);
SELECT kind, joined(word ORDER BY id DESC), joined(DISTINCT word), joined(short ORDER BY id) FILTER (WHERE id > 1) FROM t GROUP BY 1 ORDER BY 1;
SELECT joined(word) FROM t WHERE false;
SELECT id, joined(id::text) OVER (ORDER BY id), joined(word) OVER (ORDER BY id ROWS 1 PRECEDING) FROM t ORDER BY id;
SELECT kind, length(joined(id::text)) FROM t GROUP BY ROLLUP (kind) HAVING joined(id::text) <> '3' ORDER BY 1;
SELECT length(joined(g::text)) FROM generate_series(1, 3000) g;
-- A strict function skips NULL, and starts from the first value.
CREATE FUNCTION keep_first(anyelement, anyelement) RETURNS anyelement STRICT IMMUTABLE LANGUAGE sql AS 'SELECT $1';
CREATE AGGREGATE first(anyelement) (SFUNC = keep_first, STYPE = anyelement, PARALLEL = SAFE);
SELECT kind, first(word ORDER BY id DESC), first(id ORDER BY id) FROM t GROUP BY 1 ORDER BY 1;
CREATE FUNCTION middle(anyarray) RETURNS anyelement LANGUAGE plpgsql AS $$
BEGIN RETURN (SELECT x FROM unnest($1) x ORDER BY 1 OFFSET cardinality($1) / 2 LIMIT 1); END $$;
CREATE AGGREGATE median(numeric) (SFUNC = array_append, STYPE = numeric[], FINALFUNC = middle, INITCOND = '{}');
SELECT median(id), median(id) FILTER (WHERE false) FROM t;
CREATE AGGREGATE gathered(anycompatiblearray) (SFUNC = array_cat, STYPE = anycompatiblearray, INITCOND = '{}');
SELECT gathered(ARRAY[id, kind] ORDER BY id)::text, gathered(ARRAY[word] ORDER BY id)::text FROM t;
CREATE FUNCTION plus_one(bigint) RETURNS bigint STRICT LANGUAGE sql AS 'SELECT $1 + 1';
CREATE AGGREGATE counted(*) (SFUNC = plus_one, STYPE = bigint, INITCOND = 0);
CREATE FUNCTION weigh(float8, int, int) RETURNS float8 STRICT LANGUAGE sql AS 'SELECT $1 + $2 * $3';
CREATE AGGREGATE weighed(int, int) (SFUNC = weigh, STYPE = float8, INITCOND = 0.5, FINALFUNC = ceil);
CREATE AGGREGATE old_style (BASETYPE = text, SFUNC = 'join_words', STYPE = text, INITCOND = 'x');
SELECT counted(*), weighed(id, kind), old_style(word ORDER BY id) FROM t;
SELECT counted() FROM t;
-- It has the name of a built-in one, for another type, and means something else.
CREATE TABLE flags (f boolean PRIMARY KEY);
INSERT INTO flags VALUES (true), (false);
CREATE FUNCTION both_hold(boolean, boolean) RETURNS boolean STRICT LANGUAGE sql AS 'SELECT $1 AND $2';
CREATE AGGREGATE max(boolean) (SFUNC = both_hold, STYPE = boolean);
SELECT max(f) FROM flags;
SELECT id FROM t WHERE joined(word) = 'a';
CREATE AGGREGATE wrong(int) (SFUNC = join_words, STYPE = text);
CREATE AGGREGATE wrong(int) (STYPE = text);
CREATE AGGREGATE wrong(int, int) (SFUNC = weigh, STYPE = float8);
CREATE AGGREGATE wrong(int, int) (SFUNC = weigh, STYPE = float8, INITCOND = 'x');
CREATE AGGREGATE wrong(int) (SFUNC = keep_first, STYPE = anyelement);
CREATE AGGREGATE joined(text) (SFUNC = join_words, STYPE = text);
CREATE VIEW all_words AS SELECT joined(word ORDER BY id) FROM t;
CREATE OR REPLACE AGGREGATE joined(text) (SFUNC = join_words, STYPE = text, INITCOND = 'start');
ALTER AGGREGATE joined(text) RENAME TO listed;
ALTER FUNCTION join_words RENAME TO list_words;
COMMENT ON AGGREGATE counted(*) IS 'counts';
SELECT * FROM all_words;
SELECT proname, prokind, prorettype::regtype::text, aggtransfn::text, aggfinalfn = 0, aggtranstype::regtype::text, agginitval
    FROM pg_aggregate JOIN pg_proc p ON p.oid = aggfnoid WHERE pronamespace = 'aggregates'::regnamespace ORDER BY 1;
DROP FUNCTION listed;
DROP AGGREGATE plus_one(bigint);
DROP FUNCTION list_words;
DROP FUNCTION list_words CASCADE;
SELECT * FROM all_words;
DROP AGGREGATE counted(*), first(anyelement);
-- refused
CREATE AGGREGATE ranked(int ORDER BY int) (SFUNC = weigh, STYPE = float8);
CREATE AGGREGATE extra(numeric) (SFUNC = array_append, STYPE = numeric[], FINALFUNC = middle, FINALFUNC_EXTRA);
