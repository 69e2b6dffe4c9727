-- Numbers.
SELECT 0x1F, 0O17, 0b101, 0x_ff_ff, 1_000, -0x8000_0000, 1_0.2_5, .5_0, 1_0., 1_0e-0_1, 0x1e+1, 0xffffffffffffffffffffffff;
--> 31|15|5|65535|1000|-2147483648|10.25|0.50|10|1.0|31|79228162514264337593543950335
SELECT pg_typeof(0x7fffffff), pg_typeof(0x80000000), pg_typeof(-0x80000000), pg_typeof(0x8000000000000000), '0x1' AS "0x1", 1_0::varchar(0x1);
--> integer|bigint|integer|numeric|0x1|1
SELECT 1__0;
--> error 42601
SELECT 1_;
--> error 42601
SELECT 1._5;
--> error 42601
SELECT 0x;
--> error 42601
SELECT 0b2;
--> error 42601
SELECT 0x1g;
--> error 42601
SELECT .0x1;
--> error 42601
SELECT '1_0.5'::int;
--> error 22P02
SELECT '_1'::int;
--> error 22P02
SELECT '0x1.5'::numeric;
--> error 22P02
SELECT '1_0'::float8;
--> error 22P02
SELECT '1_0'::json;
--> error 22P02
-- AT LOCAL.
SET timezone = 'Asia/Tokyo';
CREATE TABLE moments (at timestamptz, system_user_id int CHECK (system_user_id < 1_000));
INSERT INTO moments VALUES ('2024-01-01 20:00+00');
SELECT at AT LOCAL, at AT LOCAL AT LOCAL, at AT LOCAL::date::text COLLATE "C", at + interval '1 day', (at) AT LOCAL + interval '1 hour', at local,
    moments.at local, at AT TIME ZONE 'UTC' AT LOCAL, 0x1 FROM moments;
--> 2024-01-02 05:00:00|2024-01-02 05:00:00+09|2024-01-02|2024-01-03 05:00:00+09|2024-01-02 06:00:00|2024-01-02 05:00:00+09|2024-01-02 05:00:00+09|2024-01-01 20:00:00+09|1
CREATE VIEW local_moments AS SELECT at AT LOCAL, 0xff AS n FROM moments;
SET timezone = 'UTC';
SELECT timezone, n FROM local_moments;
--> 2024-01-01 20:00:00|255
SELECT pg_get_viewdef('local_moments') ~ 'at AT LOCAL\) AS timezone,\s+255 AS n';
--> t
CREATE INDEX ON moments ((at AT LOCAL));
--> error 42P17
SELECT AT LOCAL;
--> error 42703
-- SYSTEM_USER is NULL without a login.
SELECT SYSTEM_USER, pg_typeof(system_user), (SELECT system_user FROM moments);
--> None|text|None
CREATE TABLE audited (who text DEFAULT SYSTEM_USER CHECK (who IS NOT DISTINCT FROM system_user));
CREATE VIEW logins AS SELECT system_user, who FROM audited WHERE system_user IS NULL;
ALTER TABLE audited ADD "system_user" text DEFAULT 'a column';
INSERT INTO audited DEFAULT VALUES;
SELECT *, "system_user" IS NULL FROM logins;
--> None|None|t
-- PL/pgSQL.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE typed (name varchar(2), n positive, list int[]);
DO $$ DECLARE
    one int = 0x10;
    ones one%TYPE[] = '{1}';
    names typed.name%TYPE[3][3] = ARRAY['ab'];
    lists typed.list%TYPE ARRAY = '{2}';
    rows typed%ROWTYPE ARRAY[2] = ARRAY[ROW('a', 1, NULL)::typed];
    row typed%ROWTYPE;
    numbers typed.n%TYPE[];
BEGIN
    FOR i IN 1_0..1_1 LOOP ones = ones || i; END LOOP;
    RAISE NOTICE '% % % % % %', one, ones, pg_typeof(names), pg_typeof(lists), (rows[1]).name, pg_typeof(numbers);
END $$;
--> 16 {1,10,11} character varying[] integer[] a positive[]
DO $$ DECLARE names typed.name%TYPE[] = ARRAY['abc']; BEGIN END $$;
--> error 22001
DO $$ DECLARE numbers typed.n%TYPE[] = '{0}'; BEGIN END $$;
--> error 23514
CREATE FUNCTION itself() RETURNS regproc LANGUAGE plpgsql AS $$ DECLARE id oid; BEGIN GET DIAGNOSTICS id = PG_ROUTINE_OID; RETURN id; END $$;
SELECT itself();
--> itself
-- Functions.
SELECT any_value(n), to_bin(5), to_oct(8), erf(0), erfc(0), random(3, 3), random_normal(2, 0), array_sample('{7}'::int[], 1), array_shuffle('{7}'::int[]),
    pg_basetype('positive'), to_regtypemod('varchar(3)'), uuid_extract_version(gen_random_uuid()) FROM (VALUES (NULL), (1)) v (n);
--> 1|101|10|0|1|3|2|{7}|{7}|integer|7|4
SELECT t, date_add(t, '1 day', 'Europe/Berlin'), date_subtract(t, '1 day', 'UTC')
    FROM generate_series('2024-03-30 12:00+00'::timestamptz, '2024-03-31 12:00+00', '1 day', 'Europe/Berlin') t;
