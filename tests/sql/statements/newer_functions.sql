-- Functions of PostgreSQL 16 to 18. sql_catalog/newer_values compares their results with PostgreSQL 18's.
-- accepted
CREATE TABLE events (id uuid PRIMARY KEY DEFAULT uuidv7(), n int);
INSERT INTO events (n) SELECT generate_series(1, 500);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
DO $$ BEGIN
    ASSERT (SELECT array_agg(n ORDER BY id) = array_agg(n ORDER BY n) FROM events), 'uuidv7 rises';
    ASSERT uuid_extract_version(uuidv7()) = 7 AND uuid_extract_version(uuidv4()) = 4, 'versions';
    ASSERT uuid_extract_timestamp(uuidv7('-48 hours')) - now() BETWEEN '-49 hours' AND '-47 hours', 'shift';
    ASSERT uuid_extract_timestamp('017f22e2-79b0-7cc3-98c4-dc0c0c07398f') = '2022-02-22 19:22:22Z', 'RFC 9562';
    ASSERT (SELECT any_value(NULLIF(n, 1)) FROM events WHERE n < 3) = 2, 'any_value';
    ASSERT (SELECT array_agg(DISTINCT r) FROM (SELECT random(-1, 1) FROM events) t(r)) = '{-1,0,1}', 'integers';
    ASSERT (SELECT array_agg(DISTINCT r)::text FROM (SELECT random(0.98, 1) FROM events) t(r)) = '{0.98,0.99,1.00}', 'numerics';
    ASSERT (SELECT abs(avg(r) - 10) < 1 AND abs(stddev(r) - 2) < 0.6 FROM (SELECT random_normal(10, 2) FROM events) t(r)), 'normal';
    ASSERT (SELECT count(DISTINCT array_shuffle('{1,2,3}'::int[])) FROM events) = 6, 'shuffle';
    ASSERT (SELECT count(DISTINCT array_sample('{{1,2},{3,4},{5,6}}'::int[], 1)) FROM events) = 3, 'sample';
    ASSERT array_sort('{2,NULL,3,1}'::int[], descending => true) = '{NULL,3,2,1}', 'sort';
    ASSERT array_sort('{B,NULL,c,a}'::text[] COLLATE "en-x-icu", false, true)::text = '{NULL,a,B,c}', 'sort in a collation';
    ASSERT array_sort(ARRAY[ROW('B' COLLATE "en-x-icu"), ROW('a' COLLATE "en-x-icu")])::text = '{(a),(B)}', 'sort of rows';
    ASSERT casefold('Straße É') = 'straße é' AND casefold('Straße' COLLATE "de-x-icu") = 'strasse', 'casefold';
    ASSERT date_add('2021-10-31 00:00+02', '1 day', 'Europe/Warsaw') = '2021-10-31 23:00Z', 'date_add';
    ASSERT crc32('123456789') = 3421780262 AND to_bin(5) = '101', 'crc32 and to_bin';
    ASSERT pg_input_is_valid('12', 'positive') AND NOT pg_input_is_valid('0', 'positive'), 'a domain';
    ASSERT NOT pg_input_is_valid('abc', 'varchar(2)') AND NOT pg_input_is_valid('{', 'jsonb'), 'bad input';
    ASSERT (SELECT sql_error_code FROM pg_input_error_info('1234.5', 'numeric(3,1)')) = '22003', 'error_info';
END $$;
DROP SCHEMA newer_functions CASCADE;
