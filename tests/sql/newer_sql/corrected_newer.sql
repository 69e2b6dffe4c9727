-- Statements for which PostgreSQL 16, 17 or 18 once gave a wrong answer, by the notes of their minor releases.
-- The answers are those of PostgreSQL 18.6.
CREATE TABLE a (id int PRIMARY KEY, x int, y int NOT NULL);
CREATE TABLE b (id int PRIMARY KEY, x int, y int NOT NULL);
INSERT INTO a VALUES (1, 1, 1), (2, 1, 2), (3, NULL, 0), (4, 4, 1);
INSERT INTO b VALUES (1, 1, 1), (2, 1, 5), (5, NULL, 3);
-- Aggregates.
SELECT sum(2 / y ORDER BY 2 / y) FILTER (WHERE y <> 0), count(DISTINCT 2 / y) FILTER (WHERE y <> 0), array_agg(2 / y ORDER BY id) FILTER (WHERE y <> 0), sum(2 / y) FILTER (WHERE y <> 0) FROM a;
--> 5|2|{2,1,2}|5
SELECT id, sum(2 / y) FILTER (WHERE y <> 0) OVER (ORDER BY id), max((2 / y)::text COLLATE "de-x-icu") FILTER (WHERE y <> 0) OVER (), count(ROW(2 / y)) FILTER (WHERE y IN (SELECT id FROM b)) OVER () FROM a;
--> 1|2|2|3
--> 2|3|2|3
--> 3|3|2|3
--> 4|5|2|3
SELECT x, string_agg(DISTINCT y::text, ',' ORDER BY y::text), jsonb_object_agg(DISTINCT y::text, x), array_agg(ROW(id, x) ORDER BY id)::text FROM a GROUP BY x;
--> 1|1,2|{"1": 1, "2": 1}|{"(1,1)","(2,1)"}
--> 4|1|{"1": 4}|{"(4,4)"}
--> None|0|{"0": null}|{"(3,)"}
SELECT count(*) FROM generate_series(1, 3) g, LATERAL (SELECT sum(y + g ORDER BY g::text, y) FROM a) s;
--> 3
-- NULL tests, and columns that are NOT NULL.
CREATE TYPE pair AS (p int, q int);
CREATE TABLE pairs (id int, v pair NOT NULL);
INSERT INTO pairs VALUES (1, '(,)'), (2, '(1,)'), (3, '(1,2)');
SELECT ARRAY(SELECT id FROM pairs WHERE v IS NULL), ARRAY(SELECT id FROM pairs WHERE v IS NOT NULL), ARRAY(SELECT id FROM pairs WHERE NOT v IS NULL ORDER BY 1);
--> {1}|{3}|{2,3}
SELECT a.id FROM a LEFT JOIN pairs p USING (id) WHERE p.v IS NULL;
--> 1
--> 4
SELECT a.id FROM a LEFT JOIN pairs p ON a.id = p.id AND p.v = p.v WHERE p.v IS NULL;
--> 1
--> 4
SELECT a.id, c.id FROM a LEFT JOIN b USING (id) LEFT JOIN a c ON b.y IS NOT NULL AND c.id = 1;
--> 1|1
--> 2|1
--> 3|None
--> 4|None
SELECT a.id, c.id FROM a LEFT JOIN b USING (id) LEFT JOIN a c ON (b.y IS NULL OR b.id IS NULL) AND c.id = 1;
--> 1|None
--> 2|None
--> 3|1
--> 4|1
SELECT a.id FROM a FULL JOIN b ON a.y IS NULL AND a.id = b.id;
--> 1
--> 2
--> 3
--> 4
--> None
--> None
--> None
SELECT a.id, (s.r).f1 FROM a LEFT JOIN (SELECT id, ROW(7, y) AS r FROM b) s USING (id);
--> 1|7
--> 2|7
--> 3|None
--> 4|None
SELECT a.id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.id = a.x);
--> 3
--> 4
SELECT a.id, s.k FROM a JOIN (SELECT 1 AS k UNION ALL SELECT id FROM b) s ON s.k = a.y;
--> 1|1
--> 1|1
--> 2|2
--> 4|1
--> 4|1
SELECT a.id, s.v::text FROM a LEFT JOIN (SELECT id, JSON_OBJECT('y': y) AS v FROM b) s USING (id);
--> 1|{"y" : 1}
--> 2|{"y" : 5}
--> 3|None
--> 4|None
SELECT a.id FROM a LEFT JOIN b USING (id) WHERE JSON_ARRAY(b.y)::text = '[]';
--> 3
--> 4
CREATE TABLE loose (id int);
CREATE TABLE looser () INHERITS (loose);
ALTER TABLE ONLY loose ALTER id SET NOT NULL;
INSERT INTO looser VALUES (NULL);
SELECT count(*), count(id), count(*) FILTER (WHERE id IS NULL), (SELECT count(*) FROM loose WHERE id IS NULL), (SELECT count(*) FROM loose WHERE id IS NOT NULL) FROM loose;
--> 1|0|1|1|0
-- Indexes give each row as it was stored.
CREATE TABLE alike (id int PRIMARY KEY, i interval, c bpchar, n numeric, f float8, m name);
CREATE INDEX ON alike (i);
CREATE INDEX ON alike (c);
CREATE INDEX ON alike (n, f);
INSERT INTO alike VALUES (1, '1 day', 'a', 1.0, 0, 'x'), (2, '24 hours', 'a  ', 1.00, '-0', 'x');
SET enable_seqscan = off;
SELECT i::text FROM alike WHERE i = '1 day';
--> 1 day
--> 24:00:00
SELECT octet_length(c) FROM alike WHERE c = 'a';
--> 1
--> 3
SELECT n::text, f::text FROM alike WHERE n = 1 AND f = 0;
--> 1.00|-0
--> 1.0|0
SELECT id, (SELECT n::text || i::text || f::text || octet_length(c) FROM a WHERE a.id = 1) FROM alike;
--> 1|1.01 day01
--> 2|1.0024:00:00-03
SELECT id, s.t FROM alike, LATERAL (SELECT alike.n::text AS t FROM a WHERE a.y = alike.n OFFSET 0) s;
--> 1|1.0
--> 1|1.0
--> 2|1.00
--> 2|1.00
CREATE INDEX ON a (x, y);
SELECT id FROM a WHERE x = ANY ('{4,1,NULL,1}') AND y = ANY ('{2,1}') AND x >= ANY ('{1,9}');
--> 1
--> 2
--> 4
BEGIN;
DECLARE c SCROLL CURSOR FOR SELECT id FROM a WHERE id = ANY ('{1,2,4}') ORDER BY id;
FETCH 2 FROM c;
--> 1
--> 2
FETCH BACKWARD ALL FROM c;
--> 1
FETCH ALL FROM c;
--> 1
--> 2
--> 4
COMMIT;
RESET enable_seqscan;
-- Set operations on several types.
SELECT id FROM a UNION SELECT id::float8 / 2 FROM b UNION SELECT 1.5;
--> 0.5
--> 1
--> 1.5
--> 2
--> 2.5
--> 3
--> 4
SELECT count(*) FROM (SELECT 'a '::char(2) UNION SELECT 'a'::bpchar UNION SELECT 'a '::text) s;
--> 1
SELECT 16777217::bigint UNION ALL SELECT 1::real UNION ALL SELECT 2::float8;
--> 1
--> 16777216
--> 2
CREATE VIEW chained AS (SELECT 1 AS n UNION SELECT 2 ORDER BY 1 LIMIT 1) UNION ALL (SELECT 3 EXCEPT SELECT 4) UNION SELECT 2.5;
SELECT * FROM chained;
--> 1
--> 2.5
--> 3
-- Input.
SELECT time 'T12:34:56', timetz 'T12:34:56+01', time 'T123456.5';
--> 12:34:56|12:34:56+01|12:34:56.5
DO $$ BEGIN FOR i IN 1_001..1_002 LOOP RAISE NOTICE '%', i; END LOOP; END $$;
--> 1001
--> 1002
SELECT 0 - '-9223372036854775808'::bigint;
--> error 22003
-- SQL/JSON.
SELECT JSON_OBJECT(1::text: 2, 'a'::varchar: 3, true::text: 4)::text, JSON_OBJECTAGG(id::text: y + floor(random())::int)::jsonb FROM a WHERE id = 1;
--> {"1" : 2, "a" : 3, "true" : 4}|{"1": 1}
SELECT JSON_ARRAY(SELECT y FROM (SELECT a.y FROM a JOIN b USING (id)) s ORDER BY 1)::text;
--> [1, 2]
SELECT JSON_VALUE('{}', '$.a' DEFAULT 'x' COLLATE "C" ON EMPTY);
--> error 42P21
SELECT JSON_VALUE('{}', 1);
--> error 42804
CREATE VIEW passed AS SELECT JSON_VALUE('1', '$"A b" + $"select"' PASSING 1 AS "A b", 2 AS "select") AS v;
SELECT * FROM passed;
--> 3
CREATE INDEX ON a (jsonb_strip_nulls(('[' || id || ']')::jsonb));
-- MERGE.
MERGE INTO b USING (VALUES (NULL::int), (9)) s (k) ON b.x IS NOT DISTINCT FROM k WHEN MATCHED THEN UPDATE SET y = 100 WHEN NOT MATCHED BY SOURCE THEN UPDATE SET y = -y RETURNING b.id, b.y, k;
--> 1|-1|None
--> 2|-5|None
--> 5|100|None
--> MERGE 3
MERGE INTO b USING (VALUES (1)) s (k) ON b.x IS NOT DISTINCT FROM nullif(k, 2) WHEN MATCHED THEN DO NOTHING WHEN NOT MATCHED BY SOURCE THEN UPDATE SET y = 3 RETURNING b.id, s::text;
--> 5|None
--> MERGE 1
MERGE INTO b USING (SELECT 1 AS k, 'constant' AS c) s ON id = k WHEN NOT MATCHED BY SOURCE THEN UPDATE SET y = 4 RETURNING id, k, c;
--> 2|None|None
--> 5|None|None
--> MERGE 2
CREATE TABLE parent (id int);
CREATE TABLE child (extra int) INHERITS (parent);
CREATE VIEW positive AS SELECT * FROM parent WHERE id > 0 WITH CHECK OPTION;
INSERT INTO child VALUES (1, 1);
MERGE INTO parent USING (VALUES (1), (2)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET id = 11 WHEN NOT MATCHED THEN INSERT VALUES (k) RETURNING merge_action(), id;
--> INSERT|2
--> UPDATE|11
--> MERGE 2
MERGE INTO positive USING (VALUES (-1)) s (k) ON id = k WHEN NOT MATCHED THEN INSERT VALUES (k);
--> error 44000
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% %', TG_OP, (SELECT string_agg(id::text, ' ' ORDER BY id) FROM changed); RETURN NULL; END $$;
CREATE TRIGGER inserted AFTER INSERT ON b REFERENCING NEW TABLE AS changed EXECUTE FUNCTION tell();
WITH m AS (MERGE INTO b USING (VALUES (7)) s (k) ON id = k WHEN NOT MATCHED THEN INSERT VALUES (k, 0, 0)) INSERT INTO b VALUES (8, 0, 0);
--> INSERT 7 8
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE a SET x = 0 WHERE id = OLD.id AND pg_trigger_depth() = 1; RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE OF y ON a FOR EACH ROW EXECUTE FUNCTION touch();
MERGE INTO a USING (VALUES (1)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET y = 9;
--> error 27000
-- Routines see later changes.
CREATE FUNCTION rows_of_b() RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT count(*) FROM child $$;
CREATE PROCEDURE say(n bigint) LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', n; END $$;
DO $$ BEGIN BEGIN INSERT INTO child VALUES (5, 5); CALL say(rows_of_b()); INSERT INTO child VALUES (6, 6); CALL say(rows_of_b()); EXCEPTION WHEN division_by_zero THEN END; END $$;
--> 2
--> 3
CREATE FUNCTION seven() RETURNS int LANGUAGE sql AS $$ SELECT 7 $$;
CREATE FUNCTION caller() RETURNS int LANGUAGE plpgsql AS $$ BEGIN CALL say(seven()); RETURN seven(); END $$;
SELECT caller();
--> 7
--> 7
CREATE OR REPLACE FUNCTION seven() RETURNS int LANGUAGE sql AS $$ SELECT 8 $$;
SELECT caller();
--> 8
--> 8
CREATE FUNCTION noisy(b float8 DEFAULT random()) RETURNS float8 IMMUTABLE LANGUAGE sql AS $$ SELECT b $$;
ALTER TABLE b ADD r float8 DEFAULT noisy();
SELECT count(DISTINCT r) = count(*) FROM b;
--> t
CREATE TABLE queued (id int);
CREATE FUNCTION complain() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'fired'; END $$;
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON queued INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION complain();
BEGIN;
INSERT INTO queued VALUES (1);
DROP TRIGGER late ON queued;
COMMIT;
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE split (w text) PARTITION BY LIST (w);
CREATE TABLE split_1 PARTITION OF split FOR VALUES IN ('a');
CREATE TABLE split_2 PARTITION OF split FOR VALUES IN ('A');
INSERT INTO split VALUES ('a'), ('A');
SELECT count(*) FROM split GROUP BY w COLLATE ci;
--> 2
SELECT count(*) FROM split p JOIN split q ON p.w = q.w COLLATE ci;
--> 4
SELECT count(*) FROM split WHERE w = 'a' COLLATE ci;
--> 2
SELECT count(*) FROM split WHERE w COLLATE ci IN ('a', 'x');
--> 2
