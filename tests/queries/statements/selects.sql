CREATE TABLE dept (id int PRIMARY KEY, name text NOT NULL, budget numeric(8, 2));
CREATE TABLE emp (id int PRIMARY KEY, dept int, name varchar(20), pay int, boss int, hired date, tags text[]);
CREATE INDEX ON emp (dept, pay DESC);
CREATE INDEX ON emp (lower(name));
CREATE INDEX ON emp (boss) WHERE boss IS NOT NULL;
INSERT INTO dept VALUES (1, 'tools', 100.5), (2, 'sales', NULL), (3, 'empty', 7);
INSERT INTO emp VALUES (1, 1, 'Ada', 300, NULL, '2020-01-01', '{a,b}'), (2, 1, 'Bo', 200, 1, '2020-01-03', '{}'),
  (3, 2, 'Cy', 200, 1, '2021-05-01', NULL), (4, 2, 'Di', NULL, 3, '2020-01-04', '{b,c,NULL}'), (5, NULL, NULL, 50, 3, NULL, '{d}');

-- Names and types of results
SELECT;
SELECT 1, 'a', NULL, 1.5, 3000000000, true, -2147483648, 1::text, 'x'::varchar(3), (SELECT 2 AS two), EXISTS (SELECT), ARRAY[1], ROW(1, 'a');
SELECT CASE WHEN true THEN 1 END, CASE 1 WHEN 2 THEN 1 ELSE id END, coalesce(NULL, 2.5, 1), nullif(1, 1), greatest(1, NULL, 3), least('b', 'a') FROM dept;
SELECT current_date = now()::date, localtimestamp(0) IS NOT NULL, current_schema;
SELECT d, d.*, (d).name, row_to_json(d) FROM (SELECT id, name FROM dept) d;
SELECT selects.dept.id FROM selects.dept;
SELECT 'a' COLLATE "C" OPERATOR(pg_catalog.~) 'a', int4('12'), interval '1' day, make_interval(days => 2);
TABLE dept ORDER BY 2;
VALUES (1, 'a'), (2.5, NULL) ORDER BY column1 DESC LIMIT 1;

-- Conditions
SELECT id, pay BETWEEN 100 AND 250, pay NOT BETWEEN SYMMETRIC 250 AND 100, pay IN (200, NULL), pay NOT IN (50, boss, 1), pay IS DISTINCT FROM 200,
  (pay > 100) IS NOT TRUE, (pay > 100) IS FALSE, (pay > 100) IS UNKNOWN FROM emp;
SELECT id, (dept, pay) < (2, 200), (dept, pay) >= (1, 300), (dept, pay) = (1, 200), (dept, pay) <> (1, 200), (dept, pay) IN ((1, 200), (2, NULL)),
  (dept, pay) IS NULL, (dept, pay) IS NOT NULL, (dept, pay) IS NOT DISTINCT FROM (2, NULL) FROM emp;
SELECT id, 'b' = ANY (tags), 'b' <> ALL (tags), tags[1], tags[2:], tags[:1], id = ANY ('{1,2,3,4,6,7,8,9,NULL}'), id <> ALL ('{1,2,3,4,6,7,8,9}') FROM emp;
SELECT id, CASE WHEN pay <> 200 THEN 100 / (pay - 200) END, CASE id + pay + id + pay + id WHEN 603 THEN 'x' WHEN 406 THEN 'y' END FROM emp;
SELECT ARRAY[[1, 2], [3, 4]], ARRAY[]::int[], ARRAY['1', '2']::int[], (ARRAY[[1, 2], [3, 4]])[2][1], ('{"a": [5]}'::jsonb)['a'][0];
SELECT id FROM emp WHERE lower(name) = 'bo' OR lower(name) = 'di';
SELECT id FROM emp WHERE lower(name) LIKE 'b%';
SELECT id FROM emp WHERE boss = 3 AND id IN (5, 4, 4, NULL, 3000000000);
SELECT id FROM emp WHERE dept IS NULL;
SELECT id FROM emp WHERE dept = 1 AND pay < 300;
SELECT id FROM emp WHERE id > 3000000000 OR id < -3000000000;
SELECT dept, pay FROM emp WHERE dept IN (2, 1) ORDER BY dept DESC, pay;
SELECT 1 / 0 FROM emp WHERE id = 1;
SELECT id FROM emp WHERE 1 = 0;

