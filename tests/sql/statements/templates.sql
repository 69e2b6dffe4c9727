-- one session
-- Templates of dates and numbers, zones with a rule of their own, and dates in JSON paths.
SELECT to_date('2021 03 2', 'YYYY MM W')::text, to_date('19 87', 'CC YY')::text, to_date('8', 'CC')::text, to_date('3 00 BC', 'CC YY BC')::text;
SELECT to_date('-120-05-06', 'YYYY-MM-DD')::text, to_date('-120-05-06 BC', 'YYYY-MM-DD BC')::text, to_date('2020-00-00', 'YYYY-MM-DD')::text;
SELECT to_date('2020 10 5', 'IYYY IW ID')::text, to_date('2020 060', 'IYYY IDDD')::text, to_date('2020 060', 'YYYY DDD')::text, to_date('2459000', 'J')::text;
SELECT to_date('2020 10', 'YYYY IW');
SELECT to_date('060', 'DDD');
SELECT to_date('03 April', 'MM Month');
SELECT to_date('2020-3x', 'YYYY-MMDD');
SELECT to_date('20203', 'YYYYMMDD');
SELECT to_date('99999999999', 'YYYY');
SELECT to_date('2021  / MAR', 'YYYY/MON')::text, to_date('2021xMAR', 'FXYYYY-MON')::text, to_date('2021é03', 'YYYY"ü"MM')::text;
SELECT to_date('2021  MAR', 'FXYYYY MON');
SELECT to_timestamp('2021 -03', 'YYYY TZH')::text, to_timestamp('2021 +03:30', 'YYYY TZH:TZM')::text, to_timestamp('2021 4000 7', 'YYYY SSSS SS')::text;
SELECT to_timestamp('2021 5.25.125', 'YYYY SS.MS.US')::text, to_timestamp('2021 59.996', 'YYYY SS.FF2')::text;
SELECT to_timestamp('2021 +17', 'YYYY TZH');
SELECT to_char(n * interval '1 month', 'RM|FMrm|') FROM unnest(ARRAY[-14, -12, -1, 0, 4, 12, 15]) n;
SELECT to_char(n, 'RN'), to_char(n, 'FMrn') FROM unnest(ARRAY[0, 1, 49.5, 1994, 3888, 4000, -2]) n;
SELECT to_char(n, '9.99EEEE'), to_char(n::float8, '9.9EEEE') FROM unnest(ARRAY[0, 1234.5, -0.000271, 9.999, 'NaN', 'Infinity']::numeric[]) n;
SELECT to_char(4711, '9.9EEEE'), to_char(4711::bigint, '9EEEE'), to_char(1.256, '99V99'), to_char(7, 'FM9V999'), to_number('12345', '999V99')::text;
SELECT to_char(1, '9V9.9');
SELECT to_char(1, 'S9MI');
SELECT to_char(1, '9EEEE9');
SELECT pg_size_bytes(' 1.5 gb '), pg_size_bytes('-2e3kB'), pg_size_bytes('17'), pg_size_pretty(10240.5), pg_size_pretty(99.25), pg_size_pretty(-1e25);
SELECT pg_size_bytes('3 miles');
SELECT pg_size_bytes('9000000 PB');
SELECT (t AT TIME ZONE 'AAA4BBB')::text, (t AT TIME ZONE 'AAA-2BBB-4,M4.1.0/3,M9.5.6')::text FROM unnest('{2021-01-15 12:00Z, 2021-03-20 12:00Z, 2021-07-15 12:00Z}'::timestamptz[]) t;
SELECT now() AT TIME ZONE 'AAA4BBB,M13.1.0,M9.5.6';
SET TimeZone = 'AAA4BBB';
SELECT '2021-07-15 12:00'::timestamptz::text, '2021-01-15 12:00 MESZ'::timestamptz::text;
SELECT jsonb_path_query_array('["2021-05-06", "07:08:09.5", "07:08:09+02", "2021-05-06T07:08:09", "2021-05-06 07:08:09-03:30"]', p::jsonpath)::text
FROM unnest(ARRAY['$[*].datetime()', '$[*].datetime().type()', '$.datetime() ? (@ starts with "2")', '$.datetime() ? (@ == "2021-05-06")']) p;
SELECT jsonb_path_query('"06.05.2021 7h"', '$.datetime("DD.MM.YYYY HH24\"h\"")')::text;
SELECT jsonb_path_query('"06.05.2021"', '$.datetime("DD-MM-YYYY")');
SELECT jsonb_path_query('"06.05.2021 7"', '$.datetime("DD.MM.YYYY")');
SELECT jsonb_path_query('"soon"', '$.datetime()');
SELECT jsonb_path_query('5', '$.datetime()');
SELECT jsonb_path_query_array('["2021-05-06", "2021-05-07 00:00:01", "12:00:00", "x"]', '$[*] ? (@.datetime() >= "2021-05-07".datetime())')::text;
SELECT jsonb_path_exists('"2021-05-06"', '$ ? (@.datetime() < "2021-05-06 03:30:00+00".datetime())');
SELECT jsonb_path_query_array_tz('["2021-05-06", "2021-05-06 03:00:00+00"]', '$[*].datetime() ? (@ > "2021-05-06 02:30:00+00".datetime())')::text,
    jsonb_path_match_tz('"2021-05-06"', '$.datetime() == "2021-05-06 03:00:00+00".datetime()', silent => true);
RESET TimeZone;
-- refused
SELECT to_number('XIV', 'RN');
SELECT to_char(interval '3 weeks', 'IW');
