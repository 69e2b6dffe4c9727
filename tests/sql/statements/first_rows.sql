-- A routine that wants one row of a query computes no other.
CREATE TABLE source AS SELECT generate_series(1, 5) AS n;
CREATE TABLE calls (n int);
CREATE SEQUENCE drawn;
CREATE FUNCTION noted(int) RETURNS int LANGUAGE sql AS $$ INSERT INTO calls VALUES ($1) RETURNING n $$;
DO $$ DECLARE x int; BEGIN SELECT noted(n) INTO x FROM source; SELECT nextval('drawn') INTO x FROM source; END $$;
SELECT count(*), nextval('drawn') FROM calls;
CREATE FUNCTION first_noted() RETURNS int LANGUAGE sql AS $$ SELECT noted(n) FROM source $$;
SELECT first_noted();
SELECT count(*) FROM calls;
DO $$ DECLARE x int; BEGIN EXECUTE 'SELECT noted(n) FROM source' INTO x; END $$;
SELECT count(*) FROM calls;
DO $$ DECLARE x int; BEGIN SELECT n INTO STRICT x FROM source; END $$;
DO $$ DECLARE x int; BEGIN UPDATE source SET n = n RETURNING n INTO x; END $$;
-- Changes run to their end.
CREATE FUNCTION raised() RETURNS bool LANGUAGE sql AS $$ UPDATE source SET n = n + 1 RETURNING true $$;
SELECT raised();
DO $$ DECLARE x int; BEGIN WITH u AS (UPDATE source SET n = n + 1 RETURNING n) SELECT n INTO x FROM u; END $$;
SELECT sum(n) FROM source;
