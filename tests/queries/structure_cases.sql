-- Faults that structure_test.py has found. A case begins with a comment after an empty line.

-- A parent whose rows are spread is read with its children.
CREATE TABLE p (id int PRIMARY KEY) /*+ WITH (partitions = 4) */;
CREATE TABLE c () INHERITS (p);
INSERT INTO p VALUES (1), (2);
INSERT INTO c VALUES (2), (3);
SELECT count(*) FROM p;

-- The system columns of a missing row are NULL, and so is a tableoid outside its grouping set.
CREATE TABLE a (id int PRIMARY KEY, n int);
CREATE TABLE b (id int, n int);
INSERT INTO a VALUES (1, 1), (2, NULL);
INSERT INTO b VALUES (1, NULL), (3, 3), (NULL, NULL);
SELECT a.id FROM a LEFT JOIN b ON a.id = b.id WHERE b.tableoid IS NULL;
SELECT a.tableoid::regclass, b.tableoid::regclass, a.ctid IS NULL, b.xmin IS NULL FROM a FULL JOIN b USING (id);
SELECT b.tableoid::regclass, count(*), count(b.tableoid) FROM a LEFT JOIN b USING (id) GROUP BY b.tableoid;
SELECT a.id, (SELECT b.tableoid::regclass), v.* FROM a LEFT JOIN b USING (id), LATERAL (SELECT b.tableoid > 0) v;
SELECT a.id, k.tableoid::regclass FROM a LEFT JOIN pg_class k ON k.relname = 'b' AND a.id = 1;
SELECT a.id, q.* FROM a LEFT JOIN (SELECT id, tableoid::regclass, 7, coalesce(n, 0) FROM b) q USING (id);
SELECT tableoid::regclass::text AS name, GROUPING(tableoid), count(*) FROM a GROUP BY ROLLUP (tableoid);
CREATE VIEW unmatched AS SELECT a.id FROM b RIGHT JOIN a USING (id) WHERE b.tableoid IS NULL;
TABLE unmatched;
DELETE FROM b USING a LEFT JOIN b other USING (id) WHERE other.tableoid IS NULL AND b.id = a.id + 1 RETURNING b.*;

-- A field of a row on a nullable side is that side's column.
CREATE TABLE a (id int);
INSERT INTO a VALUES (1), (2);
SELECT (y).id, count(*) FROM a x LEFT JOIN a y ON y.id = x.id + 1 GROUP BY y.id;
SELECT count(*) FROM a x LEFT JOIN a y ON y.id = x.id + 1 GROUP BY DISTINCT ROLLUP (y.id, (y).id);

-- Rows are ordered against ANY or ALL rows of a subquery.
CREATE TABLE a (n int, s text COLLATE ci);
INSERT INTO a VALUES (1, 'a'), (1, 'B'), (2, 'A'), (2, NULL), (NULL, 'a');
SELECT x.n, x.s, y.n, y.s, (x.n, x.s) < ANY (SELECT y.n, y.s), (x.s, x.n) >= ALL (SELECT y.s, y.n::numeric) FROM a x, a y;
SELECT n, s, (n, s) <= ALL (TABLE a), (n, s, 1) > ANY (SELECT *, 0 FROM a WHERE n = 2) FROM a;
SELECT (1, 2) > ALL (SELECT 1, 2 WHERE false), (1, 2) > ANY (SELECT 1, 2 WHERE false);
SELECT ('a', 'b') ~~ ANY (SELECT 'a', 'b');

-- Two equal calls of GROUPING are one expression.
CREATE TABLE a (m int, n int);
INSERT INTO a VALUES (1, 1), (1, 2);
SELECT DISTINCT GROUPING(m, n), GROUPING(n, m) FROM a GROUP BY CUBE (m, n) ORDER BY GROUPING(m, n) DESC LIMIT 3;
CREATE VIEW levels AS SELECT DISTINCT ON (1) GROUPING(m) FROM a GROUP BY ROLLUP (m) ORDER BY 1;
TABLE levels;

-- A parent and its children are changed through a view with security_barrier and a subquery.
CREATE TABLE p (id int, n int);
CREATE TABLE c (extra text, n int, id int);
ALTER TABLE c INHERIT p;
CREATE TABLE shown (id int);
INSERT INTO p VALUES (1, 1), (2, 0);
INSERT INTO c (id, n) VALUES (3, 1), (4, 0);
INSERT INTO shown VALUES (1), (3);
CREATE VIEW v WITH (security_barrier) AS SELECT * FROM p WHERE EXISTS (SELECT FROM shown WHERE shown.id = p.id);
UPDATE v SET n = n + 1 WHERE 1 / n = 1 RETURNING *;
DELETE FROM v WHERE 2 / n = 1 AND id > 1 RETURNING *;
TABLE p;

