-- Triggers: their order, what they see, and what they may change.
CREATE TABLE log (n serial PRIMARY KEY, line text);
CREATE FUNCTION lines() RETURNS SETOF text LANGUAGE sql AS 'WITH gone AS (DELETE FROM log RETURNING *) SELECT line FROM gone ORDER BY n';
CREATE TABLE t (id int PRIMARY KEY, v text UNIQUE, size int GENERATED ALWAYS AS (length(v)) STORED);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO log (line) VALUES (concat_ws(' ', tg_name, tg_when, tg_level, tg_op, tg_table_name, tg_argv[0], old.id, new.id, (SELECT count(*) FROM t)));
    RETURN coalesce(new, old);
END $$;
CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF new.v = 'skip' THEN RETURN NULL; END IF;
    IF new.v = 'fail' THEN RAISE check_violation; END IF;
    new.v := upper(new.v);
    RETURN new;
END $$;
CREATE TRIGGER b BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note('it''s', 2);
CREATE TRIGGER a BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE PROCEDURE shout();
CREATE TRIGGER c AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER d BEFORE INSERT OR UPDATE OR TRUNCATE ON t EXECUTE FUNCTION note();
CREATE TRIGGER e AFTER DELETE OR TRUNCATE ON t EXECUTE FUNCTION note();
CREATE TRIGGER f AFTER UPDATE OF v ON t FOR EACH ROW WHEN (old.v IS DISTINCT FROM new.v) EXECUTE FUNCTION note();
INSERT INTO t VALUES (1, 'a'), (2, 'skip'), (3, 'ccc') RETURNING *;
SELECT lines();
INSERT INTO t VALUES (4, 'd'), (5, 'fail');
INSERT INTO t VALUES (4, 'a');
SELECT lines();
UPDATE t SET v = 'ccc' WHERE id = 3 RETURNING *;
UPDATE t SET v = 'skip';
UPDATE t SET id = 7, v = 'gg' WHERE id = 1 RETURNING *;
INSERT INTO t VALUES (3, 'x'), (8, 'y') ON CONFLICT (id) DO UPDATE SET v = excluded.v || 'z' RETURNING *;
DELETE FROM t WHERE id = 8;
DELETE FROM t WHERE false;
SELECT lines();
SELECT pg_get_triggerdef(oid), pg_get_triggerdef(oid, true), tgtype, tgenabled, tgnargs FROM pg_trigger WHERE tgrelid = 't'::regclass ORDER BY tgname;
SELECT trigger_name, event_manipulation, action_order, action_condition, action_statement, action_timing
    FROM information_schema.triggers WHERE trigger_schema = 'triggers' ORDER BY 1, 2;
CREATE OR REPLACE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.v := new.v || '!'; RETURN new; END $$;
ALTER TABLE t DISABLE TRIGGER USER, ENABLE TRIGGER a;
INSERT INTO t VALUES (10, 'a') RETURNING v;
CREATE OR REPLACE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.v := new.v || '?'; RETURN new; END $$;
INSERT INTO t VALUES (11, 'a') RETURNING v;
BEGIN;
SET LOCAL session_replication_role = replica;
INSERT INTO t VALUES (12, 'a') RETURNING v;
COMMIT;
ALTER TABLE t ENABLE TRIGGER ALL;
TRUNCATE t;
SELECT lines();
CREATE TRIGGER a AFTER INSERT ON t EXECUTE FUNCTION note();
CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION lines();
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW WHEN (old.id > 0) EXECUTE FUNCTION note();
SELECT note();
DROP FUNCTION shout;
DROP FUNCTION shout CASCADE;
ALTER TABLE t ALTER v TYPE varchar;
ALTER TABLE t RENAME v TO w;
ALTER TRIGGER f ON t RENAME TO z;
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 't'::regclass AND tgname = 'z';
ALTER TABLE t DROP size, DROP w;
ALTER TABLE t DROP w CASCADE;
DROP TRIGGER IF EXISTS z ON t;
DROP TRIGGER z ON t;
-- Foreign keys fire them too.
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t ON DELETE CASCADE);
CREATE TRIGGER gone BEFORE DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER went AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO t VALUES (1);
INSERT INTO child VALUES (5, 1);
DELETE FROM t;
SELECT * FROM lines() ORDER BY 1;
-- Transition tables.
CREATE TABLE amounts (id int PRIMARY KEY, n int);
CREATE FUNCTION difference() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO log (line) SELECT sum(b.n - a.n) FROM earlier a JOIN later b USING (id); RETURN NULL; END $$;
CREATE TRIGGER sums AFTER UPDATE ON amounts REFERENCING OLD TABLE earlier NEW TABLE later EXECUTE FUNCTION difference();
INSERT INTO amounts SELECT g, g FROM generate_series(1, 1500) g;
UPDATE amounts SET n = n * 2;
UPDATE amounts SET n = 0 WHERE false;
SELECT lines();
-- Constraint triggers.
CREATE TABLE ledger (n int);
CREATE FUNCTION balanced() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF (SELECT sum(n) FROM ledger) <> 0 THEN RAISE 'unbalanced'; END IF; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER balance AFTER INSERT ON ledger INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced();
INSERT INTO ledger VALUES (1);
BEGIN;
INSERT INTO ledger VALUES (1);
SAVEPOINT s;
SET CONSTRAINTS balance IMMEDIATE;
ROLLBACK TO s;
INSERT INTO ledger VALUES (-1);
COMMIT;
BEGIN;
INSERT INTO ledger VALUES (2);
COMMIT;
SELECT n FROM ledger ORDER BY 1;
-- Triggers that change their own table.
CREATE TABLE chain (id int PRIMARY KEY, n int);
CREATE FUNCTION extend() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF new.id <> 5 THEN INSERT INTO chain VALUES (new.id + 1, pg_trigger_depth()); END IF; RETURN NULL; END $$;
CREATE TRIGGER more AFTER INSERT ON chain FOR EACH ROW EXECUTE FUNCTION extend();
INSERT INTO chain VALUES (1, 0);
INSERT INTO chain VALUES (6, 0);
CREATE FUNCTION meddle() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF pg_trigger_depth() = 1 THEN UPDATE chain SET n = -1; END IF; RETURN new; END $$;
CREATE TRIGGER meddle BEFORE UPDATE ON chain FOR EACH ROW EXECUTE FUNCTION meddle();
UPDATE chain SET n = 9;
SELECT * FROM chain ORDER BY id;
-- A built-in function, and generated columns.
CREATE TABLE quiet (id int PRIMARY KEY, n numeric, twice numeric GENERATED ALWAYS AS (2 * n) STORED);
CREATE TABLE steady (id int PRIMARY KEY, n numeric);
INSERT INTO quiet VALUES (1, 1);
INSERT INTO steady VALUES (1, 1), (2, 2), (3, NULL);
CREATE TRIGGER same BEFORE UPDATE ON steady FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
UPDATE steady SET n = least(n, 1) WHERE n IS NOT NULL;
UPDATE steady SET n = n * 1.0;
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'same';
CREATE FUNCTION peek() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.n := coalesce(new.twice, -1); RETURN new; END $$;
CREATE TRIGGER peek BEFORE UPDATE ON quiet FOR EACH ROW EXECUTE FUNCTION peek();
UPDATE quiet SET n = 5 RETURNING *;
