-- one session
CREATE TABLE t (id int PRIMARY KEY, name text, j jsonb, n numeric);
INSERT INTO t VALUES (1, 'Ann', '{"a": [1, 2]}', 1.5), (2, 'bob', '{"a": [3]}', 2.5), (3, NULL, NULL, NULL);
CREATE SCHEMA sp_other;
-- These are stored before anything hides what they call.
CREATE VIEW early AS SELECT id + 1 AS sum, lower(name), name::text COLLATE "C" AS c, to_tsvector('english', 'cats') AS words,
    'text'::regtype::oid AS type, 'pi'::regproc::oid < 16384 AS is_built_in, '2020-01-01'::date AS day FROM t;
CREATE MATERIALIZED VIEW kept AS SELECT id + 1 AS sum, lower(name), '2020-01-01'::date AS day, id IN (1, 2) AS listed FROM t;
CREATE TABLE guarded (id int PRIMARY KEY, a text DEFAULT lower('DEFAULT') CHECK (lower(a) <> 'no'),
    b text GENERATED ALWAYS AS (lower(a)) STORED);
CREATE UNIQUE INDEX guarded_lower ON guarded (lower(a));
CREATE POLICY only_lower ON guarded USING (lower(a) = 'x') WITH CHECK (true);
CREATE FUNCTION atomic(text) RETURNS text RETURN lower($1);
CREATE FUNCTION textual(text) RETURNS text LANGUAGE sql STABLE AS 'SELECT lower($1)';
CREATE FUNCTION procedural(text) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN lower($1); END';
CREATE FUNCTION fixed(text) RETURNS text LANGUAGE sql SET search_path = search_paths, pg_catalog AS 'SELECT lower($1)';
CREATE FUNCTION safe(text) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog AS 'BEGIN RETURN lower($1); END';
PREPARE lowered AS SELECT lower(name) FROM t WHERE id = 1;
EXECUTE lowered;

