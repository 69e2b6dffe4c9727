-- one session
CREATE TABLE spans (n serial PRIMARY KEY, i interval);
INSERT INTO spans (i) VALUES ('0'), ('1 year 2 mons'), ('-1 year -2 mons'), ('3 days 04:05:06.5'), ('-3 days -04:05:06'),
    ('1 mon -1 day'), ('-1 day +01:00:00'), ('00:00:01'), ('-00:00:00.25'), ('1 year 2 mons 3 days 4 hours'), ('-1 min'),
    ('1 day -1 sec'), ('1 day'), ('-1 mon 1 sec');
SET intervalstyle = iso_8601;
SELECT i::text, ARRAY[i]::text, to_json(i)::text, i::text::interval = i FROM spans ORDER BY n;
SET intervalstyle = sql_standard;
SELECT i::text, i::text::interval = i FROM spans ORDER BY n;
SELECT extract(epoch FROM interval '-1 2:03:04'), extract(epoch FROM interval '-1 +2:03:04');
CREATE TABLE defaults (i interval DEFAULT '-1 2:03:04');
SET intervalstyle = postgres_verbose;
SELECT i::text, i::text::interval = i FROM spans ORDER BY n;
SET intervalstyle = nonsense;
RESET intervalstyle;
INSERT INTO defaults DEFAULT VALUES RETURNING i::text;
CREATE TABLE times (d date, t timestamp, z timestamptz);
INSERT INTO times VALUES ('2021-02-03', '2021-02-03 04:05:06.7', '2021-07-03 04:05:06+00'),
    ('0044-03-15 BC', '0044-03-15 12:00 BC', 'infinity');
SET TIME ZONE 'Europe/Berlin';
CREATE VIEW shown AS SELECT d::text, t::text, z::text, to_json(t)::text AS j FROM times ORDER BY times.d;
SET datestyle = 'SQL, MDY';
SELECT * FROM shown;
SET datestyle = DMY;
SELECT *, current_setting('datestyle') FROM shown;
SELECT to_char(date '01/02/03', 'YYYY-MM-DD'), to_char(date '2003-02-01', 'YYYY-MM-DD'), to_char(date '20030201', 'MM');
CREATE TABLE dated (d date DEFAULT '01/02/2003' CHECK (d > '13/01/2003'));
SET datestyle = Postgres;
SELECT * FROM shown;
SET datestyle = 'Postgres, US';
SELECT * FROM shown;
SET datestyle = German;
SELECT *, current_setting('datestyle') FROM shown;
SET datestyle = 'ISO, YMD';
SELECT date '01/02/03', date '01-Feb-03', date 'Feb 3 2001', date '2003-02-01';
SET datestyle = 'ISO, SQL';
RESET datestyle;
INSERT INTO dated DEFAULT VALUES RETURNING d;
CREATE TABLE blobs (b bytea DEFAULT '\x005c41ff');
CREATE INDEX ON blobs ((b::text));
SET bytea_output = escape;
INSERT INTO blobs DEFAULT VALUES RETURNING b, b::text, ARRAY[b]::text;
RESET bytea_output;
SELECT b::text FROM blobs;
SELECT current_setting('max_connections')::int > 0;
SET max_connections = 1;
SET statement_timeout = '2min';
SELECT setting, unit, source, context, min_val FROM pg_settings WHERE name = 'statement_timeout';
SELECT enumvals FROM pg_settings WHERE name = 'bytea_output';
CREATE TYPE stay AS (since date, length interval);
CREATE TABLE printed (i interval DEFAULT '3 years -2 days' CHECK (i < '1 mon 02:00'), d date DEFAULT '2024-03-01',
  t timestamp DEFAULT '2024-03-01 10:00', z timestamptz DEFAULT '2024-03-01 10:00Z', b bytea DEFAULT '\x41ff',
  f float8 DEFAULT '0.12345678901234567', r daterange DEFAULT '[2024-03-01,2024-04-02)', a interval[] DEFAULT '{1 day}',
  s stay DEFAULT '(2024-03-01,2 days)', p point DEFAULT '(0.12345678901234567,1)') PARTITION BY RANGE (d);
CREATE TABLE printed_march PARTITION OF printed FOR VALUES FROM ('2024-03-01') TO ('2024-04-02');
CREATE INDEX printed_late ON printed ((t + interval '1 hour')) WHERE d > '2024-03-01';
CREATE VIEW printed_view AS SELECT date '2024-03-01' AS d, interval '1 day' AS i;
CREATE POLICY recent ON printed USING (d > '2024-03-01');
CREATE DOMAIN brief AS interval DEFAULT '1 day' CHECK (VALUE < '2 days');
CREATE FUNCTION printed_function(i interval DEFAULT '1 day') RETURNS date LANGUAGE sql
  BEGIN ATOMIC SELECT date '2024-03-01' AS d; END;
CREATE TRIGGER late BEFORE UPDATE ON printed_march FOR EACH ROW WHEN (NEW.d > '2024-03-01')
  EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE VIEW definitions AS
  SELECT pg_get_expr(adbin, adrelid) AS text FROM pg_attrdef WHERE adrelid = 'printed'::regclass
  UNION SELECT column_default FROM information_schema.columns WHERE table_name = 'printed'
  UNION SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname IN ('printed_i_check', 'brief_check')
  UNION SELECT pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname = 'printed_march'
  UNION SELECT pg_get_partition_constraintdef('printed_march'::regclass)
  UNION SELECT pg_get_indexdef('printed_late'::regclass) UNION SELECT pg_get_viewdef('printed_view')
  UNION SELECT qual FROM pg_policies WHERE tablename = 'printed'
  UNION SELECT pg_get_expr(typdefaultbin, 0) FROM pg_type WHERE typname = 'brief'
  UNION SELECT pg_get_functiondef('printed_function'::regproc)
  UNION SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'late';
BEGIN;
SET LOCAL IntervalStyle = iso_8601;
SET LOCAL DateStyle = 'SQL, DMY';
SET LOCAL TimeZone = 'Europe/Berlin';
SET LOCAL bytea_output = escape;
SET LOCAL extra_float_digits = -3;
TABLE definitions ORDER BY 1;
SET LOCAL IntervalStyle = sql_standard;
SET LOCAL DateStyle = 'German, YMD';
TABLE definitions ORDER BY 1;
COMMIT;
SELECT routine_schema, routine_type, data_type, is_deterministic FROM information_schema.routines
  WHERE routine_name IN ('gen_random_uuid', 'initcap', 'bool_and', 'row_number') ORDER BY routine_name;
