-- Values at the edges of frames, patterns, intervals and formats.
CREATE TABLE readings (id int PRIMARY KEY, f float8, n numeric);
INSERT INTO readings VALUES (1, '-inf', '-inf'), (2, 2, 2), (3, 7, 7), (4, 'inf', 'inf'), (5, 'NaN', 'NaN'), (6, NULL, NULL);
SELECT id, count(*) OVER (ORDER BY f RANGE BETWEEN 'inf' PRECEDING AND 'inf' FOLLOWING), count(*) OVER (ORDER BY n DESC RANGE BETWEEN 'inf' PRECEDING AND 'inf' PRECEDING),
    count(*) OVER (ORDER BY n RANGE BETWEEN 'inf' FOLLOWING AND 'inf' FOLLOWING) FROM readings ORDER BY id;
SELECT count(*) OVER (ORDER BY f RANGE BETWEEN CURRENT ROW AND 'NaN' FOLLOWING) FROM readings;
SELECT count(*) OVER (ORDER BY n RANGE 1::float8 PRECEDING) FROM readings;
SELECT count(*) OVER w FROM readings WINDOW w AS (), w AS (ORDER BY id);
SELECT to_char(n, '999999999.9'), to_char(f, 'S999999999'), to_char(f::real, '9.99'), to_char(n, 'FM999.9') FROM readings ORDER BY id;
SELECT gcd(4.50, -6), lcm(4.5, 6), gcd(0.0, 0), lcm(0, 2.5), gcd('inf', 1.0)::text;
SELECT ARRAY['1 2'::int2vector, '3']::text, ARRAY(SELECT '4 5'::oidvector FROM readings LIMIT 2)::text, unnest(ARRAY['1 2'::int2vector])::text;
SELECT ('[7, 8]'::jsonb)[1.0];
SELECT 'Л' ~ '^\x41B$', 'AB' ~ '\x41B', E'\t' ~ '[\x9]', '😀' ~ '^\U0001F600$', '*' ~ '^\x2a$', substring('a😀😀b' FROM '(\x1F600+)');
SELECT 'aa' ~ '(a)(?=\1)';
SELECT 'a' ~ '\xg';
SELECT 'ırmak' ILIKE 'IR%' COLLATE "tr-x-icu", 'iz' ILIKE 'IZ' COLLATE "tr-x-icu", 'iz' NOT ILIKE 'İZ' COLLATE "tr-x-icu", 'iz' ILIKE 'IZ' COLLATE "de-x-icu";
SELECT t::interval::text FROM unnest('{P00030405T060708, P7, P0003-04, PT5, PT5:70, P1-2-3T4:5:6.5, P1.5e1D, -9223372036854775808 us}'::text[]) t;
SELECT 'P1Y2'::interval;
SELECT '1.5 s 2 ms'::interval;
SELECT '01:02 3 s'::interval;
SELECT '2020-05-Mar'::date;
SELECT (time '23:00', interval '30 min') OVERLAPS (time '23:15', interval '5 min'), (time '01:00', time '02:00') OVERLAPS (time '02:00', interval '1 hour');
SELECT '2011-03-27 02:30 MSK'::timestamptz::text, extract(timezone_h FROM timetz '10:00+03');
SELECT ts_headline('{"red": ["a red fox", 5, {"k": "foxes"}]}'::json, 'fox')::text, ts_headline('simple', '["a red fox"]'::jsonb, 'red', 'StartSel=[')::text;
