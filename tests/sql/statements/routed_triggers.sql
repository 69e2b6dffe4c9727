-- Triggers with PARTITION BY, MERGE and changes through views.
CREATE TABLE log (n serial, entry text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO log (entry) VALUES (concat_ws(' ', tg_name, tg_table_name, tg_op, old, new)); RETURN coalesce(new, old); END $$;
CREATE FUNCTION adjust() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF new.v = 'skip' THEN RETURN NULL; END IF; IF new.v = 'move' THEN new.k = new.k + 10; END IF; new.v = upper(new.v); RETURN new; END $$;
CREATE FUNCTION tally() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO log (entry) SELECT string_agg(k || v, ',' ORDER BY k) FROM fresh; RETURN NULL; END $$;
CREATE TABLE p (k int PRIMARY KEY, gone int, v text) PARTITION BY RANGE (k);
ALTER TABLE p DROP gone;
CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (10);
CREATE TRIGGER a BEFORE INSERT OR UPDATE ON p FOR EACH ROW EXECUTE FUNCTION adjust();
CREATE TRIGGER b BEFORE INSERT OR UPDATE OR DELETE ON p FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER c AFTER INSERT OR DELETE OR UPDATE OF v ON p FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER d BEFORE INSERT OR UPDATE ON p EXECUTE FUNCTION note();
CREATE TRIGGER e AFTER INSERT ON p REFERENCING NEW TABLE fresh EXECUTE FUNCTION tally();
CREATE TRIGGER own AFTER INSERT ON low EXECUTE FUNCTION note();
CREATE TABLE high PARTITION OF p FOR VALUES FROM (10) TO (99) PARTITION BY LIST (k);
CREATE TABLE rest PARTITION OF high DEFAULT;
INSERT INTO p VALUES (1, 'a'), (2, 'skip'), (11, 'b') RETURNING *;
INSERT INTO p VALUES (3, 'move');
INSERT INTO low VALUES (4, 'c');
UPDATE p SET v = v WHERE k = 1;
UPDATE p SET k = 5 WHERE k = 4;
UPDATE p SET v = 'move' WHERE k = 1 AND false;
UPDATE p SET k = 15 WHERE k = 5 RETURNING *;
UPDATE p SET v = 'skip' WHERE k = 15;
DELETE FROM p WHERE k = 11;
SELECT entry FROM log ORDER BY n;
SELECT tgrelid::regclass::text, tgname, tgparentid <> 0 FROM pg_trigger WHERE tgrelid IN ('low'::regclass, 'rest'::regclass) ORDER BY 1, 2;
DROP TRIGGER a ON low;
ALTER TRIGGER a ON p RENAME TO aa;
ALTER TABLE p DISABLE TRIGGER b;
DROP TRIGGER d ON p;
DROP TRIGGER e ON p;
ALTER TABLE p DETACH PARTITION low;
SELECT tgrelid::regclass::text, tgname, tgenabled FROM pg_trigger WHERE tgrelid IN ('low'::regclass, 'rest'::regclass) ORDER BY 1, 2;
TRUNCATE log;
INSERT INTO p VALUES (15, 'x') ON CONFLICT (k) DO UPDATE SET v = excluded.v || 'y';
CREATE VIEW shown AS SELECT k AS key, v AS value FROM p;
UPDATE shown SET value = 'z' RETURNING *;
MERGE INTO p USING (VALUES (15), (16)) s(k) ON p.k = s.k WHEN MATCHED THEN UPDATE SET v = v WHEN NOT MATCHED THEN INSERT VALUES (s.k, 'm');
SELECT entry FROM log ORDER BY entry;
DROP FUNCTION adjust CASCADE;
ALTER TABLE p DROP v CASCADE;
SELECT count(*) FROM pg_trigger WHERE tgrelid = 'rest'::regclass;
DROP TABLE p;
-- A trigger that is replaced is enabled again, in all partitions.
CREATE TABLE replaced (id int, v int) PARTITION BY LIST (id);
CREATE TABLE replaced_1 PARTITION OF replaced FOR VALUES IN (1) PARTITION BY LIST (id);
CREATE TABLE replaced_2 PARTITION OF replaced_1 DEFAULT;
CREATE FUNCTION set_seven() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.v := 7; RETURN NEW; END $$;
CREATE TRIGGER seven BEFORE INSERT ON replaced FOR EACH ROW EXECUTE FUNCTION set_seven();
ALTER TABLE replaced DISABLE TRIGGER USER;
INSERT INTO replaced VALUES (1, 0) RETURNING v;
CREATE OR REPLACE TRIGGER seven BEFORE INSERT ON replaced FOR EACH ROW EXECUTE FUNCTION set_seven();
INSERT INTO replaced VALUES (1, 0) RETURNING v;
