-- Writes and partitions for which PostgreSQL once gave a wrong answer, by the notes of its minor releases.
-- The answers are those of PostgreSQL 18.6 without its notices, or follow from the notes of 15.20 where 18.6 is still wrong.
-- Pruning.
CREATE TABLE flags (f bool) PARTITION BY LIST (f);
CREATE TABLE flags_t PARTITION OF flags FOR VALUES IN (true);
CREATE TABLE flags_f PARTITION OF flags FOR VALUES IN (false);
CREATE TABLE flags_n PARTITION OF flags FOR VALUES IN (NULL);
CREATE TABLE negated (f bool) PARTITION BY LIST ((NOT f));
CREATE TABLE negated_t PARTITION OF negated FOR VALUES IN (true);
CREATE TABLE negated_d PARTITION OF negated DEFAULT;
INSERT INTO flags VALUES (true), (false), (NULL);
INSERT INTO negated TABLE flags;
SELECT ARRAY(SELECT f FROM flags WHERE f IS NOT TRUE ORDER BY 1), ARRAY(SELECT f FROM flags WHERE f IS NOT FALSE ORDER BY 1), ARRAY(SELECT f FROM flags WHERE f IS UNKNOWN), ARRAY(SELECT f FROM flags WHERE NOT f);
--> {f,NULL}|{t,NULL}|{NULL}|{f}
SELECT ARRAY(SELECT f FROM negated WHERE f IS NOT TRUE ORDER BY 1), ARRAY(SELECT f FROM negated WHERE f), ARRAY(SELECT f FROM negated WHERE f = false);
--> {f,NULL}|{t}|{f}
CREATE TABLE grid (a int, b int, c int) PARTITION BY RANGE (a, b, c);
CREATE TABLE grid_1 PARTITION OF grid FOR VALUES FROM (MINVALUE, MINVALUE, MINVALUE) TO (1, 1, MINVALUE);
CREATE TABLE grid_2 PARTITION OF grid FOR VALUES FROM (1, 2, 1) TO (1, MAXVALUE, MAXVALUE);
CREATE TABLE grid_3 PARTITION OF grid FOR VALUES FROM (2, 1, MINVALUE) TO (2, 2, 2);
CREATE TABLE grid_4 PARTITION OF grid FOR VALUES FROM (3, MINVALUE, MINVALUE) TO (3, 1, MAXVALUE);
CREATE TABLE grid_5 PARTITION OF grid FOR VALUES FROM (3, 3, 0) TO (MAXVALUE, MAXVALUE, MAXVALUE);
CREATE TABLE grid_d PARTITION OF grid DEFAULT;
INSERT INTO grid SELECT nullif(a, 5), nullif(b, 5), nullif(c, 5) FROM generate_series(0, 5) a, generate_series(0, 5) b, generate_series(0, 5) c;
CREATE TABLE flat AS TABLE grid;
CREATE TABLE hashed (a int, b int, c int) PARTITION BY HASH (a, b, c);
CREATE TABLE hashed_0 PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE hashed_1 PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO hashed TABLE grid;
CREATE FUNCTION loses_rows(condition text) RETURNS bool LANGUAGE plpgsql AS $$ DECLARE lost bool; BEGIN
  EXECUTE format('SELECT (SELECT count(*) FROM flat WHERE %s) <> ANY (ARRAY[(SELECT count(*) FROM grid WHERE %1$s), (SELECT count(*) FROM hashed WHERE %1$s)])', condition) INTO lost;
  RETURN lost; END $$;
CREATE VIEW tests AS SELECT o || n AS test FROM unnest('{=,<,<=,>,>=}'::text[]) o, generate_series(1, 3) n UNION ALL VALUES (' IS NULL'), (' IS NOT NULL'), (' IN (1, 3)');
SELECT condition FROM (SELECT 'a' || test FROM tests UNION ALL SELECT format('a%s AND b%s', p.test, q.test) FROM tests p, tests q
  UNION ALL SELECT format('a = %s AND b%s AND c%s', n, p.test, q.test) FROM generate_series(1, 3) n, (VALUES ('=1'), ('=2'), (' IS NULL')) p (test), tests q) s (condition) WHERE loses_rows(condition);
