-- A catalog's primary key determines its other columns, as a table's does.
CREATE TABLE grouped (id int PRIMARY KEY, name text);
INSERT INTO grouped VALUES (1, 'one');
SELECT relname FROM pg_class WHERE oid = 'grouped'::regclass GROUP BY oid;
SELECT c.relname, c.relacl, count(*) FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND attnum > 0
    WHERE c.oid = 'grouped'::regclass GROUP BY c.oid;
SELECT attname FROM pg_attribute WHERE attrelid = 'grouped'::regclass AND attnum > 0 GROUP BY attrelid, attnum ORDER BY 1;
SELECT indisprimary, indkey FROM pg_index WHERE indrelid = 'grouped'::regclass GROUP BY indexrelid;
SELECT rolname FROM pg_authid WHERE rolname = 'cairn' GROUP BY oid;
SELECT attname FROM pg_attribute GROUP BY attrelid;
SELECT relname FROM pg_class GROUP BY ROLLUP (oid);
SELECT rolname FROM pg_roles GROUP BY oid;
SELECT name(grouped) FROM grouped;

-- A WITH query that reads outer columns is computed only as far as it is read.
WITH RECURSIVE q AS (SELECT 1 AS n UNION ALL (WITH RECURSIVE x AS
    (SELECT 2 AS n UNION ALL (SELECT * FROM q UNION ALL SELECT * FROM x)) SELECT * FROM x)) SELECT * FROM q LIMIT 8;
SELECT (WITH RECURSIVE r(s) AS (SELECT name || g UNION ALL SELECT s || name FROM r) SELECT s FROM r OFFSET 2 LIMIT 1)
    FROM grouped, generate_series(1, 3) g;
SELECT g, l.* FROM generate_series(1, 2) g, LATERAL (WITH c AS MATERIALIZED (SELECT repeat('x', g) || i AS s
    FROM generate_series(1, 2) i) SELECT a.s, b.s FROM c a, c b) l ORDER BY 1, 2, 3;
