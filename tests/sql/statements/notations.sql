-- Functions written as fields, fields written as functions, and xmin.
CREATE TABLE people (id int PRIMARY KEY, first text, last text);
INSERT INTO people VALUES (1, 'a', 'b'), (2, 'c', NULL);
CREATE FUNCTION whole(p people) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT concat_ws(' ', p.first, p.last) $$;
SELECT p.whole, (p).whole, (p.whole).length, first(p), p.to_json::text FROM people p ORDER BY p.whole;
SELECT p.missing FROM people p;
SELECT p.text FROM people p;
SELECT missing(p) FROM people p;
CREATE VIEW shown AS SELECT p.whole, id(p) FROM people p WHERE p.whole <> '';
ALTER FUNCTION whole RENAME TO joined;
ALTER TABLE people RENAME id TO number;
SELECT * FROM shown ORDER BY 1;
ALTER TABLE people RENAME number TO id;
DROP FUNCTION joined;
CREATE TABLE seen AS SELECT id, xmin AS version FROM people;
UPDATE people p SET first = 'x' FROM seen WHERE p.id = 1 AND seen.id = 1 AND p.xmin = seen.version;
UPDATE people p SET first = 'y' FROM seen WHERE p.id = 1 AND seen.id = 1 AND p.xmin = seen.version;
WITH added AS (INSERT INTO people VALUES (3, 'e', 'f') RETURNING id, xmin) INSERT INTO seen SELECT * FROM added;
WITH changed AS (UPDATE people SET last = 'd' WHERE id = 2 RETURNING id, xmin) INSERT INTO seen SELECT * FROM changed;
CREATE VIEW versions AS SELECT seen.id, p.xmin = version AS is_current FROM seen LEFT JOIN people p ON p.id = seen.id AND p.id > 1;
SELECT * FROM versions ORDER BY 1, 2;
SELECT xmin FROM versions;
SELECT count(xmin) FROM pg_class WHERE oid = 'people'::regclass;
-- refused
SELECT xmin::text::bigint FROM people;
SELECT id FROM people WHERE xmin = pg_current_xact_id()::xid;
SELECT id FROM people p WHERE (txid_current() % 4294967296)::text = p.xmin::text;