UPDATE flags SET f = true WHERE f AND NOT f RETURNING f;
--> UPDATE 0
DELETE FROM flags_t WHERE f IS NULL RETURNING f;
-- Generated columns.
CREATE TABLE parent (id int, x int, y int);
CREATE TABLE child (g int GENERATED ALWAYS AS (y * 2) STORED) INHERITS (parent);
INSERT INTO child VALUES (1, 1, 1);
UPDATE parent SET y = 5;
--> UPDATE 1
SELECT * FROM child;
--> 1|1|5|10
CREATE DOMAIN required AS int NOT NULL;
CREATE TABLE computed (id int PRIMARY KEY, x int, y int, g required GENERATED ALWAYS AS (y + 1) STORED);
INSERT INTO computed VALUES (1, 1, 1);
MERGE INTO computed USING (VALUES (1), (2)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET x = 9 WHEN NOT MATCHED THEN INSERT VALUES (n, 0, 7);
--> MERGE 2
SELECT * FROM computed ORDER BY 1;
--> 1|9|1|2
--> 2|0|7|8
INSERT INTO computed VALUES (1, 0, 20) ON CONFLICT (id) DO UPDATE SET x = excluded.g RETURNING *;
--> 1|21|1|2
ALTER TABLE computed ALTER g TYPE bigint USING 1;
--> error 42611
CREATE TABLE keyed (a int, g int GENERATED ALWAYS AS (a) STORED) PARTITION BY LIST ((g + 1));
--> error 42P17
CREATE TABLE keyed (a int, g int GENERATED ALWAYS AS (a) STORED) PARTITION BY LIST ((keyed IS NULL));
--> error 42P17
CREATE FUNCTION shaky(a int, b float8 DEFAULT random()) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT a + b::int $$;
CREATE TABLE unsteady (a int, g int GENERATED ALWAYS AS (shaky(a)) STORED);
--> error 42P17
CREATE TABLE steady (a int, g text GENERATED ALWAYS AS (a || 'x') STORED);
CREATE TABLE levels (a int, b int, g int GENERATED ALWAYS AS (a) STORED) PARTITION BY LIST (a);
CREATE TABLE levels_1 PARTITION OF levels FOR VALUES IN (1) PARTITION BY LIST (b);
CREATE TABLE levels_1_1 PARTITION OF levels_1 DEFAULT;
ALTER TABLE levels ALTER g DROP EXPRESSION;
INSERT INTO levels VALUES (1, 1, 7) RETURNING *;
--> 1|1|7
-- Defaults, domains and views.
CREATE DOMAIN five AS int DEFAULT 5;
ALTER TABLE computed ADD d five, ADD e five DEFAULT NULL;
SELECT id, d, e FROM computed ORDER BY 1;
--> 1|5|None
--> 2|5|None
CREATE TYPE pair AS (x int, y int);
CREATE DOMAIN ordered AS pair CHECK ((VALUE).x <= (VALUE).y);
CREATE DOMAIN short AS int[] CHECK (cardinality(VALUE) = 2);
CREATE TABLE nested (p ordered, l ordered[], s short);
INSERT INTO nested (p.x, p.y, s[1], s[2]) VALUES (1, 2, 3, 4), (5, 6, 7, 8) RETURNING p::text, s::text;
--> (1,2)|{3,4}
--> (5,6)|{7,8}
INSERT INTO nested (l[1].x, l[1].y) VALUES (1, 2), (3, 4) RETURNING l::text;
--> {"(1,2)"}
--> {"(3,4)"}
UPDATE nested SET l[1].x = 0 WHERE l IS NOT NULL RETURNING l::text;
--> {"(0,2)"}
--> {"(0,4)"}
--> UPDATE 2
UPDATE nested SET l[1].x = 9 WHERE l IS NOT NULL;
--> error 23514
CREATE TABLE base (id int PRIMARY KEY, v text DEFAULT 'table', w text DEFAULT 'table');
CREATE UNIQUE INDEX ON base (lower(v)) WHERE id > 100;
CREATE VIEW over AS SELECT w, id, v, id + 1 AS next FROM base;
ALTER VIEW over ALTER v SET DEFAULT 'view';
INSERT INTO over (id, v, w) VALUES (1, DEFAULT, DEFAULT), (2, 'x', DEFAULT) RETURNING *;
--> table|1|view|2
--> table|2|x|3
INSERT INTO over (id, next) VALUES (3, DEFAULT);
--> error 0A000
INSERT INTO over (id, v) VALUES (101, 'a');
INSERT INTO over (id, v) VALUES (102, 'A') ON CONFLICT (lower(v)) WHERE id > 100 DO UPDATE SET w = 'met' RETURNING *;
--> met|101|a|102
SELECT * FROM base ORDER BY 1;
--> 101|a|met
--> 1|view|table
--> 2|x|table
WITH w AS (INSERT INTO base (id) VALUES (50) RETURNING id) UPDATE over SET w = 'once' WHERE id + 49 IN (SELECT id FROM w) RETURNING id;
--> 1
--> UPDATE 1
UPDATE base SET w = o::text FROM over o WHERE o.id = base.id AND base.id = 2 RETURNING base.w, o::text;
--> (table,2,x,3)|(table,2,x,3)
--> UPDATE 1
UPDATE base SET w = f::text FROM json_each_text('{"a": 2}') f WHERE f.value::int = id RETURNING w;
--> (a,2)
--> UPDATE 1
CREATE VIEW grown AS SELECT id FROM base;
CREATE VIEW above AS SELECT g FROM grown g WHERE id = 1;
CREATE OR REPLACE VIEW grown AS SELECT id, v FROM base;
SELECT g::text FROM above;
--> (1,view)
-- Partitions whose columns lie in another order.
CREATE TABLE log (n serial, line text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (line) VALUES (concat_ws(' ', TG_TABLE_NAME, TG_WHEN, TG_OP, to_jsonb(OLD), to_jsonb(NEW))); RETURN coalesce(NEW, OLD); END $$;
CREATE FUNCTION note_set() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (line) SELECT concat_ws(' ', TG_TABLE_NAME, TG_OP, string_agg(c::text, ' ' ORDER BY c::text)) FROM changed c; RETURN NULL; END $$;
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
CREATE TABLE parts (id int PRIMARY KEY, v text, n int) PARTITION BY RANGE (id);
CREATE TABLE low (n int, gone int, v text, id int NOT NULL);
ALTER TABLE low DROP gone;
ALTER TABLE parts ATTACH PARTITION low FOR VALUES FROM (0) TO (10);
CREATE TABLE high PARTITION OF parts FOR VALUES FROM (10) TO (20);
INSERT INTO parts VALUES (1, 'a', 1), (2, 'b', 2), (11, 'c', 3);
INSERT INTO parts VALUES (1, 'x', 10), (11, 'y', 20) ON CONFLICT (id) DO UPDATE SET (v, n) = (SELECT parts.v || excluded.v, parts.n + excluded.n) RETURNING *;
--> 11|cy|23
--> 1|ax|11
CREATE TRIGGER rows AFTER INSERT OR UPDATE OR DELETE ON parts FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER inserted AFTER INSERT ON parts REFERENCING NEW TABLE AS changed EXECUTE FUNCTION note_set();
CREATE TRIGGER updated AFTER UPDATE ON parts REFERENCING NEW TABLE AS changed EXECUTE FUNCTION note_set();
-- MERGE.
MERGE INTO parts USING (VALUES (3), (2)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED THEN INSERT VALUES (k, 'new', 0);
--> MERGE 2
MERGE INTO parts USING (VALUES (2)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET id = 12;
--> MERGE 1
SELECT line FROM log ORDER BY 1;
--> high AFTER INSERT {"n": 0, "v": "b", "id": 12}
--> low AFTER DELETE {"n": 0, "v": "b", "id": 2}
--> low AFTER INSERT {"n": 0, "v": "new", "id": 3}
--> low AFTER UPDATE {"n": 2, "v": "b", "id": 2} {"n": 0, "v": "b", "id": 2}
--> parts INSERT (3,new,0)
--> parts UPDATE (12,b,0)
--> parts UPDATE (2,b,0)
CREATE TRIGGER kept BEFORE DELETE ON low FOR EACH ROW EXECUTE FUNCTION refuse();
MERGE INTO parts USING (VALUES (1)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET id = 13;
--> MERGE 0
MERGE INTO parts USING (VALUES (1), (11)) s (k) ON id = k WHEN MATCHED THEN DELETE;
--> MERGE 1
MERGE INTO parts USING (VALUES (1), (7)) s (k) ON id = k WHEN MATCHED THEN DO NOTHING WHEN NOT MATCHED THEN DO NOTHING;
--> MERGE 0
MERGE INTO parts USING (VALUES (1), (1)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET n = 5;
--> error 21000
MERGE INTO parts USING (VALUES (1)) s (k) ON id = k WHEN MATCHED THEN DO NOTHING WHEN MATCHED THEN DELETE;
--> error 42601
MERGE INTO parts USING (SELECT k, 1 AS one FROM (VALUES (1), (8)) v (k) LEFT JOIN base ON false) s ON id = k AND false WHEN NOT MATCHED AND k > 1 THEN INSERT VALUES (k, s::text, (SELECT one));
--> MERGE 1
SELECT * FROM parts ORDER BY 1;
--> 12|b|0
--> 1|ax|11
--> 3|new|0
--> 8|(8,1)|1
MERGE INTO parent USING (VALUES (1), (2)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET y = 6 WHEN NOT MATCHED THEN INSERT VALUES (k, 0, 0);
--> MERGE 2
SELECT tableoid::regclass::text, * FROM parent ORDER BY id;
--> child|1|1|6
--> parent|2|0|0
SELECT * FROM child;
--> 1|1|6|12
-- Statement triggers belong to the table that is named, even if no row of its own can match.
TRUNCATE log;
ALTER TABLE parent ADD CHECK (id > 1) NO INHERIT;
CREATE TRIGGER updated AFTER UPDATE ON parent REFERENCING NEW TABLE AS changed EXECUTE FUNCTION note_set();
CREATE TRIGGER updated AFTER UPDATE ON child REFERENCING NEW TABLE AS changed EXECUTE FUNCTION note_set();
UPDATE parent SET x = 3 WHERE id = 1;
--> UPDATE 1
ALTER TABLE child NO INHERIT parent;
ALTER TABLE child INHERIT parent;
CREATE TRIGGER of_w AFTER UPDATE OF w ON base FOR EACH ROW EXECUTE FUNCTION note();
CREATE CONSTRAINT TRIGGER of_v AFTER UPDATE OF v ON base INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
BEGIN;
UPDATE base SET v = 'first' WHERE id = 1;
--> UPDATE 1
UPDATE base SET w = 'second' WHERE id = 1;
--> UPDATE 1
COMMIT;
SELECT line FROM log ORDER BY n;
--> base AFTER UPDATE {"v": "first", "w": "once", "id": 1} {"v": "first", "w": "second", "id": 1}
--> base AFTER UPDATE {"v": "view", "w": "once", "id": 1} {"v": "first", "w": "once", "id": 1}
--> parent UPDATE (1,3,6)
-- Foreign keys and inheritance.
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree) PARTITION BY RANGE (id);
CREATE TABLE tree_1 PARTITION OF tree FOR VALUES FROM (0) TO (10);
CREATE TABLE tree_2 (id int NOT NULL, up int);
ALTER TABLE tree ATTACH PARTITION tree_2 FOR VALUES FROM (10) TO (20);
INSERT INTO tree VALUES (11, NULL), (1, 11), (12, 1);
DELETE FROM tree WHERE id = 11;
--> error 23503
DELETE FROM tree WHERE id = 1;
--> error 23503
INSERT INTO tree VALUES (13, 14);
--> error 23503
CREATE TABLE users (id int, part int REFERENCES parts) PARTITION BY LIST (id);
CREATE TABLE users_1 PARTITION OF users FOR VALUES IN (1);
INSERT INTO users VALUES (1, 12);
ALTER TABLE users DETACH PARTITION users_1;
DELETE FROM parts WHERE id = 12;
--> error 23503
INSERT INTO users_1 VALUES (1, 19);
--> error 23503
ALTER TABLE users ATTACH PARTITION users_1 FOR VALUES IN (1);
DELETE FROM parts WHERE id = 12;
--> error 23503
CREATE TABLE twice (a int, b int, PRIMARY KEY (a, b));
CREATE TABLE refers (a int, b int, FOREIGN KEY (a, b) REFERENCES twice ON DELETE SET NULL (b, b));
INSERT INTO twice VALUES (1, 1);
INSERT INTO refers VALUES (1, 1);
DELETE FROM twice;
SELECT * FROM refers;
--> 1|None
CREATE TABLE top (a int);
CREATE TABLE one () INHERITS (top);
CREATE TABLE other () INHERITS (top);
CREATE TABLE bottom () INHERITS (one, other);
INSERT INTO bottom VALUES (1);
ALTER TABLE top ADD b int DEFAULT 2;
SELECT * FROM top;
--> 1|2
CREATE TYPE boxed AS (a int);
CREATE INDEX ON top ((ROW(a)::boxed));
ALTER TYPE boxed ALTER ATTRIBUTE a TYPE text;
--> error 0A000
