-- Clauses that tune PostgreSQL's storage, beside names that look like them.
CREATE TYPE main AS ENUM ('a');
CREATE DOMAIN storage AS int;
CREATE TABLE t (id int PRIMARY KEY, a text STORAGE external COMPRESSION pglz NOT NULL DEFAULT 'a', b numeric(5, 2) STORAGE DEFAULT DEFAULT 1, storage main,
    c storage DEFAULT 5, d int CONSTRAINT storage DEFAULT 6, e commands.storage DEFAULT 7, exclude text STORAGE main);
ALTER TABLE t ADD f text STORAGE plain, ADD COLUMN IF NOT EXISTS g storage DEFAULT 8, ALTER a SET STORAGE DEFAULT, ALTER a SET STATISTICS DEFAULT,
    SET ACCESS METHOD DEFAULT;
INSERT INTO t (id, storage) VALUES (1, 'a') RETURNING *;
--> 1|a|1.00|a|5|6|7|None|None|8
CREATE TABLE wrong (a text NOT NULL STORAGE plain);
--> error 42601
SET client_min_messages = warning;
CREATE STATISTICS ON a, b FROM t;
CREATE STATISTICS (ndistinct) ON a, b FROM t;
CREATE STATISTICS ON id, (b + 1) FROM t;
RESET client_min_messages;
ALTER STATISTICS t_a_b_stat SET STATISTICS 5;
ALTER STATISTICS t_a_b_stat SET STATISTICS DEFAULT;
SELECT stxname, coalesce(stxstattarget, -1) FROM pg_statistic_ext WHERE stxrelid = 't'::regclass;
--> t_a_b_stat1|-1
--> t_a_b_stat|-1
--> t_id_expr_stat|-1
REINDEX DATABASE;
REINDEX (VERBOSE false) SYSTEM;
REINDEX SCHEMA;
--> error 42601
CLUSTER (VERBOSE false);
VACUUM (PROCESS_MAIN false, SKIP_DATABASE_STATS, BUFFER_USAGE_LIMIT '1MB') t;
VACUUM (ONLY_DATABASE_STATS);
ALTER DOMAIN storage ADD NOT NULL;
SELECT NULL::storage;
--> error 23502
-- SET EXPRESSION.
CREATE TABLE g (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED UNIQUE CHECK (twice < 100));
INSERT INTO g VALUES (1), (2);
CREATE VIEW of_g AS TABLE g;
ALTER TABLE g ALTER twice SET EXPRESSION AS (id * 3), ADD more int DEFAULT 1;
INSERT INTO g VALUES (3);
SELECT * FROM of_g WHERE twice IN (2, 3, 6, 9);
--> 1|3
--> 2|6
--> 3|9
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'g'::regclass AND adnum = 2;
--> (id * 3)
ALTER TABLE g ALTER twice SET EXPRESSION AS (1);
--> error 23505
ALTER TABLE g ALTER twice SET EXPRESSION AS (id * 100);
--> error 23514
ALTER TABLE g ALTER twice SET EXPRESSION AS (twice + 1);
--> error 42P17
ALTER TABLE g ALTER twice SET EXPRESSION AS (random());
--> error 42P17
ALTER TABLE g ALTER twice SET EXPRESSION AS (id) + 1;
--> error 42601
ALTER TABLE g ALTER more SET EXPRESSION AS (1);
--> error 55000
ALTER TABLE g ALTER twice SET DEFAULT 1;
--> error 42601
CREATE TABLE child (n int REFERENCES g (twice), m int GENERATED ALWAYS AS (n) STORED NOT NULL REFERENCES g (twice));
INSERT INTO child VALUES (9);
ALTER TABLE g ALTER twice SET EXPRESSION AS (id);
--> error 23503
ALTER TABLE child ALTER m SET EXPRESSION AS (n + 1);
--> error 23503
ALTER TABLE child ALTER m SET EXPRESSION AS (NULL);
--> error 23502
ALTER TABLE g ALTER twice SET EXPRESSION AS (more * 9 + id - 1);
ALTER TABLE g DROP more;
--> error 2BP01
TABLE g;
--> 1|9|1
--> 2|10|1
--> 3|11|1
CREATE TABLE parts (k int, v int GENERATED ALWAYS AS (k) STORED) PARTITION BY LIST (k);
CREATE TABLE part PARTITION OF parts DEFAULT;
CREATE TABLE parent (k int, v int GENERATED ALWAYS AS (k) STORED);
CREATE TABLE heir () INHERITS (parent);
INSERT INTO parts VALUES (1);
INSERT INTO heir VALUES (2);
ALTER TABLE parts ALTER v SET EXPRESSION AS (-k);
ALTER TABLE parent ALTER COLUMN v SET EXPRESSION AS (-k);
INSERT INTO parts VALUES (3);
TABLE parts UNION TABLE parent;
--> 1|-1
--> 2|-2
--> 3|-3
-- COPY.
CREATE DOMAIN small AS int NOT NULL CHECK (VALUE < 10);
CREATE TABLE c (id serial, a text DEFAULT 'usual', n small DEFAULT 1, b text CHECK (b <> 'bad'));
COPY c FROM STDIN (DEFAULT '\D')
\D	\D	\D	one
7	\\D	2	two;
--> COPY 2
COPY c (a, b) FROM STDIN (FORMAT csv, DEFAULT '?')
?,three
"?",four;
--> COPY 2
COPY c (b) FROM STDIN (DEFAULT '?')
?;
--> error 22P04
COPY c FROM STDIN (DEFAULT '\N');
--> error 0A000
COPY c TO STDOUT (DEFAULT '?');
--> error 0A000
COPY c (a, b) FROM STDIN CSV FORCE NULL *
"","";
--> COPY 1
COPY c (a, b) FROM STDIN WITH CSV FORCE NOT NULL *
,;
--> COPY 1
COPY c (a, b) FROM STDIN (FORMAT csv, FORCE_NULL *, FORCE_NOT_NULL *)
"",;
--> COPY 1
COPY c (n, b) FROM STDIN (ON_ERROR ignore, LOG_VERBOSITY verbose)
x	word
10	large
\N	missing
3	good;
--> COPY 1
COPY c (n) FROM STDIN (ON_ERROR ignore, LOG_VERBOSITY default)
x;
--> 3 rows were skipped due to data type incompatibility
--> skipping row due to data type incompatibility at line 1 for column "n": "x"
--> skipping row due to data type incompatibility at line 2 for column "n": "10"
--> skipping row due to data type incompatibility at line 3 for column "n": null input
--> COPY 0
COPY c (n) FROM STDIN (ON_ERROR stop)
x;
--> error 22P02
COPY c (b) FROM STDIN (ON_ERROR ignore)
bad;
--> error 23514
COPY c (b) FROM STDIN (ON_ERROR ignore)
too	many;
--> error 22P04
COPY c FROM STDIN (ON_ERROR maybe);
--> error 22023
COPY c FROM STDIN (FORMAT binary, ON_ERROR ignore);
--> error 42601
COPY c TO STDOUT (ON_ERROR stop);
--> error 22023
TABLE c;
--> 1|usual|1|one
--> 2|usual|1|three
--> 3|?|1|four
--> 4|None|1|None
--> 5||1|
--> 6|None|1|
--> 7|\D|2|two
--> 7|usual|3|good
-- EXPLAIN.
CREATE FUNCTION is_explained(statement text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN EXECUTE statement; RETURN true; END $$;
SELECT is_explained('EXPLAIN (GENERIC_PLAN, MEMORY off, SERIALIZE none) SELECT * FROM parts, g WHERE k = $1 AND id = $2 LIMIT $3');
--> t
EXPLAIN (GENERIC_PLAN, ANALYZE) SELECT $1;
--> error 22023
EXPLAIN SELECT $1;
--> error 42P02
-- Memberships.
CREATE ROLE team;
CREATE ROLE heiress;
CREATE ROLE loner NOINHERIT;
GRANT team TO heiress WITH INHERIT TRUE, SET OPTION, ADMIN FALSE;
GRANT team TO loner WITH INHERIT FALSE;
SELECT r, pg_has_role(r, 'team', 'member'), pg_has_role(r, 'team', 'usage') FROM unnest('{heiress,loner}'::name[]) r;
--> heiress|t|t
--> loner|t|f
GRANT SELECT ON t TO team WITH INHERIT TRUE;
--> error 42601
-- Cairn differs
GRANT team TO heiress WITH INHERIT OPTION GRANTED BY CURRENT_USER;
GRANT team TO heiress WITH INHERIT FALSE;
--> error 0A000
GRANT team TO loner WITH INHERIT TRUE;
--> error 0A000
GRANT team TO loner WITH SET FALSE;
--> error 0A000
GRANT team TO loner WITH ADMIN OPTION, SET TRUE;
--> error 0A000
REVOKE INHERIT OPTION FOR team FROM heiress;
--> error 0A000
ALTER DOMAIN small ADD CONSTRAINT needed NOT NULL;
--> error 0A000
EXPLAIN (MEMORY) SELECT;
--> error 0A000
EXPLAIN (ANALYZE, SERIALIZE) SELECT;
--> error 0A000
CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN END $$;
CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet();
--> error 0A000
CREATE COLLATION ruled (provider = icu, locale = 'und', rules = '&b < a');
--> error 0A000
CREATE SUBSCRIPTION s CONNECTION 'dbname=unused' PUBLICATION p WITH (connect = false, slot_name = none, origin = none);
--> error 0A000
ALTER OPERATOR = (int, int) SET (HASHES);
--> error 0A000
