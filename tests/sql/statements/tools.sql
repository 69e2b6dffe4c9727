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

-- It fills tables by functions that it calls in expressions. The next statement sees the rows.
CREATE FUNCTION add_row() RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO nothing VALUES (1); RETURN 1; END $$;
CREATE FUNCTION add_and_count() RETURNS int[] LANGUAGE plpgsql AS $$
DECLARE added int := add_row(); seen int;
BEGIN
  SELECT count(*) INTO seen FROM nothing;
  IF add_row() = 1 THEN UPDATE nothing SET n = n + 1; END IF;
  added := add_row() + add_row();
  RETURN ARRAY[seen, (SELECT sum(n) FROM nothing)];
END $$;
SELECT add_and_count();
SELECT add_and_count() FROM nothing;
