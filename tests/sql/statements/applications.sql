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
