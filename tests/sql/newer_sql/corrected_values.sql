-- Values for which PostgreSQL once gave a wrong answer, by the notes of its minor releases.
-- The answers are those of PostgreSQL 18.6 without its notices, or follow from the notes of 15.20 where 18.6 is still wrong.
-- Dates and intervals at their limits.
SELECT timestamp '2000-01-01' - interval '2483590 days';
--> error 22008
SELECT timestamptz '2000-01-01' - interval '2483590 days';
--> error 22008
SELECT timestamp '294276-12-31 23:59:59' + interval '9223372036854775807 microseconds';
--> error 22008
SELECT timestamp '2000-01-01' + interval '2147483647 months';
--> error 22008
SELECT timestamptz '2000-01-01' + interval '2147483647 days';
--> error 22008
SELECT timestamp '1999-01-01' - interval '9223372036854775807 microseconds';
--> error 22008
SELECT interval '2147483647 days' * 2;
--> error 22008
SELECT interval '1 month 2146410 days' * 1000.5002;
--> error 22008
SELECT interval '2562047788 hours' / 0.5;
--> error 22008
SELECT interval '3000000 months' * 1000;
--> error 22008
SELECT interval '1 day' * 'NaN'::float8;
--> error 22008
SELECT interval '';
--> error 22007
SELECT interval 'P0.1e2D'::text, interval 'P1e1Y'::text, interval 'PT1.5e1S'::text;
--> 10 days|10 years|00:00:15
SELECT interval 'P0.1e10D'::text;
--> 1000000000 days
SELECT date_bin('30 minutes', timestamp '2024-02-01 15:00', '2024-02-01 17:00'), date_bin('30 minutes', timestamp '2024-02-01 14:59', '2024-02-01 17:00');
--> 2024-02-01 15:00:00|2024-02-01 14:30:00
SELECT date_bin('365000 days', timestamp '4400-01-01 BC', '4000-01-01 BC');
--> error 22008
SELECT to_timestamp('20240102030405123', 'YYYYMMDDHH24MISSFF3'), to_timestamp('0405678', 'MISSFF3')::text;
--> 2024-01-02 03:04:05.123+00|0001-01-01 00:04:05.678+00 BC
SELECT to_date('2147483647 01', 'CC YY');
--> error 22008
SELECT to_timestamp('1000000000,999', 'Y,YYY');
--> error 22008
SELECT to_timestamp('0.-2147483648', 'SS.MS');
--> error 22008
SELECT to_timestamp('613566758', 'W');
--> error 22008
SELECT to_timestamp('2024 613566758 1', 'YYYY WW D');
--> error 22008
SELECT make_timestamp(-2147483648, 1, 1, 0, 0, 0);
--> error 22008
SELECT make_date(-2147483648, 1, 1);
--> error 22008
-- Numbers.
SELECT length(round(1.5, 3000)::text), round(5e-2500, 2500) = 5e-2500, trunc(5e2500, -2501), round(5e2500, -2501) = 1e2501;
--> 3002|t|0|t
SELECT round(1.5, -2147483648), length(trunc(1.5, 2147483647)::text);
--> 0|16385
SELECT round(9.9e131071, -131071);
--> error 22003
SELECT pg_size_pretty('-9223372036854775808'::bigint), pg_size_pretty(9223372036854775807);
--> -8192 PB|8192 PB
SELECT '92233720368547758.07'::money + '0.01'::money;
--> error 22003
SELECT '-92233720368547758.08'::money - '0.01'::money;
--> error 22003
SELECT '92233720368547758.07'::money * 2;
--> error 22003
SELECT '92233720368547758.07'::money * 2.0::float8;
--> error 22003
SELECT '-92233720368547758.08'::money / -1;
--> error 22003
SELECT '1'::money / 1e-30::float8;
--> error 22003
SELECT '1'::money * 'NaN'::float8;
--> error 22003
SELECT to_char(12, '99V99'), to_char(12::bigint, '99V999999999999');
--> 1200| 12000000000000
SELECT to_char(1, 'FM'), to_char(0.1, 'FM.'), to_char(100, 'FM999.'), to_char(0, 'FM9.9');
--> |.|100|0.
SELECT width_bucket(0::float8, -1e308, 1e308, 10), width_bucket(1::float8, 0, 1, 2147483646), width_bucket(0::float8, -1e100, 1, 10);
--> 6|2147483647|10
SELECT ARRAY(SELECT width_bucket(n / 10::float8, 0, 1, 10) FROM generate_series(0, 10) n), width_bucket(0::float8, 1e100, -1, 10);
--> {1,2,3,4,5,6,7,8,9,10,11}|10
SELECT width_bucket(2::float8, 0, 1, 2147483647);
--> error 22003
-- Text.
SELECT right('abc', -2147483648), left('abc', -2147483648), substr('abc', -2147483648, 2147483647), substr('abc', 2, 2147483647);
--> |||bc
SELECT substring('abc'::bytea FROM 2 FOR 2147483647), substring(B'101' FROM 2 FOR 2147483647), split_part('a,b', ',', -2147483648);
--> \x6263|01|
SELECT normalize(U&'\AC00\11A7', NFC) = U&'\AC00\11A7', normalize(U&'\1100\1161\11A7', NFC) = U&'\AC00\11A7', normalize(U&'\AC00\11A8', NFC) = U&'\AC01';
--> t|t|t
SELECT 'é' ~ '\é', 'a' ~ '[\é]';
--> t|f
SELECT '%' SIMILAR TO '[[:alpha:]%_]', '.' SIMILAR TO '[[:alpha:]%_]', 'ab' SIMILAR TO '[\w]%', ']x' SIMILAR TO '[]a]_', '^x' SIMILAR TO '[^^]_';
--> t|f|t|t|f
SELECT ':' ~ '[:a:]', 'b' ~ '[.a.]', '=' ~ '[=a=]';
--> t|f|t
SELECT websearch_to_tsquery('simple', 'a or (b)')::text, websearch_to_tsquery('simple', 'a (or) b')::text, websearch_to_tsquery('simple', 'abc : def & or ghi')::text, websearch_to_tsquery('simple', 'a <-> or b | -c')::text;
--> 'a' | 'b'|'a' | 'b'|'abc' & 'def' | 'ghi'|'a' | 'b' & !'c'
SELECT length(('''' || repeat('a', 2046) || '''')::tsvector), numnode(repeat('a', 2046)::tsquery);
--> 1|1
SELECT length(repeat('a', 2047)::tsvector);
--> error 54000
SELECT numnode(repeat('a', 2047)::tsquery);
--> error 54000
SELECT length(repeat('a', 2048)::tsvector);
--> error 54000
SELECT length(array_to_tsvector(ARRAY[repeat('a', 2048)]));
--> error 54000
SELECT array_to_tsvector(ARRAY['']);
--> error 2200F
SELECT 'a <16385> b'::tsquery;
--> error 22023
SELECT tsquery_phrase('a', 'b', 16385);
--> error 22023
SELECT ts_filter('a:1A', '{x}');
--> error 22023
SELECT setweight('a:1', 'x');
--> error 22023
SELECT ts_headline('simple', 'a b', ''::tsquery);
--> a b
-- Arrays.
SELECT array_position('{}'::int[], 1), array_positions('{}'::int[], 1), array_position('{}'::int[], NULL);
--> None|{}|None
SELECT ARRAY[ARRAY[]::int[], NULL::int[]], ARRAY[ARRAY['a'], ARRAY[NULL]];
--> {}|{{a},{NULL}}
SELECT '[2147483646:2147483647]={1,2}'::int[];
--> error 54000
SELECT array_append('[2147483646:2147483646]={1}'::int[], 2);
--> error 54000
SELECT array_fill(1, ARRAY[2], ARRAY[2147483647]);
--> error 54000
SELECT trim_array('{}'::int[], 1);
--> error 2202E
CREATE TABLE arrays (a int[]);
INSERT INTO arrays VALUES ('[-2147483648:-2147483647]={1,2}');
UPDATE arrays SET a[2147483647] = 42;
--> error 54000
INSERT INTO arrays (a[(SELECT 2)]) VALUES (1), (2) RETURNING a::text;
--> [2:2]={1}
--> [2:2]={2}
SELECT (ARRAY[1, 2, 3])[(SELECT 2)], (ARRAY[1, 2, 3])[(SELECT NULL::int)], (ARRAY[1, 2, 3])[(SELECT max(n) FROM generate_series(1, g) n):] FROM generate_series(1, 2) g;
--> 2|None|{1,2,3}
--> 2|None|{2,3}
SELECT pg_typeof(ARRAY['1 2'::int2vector])::text, ARRAY(SELECT '1 2'::oidvector)::text;
--> int2vector[]|{"1 2"}
SELECT cardinality(array_to_string(ARRAY(SELECT generate_series(1, 150)), ' ')::int2vector);
--> 150
SELECT array_agg(a ORDER BY n)::text FROM (VALUES (1, ARRAY[1, 2]), (2, ARRAY[NULL, 3]), (3, ARRAY[4, NULL])) v (n, a);
--> {{1,2},{NULL,3},{4,NULL}}
SELECT json_agg(DISTINCT 'x')::text, jsonb_object_agg(DISTINCT 'k', 'v')::text, count(DISTINCT 'x') FROM generate_series(1, 2);
--> error 42804
-- JSON.
SELECT jsonb_path_exists('1', '$x');
--> error 42704
SELECT jsonb '1' @? '$x';
--> error 42704
SELECT jsonb '{"a": null}' @@ '$.a == $x';
--> error 42704
SELECT jsonb '[null]' @? '$[*] ? (@ == $x)';
--> error 42704
SELECT jsonb_path_query('"2023-08-15 12:34:56.789+05:30"', '$.datetime()'), jsonb_path_query('"12:34:56.5"', '$.datetime()');
--> "2023-08-15T12:34:56.789+05:30"|"12:34:56.5"
SELECT jsonb_set_lax('{"a": 1}', '{a}', NULL, true, 'delete_key'), jsonb_set_lax('{"a": 1}', '{a}', NULL, true, 'return_target');
--> {}|{"a": 1}
SELECT '[1]'::jsonb -> -2147483648, '[1]'::jsonb - -2147483648, '[1]'::jsonb #- '{-2147483648}', jsonb_set('[1]', '{-2147483648}', '2'), '[1]'::json -> -2147483648;
--> None|[1]|[1]|[2, 1]|None
-- Extensions.
CREATE EXTENSION IF NOT EXISTS fuzzystrmatch;
CREATE EXTENSION IF NOT EXISTS hstore;
CREATE EXTENSION IF NOT EXISTS ltree;
SELECT difference('', ''), difference('1', 'a'), soundex('');
--> 4|0|
SELECT levenshtein('abc', 'xyzw', 2147483647, 2147483647, 2147483647);
--> error 22003
SELECT levenshtein_less_equal('abc', 'xyzw', 2147483647, 1, 1, 2147483647);
--> error 22003
SELECT (U&'a\0105=>b\00A0')::hstore::text, E'a\x0b=>\x0cb'::hstore::text;
--> "aą"=>"b "|"a"=>"b"
SELECT (repeat('a.', 20000) || 'a')::ltree > 'a', (repeat('a.', 20000) || 'a')::ltree < 'b';
--> t|t
SELECT 'Ⱥb'::ltree ~ 'ⱥb@', 'ⱥb'::ltree ~ 'Ⱥ@*', 'Ⱥb'::ltree ~ 'ⱥ@*';
--> t|t|t
