-- Whole rows in VALUES, in arrays, in tests for NULL, and behind functions that views read.
CREATE TABLE items (id int PRIMARY KEY, spare int, label text);
CREATE TABLE history (n int DEFAULT 7, noted date, id int, spare int, label text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO history VALUES (DEFAULT, '2021-02-03', NEW.*), (8, NULL, (NEW).*);
    RETURN NEW;
END $$;
CREATE TRIGGER noting AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO items VALUES (1, 2, 'a'), (3, NULL, 'b');
MERGE INTO history h USING items i ON false WHEN NOT MATCHED THEN INSERT VALUES (9, '2022-03-04', i.*);
SELECT * FROM history ORDER BY n, id;
CREATE VIEW gathered AS SELECT (array_agg(i ORDER BY id DESC))[1].label, pg_typeof(array_agg(i.*))::text AS type FROM items i;
SELECT * FROM gathered;
DROP VIEW gathered;
SELECT * FROM unnest((SELECT array_agg(i ORDER BY id) FROM items i));
SELECT pg_typeof(i)::text, pg_typeof(s)::text FROM items i, (SELECT 1, 2) s WHERE id = 1;
SELECT array_agg(i ORDER BY n)::text FROM generate_series(1, 3) n LEFT JOIN items i ON id = n;
CREATE FUNCTION two(a int, b int) RETURNS record LANGUAGE sql AS $$ SELECT a, b $$;
SELECT two(a, b) IS NULL, two(a, b) IS NOT NULL FROM (VALUES (1, 2), (1, NULL), (NULL, NULL)) v(a, b) ORDER BY a, b;
CREATE FUNCTION all_items() RETURNS SETOF items LANGUAGE sql AS $$ SELECT * FROM items $$;
CREATE VIEW labels AS SELECT label FROM all_items();
ALTER TABLE items ADD COLUMN more int;
ALTER TABLE items RENAME label TO title;
SELECT * FROM labels ORDER BY 1;
CREATE VIEW numbered AS SELECT title, ordinality FROM all_items() WITH ORDINALITY;
SELECT make_timestamptz(2021, 2, 3, 4, 5, 6, '+0530')::text, timeofday()::timestamptz >= now();
CREATE TABLE pairs (a int, b text COLLATE "en-x-icu");
INSERT INTO pairs VALUES (1, 'b'), (1, 'C'), (NULL, NULL);
CREATE VIEW packed AS SELECT p, p IS DISTINCT FROM NULL AS is_there, row_to_json(p)::text FROM pairs p;
ALTER TABLE pairs RENAME TO couples;
SELECT pg_typeof(p)::text, (p).b, is_there, row_to_json FROM packed ORDER BY 2;
SELECT c::text FROM couples c ORDER BY c;
SELECT pg_typeof(x)::text, pg_typeof(ARRAY[x])::text, pg_typeof(coalesce(x, x))::text FROM (SELECT c FROM couples c LIMIT 1) s(x);
SELECT pg_typeof(o)::text, o IS NULL FROM (SELECT) s LEFT JOIN couples o ON false;
SELECT DISTINCT pg_typeof(all_items())::text, pg_typeof(i)::text FROM all_items() i;
CREATE FUNCTION type_name(anyelement) RETURNS text LANGUAGE sql AS $$ SELECT pg_typeof($1)::text $$;
SELECT DISTINCT type_name(c) FROM couples c;
-- refused
ALTER TABLE items DROP COLUMN spare;
ALTER TABLE items ADD COLUMN yet_more int;
SELECT * FROM items WHERE ctid = '(0,1)';
DELETE FROM items WHERE ctid = ANY ('{"(0,1)"}');
SELECT * FROM items WHERE '(0,1)'::tid < ctid;
PREPARE at_place AS SELECT * FROM items WHERE ctid = $1; EXECUTE at_place('(0,1)');
PREPARE at_places AS DELETE FROM items WHERE ctid = ANY ($1); EXECUTE at_places('{"(0,1)"}');
PREPARE at_typed_place (tid) AS SELECT * FROM items WHERE ctid = $1;
