-- Words that later versions of PostgreSQL have made keywords are names, with every version of the parser.
CREATE TABLE system_user (json json, format json, Path text DEFAULT 'a', system_user int CHECK (system_user > 0));
CREATE FUNCTION json_value(json json, merge_action text) RETURNS text IMMUTABLE LANGUAGE sql RETURN json ->> merge_action;
CREATE FUNCTION json_table(system_user int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN system_user + 1; END $$;
CREATE INDEX json_query ON system_user (json_value(json, path));
CREATE VIEW json_array AS SELECT json_value(json, path), json_table(system_user) FROM system_user;
INSERT INTO system_user VALUES (json '{"a": 1}', json_object('{b,2}'), DEFAULT, 7);
TABLE json_array;
SELECT format json, SYSTEM_USER FROM system_user;
SELECT json_exists(1, 2, 3);
CREATE TABLE parts (a int) PARTITION BY magic (a);
-- accepted
-- A subquery in FROM needs no alias.
CREATE TABLE t AS SELECT * FROM (SELECT 1 AS a), (SELECT * FROM (VALUES (2))), LATERAL (SELECT a + column1 AS c);
CREATE VIEW v AS SELECT * FROM (SELECT a FROM t) LEFT JOIN (SELECT a, c FROM t) USING (a), (SELECT 4 AS d) unnamed_subquery;
CREATE VIEW twice (x, y) AS SELECT * FROM (SELECT 1 AS a), (SELECT 2 AS a);
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql BEGIN ATOMIC SELECT sum(c) FROM (TABLE t); END;
ALTER TABLE t RENAME c TO e;
UPDATE t SET e = e + n FROM (SELECT 10 AS n);
MERGE INTO t USING (SELECT 1 AS n) ON a = n WHEN MATCHED THEN UPDATE SET e = e + n;
DELETE FROM t USING (SELECT 2 AS n) WHERE a = n;
SELECT * FROM (SELECT * FROM t) FOR UPDATE;
SELECT * FROM t, (SELECT 1) FOR UPDATE OF t;
DO $$ BEGIN
    ASSERT (SELECT v::text FROM v) = '(1,14,4)' AND total() = 14 AND (SELECT twice::text FROM twice) = '(1,2)';
    ASSERT (SELECT count(*) FROM (SELECT n % 2 FROM (SELECT generate_series(1, 9) n) GROUP BY 1)) = 2;
    EXECUTE pg_get_viewdef('v');
    BEGIN PERFORM unnamed_subquery.a FROM (TABLE t); ASSERT false; EXCEPTION WHEN undefined_table THEN END;
    BEGIN PERFORM a FROM (TABLE t), (TABLE t); ASSERT false; EXCEPTION WHEN ambiguous_column THEN END;
    BEGIN PERFORM a, count(*) FROM (TABLE t); ASSERT false; EXCEPTION WHEN grouping_error THEN END;
END $$;
