-- What the migrations and queries of real applications need.
-- Every relation has a row type, those of the catalogs too.
SELECT count(*) FROM pg_class c LEFT JOIN pg_type t ON t.oid = c.reltype AND t.typrelid = c.oid WHERE c.relkind IN ('r', 'v') AND t.oid IS NULL;
SELECT reltype::regtype::text FROM pg_class WHERE relname = 'pg_aggregate';
-- Whole rows keep their fields through a UNION.
CREATE TABLE replies (id int PRIMARY KEY, parent int);
INSERT INTO replies VALUES (1, NULL), (2, 1), (3, 2);
WITH RECURSIVE q AS (SELECT r, 1 AS level FROM replies r WHERE parent IS NULL UNION ALL SELECT c, level + 1 FROM q JOIN replies c ON c.parent = (q.r).id) SELECT (q.r).id, (q.r).parent, level FROM q ORDER BY 1;
SELECT (r).* FROM (SELECT a AS r FROM replies a UNION SELECT b FROM replies b) u ORDER BY 1;
-- The triggers that keep a tsvector.
CREATE TABLE films (id int PRIMARY KEY, title varchar(40), plot text, language regconfig DEFAULT 'simple', words tsvector, plain tsvector);
CREATE TRIGGER a BEFORE INSERT OR UPDATE ON films FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger('words', 'pg_catalog.english', 'title', 'plot');
CREATE TRIGGER b BEFORE INSERT OR UPDATE ON films FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger_column(plain, language, plot);
INSERT INTO films VALUES (1, 'The Cats', 'Running after the cats'), (2, NULL, NULL), (3, 'Dogs', 'x');
UPDATE films SET plot = 'Sleeping dogs' WHERE id = 2;
UPDATE films SET words = 'own' WHERE id = 3;
SELECT words, plain FROM films ORDER BY id;
INSERT INTO films (id, language) VALUES (4, NULL);
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'films'::regclass ORDER BY tgname;
CREATE TRIGGER c BEFORE INSERT ON films FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', id);
INSERT INTO films VALUES (5);
DROP TRIGGER c ON films;
-- A rollback to a savepoint takes SET CONSTRAINTS back.
CREATE TABLE shelves (id int PRIMARY KEY, place int UNIQUE DEFERRABLE);
INSERT INTO shelves VALUES (1, 1), (2, 2);
BEGIN;
SAVEPOINT a;
SET CONSTRAINTS ALL DEFERRED;
ROLLBACK TO a;
UPDATE shelves SET place = 2;
ROLLBACK TO a;
SET CONSTRAINTS shelves_place_key DEFERRED;
SAVEPOINT b;
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK TO b;
UPDATE shelves SET place = 2;
COMMIT;
-- Comparing and sorting by bytes, in a column that has the order of a language.
CREATE TABLE records (name varchar(9) COLLATE "en-x-icu", code char(3));
CREATE INDEX ON records (name text_pattern_ops) TABLESPACE pg_default;
INSERT INTO records VALUES ('a', 'a'), ('B', 'B'), ('_', '_'), ('c', 'c');
SELECT name FROM records WHERE name ~>~ 'B' ORDER BY 1 USING ~<~;
SELECT name, code ~<=~ 'a', name ~>=~ 'a', NOT name ~<~ 'a' FROM records ORDER BY name USING ~>~;
SELECT name FROM records WHERE NOT 'a' ~<~ name ORDER BY name;
SELECT DISTINCT name FROM records ORDER BY name USING ~<~;
SELECT string_agg(name, '' ORDER BY name USING ~<~) FROM records;
SELECT name, rank() OVER (ORDER BY name USING ~<~) FROM records GROUP BY name ORDER BY name USING ~>~;
CREATE VIEW by_bytes AS SELECT name FROM records ORDER BY name USING ~<~;
SELECT * FROM by_bytes;
SELECT id FROM shelves ORDER BY id USING ~<~;
-- An index shows its storage parameters.
CREATE EXTENSION bloom;
CREATE TABLE tuned (id int PRIMARY KEY WITH (fillfactor = 70), a int, b varchar(9), c int[]);
CREATE INDEX tuned_bloom ON tuned USING bloom (a, b) WITH (length = 512, col1 = 3);
CREATE INDEX tuned_gin ON tuned USING gin (c) WITH (fastupdate = on, gin_pending_list_limit = 64) WHERE a > 0;
CREATE INDEX tuned_brin ON tuned USING brin (a) WITH (autosummarize);
CREATE INDEX ON tuned USING bloom (c);
ALTER INDEX tuned_gin SET (fastupdate = off);
ALTER INDEX tuned_brin RESET (autosummarize);
ALTER INDEX IF EXISTS absent SET (fillfactor = 50);
CREATE TABLE tuned_too (LIKE tuned INCLUDING INDEXES);
SELECT pg_get_indexdef(oid), reloptions FROM pg_class WHERE relname LIKE 'tuned%' AND relkind = 'i' ORDER BY 1;
INSERT INTO tuned SELECT n, n % 100, n % 77 FROM generate_series(1, 2000) n;
SELECT count(*) FROM tuned WHERE b = '5';
SELECT id FROM tuned WHERE a = 5 AND b = '5';
DROP EXTENSION bloom;
DO $$ BEGIN EXECUTE 'EXPLAIN (ANALYZE, BUFFERS, WAL) SELECT * FROM tuned'; END $$;
-- refused
ALTER INDEX tuned_pkey SET (buckets = 4);
