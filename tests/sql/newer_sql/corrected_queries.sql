-- Queries for which PostgreSQL once gave a wrong answer, by the notes of its minor releases.
-- The answers are those of PostgreSQL 18.6 without its notices, or follow from the notes of 15.20 where 18.6 is still wrong.
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE a (id int PRIMARY KEY, x int, y int NOT NULL, f bool);
CREATE TABLE b (id int PRIMARY KEY, x int, y int NOT NULL, f bool);
INSERT INTO a VALUES (1, 1, 1, true), (2, 1, 2, false), (3, NULL, 3, NULL), (4, 4, 1, true);
INSERT INTO b VALUES (1, 1, 1, true), (2, 1, 5, false), (5, NULL, 3, NULL);
-- What proves that rows are unique.
CREATE UNIQUE INDEX ON b (x) WHERE f;
SELECT a.id FROM a LEFT JOIN b ON a.x = b.x ORDER BY 1;
--> 1
--> 1
--> 2
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN b ON a.x = b.x AND b.f ORDER BY 1;
--> 1
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN (SELECT DISTINCT ON (x) x, generate_series(1, 2) FROM b ORDER BY x) s ON a.x = s.x ORDER BY 1;
--> 1
--> 1
--> 2
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN (SELECT x, generate_series(1, 2) FROM b GROUP BY x) s ON a.x = s.x ORDER BY 1;
--> 1
--> 1
--> 2
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN (SELECT x FROM b GROUP BY GROUPING SETS (x, x)) s ON a.x = s.x ORDER BY 1;
--> 1
--> 1
--> 2
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN (SELECT 1 AS one FROM b GROUP BY GROUPING SETS ((), ())) s ON true ORDER BY 1;
--> 1
--> 1
--> 2
--> 2
--> 3
--> 3
--> 4
--> 4
SELECT a.id, o.id FROM a JOIN a o ON a.id = o.id AND a.f ORDER BY 1;
--> 1|1
--> 4|4
CREATE TABLE later (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
BEGIN;
INSERT INTO later VALUES (1), (1);
SELECT a.id FROM a LEFT JOIN later USING (id) ORDER BY 1;
--> 1
--> 1
--> 2
--> 3
--> 4
SELECT DISTINCT id FROM later;
--> 1
ROLLBACK;
CREATE TABLE words (w text PRIMARY KEY, n int);
INSERT INTO words VALUES ('a', 1), ('A', 2), ('b', 3);
CREATE TABLE folded (w text COLLATE ci);
INSERT INTO folded VALUES ('a'), ('B');
SELECT f.w FROM folded f LEFT JOIN words ON f.w = words.w ORDER BY 1;
--> B
--> a
--> a
SELECT f.w FROM folded f LEFT JOIN (SELECT DISTINCT w FROM words) s ON f.w = s.w ORDER BY 1;
--> B
--> a
--> a
SELECT f.w FROM folded f LEFT JOIN (SELECT w FROM words GROUP BY w) s ON f.w = s.w ORDER BY 1;
--> B
--> a
--> a
SELECT f.w FROM folded f WHERE f.w IN (SELECT w FROM words) ORDER BY 1;
--> B
--> a
SELECT n FROM words WHERE w = 'a' COLLATE ci ORDER BY 1;
--> 1
--> 2
SELECT n, (SELECT count(*) FROM words o WHERE o.w = s.w COLLATE "C") FROM (SELECT n, w COLLATE ci FROM words UNION ALL SELECT 4, 'B') s ORDER BY 1;
--> 1|1
--> 2|1
--> 3|1
--> 4|0
SELECT count(*) FROM words GROUP BY w COLLATE ci HAVING (w COLLATE ci) COLLATE "C" IN ('a', 'A');
--> 2
SELECT * FROM (SELECT n, w, count(*) OVER (PARTITION BY w) FROM (SELECT n, w COLLATE ci FROM words) i) s WHERE w = 'a' COLLATE "C";
--> 1|a|2
SELECT ARRAY(SELECT r::text FROM (SELECT n FROM words ORDER BY w COLLATE ci, w COLLATE "C") r);
--> {(2),(1),(3)}
SELECT ARRAY(SELECT r::text FROM (SELECT n FROM words ORDER BY w COLLATE ci, w DESC) r);
--> {(1),(2),(3)}
SELECT array_agg(n ORDER BY w COLLATE ci, w DESC), array_agg(n ORDER BY w COLLATE ci, w) FROM words;
--> {1,2,3}|{2,1,3}
SELECT n, rank() OVER (PARTITION BY w COLLATE ci ORDER BY w) FROM words ORDER BY 1;
--> 1|2
--> 2|1
--> 3|1
SELECT count(*) FROM (SELECT 'a' COLLATE ci UNION SELECT 'A' UNION SELECT 'b' COLLATE "C") s;
--> 2
-- Outer joins and lateral references.
SELECT a.id, s.* FROM a LEFT JOIN LATERAL (SELECT a.y AS outer_y, b.id FROM b) s ON s.id = a.id ORDER BY 1;
--> 1|1|1
--> 2|2|2
--> 3|None|None
--> 4|None|None
SELECT a.id, s.v FROM a LEFT JOIN (b CROSS JOIN LATERAL (SELECT coalesce(b.x, 7) AS v) s) ON a.id = b.id ORDER BY 1;
--> 1|1
--> 2|1
--> 3|None
--> 4|None
SELECT a.id, s.v FROM a LEFT JOIN b ON a.id = b.id LEFT JOIN LATERAL (SELECT coalesce(b.y, 0) + a.y AS v) s ON a.f ORDER BY 1;
--> 1|2
--> 2|None
--> 3|None
--> 4|1
SELECT a.id, s.v FROM a LEFT JOIN b ON a.id = b.id, LATERAL (SELECT b.y AS v UNION ALL SELECT a.y) s WHERE s.v IS NOT NULL ORDER BY 1, 2;
--> 1|1
--> 1|1
--> 2|2
--> 2|5
--> 3|3
--> 4|1
SELECT a.id FROM a LEFT JOIN b ON a.id = b.id WHERE b.y IS NULL ORDER BY 1;
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN b ON a.id = b.id WHERE b.y <> ALL ('{}'::int[]) ORDER BY 1;
--> 1
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN b ON a.id = b.id WHERE NOT (b.y = ANY (ARRAY(SELECT 1 WHERE false))) ORDER BY 1;
--> 1
--> 2
--> 3
--> 4
SELECT a.id FROM a LEFT JOIN b ON a.id = b.id WHERE (b.y = ANY ('{}'::int[])) IS NOT NULL ORDER BY 1;
--> 1
--> 2
--> 3
--> 4
SELECT a.id, s.v FROM a LEFT JOIN (SELECT id, y = ANY ('{}'::int[]) AS v FROM b) s USING (id) ORDER BY 1;
--> 1|f
--> 2|f
--> 3|None
--> 4|None
SELECT a.id, s.v::text FROM a LEFT JOIN (SELECT id, json_build_array(y) AS v FROM b) s USING (id) ORDER BY 1;
--> 1|[1]
--> 2|[5]
--> 3|None
--> 4|None
SELECT ARRAY(SELECT r::text FROM (SELECT a.id, s.k FROM a LEFT JOIN (SELECT id, 1 AS k FROM b) s USING (id) ORDER BY s.k, a.id DESC) r);
--> {"(2,1)","(1,1)","(4,)","(3,)"}
SELECT a.id, s.k, t.k FROM a LEFT JOIN ((SELECT id, 1 AS k FROM b) s FULL JOIN (SELECT 2 AS k) t ON false) ON a.id = s.id ORDER BY 1;
--> 1|1|None
--> 2|1|None
--> 3|None|None
--> 4|None|None
SELECT a.id, b.id, c.id FROM a LEFT JOIN b ON a.id = b.id LEFT JOIN a c ON c.y = coalesce(b.y, 3) WHERE a.y = coalesce(b.y, a.y) ORDER BY 1, 2, 3;
--> 1|1|1
--> 1|1|4
--> 3|None|3
--> 4|None|3
SELECT a.id, s.id FROM a, LATERAL (SELECT b.id FROM b JOIN a c ON b.x + a.id = c.id + 1) s ORDER BY 1, 2;
--> 1|1
--> 1|2
--> 2|1
--> 2|2
--> 3|1
--> 3|2
--> 4|1
--> 4|2
SELECT a.id, (SELECT count(*) FROM b JOIN a c ON b.id = c.id + a.y - 1) FROM a ORDER BY 1;
--> 1|2
--> 2|2
--> 3|1
--> 4|2
SELECT j::text FROM ((SELECT (SELECT max(id) FROM b) AS m) s FULL JOIN (SELECT 5 AS m) t USING (m)) j;
--> (5)
SELECT (SELECT j::text) FROM (a JOIN (SELECT id, (SELECT 1) AS one FROM b) s USING (id)) j ORDER BY 1;
--> (1,1,1,t,1)
--> (2,1,2,f,1)
SELECT id FROM a WHERE (x, y) NOT IN (SELECT x, y FROM b) ORDER BY 1;
--> 2
--> 4
SELECT id, v, v FROM (SELECT id, (SELECT a.y IN (SELECT b.y FROM b WHERE b.id <= a.id)) AS v FROM a) s WHERE v OR id > 1 ORDER BY 1;
--> 1|t|t
--> 2|f|f
--> 3|f|f
--> 4|t|t
SELECT id, (SELECT DISTINCT min(a.id) FROM b), (SELECT DISTINCT min(b.id) FROM b WHERE b.id > a.id) FROM a GROUP BY id ORDER BY 1;
--> 1|1|2
--> 2|2|5
--> 3|3|5
--> 4|4|5
SELECT ARRAY(SELECT r::text FROM (SELECT v + 1 FROM (SELECT x + y AS v FROM a UNION ALL (SELECT id FROM b ORDER BY y LIMIT 2)) s ORDER BY v + 1) r);
--> {(2),(3),(4),(6),(6),()}
SELECT id FROM a WHERE y::oid = 1 OR y::oid = 3 OR x = NULL ORDER BY 1;
--> 1
--> 3
--> 4
-- Aggregates and grouping sets.
SELECT min(id) FROM a ORDER BY 1 FETCH FIRST 1 ROW WITH TIES;
--> 1
SELECT max(y), min(y) FROM a ORDER BY 1 FETCH FIRST 2 ROWS WITH TIES;
--> 3|1
SELECT x, count(*) FROM a GROUP BY ROLLUP (x) HAVING false;
SELECT count(*) FROM a GROUP BY GROUPING SETS ((), ()) HAVING 1 = (SELECT 1);
--> 4
--> 4
SELECT x, count(*) FROM a GROUP BY GROUPING SETS ((x), ()) HAVING x IS NULL ORDER BY 2;
--> None|1
--> None|4
SELECT * FROM (SELECT y, count(*) FROM a GROUP BY ROLLUP (y)) s WHERE y IS NULL;
--> None|4
SELECT * FROM (SELECT y, count(*) FROM a GROUP BY ROLLUP (y)) s WHERE y IS NOT NULL ORDER BY 1;
--> 1|2
--> 2|1
--> 3|1
SELECT k, count(*) FROM (SELECT 1 AS k FROM a) s GROUP BY ROLLUP (k) ORDER BY 1;
--> 1|4
--> None|4
SELECT ARRAY(SELECT r::text FROM (SELECT p, q FROM (SELECT y AS p, y AS q FROM a) s GROUP BY GROUPING SETS (p, q) ORDER BY 1, 2) r);
--> {"(1,)","(2,)","(3,)","(,1)","(,2)","(,3)"}
SELECT ARRAY(SELECT r::text FROM (SELECT y, id FROM a WHERE y = id GROUP BY GROUPING SETS ((y, id), (y)) ORDER BY id NULLS FIRST, y) r);
--> {"(1,)","(2,)","(3,)","(1,1)","(2,2)","(3,3)"}
SELECT y + 1, generate_series(y + 1, 3) FROM a GROUP BY ROLLUP (y + 1) ORDER BY 1, 2;
--> 2|2
--> 2|3
--> 3|3
SELECT * FROM (SELECT generate_series(1, y) AS g, count(*) FROM a GROUP BY 1) s WHERE g = 2;
--> 2|2
CREATE SEQUENCE counter;
SELECT count(*) FROM (SELECT nextval('counter') AS g FROM a GROUP BY 1) s WHERE g <= 4;
--> 4
SELECT count(DISTINCT v) FROM a, LATERAL (SELECT nextval('counter') AS v WHERE a.y > 0) s;
--> 4
SELECT sum(y + (SELECT sum(a.x))) FROM a;
--> error 42803
SELECT (SELECT max((SELECT min(a.y)))) FROM a;
--> error 42803
SELECT sum(y) FILTER (WHERE max(y) > 1) FROM a;
--> error 42803
WITH w AS (SELECT 1 AS n) SELECT (SELECT sum((SELECT n FROM w) + a.y)) FROM a;
--> 11
SELECT count(DISTINCT r) FROM (VALUES (ARRAY[B'1']), (ARRAY[B'1'])) v (r) WHERE r IN (SELECT ARRAY[B'1']);
--> 1
SELECT count(*) FROM (SELECT ROW(1::money) UNION SELECT ROW(1::money)) s;
--> 1
-- Windows.
SELECT * FROM (SELECT id, count(*) OVER (ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW EXCLUDE CURRENT ROW) AS c FROM a) s WHERE c <= 1 ORDER BY 1;
--> 1|0
--> 2|1
SELECT * FROM (SELECT id, count(x) OVER (ORDER BY y RANGE BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING EXCLUDE GROUP) AS c FROM a) s WHERE c >= 2 ORDER BY 1;
--> 2|2
--> 3|3
SELECT c FROM (SELECT count(*) OVER (ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) AS c FROM a) s WHERE c <= 2 ORDER BY 1;
--> 1
--> 2
SELECT * FROM (SELECT id, ntile((SELECT 2)) OVER (ORDER BY id) AS t, count((SELECT x)) OVER (ORDER BY id) AS c FROM a) s WHERE t = 1 AND c = 1;
--> 1|1|1
SELECT * FROM (SELECT id, row_number() OVER (PARTITION BY y ORDER BY id) AS r, max(id::text) OVER (PARTITION BY y), count(*) OVER () FROM a) s WHERE r <= 1 ORDER BY 1;
--> 1|1|4|4
--> 2|1|2|4
--> 3|1|3|4
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY id) AS r, lead(id) OVER (ORDER BY id), sum(y) OVER (ORDER BY id DESC) FROM a) s WHERE r = 2;
--> 2|2|3|6
SELECT id, rank() OVER (ORDER BY y), rank() OVER (ORDER BY y ROWS 1 PRECEDING), rank() OVER (ORDER BY y) FROM a ORDER BY 1;
--> 1|1|1|1
--> 2|3|3|3
--> 3|4|4|4
--> 4|1|1|1
SELECT id, sum(y) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND 9223372036854775807 FOLLOWING), sum(y) OVER (ORDER BY id ROWS BETWEEN 9223372036854775807 FOLLOWING AND 9223372036854775807 FOLLOWING) FROM a ORDER BY 1;
--> 1|7|None
--> 2|6|None
--> 3|4|None
--> 4|1|None
SELECT id, sum(y) OVER (ORDER BY y GROUPS BETWEEN 9223372036854775807 PRECEDING AND 9223372036854775806 FOLLOWING), count(*) OVER (ORDER BY y GROUPS BETWEEN 9223372036854775807 FOLLOWING AND UNBOUNDED FOLLOWING) FROM a ORDER BY 1;
--> 1|7|0
--> 2|7|0
--> 3|7|0
--> 4|7|0
SELECT id, count(*) OVER (ORDER BY id::bigint RANGE BETWEEN 9223372036854775807 PRECEDING AND 9223372036854775807 FOLLOWING), lead(id, 2147483647) OVER (ORDER BY id), lag(id, -2147483648) OVER (ORDER BY id) FROM a ORDER BY 1;
--> 1|4|None|None
--> 2|4|None|None
--> 3|4|None|None
--> 4|4|None|None
SELECT t, count(*) OVER (ORDER BY t RANGE BETWEEN CURRENT ROW AND interval '2562047788 hours' FOLLOWING) FROM (VALUES (time '10:00'), ('11:00')) v (t) ORDER BY 1;
--> 10:00:00|2
--> 11:00:00|1
-- WITH.
WITH RECURSIVE w (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM w WHERE n < 3) SEARCH BREADTH FIRST BY n SET o SELECT n FROM w ORDER BY o;
--> 1
--> 2
--> 3
WITH RECURSIVE w (n) AS (SELECT 1 UNION SELECT 2 ORDER BY (SELECT n FROM w)) SELECT * FROM w;
--> error 0A000
WITH RECURSIVE w (n) AS (WITH i AS (SELECT * FROM w) SELECT * FROM i UNION SELECT 1) SELECT * FROM w;
--> error 42P19
WITH RECURSIVE w AS (WITH i AS (SELECT * FROM w) DELETE FROM b WHERE false RETURNING id) SELECT * FROM w;
--> error 42P19
WITH RECURSIVE p AS (WITH i AS (SELECT * FROM q) UPDATE b SET y = y WHERE id IN (SELECT n FROM i) RETURNING id), q AS (SELECT 1 AS n) SELECT * FROM p;
--> 1
WITH w (c) AS MATERIALIZED (SELECT ROW(1, 2)) SELECT (SELECT (c).f2 FROM (SELECT c) i) FROM w;
--> 2
-- Functions that give records.
SELECT * FROM coalesce(ROW(1, 2)) p (a int, b int);
--> 1|2
SELECT * FROM coalesce(ROW(1, 2)) p (a int, b int, c int);
--> error 42804
CREATE FUNCTION varied(n int) RETURNS SETOF record LANGUAGE plpgsql AS $$ BEGIN IF n = 1 THEN RETURN QUERY SELECT 1, 2; ELSE RETURN QUERY SELECT 'x'::text; END IF; END $$;
SELECT * FROM varied(1) v (a int, b int), varied(2) w (c text);
--> 1|2|x
CREATE FUNCTION span(anycompatiblemultirange) RETURNS anycompatiblerange LANGUAGE plpgsql AS $$ BEGIN RETURN range_merge($1); END $$;
SELECT span(int4multirange(int4range(1, 2), int4range(5, 6)))::text;
--> [1,6)
CREATE TYPE point_2 AS (x int, y int);
CREATE DOMAIN positive AS point_2 CHECK ((VALUE).x > 0);
CREATE FUNCTION nothing() RETURNS positive LANGUAGE plpgsql AS $$ DECLARE p point_2; BEGIN RETURN p; END $$;
SELECT nothing()::text;
--> None
CREATE PROCEDURE one_row(OUT p point_2) LANGUAGE sql AS $$ SELECT ROW(1, 2)::point_2 $$;
CALL one_row(NULL);
--> (1,2)
CREATE PROCEDURE echo(v anyelement, OUT o anyelement, OUT l anyarray) LANGUAGE sql AS $$ SELECT v, ARRAY[v] $$;
CALL echo(3, NULL, NULL);
--> 3|{3}
CREATE FUNCTION sets() RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN n := count(*) FROM a GROUP BY DISTINCT GROUPING SETS ((), ()); RETURN n; END $$;
SELECT sets();
--> 4
CREATE FUNCTION commented(n int) RETURNS text LANGUAGE plpgsql AS $$ BEGIN CASE n -- the operand
  WHEN 1 -- the first
  THEN RETURN 'one' -- a result
  ; ELSE RETURN 'other'; END CASE; END $$;