-- tableoid is that of the changed row in all of RETURNING, and a bare one is found as any column is.
CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
CREATE TABLE p2 PARTITION OF p DEFAULT;
CREATE TABLE a AS VALUES (2), (3);
INSERT INTO p VALUES (1, 0) RETURNING (SELECT p.tableoid::regclass);
INSERT INTO p VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE p.tableoid = 'p1'::regclass RETURNING *;
UPDATE p SET id = 2 RETURNING tableoid::regclass, (SELECT p.tableoid::regclass), (SELECT tableoid::regclass);
DELETE FROM a USING a x LEFT JOIN p ON p.id = x.column1 WHERE x = a RETURNING a.*, p.tableoid::regclass;
SELECT tableoid::regclass FROM generate_series(1, 2), p;
SELECT tableoid FROM a, p;
SELECT tableoid FROM a JOIN p ON true;

-- Keys and calls that differ only in a collation, or in a domain, are not the same.
CREATE TABLE a (s text, n amount);
INSERT INTO a VALUES ('a', 1), ('A', 1), (NULL, NULL);
SELECT count(*) FROM a GROUP BY s COLLATE ci, s;
SELECT s, count(*) FROM a GROUP BY s COLLATE ci, s;
SELECT s, GROUPING(s), GROUPING(s COLLATE ci), count(*) FROM a GROUP BY GROUPING SETS (s COLLATE ci, s);
SELECT count(*) FROM a GROUP BY DISTINCT ROLLUP (n, n::int), CUBE (n::int);
SELECT string_agg(s, '') = 'A', string_agg(s COLLATE ci, '') = 'A' FROM a WHERE s = 'a';
SELECT lag(s, 0) OVER () = 'A', lag(s COLLATE ci, 0) OVER () = 'A' FROM a WHERE s = 'a';
SELECT unnest(ARRAY[s]) = 'A', unnest(ARRAY[s COLLATE ci]) = 'A' FROM a WHERE s = 'a';

-- COLLATE in the argument of an aggregate, a window function or GREATEST wins over the collation of a column.
CREATE TABLE a (s text, c text COLLATE ci, u text COLLATE "und-x-icu");
INSERT INTO a VALUES ('A', 'a', 'a');
SELECT max(s COLLATE ci) = min(u), max(s COLLATE "default") = min(c), string_agg(s COLLATE "C", '') = min(c) FROM a;
SELECT mode() WITHIN GROUP (ORDER BY s COLLATE ci) = min(u) FROM a;
SELECT lag(s COLLATE "C", 0) OVER () = c, unnest(ARRAY[s COLLATE ci]) = u, greatest(s COLLATE ci, '') = u FROM a;

-- The column of an inner join with USING is that of the side that needs no cast. A join's alias hides the names inside it.
SELECT n FROM (SELECT 1 AS n) x JOIN (SELECT 1.0 AS n) y USING (n);
SELECT x.n, j.* FROM (SELECT 1 AS n) x, ((SELECT 2 AS m) x JOIN (SELECT 3 AS k) y ON x.m = 2) j;
CREATE VIEW hidden AS SELECT x.n, j.* FROM (SELECT 1 AS n) x, ((SELECT 2 AS m) x JOIN (SELECT 3 AS k) y ON x.m = 2) j;
TABLE hidden;
SELECT FROM (SELECT) j, ((SELECT) x CROSS JOIN (SELECT) y) j;
SELECT FROM ((SELECT) x CROSS JOIN (SELECT) x) j;

-- A partition's own bound is checked before a row is routed within it, and before its triggers.
CREATE TABLE whole (a int, b int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF whole FOR VALUES IN (1) PARTITION BY LIST (b);
CREATE TABLE leaf PARTITION OF part DEFAULT;
CREATE FUNCTION raise_b() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.b = NEW.b + 1; RETURN NEW; END';
CREATE TRIGGER raise_b BEFORE INSERT ON whole FOR EACH ROW EXECUTE FUNCTION raise_b();
INSERT INTO part VALUES (2, 1);
INSERT INTO part VALUES (1, 1) RETURNING b;

-- A policy lies in no schema, so no stored text names it.
CREATE TABLE guarded (n int);
CREATE POLICY mine ON guarded USING (n > 0);
CREATE TABLE other (n int);
CREATE VIEW mine AS SELECT n AS mine FROM other;
DROP TABLE guarded;
TABLE mine;

-- A key of GROUP BY that is a cast can be compared by its collation.
CREATE TABLE short (c varchar(8) COLLATE ci);
CREATE TABLE long (c text COLLATE ci);
INSERT INTO short VALUES ('a'), ('A'), ('b');
SELECT CASE c::text WHEN 'A' THEN 1 END, count(*) FROM short GROUP BY c::text;
SELECT c = 'A', count(*) FROM long RIGHT JOIN short USING (c) GROUP BY ROLLUP (c);

-- A view has no system columns.
CREATE TABLE base (n int);
CREATE VIEW shown AS TABLE base;
SELECT x.tableoid FROM shown x;
SELECT x.ctid FROM shown x;
