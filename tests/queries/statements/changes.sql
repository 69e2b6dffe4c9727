CREATE TABLE item (id serial PRIMARY KEY, code text UNIQUE, n int DEFAULT 7 CHECK (n >= 0), twice int GENERATED ALWAYS AS (n * 2) STORED, list int[], short varchar(2));
CREATE TABLE log (id int GENERATED ALWAYS AS IDENTITY, note text);
CREATE UNIQUE INDEX ON log (lower(note)) WHERE id > 0;

INSERT INTO item DEFAULT VALUES RETURNING *;
INSERT INTO item (code, n) VALUES ('a', 1), ('b', DEFAULT), ('c', 2.6) RETURNING id, twice, (SELECT count(*) FROM item);
INSERT INTO item (code, list) SELECT 'd' || g, '{1,2}' FROM generate_series(1, 2) g;
INSERT INTO item (code) VALUES (generate_series(8, 9)) RETURNING code;
INSERT INTO item (id, code) SELECT id + 100, code || 'x' FROM item;
INSERT INTO log (note) VALUES ('One');
INSERT INTO log OVERRIDING SYSTEM VALUE VALUES (50, 'two');
INSERT INTO log OVERRIDING USER VALUE VALUES (60, 'three') RETURNING id;

INSERT INTO item (id, code) VALUES (20, 'a'), (21, 'e'), (22, 'e') ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO item AS i (id, code, n) VALUES (23, 'a', 10), (24, 'b', 0), (25, 'f', 1) ON CONFLICT (code) DO UPDATE SET n = i.n + excluded.n WHERE excluded.n > 0 RETURNING *;
INSERT INTO item (id) VALUES (1) ON CONFLICT ON CONSTRAINT item_pkey DO UPDATE SET (code, n) = ('z', DEFAULT) RETURNING code;
INSERT INTO log (note) VALUES ('ONE') ON CONFLICT (lower(note)) WHERE id > 0 DO UPDATE SET note = excluded.note RETURNING *;
INSERT INTO item (id) VALUES (1), (1) ON CONFLICT (id) DO UPDATE SET n = 1;
INSERT INTO item (id, code) VALUES (30, 'a') ON CONFLICT (id) DO NOTHING;
INSERT INTO item (id) VALUES (1) ON CONFLICT (n) DO NOTHING;
INSERT INTO item (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET n = n + 1;

UPDATE item SET n = n + 1 WHERE id = 2 RETURNING n, twice;
UPDATE item SET n = 0 WHERE id = 2 AND n = 999;
UPDATE item SET id = id + 1000 WHERE id > 100;
UPDATE item SET list[1] = 5, list[3] = n WHERE code LIKE 'd%' RETURNING list;
UPDATE item i SET (n, short) = (SELECT count(*), 'ab' FROM item WHERE id < i.id) WHERE id < 4 RETURNING id, n;
UPDATE item SET n = v.n FROM (VALUES (1, 40), (1, 40), (2, 41), (999, 0)) v (id, n) WHERE v.id = item.id RETURNING item.id, twice, v.n;
UPDATE item SET n = 3 WHERE id IN (SELECT id FROM item WHERE n = 7 ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING id;
DELETE FROM item USING log WHERE item.id = log.id RETURNING item.id, log.note;
DELETE FROM item WHERE NOT EXISTS (SELECT FROM item o WHERE o.id = item.id + 1) AND id > 1000;
WITH gone AS (DELETE FROM item WHERE id > 1004 RETURNING code), noted AS (INSERT INTO log (note) SELECT code FROM gone ORDER BY code)
  SELECT (SELECT count(*) FROM gone), count(*) FROM item;
WITH bumped AS (UPDATE item SET n = n + 1 RETURNING id) INSERT INTO log (note) SELECT count(*) FROM bumped;
SELECT i.id, l.note FROM item i, log l WHERE i.id = l.id ORDER BY 1 FOR SHARE OF i;
SELECT * FROM (SELECT id FROM item ORDER BY id LIMIT 2) s FOR UPDATE;
TABLE item;
TABLE log;

INSERT INTO item (missing) VALUES (1);
INSERT INTO item (n, n) VALUES (1, 1);
INSERT INTO item (n) VALUES (1, 2);
INSERT INTO item (n, code) VALUES (1);
INSERT INTO item (n) VALUES (true);
INSERT INTO item (id, short) VALUES (70, 'abc');
INSERT INTO item (twice) VALUES (1);
INSERT INTO log VALUES (1, 'x');
UPDATE item SET n = 1, n = 2;
UPDATE item SET twice = 1;
UPDATE item SET n = max(n);
UPDATE item SET (n, code) = (1, 'a', 2);
UPDATE item SET n = -1;
WITH gone AS (DELETE FROM item) SELECT * FROM gone;
SELECT * FROM (WITH gone AS (DELETE FROM item RETURNING id) SELECT * FROM gone) s;
