-- one session
-- pgTAP compares the results of prepared statements.
PREPARE numbers(int) AS SELECT n, 'x' AS tag FROM generate_series(1, $1) n;
CREATE TABLE have AS EXECUTE numbers(3);
DO $$ BEGIN EXECUTE 'CREATE TEMP TABLE want (m) AS EXECUTE numbers(2)'; END $$;
SELECT * FROM have EXCEPT SELECT m, tag FROM want;
DO $$ BEGIN CREATE TABLE nothing AS EXECUTE numbers(1) WITH NO DATA; END $$;
SELECT * FROM nothing;
CREATE TABLE bad AS EXECUTE missing;
PREPARE removal AS DELETE FROM have RETURNING n;
CREATE TABLE bad AS EXECUTE removal;