-- Joins
SELECT * FROM emp JOIN dept ON dept.id = emp.dept;
SELECT e.id, d::text, d.name FROM emp e LEFT JOIN dept d ON d.id = e.dept AND d.budget > 1;
SELECT e.id, d.id FROM emp e RIGHT JOIN dept d ON d.id = e.dept WHERE e.id IS NULL;
SELECT e.id, d.id FROM emp e FULL JOIN dept d ON d.id = e.dept AND e.pay > 250;
SELECT * FROM (SELECT id, pay FROM emp WHERE id > 1) e FULL JOIN dept USING (id);
SELECT j.* FROM (SELECT id::bigint, pay FROM emp) e JOIN dept USING (id) AS j;
SELECT * FROM (dept a NATURAL JOIN dept b) AS j (x);
SELECT d.id, s.* FROM dept d LEFT JOIN LATERAL (SELECT name, d.id AS again FROM emp WHERE dept = d.id ORDER BY pay DESC LIMIT 1) s ON true;
SELECT e.id, t.* FROM emp e, unnest(e.tags) WITH ORDINALITY t;
SELECT d.id, s.one FROM dept d LEFT JOIN (SELECT dept, 1 AS one FROM emp) s ON s.dept = d.id;
SELECT * FROM unnest(ARRAY[1, 2], ARRAY['a']) u (a, b), ROWS FROM (generate_series(1, 2), regexp_split_to_table('X', ',')) r, json_each('{"k": 1}') j, upper('u');

-- Subqueries
SELECT id, (SELECT count(*) FROM emp WHERE dept = d.id), (SELECT max(pay) FROM emp WHERE pay > d.budget), ARRAY(SELECT id FROM emp WHERE boss = d.id ORDER BY 1) FROM dept d;
SELECT id FROM dept d WHERE EXISTS (SELECT FROM emp WHERE dept = d.id AND pay > 250);
SELECT id FROM dept d WHERE NOT EXISTS (SELECT 1 FROM emp WHERE dept = d.id LIMIT 1);
SELECT id, id IN (SELECT dept FROM emp), id NOT IN (SELECT dept FROM emp WHERE dept > 0), id > ALL (SELECT boss FROM emp WHERE boss < 3), (id, 200) IN (SELECT dept, pay FROM emp) FROM dept;
SELECT id FROM emp WHERE (dept, pay) = (SELECT 1, 200) OR (dept, pay) > (SELECT 2, 100);
SELECT id FROM emp e WHERE pay IN (SELECT pay FROM emp WHERE dept <> e.dept);
SELECT dept, (SELECT max(e.pay) + min(d.id) FROM dept d) FROM emp e GROUP BY dept;
SELECT (SELECT id FROM dept);

-- Groups
SELECT count(*), count(pay), sum(pay), avg(pay), min(name), max(hired), count(DISTINCT pay), array_agg(DISTINCT pay), string_agg(name, ',' ORDER BY id DESC),
  sum(100 / (pay - 50)) FILTER (WHERE pay <> 50), percentile_cont(0.5) WITHIN GROUP (ORDER BY pay) FROM emp;
SELECT count(*), max(id) FROM emp WHERE false;
SELECT max(id) FROM emp;
SELECT min(dept) FROM emp;
SELECT pay / 100 AS level, count(*) FROM emp GROUP BY level HAVING count(*) < 2 ORDER BY pay / 100;
SELECT d.name, count(e.id) FROM dept d LEFT JOIN emp e ON e.dept = d.id GROUP BY d.id;
SELECT dept, boss, grouping(dept, boss), sum(pay) FROM emp GROUP BY CUBE (dept, boss);
SELECT dept, count(*) FROM emp GROUP BY DISTINCT ROLLUP (dept), GROUPING SETS ((), (dept)) HAVING dept IS NULL;
SELECT unnest(tags), count(*) FROM emp GROUP BY 1;
SELECT 1 FROM emp HAVING true;
SELECT DISTINCT pay FROM emp ORDER BY pay NULLS FIRST;
SELECT DISTINCT ON (dept) dept, id FROM emp ORDER BY dept, pay DESC;

-- Windows
SELECT id, row_number() OVER (ORDER BY id DESC), rank() OVER w, dense_rank() OVER w, percent_rank() OVER w, cume_dist() OVER w, sum(pay) OVER w,
  ntile(3) OVER (ORDER BY id), lag(pay) OVER (ORDER BY id), lead(pay, 2, 0) OVER (ORDER BY id), count(*) OVER () FROM emp WINDOW w AS (ORDER BY pay);