--> 2024-03-30 12:00:00+00|2024-03-31 11:00:00+00|2024-03-29 12:00:00+00
--> 2024-03-31 11:00:00+00|2024-04-01 11:00:00+00|2024-03-30 11:00:00+00
SELECT sql_error_code FROM pg_input_error_info('99999999999', 'int');
--> 22003
SELECT pg_size_bytes('12 B'), pg_logical_emit_message(false, 'a', 'b', true) IS NOT NULL;
--> 12|t
-- Collations.
CREATE COLLATION own (provider = builtin, locale = 'C');
SELECT 'a' < 'B' COLLATE unicode, 'a' < 'B' COLLATE pg_c_utf8, upper('é' COLLATE pg_c_utf8), upper('é' COLLATE own);
--> t|f|É|é
-- The expressions inside SQL/JSON, and that inside MERGE.
CREATE TABLE docs (id int, doc jsonb, at timestamptz DEFAULT '2024-01-01 00:00+00');
INSERT INTO docs VALUES (1, '{"n": 1}'), (2, '{"n": 16}');
SELECT json_object(1_0: 0x1f, 'at' VALUE at AT LOCAL RETURNING jsonb), json_array(at AT LOCAL NULL ON NULL) FROM docs WHERE id = 1;
--> {"10": 31, "at": "2024-01-01T00:00:00"}|["2024-01-01T00:00:00"]
MERGE INTO docs USING json_table('[{"id": 1}]', '$[*]' COLUMNS (id int, n int DEFAULT 1_000 ON EMPTY)) s ON docs.id = s.id
    WHEN MATCHED AND doc IS JSON OBJECT THEN UPDATE SET doc = json_object('n': n RETURNING jsonb)
    WHEN NOT MATCHED BY SOURCE AND json_exists(doc, '$.n ? (@ == $n)' PASSING 0x10 AS n) THEN DELETE
    RETURNING json_array(merge_action(), at AT LOCAL RETURNING text), json_value(doc, '$.n' RETURNING int);
--> ["DELETE", "2024-01-01T00:00:00"]|16
--> ["UPDATE", "2024-01-01T00:00:00"]|1000
--> MERGE 2
-- Cairn differs
-- Text is read as in version 15, whichever is announced.
SET cairn.postgresql_version = 17;
SELECT '0x1f'::int;
--> error 22P02
RESET cairn.postgresql_version;
SELECT pg_input_is_valid('0x1', 'int2'), pg_input_is_valid('1_0', 'int8'), pg_input_is_valid('1_0.5', 'numeric'), pg_input_is_valid('{0b1}', 'int[]');
--> f|f|f|f
SELECT sql_error_code, hint FROM pg_input_error_info('-1_000', 'numeric');
--> 22P02|A number can have 0x, 0o, 0b or underscores only as a literal without quotes.
COPY docs (id) FROM STDIN
0o17;
--> error 22P02
SELECT '+infinity'::timestamp;
--> error 22007
SELECT sql_error_code, detail FROM pg_input_error_info('infinity', 'interval');
--> 22007|Infinite intervals are not supported.
SELECT '$.**{1to 2}'::jsonpath;
--> $.**{1 to 2}
-- Names that have become keywords.
CREATE TABLE named ("system_user" text, json text);
CREATE INDEX by_name ON named ((json(json)::text), lower(system_user)) INCLUDE (system_user);
--> system_user means the column or parameter of that name here; for the login, write pg_catalog.system_user()
CREATE FUNCTION takes(json text, system_user text) RETURNS int RETURN 1;
CREATE POLICY own ON named USING ("system_user" = SYSTEM_USER);
--> error 42702
CREATE POLICY own ON moments USING (EXISTS (SELECT FROM named n WHERE n.system_user = SYSTEM_USER));
--> error 42702
CREATE POLICY own ON named USING (named.system_user = pg_catalog.system_user());
ALTER POLICY own ON named WITH CHECK (json = system_user);
--> error 42702
ALTER POLICY own ON named WITH CHECK (json IS NULL);
SELECT qual FROM pg_policies WHERE tablename = 'named';
--> (named."system_user" = pg_catalog."system_user"())
SELECT pg_get_indexdef('by_name'::regclass), pg_get_function_arguments('takes'::regproc);
--> CREATE INDEX by_name ON expressions.named USING btree (((json(json))::text), lower("system_user")) INCLUDE ("system_user")|json text, "system_user" text
SET cairn.postgresql_version = 17;
SELECT pg_get_indexdef('by_name'::regclass), pg_get_function_arguments('takes'::regproc);
--> CREATE INDEX by_name ON expressions.named USING btree (((json("json"))::text), lower("system_user")) INCLUDE ("system_user")|"json" text, "system_user" text
RESET cairn.postgresql_version;
SELECT system_user, "system_user" FROM audited;
--> a column|a column
SELECT pg_get_viewdef('logins');
--> SELECT pg_catalog."system_user"() AS "system_user", audited.who FROM audited WHERE (pg_catalog."system_user"() IS NULL);
SELECT '-infinity'::interval;
--> error 22007
SELECT xmlserialize(CONTENT '<a/>' AS text INDENT);
--> error 0A000
DO $$ BEGIN EXECUTE 'SELECT 0x' || repeat('f', 513); END $$;
--> error 22003
CREATE FUNCTION array_shuffle(anyarray) RETURNS text LANGUAGE sql AS $$ SELECT 'mine' $$;
CREATE AGGREGATE any_value(int) (SFUNC = int4pl, STYPE = int);
SELECT array_shuffle('{1}'::int[]), any_value(n) FROM generate_series(1, 4) n;
--> mine|10
