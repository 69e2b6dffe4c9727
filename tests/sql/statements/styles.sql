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