-- Functions of every kind. pg_catalog comes first unless the path names it.
CREATE FUNCTION now() RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION lower(text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION sha256(bytea) RETURNS bytea LANGUAGE sql AS $$ SELECT 'own'::bytea $$;
CREATE FUNCTION int4pl(int, int) RETURNS int LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION pi() RETURNS float8 LANGUAGE sql AS 'SELECT 3';
CREATE FUNCTION round(int) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION abs(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION cardinality(int[]) RETURNS int LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION generate_series(int, int) RETURNS SETOF int LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION make_interval(days int) RETURNS interval LANGUAGE sql AS $$ SELECT interval '77 days' $$;
CREATE FUNCTION make_date(year numeric, month numeric, day numeric) RETURNS date LANGUAGE sql AS $$ SELECT date '1977-01-01' $$;
CREATE FUNCTION jsonb_extract_path(jsonb, VARIADIC text[]) RETURNS jsonb LANGUAGE sql AS $$ SELECT '77'::jsonb $$;
CREATE FUNCTION upper(text, int DEFAULT 0) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION json_array_elements(json) RETURNS SETOF json LANGUAGE sql AS $$ SELECT '{"a": 77}'::json $$;
CREATE FUNCTION jsonb_to_record(jsonb) RETURNS record LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION int8(text) RETURNS int8 LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION name(anyelement) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE VIEW named AS SELECT name(id) AS a, search_paths.name(id) AS b, name(t) AS c FROM (SELECT id FROM t) t;
SELECT * FROM named ORDER BY 1;
CREATE FUNCTION row_number() RETURNS int8 LANGUAGE sql AS 'SELECT 77';
CREATE AGGREGATE sum(int) (sfunc = pg_catalog.int4mi, stype = int, initcond = '0');
CREATE PROCEDURE version() LANGUAGE sql AS 'SELECT 1';
SELECT pg_typeof(now()), lower('A'), length(sha256('')), int4pl(1, 2), round(1), round(1.5), abs('1'), abs(-1), cardinality(ARRAY[1]);
SELECT make_interval(days => 1), make_date(day => 1, month => 2, year => 2000), make_date(day => 1.0, month => 2, year => 2000);
SELECT jsonb_extract_path(j, 'a'), jsonb_extract_path(j, VARIADIC ARRAY['a']), upper(name), int8('5'), int8('5'::text) FROM t WHERE id = 1;
SELECT sum(id), sum(n) FROM t;
SELECT row_number() OVER () FROM generate_series(1, 2);
SELECT * FROM jsonb_to_record('{"a": 1}') AS (a int);
CALL version();
CALL search_paths.version();
SELECT textual('A'), procedural('A'), fixed('A'), safe('A'), search_paths.lower('A');
SELECT 'lower(text)'::regprocedure::oid < 16384, 'search_paths.lower(text)'::regprocedure, 'search_paths.pi'::regproc, 'pi'::regproc;
SELECT pronamespace::regnamespace, pg_function_is_visible(oid), oid::regprocedure FROM pg_proc WHERE proname IN ('pi', 'sha256') ORDER BY proname, pronamespace;
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int);
SELECT total(id) FROM t;
SELECT sp_other.lower('A');
SELECT 'sp_other.pi'::regproc;
SELECT 'sp_other.lower(text)'::regprocedure;
CREATE AGGREGATE nowhere(int) (sfunc = sp_other.int4pl, stype = int);
SET search_path = search_paths, pg_catalog;
SELECT now(), lower('A'), pg_catalog.lower('A'), length(sha256('')), int4pl(1, 2), round(1), round(1.5), abs(-1), cardinality(ARRAY[1]);
SELECT make_interval(days => 1), make_interval(weeks => 1), make_date(day => 1, month => 2, year => 2000);
SELECT jsonb_extract_path(j, 'a'), jsonb_extract_path(j, VARIADIC ARRAY['a']), upper(name), int8('5'), int8('5'::text) FROM t WHERE id = 1;
SELECT sum(id), sum(n), sum(id::int8), total(id) FROM t;
SELECT sum(id) OVER (ORDER BY id), row_number(), generate_series(1, 2) FROM t ORDER BY id;
SELECT row_number() OVER () FROM t;
SELECT * FROM generate_series(1, 2);
SELECT * FROM generate_series(1, 2, 1);
SELECT * FROM jsonb_to_record('{"a": 1}') AS (a int);
SELECT * FROM json_to_recordset('[{"a": 1}]') AS (a int);
CALL version();
EXECUTE lowered;
SELECT atomic('A'), textual('A'), procedural('A'), fixed('A'), safe('A');
SELECT 'lower(text)'::regprocedure::oid < 16384, 'pg_catalog.lower(text)'::regprocedure, 'pg_catalog.pi'::regproc, 'pi'::regproc;
SELECT pronamespace::regnamespace, pg_function_is_visible(oid), oid::regprocedure FROM pg_proc WHERE proname = 'pi' ORDER BY pronamespace;
SELECT 'round'::regproc;
CREATE VIEW late AS SELECT lower(name), pg_catalog.lower(name) AS built_in, now() FROM t;
SELECT pg_get_viewdef('late');

-- Syntax that always means pg_catalog.
CREATE FUNCTION "extract"(text, date) RETURNS numeric LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION "substring"(text, int) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION "position"(text, text) RETURNS int LANGUAGE sql AS 'SELECT 77';
CREATE FUNCTION btrim(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION timezone(text, timestamptz) RETURNS timestamp LANGUAGE sql AS $$ SELECT timestamp '1977-01-01' $$;
CREATE FUNCTION like_escape(text, text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION similar_to_escape(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION percentile_disc(float8) RETURNS int LANGUAGE sql AS 'SELECT 77';
CREATE VIEW syntax AS SELECT EXTRACT(year FROM date '2020-01-01'), SUBSTRING('abc' FROM 2) AS a, substring('abc', 2) AS b,
    POSITION('b' IN 'abc'), TRIM(' a ') AS c, btrim(' a ') AS d, timestamptz '2020-01-01 00:00+00' AT TIME ZONE 'UTC' AS e,
    'a' LIKE 'a' ESCAPE '!' AS f, 'a' SIMILAR TO 'a' AS g, pg_typeof(CURRENT_TIMESTAMP);
SELECT * FROM syntax;
SELECT pg_get_viewdef('syntax');
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY id) FROM t;

-- Operators, and the syntax that looks them up.
CREATE OPERATOR + (LEFTARG = int, RIGHTARG = int, FUNCTION = int4mi);
CREATE OPERATOR - (RIGHTARG = int, FUNCTION = int4abs);
CREATE OPERATOR ~~ (LEFTARG = text, RIGHTARG = text, FUNCTION = textnlike);
CREATE OPERATOR >= (LEFTARG = int, RIGHTARG = int, FUNCTION = int4gt);
CREATE OPERATOR + (LEFTARG = int8, RIGHTARG = int8, FUNCTION = int8mi);
CREATE OPERATOR #> (LEFTARG = jsonb, RIGHTARG = text[], FUNCTION = jsonb_delete_path);
CREATE OPERATOR = (LEFTARG = int, RIGHTARG = int, FUNCTION = int4ne);
SELECT id + 1, id OPERATOR(pg_catalog.+) 1, id + 1::int2, - id, n + 1, name LIKE 'A%', name NOT LIKE 'A%', j['a'] FROM t ORDER BY id;
SELECT id = 1, id IN (1, 2), id NOT IN (1, 2), id = ANY (ARRAY[1]), id IN (SELECT 1), NULLIF(id, 1), id IS DISTINCT FROM 1,
    CASE id WHEN 1 THEN 'one' END, id BETWEEN 1 AND 2, id NOT BETWEEN 1 AND 2 FROM t ORDER BY id;
SELECT count(*) FROM t a JOIN t b USING (id);
SELECT id FROM t WHERE id = 1 ORDER BY id;
SELECT count(*) OVER (ORDER BY id RANGE BETWEEN CURRENT ROW AND 1 FOLLOWING) FROM t ORDER BY id;
SELECT rank(2) WITHIN GROUP (ORDER BY id), count(DISTINCT id) FROM t;
WITH RECURSIVE r (a) AS (SELECT 1::int2 UNION ALL SELECT 2::int2 FROM r WHERE a < 2) SEARCH BREADTH FIRST BY a SET o SELECT a, o::text FROM r;
CREATE TABLE target (id int8 PRIMARY KEY, what text);
INSERT INTO target VALUES (1, 'old');
MERGE INTO target USING t ON target.id = t.id::int8 WHEN MATCHED THEN UPDATE SET what = 'updated' WHEN NOT MATCHED THEN INSERT VALUES (t.id, 'new');
SELECT * FROM target ORDER BY id;
CREATE VIEW sums AS SELECT id + 1 AS own, id OPERATOR(pg_catalog.+) 1 AS built_in FROM t;
SELECT pg_get_viewdef('sums');
SELECT 'pg_catalog.+(int,int)'::regoperator, '+(int,int)'::regoperator, pg_operator_is_visible('pg_catalog.+(int,int)'::regoperator),
    pg_operator_is_visible('+(int,int)'::regoperator);

-- Types, relations, collations and text search configurations.
CREATE DOMAIN text AS int;
CREATE DOMAIN int4 AS varchar;
CREATE TYPE date AS ENUM ('own');
CREATE TYPE money AS (amount int, currency varchar);
CREATE TABLE pg_class (own int);
CREATE COLLATION "C" (provider = icu, locale = 'und');
CREATE TEXT SEARCH CONFIGURATION english (COPY = simple);
SELECT pg_typeof('1'::text), pg_typeof('1'::pg_catalog.text), pg_typeof(1::int4), pg_typeof(1::integer), 'own'::date::varchar, '(1,EUR)'::money::varchar;
SELECT pg_typeof(text('1')), pg_typeof(date('own')), pg_typeof(pg_catalog.text(1)), pg_typeof(search_paths.int4('a'));
SELECT 'text'::regtype::oid > 16383, 25::regtype, format_type(25, NULL), format_type(1009, NULL), format_type(23, NULL), pg_type_is_visible(25), pg_type_is_visible(23);
SELECT count(*), 1259::regclass, pg_table_is_visible(1259) FROM pg_class;
SELECT 'a' < 'B' COLLATE "C", 'a' < 'B' COLLATE pg_catalog."C", 950::regcollation, pg_collation_is_visible(950);
SELECT to_tsvector('english', 'cats'), to_tsvector('pg_catalog.english', 'cats'), 'pg_catalog.english'::regconfig,
    pg_ts_config_is_visible('pg_catalog.english'::regconfig), pg_ts_config_is_visible('english'::regconfig);
CREATE VIEW typed AS SELECT text('1') AS a, 'own'::date::varchar AS b, 'a' < 'B' COLLATE "C" AS c, to_tsvector('english', 'cats') AS d,
    'pi'::regproc::oid > 16383 AS e;
CREATE FUNCTION nextval(regclass) RETURNS int8 LANGUAGE sql AS 'SELECT 77';
CREATE TABLE numbered (a serial PRIMARY KEY, b int GENERATED ALWAYS AS IDENTITY, c text, d int REFERENCES numbered) PARTITION BY RANGE (a);
CREATE TABLE numbered_low PARTITION OF numbered FOR VALUES FROM (1) TO (10);
INSERT INTO numbered (c, d) VALUES (1, 1), (2, 1);
SELECT *, pg_typeof(a), pg_typeof(c) FROM numbered ORDER BY a;
CREATE FUNCTION looped() RETURNS varchar LANGUAGE plpgsql AS $$
DECLARE
    own text := 1;
    seen varchar := '';
BEGIN
    FOR i IN 1..2 LOOP seen := seen || i + 1 || pg_typeof(i); END LOOP;
    RAISE division_by_zero;
EXCEPTION WHEN OTHERS THEN
    RETURN seen || pg_typeof(own) || pg_typeof(SQLSTATE) || pg_typeof(FOUND);
END $$;
SELECT looped();
CREATE INDEX ON t (name sp_other.text_pattern_ops);
CREATE INDEX ON t (name pg_catalog.text_pattern_ops);

-- What is stored keeps its meaning, also where it is resolved again.
SELECT * FROM early ORDER BY 1;
SELECT pg_get_viewdef('early');
REFRESH MATERIALIZED VIEW kept;
SELECT * FROM kept ORDER BY 1;
INSERT INTO guarded (id) VALUES (1);
INSERT INTO guarded VALUES (2, 'Default');
INSERT INTO guarded VALUES (2, 'NO');
INSERT INTO guarded VALUES (2, 'X');
SELECT * FROM guarded ORDER BY id;
ALTER POLICY only_lower ON guarded WITH CHECK (lower(a) <> 'x');
ALTER TABLE t RENAME name TO called;
ALTER TABLE guarded RENAME a TO z;
SELECT pg_get_indexdef('guarded_lower'::regclass), pg_get_function_sqlbody('atomic'::regproc) ~ 'pg_catalog.lower', pg_get_function_arguments('atomic'::regproc);
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'guarded'::regclass ORDER BY adnum;
SET search_path = search_paths;
SELECT * FROM early ORDER BY 1;
SELECT * FROM late ORDER BY 2;
SELECT * FROM sums ORDER BY 1;
SELECT * FROM typed;
SELECT pg_get_viewdef('early'), pg_get_viewdef('late'), pg_get_viewdef('sums');
SELECT qual, with_check FROM pg_policies WHERE policyname = 'only_lower';
SELECT pg_typeof('1'::text), 1::money, 1 + 1, 'a' < 'B' COLLATE "C", to_tsvector('english', 'cats'), count(*) > 0 FROM pg_class;
SELECT 'search_paths.money'::regtype, 'search_paths.english'::regconfig, 'search_paths.+(int,int)'::regoperator;

-- Temporary objects hide relations and types, and nothing else.
CREATE DOMAIN pg_temp.uuid AS int;
CREATE FUNCTION pg_temp.initcap(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE TEMPORARY TABLE pg_am (own int);
SELECT '1'::uuid, initcap('a'), pg_temp.initcap('a'), count(*) FROM pg_am;
SELECT uuid('1');
SET search_path = pg_temp, search_paths, pg_catalog;
SELECT initcap('a');
SET search_path = pg_catalog, pg_temp;
SELECT '1'::uuid;
SELECT count(*) > 0 FROM pg_am;
SET search_path = search_paths;

-- A trigger's function.
CREATE FUNCTION suppress_redundant_updates_trigger() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
CREATE TRIGGER built_in BEFORE UPDATE ON target FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
UPDATE target SET what = 'new';
CREATE TRIGGER own BEFORE DELETE ON target FOR EACH ROW EXECUTE FUNCTION search_paths.suppress_redundant_updates_trigger();
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'target'::regclass ORDER BY tgname;
SET search_path = search_paths, pg_catalog;
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'target'::regclass ORDER BY tgname;
SET search_path = search_paths;

-- The members of an extension lie in its schema.
CREATE FUNCTION sp_other.soundex(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE EXTENSION fuzzystrmatch SCHEMA sp_other;
ALTER FUNCTION sp_other.soundex SET SCHEMA search_paths;
CREATE EXTENSION fuzzystrmatch SCHEMA sp_other;
CREATE EXTENSION pg_trgm SCHEMA sp_other;
CREATE FUNCTION sp_other.soundex(text) RETURNS text LANGUAGE sql AS $$ SELECT 'own' $$;
ALTER FUNCTION search_paths.soundex SET SCHEMA sp_other;
CREATE FUNCTION sp_other.soundex(int) RETURNS text LANGUAGE sql AS $$ SELECT 'number' $$;
SELECT soundex('Ann'), sp_other.soundex('Ann'), sp_other.soundex(1);
SELECT pg_catalog.soundex('Ann');
SELECT levenshtein('a', 'b');
SELECT 'sp_other.difference'::regproc, pg_function_is_visible('sp_other.difference'::regproc);
SELECT pg_opclass_is_visible(oid) FROM pg_opclass WHERE opcname = 'gin_trgm_ops';
CREATE INDEX ON t USING gin (called gin_trgm_ops);
CREATE INDEX ON t USING gin (called sp_other.gin_trgm_ops);
SET search_path = sp_other, search_paths;
CREATE VIEW search_paths.sounds AS SELECT soundex('Ann') AS a, search_paths.soundex('Ann') AS b;
SELECT pg_get_viewdef('sounds'), * FROM sounds;
SET search_path = search_paths, sp_other;
SELECT soundex('Ann'), pg_get_viewdef('sounds'), * FROM sounds;
DROP SCHEMA sp_other CASCADE;
DROP SCHEMA search_paths CASCADE;
