-- VARIADIC with any array, ROWS FROM, and hypothetical-set aggregates.
CREATE TABLE lists (id int PRIMARY KEY, words text[], numbers int[]);
INSERT INTO lists VALUES (1, '{a,b}', '{1,NULL,3,4}'), (2, '{}', '{}'), (3, NULL, NULL);
CREATE VIEW spread AS SELECT id, concat(VARIADIC numbers) AS joined, concat_ws('-', VARIADIC words) AS dashed, num_nulls(VARIADIC numbers) AS gaps,
    json_build_array(VARIADIC numbers)::text AS list, jsonb_build_object(VARIADIC words)::text AS object,
    jsonb_extract_path_text('{"a": {"b": 7}}', VARIADIC words) AS part FROM lists;
SELECT * FROM spread ORDER BY id;
SELECT format('%2$s<%1$s', VARIADIC words), format('none', VARIADIC NULL::int[]), json_extract_path('[[5]]', VARIADIC '{0,0}')::text FROM lists WHERE id = 1;
SELECT length(concat(VARIADIC array_agg(n))) FROM generate_series(1, 300) n;
SELECT concat(VARIADIC 5);
CREATE FUNCTION pair(n int, OUT half int, OUT twice int) LANGUAGE sql AS $$ SELECT n / 2, n * 2 $$;
CREATE FUNCTION loose(n int) RETURNS SETOF record LANGUAGE sql AS $$ SELECT i, 'x' || i FROM generate_series(1, n) i $$;
CREATE VIEW beside AS SELECT * FROM ROWS FROM (pair(4), upper('q'), loose(2) AS (i int, t text), generate_series(1, 3),
    json_to_record('{"k": 9}') AS (k int)) WITH ORDINALITY;
SELECT * FROM beside ORDER BY ordinality;
SELECT * FROM lists, ROWS FROM (unnest(words), abs(-id)) r(word, n) ORDER BY id, word;
SELECT * FROM ROWS FROM (jsonb_to_recordset('[{"a": 1}, {"a": 2}]') AS (a int)) WITH ORDINALITY r(first, place);
SELECT * FROM loose(1) WITH ORDINALITY AS r(i int, t text);
CREATE TABLE scores (team int, points int, name text);
INSERT INTO scores VALUES (1, 5, 'a'), (1, 5, 'b'), (1, 8, 'c'), (1, NULL, 'd'), (2, 1, 'e'), (2, 9, NULL);
CREATE VIEW standing AS SELECT team, rank(8) WITHIN GROUP (ORDER BY points), dense_rank(8) WITHIN GROUP (ORDER BY points),
    percent_rank(5, 'b') WITHIN GROUP (ORDER BY points DESC, name), cume_dist(team) WITHIN GROUP (ORDER BY points NULLS FIRST) FROM scores GROUP BY team;
SELECT * FROM standing ORDER BY team;
SELECT rank(NULL) WITHIN GROUP (ORDER BY points) FILTER (WHERE team = 1), percent_rank(5.5) WITHIN GROUP (ORDER BY points) FILTER (WHERE false) FROM scores;
SELECT rank(points) WITHIN GROUP (ORDER BY points) FROM scores;
SELECT rank(1, 2) WITHIN GROUP (ORDER BY points) FROM scores;
SELECT range_contains(int4range(1, 9), int4range(2, 3)), multirange_contains_elem('{[1,2), [5,7)}'::int4multirange, 3), texteq('a', 'a');
-- Polymorphic routines over ranges.
CREATE FUNCTION ends(r anyrange) RETURNS anyarray LANGUAGE sql AS $$ SELECT ARRAY[lower(r), upper(r)] $$;
CREATE FUNCTION hull(m anymultirange) RETURNS anyrange LANGUAGE plpgsql AS $$ BEGIN RETURN range_merge(m); END $$;
CREATE FUNCTION clamp(x anycompatiblenonarray, r anycompatiblerange) RETURNS anycompatible LANGUAGE sql AS $$ SELECT greatest(x, lower(r)) $$;
SELECT ends(int8range(2, 5)), hull('{[1,2), [5,7)}'::int4multirange)::text, clamp(1, numrange(2.5, 4));
SELECT clamp(1.5, int4range(2, 4));
CREATE FUNCTION unknowable(anyelement) RETURNS anyrange LANGUAGE sql AS $$ SELECT int4range(1, 2) $$;
CREATE FUNCTION either(a anyelement, b anyelement = NULL) RETURNS anyelement LANGUAGE sql AS $$ SELECT coalesce(b, a) $$;
SELECT either(4), pg_typeof('4')::text;
CREATE AGGREGATE too_narrow(anyelement) (sfunc = int4pl, stype = int);
-- Records whose fields must fit.
SELECT * FROM loose(1);
SELECT * FROM json_populate_record(ROW(1, 2), '{"a": "x"}') AS (a text, b text);
CREATE TYPE span AS (low int, high int);
CREATE DOMAIN rising AS span CHECK ((VALUE).low < (VALUE).high);
SELECT * FROM jsonb_populate_record(ROW(1, 2)::rising, '{"high": 7}');
SELECT jsonb_populate_record(ROW(1, 2)::rising, '{"low": 7}');
SELECT * FROM json_populate_recordset(ROW(1, 2)::rising, '[{"low": 7}]');
CREATE VIEW listed AS SELECT v.* FROM scores s, LATERAL (VALUES (0, s.*), (1, 2, 3, 'z')) v;
CREATE VIEW listed_whole AS SELECT v.column1::text FROM scores s, LATERAL (VALUES (s)) v;
SELECT * FROM listed_whole ORDER BY 1;
DROP VIEW listed_whole;
SELECT * FROM listed ORDER BY 1, 2, 3, 4;
SELECT to_regproc('nowhere.now')::text, to_regprocedure('nowhere.abs(int)')::text;
-- refused
SELECT ROW(1, 2)::span *< ROW(1, 3)::span;
SELECT percentile_disc(team / 2.0) WITHIN GROUP (ORDER BY points) FROM scores GROUP BY ROLLUP (team);