SELECT id, array_agg(id) OVER (w ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW), nth_value(id, 2) OVER w, last_value(id) OVER (w ROWS BETWEEN 2 FOLLOWING AND 3 FOLLOWING),
  count(*) OVER (ORDER BY pay DESC RANGE BETWEEN 100 PRECEDING AND 10 FOLLOWING), count(*) OVER (ORDER BY hired RANGE '2 days' PRECEDING),
  sum(id) OVER (ORDER BY pay GROUPS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES) FROM emp WINDOW w AS (ORDER BY id);
SELECT dept, sum(sum(pay)) FILTER (WHERE dept > 0) OVER (ORDER BY dept) FROM emp GROUP BY dept;
SELECT * FROM (SELECT id, dept, rank() OVER (PARTITION BY dept ORDER BY pay DESC) r FROM emp) s WHERE r = 1 AND dept = 2;

-- Sets, limits and set-returning functions
SELECT dept FROM emp UNION SELECT id FROM dept UNION SELECT '9' ORDER BY 1;
SELECT * FROM (SELECT pay, 1 AS side FROM emp UNION ALL SELECT budget, 2 FROM dept) s WHERE pay > 100;
SELECT dept FROM emp INTERSECT ALL SELECT boss FROM emp;
SELECT dept FROM emp EXCEPT ALL SELECT id FROM dept;
SELECT dept FROM emp EXCEPT SELECT 1 INTERSECT SELECT 1;
SELECT pay FROM emp ORDER BY pay OFFSET 1 FETCH FIRST 1 ROW WITH TIES;
SELECT id FROM emp ORDER BY id DESC LIMIT (SELECT 2) OFFSET NULL;
SELECT 10 / (3 - g) FROM generate_series(1, 5) g LIMIT 2;
SELECT g FROM generate_series(1, 9000) g ORDER BY g % 1000 DESC, g LIMIT 3 OFFSET 8;
SELECT generate_series(1, 3), generate_series(1, generate_series(1, 2));
SELECT (json_each_text('{"a": 1, "b": 2}')).*;
SELECT (s.pair).key FROM (SELECT json_each('{"a": 1}') AS pair) s;
SELECT count(*), sum(b) FROM generate_series(1, 3000) a LEFT JOIN generate_series(1, 2500) b ON a % 1200 = b % 1300 AND a > b;

-- WITH and views
WITH a AS (SELECT id FROM dept), b (x) AS (SELECT * FROM a WHERE id > 1) SELECT * FROM a, b WHERE id < x;
WITH RECURSIVE chain AS (SELECT id, 0 AS depth, ARRAY[id] AS path FROM emp WHERE boss IS NULL
  UNION ALL SELECT e.id, depth + 1, path || e.id FROM emp e JOIN chain c ON e.boss = c.id) SELECT * FROM chain;
WITH RECURSIVE n (i) AS (VALUES (0) UNION SELECT (i + 1) % 4 FROM n) SELECT * FROM n;
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT * FROM n LIMIT 3;
WITH RECURSIVE later AS (SELECT * FROM early), early AS (SELECT 1) SELECT * FROM later;
SELECT id, (WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < d.id) SELECT sum(i) FROM n) FROM dept d;
WITH r AS (SELECT random() AS x) SELECT a.x = b.x FROM r a, r b;
CREATE VIEW staffed AS SELECT * FROM dept JOIN (SELECT dept AS id, count(*) FROM emp GROUP BY 1) c USING (id);
ALTER TABLE dept ADD COLUMN later int;
SELECT * FROM staffed WHERE id = 2;

-- Parameters
PREPARE inferred AS SELECT $1, id + $2, $3 || name FROM emp WHERE hired > $4 AND id = ANY ($5) ORDER BY id LIMIT $6;
EXECUTE inferred('a', '1', 'b', '2020-01-02', '{1,2,3}', '1');
PREPARE undetermined AS SELECT $2::int;

