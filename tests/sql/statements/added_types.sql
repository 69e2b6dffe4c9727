-- money, xml, MAC addresses and shapes in tables, and the functions behind types, operators and aggregates.
SELECT typinput, typoutput, typreceive, typsend FROM pg_type WHERE oid = 23;
SELECT uuid_in(md5('a')::cstring), textin(int4out(7)), 'now()'::timestamp = now()::timestamp, '(today)'::date = current_date;
CREATE TABLE shops (device macaddr PRIMARY KEY, takings money NOT NULL DEFAULT 1.5 CHECK (takings >= '0'),
    place point DEFAULT point(0, 0), plots box[], notes xml);
CREATE INDEX ON shops (takings);
CREATE INDEX ON shops USING gist (place);
CREATE INDEX ON shops ((place[0]));
CREATE INDEX ON shops (place);
CREATE UNIQUE INDEX ON shops (notes);
INSERT INTO shops VALUES ('08:00:2b:01:02:03', '$1,200.50', '(3,4)', '{(1,1),(0,0);(2,2),(5,5)}', '<a>1</a>'),
    ('0800.2b01.0204', 7, '(-1,0.5)', NULL, 'b<c/>');
INSERT INTO shops (device) VALUES ('08002b010205');
INSERT INTO shops (device) VALUES ('08-00-2B-01-02-03');
INSERT INTO shops (device, notes) VALUES ('08002b010206', '<a>');
UPDATE shops SET takings = takings * -1;
SELECT *, place[1], place[2], (plots[2])[0] FROM shops ORDER BY place <-> '(3,3)';
SELECT device FROM shops WHERE place <@ circle '<(0,0),2>' AND takings > 2::money;
SELECT device FROM shops WHERE place ~= '(3.0000001,4)';
BEGIN;
SET LOCAL xmloption = document;
SELECT xml_is_well_formed('text'), xml_is_well_formed_content('text'), '<a/>'::xml;
SELECT 'text'::xml;
ROLLBACK;
SELECT sum(takings), max(takings), avg(takings::numeric), xmlagg(notes ORDER BY device) FROM shops;
SELECT to_jsonb(shops)::text FROM shops ORDER BY takings;
SELECT DISTINCT place FROM shops;
SELECT count(*) FROM shops a JOIN shops b ON a.plots[1] = b.plots[1] + point '(5,5)';
SELECT box '(0,0),(1,1)' IN ('(1,1),(2,2)', '(0,0),(3,3)'), NULLIF(box '(0,0),(1,1)', '(1,1),(2,2)');
CREATE VIEW near AS SELECT place[0] AS x, '(1,1)'::point AS p, takings + '1' AS more, @@ plots[1] AS middle FROM shops;
-- A later table does not change what a stored name of a type means.
CREATE TABLE point (a int, b int);
SELECT * FROM near ORDER BY x;
DROP TABLE point;
ALTER TABLE shops ADD price numeric DEFAULT 2.555;
ALTER TABLE shops ALTER price TYPE money;
SELECT DISTINCT price FROM shops;
CREATE AGGREGATE mean(float8) (sfunc = float8_accum, stype = float8[], finalfunc = float8_avg, initcond = '{0,0,0}');
CREATE AGGREGATE top(int) (sfunc = int4larger, stype = int);
SELECT mean(n), top(n) FROM generate_series(1, 4) n;
SELECT text_lt('a' COLLATE "en-x-icu", 'B'), text_larger('a' COLLATE "en-x-icu", 'B'), bttextcmp('a', 'B' COLLATE "en-x-icu");
CREATE TYPE tone AS ENUM ('low');
CREATE DOMAIN amount AS numeric(5, 2);
SELECT typname, typinput, typoutput, typreceive, typsend, typmodin, typanalyze, typsubscript, typalign, typstorage, typcategory
    FROM pg_type WHERE typnamespace = 'added_types'::regnamespace ORDER BY 1;
SELECT ts_lexize('english_stem', 'Stars'), ts_lexize('english_stem', 'the');
-- PostgreSQL 15 lacks these functions, so applications have their own. Those are still the ones that are called.
CREATE FUNCTION uuidv7(at timestamptz DEFAULT now()) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION array_sort(anyarray) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION random(numeric, numeric) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE AGGREGATE any_value(int) (sfunc = int4pl, stype = int);
CREATE VIEW own AS SELECT uuidv7(), array_sort(ARRAY[1]), random(1, 2), any_value(n) FROM generate_series(1, 4) n;
SELECT *, uuidv7(), random(1, 2) FROM own;
-- accepted
SELECT max(age(datfrozenxid)) FROM pg_database;
DROP SCHEMA added_types CASCADE;
-- refused
SELECT '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>'::xml;
SELECT point '(NaN,0)' <-> lseg '(0,0),(1,1)';
SELECT int4recv(NULL);