SELECT commented(1), commented(2);
--> one|other
CREATE FUNCTION scrolled() RETURNS int LANGUAGE plpgsql AS $$ DECLARE c SCROLL CURSOR FOR SELECT 42; n int; BEGIN OPEN c; FETCH c INTO n; FETCH FIRST FROM c INTO n; RETURN n; END $$;
SELECT scrolled();
--> 42
CREATE FUNCTION total() RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT count(*) FROM later $$;
CREATE PROCEDURE keep(n bigint) LANGUAGE sql AS $$ INSERT INTO later VALUES (n + 10) $$;
BEGIN;
DO $$ BEGIN INSERT INTO later VALUES (1); CALL keep(total()); CALL keep(total()); END $$;
SELECT id FROM later ORDER BY 1;
--> 1
--> 11
--> 12
ROLLBACK;
-- Stored queries mean what was written.
CREATE VIEW zoned AS SELECT (timestamp '2020-01-01' + y * interval '1 day') AT TIME ZONE ('U' || 'TC') AS at FROM a ORDER BY id FETCH FIRST (1 + 1) ROWS WITH TIES;
SELECT * FROM zoned;
--> 2020-01-02 00:00:00+00
--> 2020-01-03 00:00:00+00
CREATE VIEW merged AS SELECT id, count(*) FROM a LEFT JOIN (SELECT id::bigint FROM b) s USING (id) GROUP BY id;
SELECT * FROM merged ORDER BY 1;
--> 1|1
--> 2|1
--> 3|1
--> 4|1
CREATE VIEW tested AS SELECT (NOT f) IN (SELECT f FROM b) AS i, (x IS NULL) = ANY (SELECT true) AS j, (f OR true) <> ALL (SELECT false) AS k FROM a ORDER BY id;
SELECT * FROM tested;
--> None|t|t
--> t|f|t
--> t|f|t
--> t|f|t
CREATE VIEW extracted AS SELECT extract('year from now()) --' FROM date '2020-01-01' + y) FROM a;
SELECT * FROM extracted;
--> error 22023
CREATE FUNCTION aliased() RETURNS int BEGIN ATOMIC UPDATE b AS set SET y = set.y WHERE id = 1 RETURNING y; END;
SELECT aliased();
--> 1