-- Errors of the binder
SELECT missing FROM emp;
SELECT id FROM emp, dept;
SELECT emp.id FROM emp e;
SELECT * FROM emp, emp;
SELECT * FROM emp e, (SELECT e.id) s;
SELECT * FROM emp e, dept d JOIN dept c ON e.id = 1;
SELECT * FROM emp e RIGHT JOIN LATERAL (SELECT e.id) s ON true;
SELECT * FROM emp JOIN dept USING (pay);
SELECT * FROM dept d (a, b, c, d, e);
SELECT *;
SELECT name, count(*) FROM emp GROUP BY dept;
SELECT (SELECT e.name) FROM emp e GROUP BY dept;
SELECT id FROM emp WHERE count(*) > 1;
SELECT sum(count(*)) FROM emp;
SELECT count(*) FROM emp GROUP BY 1;
SELECT id FROM emp WHERE rank() OVER () = 1;
SELECT rank() FROM emp;
SELECT lower(name) OVER () FROM emp;
SELECT sum(id) OVER nowhere FROM emp;
SELECT sum(id) OVER (ROWS -1 PRECEDING) FROM emp;
SELECT id FROM emp WHERE pay;
SELECT id FROM emp ORDER BY 2;
SELECT id FROM emp LIMIT id;
SELECT id FROM emp LIMIT -1;
SELECT DISTINCT id FROM emp ORDER BY pay;
SELECT DISTINCT ON (dept) id FROM emp ORDER BY pay;
SELECT DISTINCT '{}'::json;
SELECT 1 UNION SELECT 1, 2;
SELECT 1 UNION SELECT 'a'::text;
SELECT id FROM emp UNION SELECT 1 ORDER BY id + 1;
SELECT 1 IN (SELECT 1, 2);
SELECT 'a'::int;
SELECT hired::int FROM emp;
SELECT 1::nothing;
SELECT ARRAY[];
SELECT id FROM emp WHERE generate_series(1, 2) = 1;
SELECT count(*) FROM emp FOR UPDATE;
SELECT * FROM emp LEFT JOIN dept ON true FOR UPDATE;
WITH RECURSIVE n AS (SELECT * FROM n) SELECT 1;
WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 0.5 FROM n) SELECT 1;
WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT a.i FROM n a, n b) SELECT 1;
SELECT FROM WHERE;

-- Expressions that are written twice
SELECT (SELECT name FROM dept WHERE id = e.dept), count(*) FROM emp e GROUP BY (SELECT name FROM dept WHERE id = e.dept);
SELECT DISTINCT EXISTS (SELECT FROM dept WHERE id = e.dept) FROM emp e ORDER BY EXISTS (SELECT FROM dept WHERE id = e.dept);
SELECT DISTINCT rank() OVER (ORDER BY pay) FROM emp ORDER BY rank() OVER (ORDER BY pay);
SELECT unnest(tags), count(*) FROM emp GROUP BY unnest(tags) ORDER BY unnest(tags);
SELECT id FROM emp WHERE (dept, pay) IN ((1, 200), (2, 200), (2, 300));
CREATE TABLE blank (a int);
INSERT INTO blank VALUES (NULL);
SELECT count(b), count(b.*), count(n) FROM dept LEFT JOIN blank b ON true LEFT JOIN blank n ON false;

-- Tables and frames that are large enough for other methods
CREATE TABLE many (id int PRIMARY KEY, a int, b int);
CREATE INDEX ON many (a);
CREATE INDEX ON many (b);
INSERT INTO many SELECT g, g % 300, nullif(g % 299, 3) FROM generate_series(1, 900) g;
ANALYZE many;
SELECT * FROM many WHERE b = 4 OR a = 3 OR (id = 4 AND a > 0);
SELECT count(*) FROM many WHERE b = 4 OR a = 4;
SELECT id, (SELECT sum(id) FROM many WHERE a = d.id OR b = d.id + 1) FROM dept d;
UPDATE many SET a = b, b = a WHERE a = 7 OR b = 7 RETURNING *;
SELECT id, sum(b) OVER w, count(b) FILTER (WHERE a > 9) OVER w, avg(a / 7.0) OVER w, max(b::text) OVER w, md5(string_agg(a::text, ',') OVER w)
  FROM many WINDOW w AS (ORDER BY id ROWS BETWEEN 5 PRECEDING AND 400 FOLLOWING);
-- A correlated aggregate over a table without an index keeps a state for each key.
CREATE TABLE measured AS SELECT g % 50 AS k, nullif(g % 7, 3) AS v FROM generate_series(1, 3000) g;
ANALYZE measured;
SELECT g, (SELECT count(*) + count(v) * avg(v) + max(v) FROM measured WHERE k = g), (SELECT count(*) FROM measured WHERE k = g) FROM generate_series(45, 55) g;
