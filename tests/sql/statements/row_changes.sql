-- one session
-- Every kind of write takes a row through the same steps, in PostgreSQL's order.
-- A row that moves to another partition keeps the values that its triggers have returned.
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(new, old); END $$;
CREATE TABLE moving (k int, a text[], s text) PARTITION BY LIST (k);
CREATE TABLE moving_1 PARTITION OF moving FOR VALUES IN (1);
CREATE TABLE moving_2 PARTITION OF moving FOR VALUES IN (2);
CREATE TRIGGER pass BEFORE INSERT ON moving FOR EACH ROW EXECUTE FUNCTION pass();
INSERT INTO moving VALUES (1, '{a,b,c}', NULL), (1, NULL, repeat('z', 100));
UPDATE moving SET k = 2 RETURNING *;
UPDATE moving SET k = 1, s = coalesce(s, 'short'), a = NULL RETURNING *;
-- A trigger that skips the delete of a move keeps the row, and one that skips the insert loses it. Neither counts.
CREATE TABLE log (n serial, entry text);
CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF coalesce(new.s, old.s) = tg_argv[0] THEN RETURN NULL; END IF; RETURN coalesce(new, old); END $$;
CREATE FUNCTION tables() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO log (entry) VALUES (concat((SELECT string_agg(k || s, ',' ORDER BY s) FROM gone), ' to ',
    (SELECT string_agg(k || s, ',' ORDER BY s) FROM fresh))); RETURN NULL; END $$;
DELETE FROM moving;
INSERT INTO moving VALUES (1, NULL, 'stays'), (1, NULL, 'lost'), (1, NULL, 'goes');
CREATE TRIGGER veto BEFORE DELETE ON moving_1 FOR EACH ROW EXECUTE FUNCTION veto('stays');
CREATE TRIGGER veto BEFORE INSERT ON moving_2 FOR EACH ROW EXECUTE FUNCTION veto('lost');
CREATE TRIGGER tables AFTER UPDATE ON moving REFERENCING OLD TABLE gone NEW TABLE fresh EXECUTE FUNCTION tables();
UPDATE moving SET k = 2 WHERE s <> 'lost' RETURNING *;
DROP TRIGGER tables ON moving;
UPDATE moving SET k = 2 RETURNING *;
SELECT k, s FROM moving ORDER BY s;
SELECT entry FROM log ORDER BY n;
-- Foreign keys follow the row that a move has stored.
CREATE FUNCTION renumber() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.id = new.id + 1; RETURN new; END $$;
CREATE TABLE shelf (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE shelf_low PARTITION OF shelf FOR VALUES FROM (0) TO (10);
CREATE TABLE shelf_high PARTITION OF shelf FOR VALUES FROM (10) TO (20);
CREATE TABLE book (shelf int REFERENCES shelf ON UPDATE CASCADE);
INSERT INTO shelf VALUES (1);
INSERT INTO book VALUES (1);
CREATE TRIGGER renumber BEFORE INSERT ON shelf_high FOR EACH ROW EXECUTE FUNCTION renumber();
UPDATE shelf SET id = 11 RETURNING id;
TABLE book;
-- A partition's own trigger that takes a new row out of it breaks its bound.
INSERT INTO shelf VALUES (19);

-- Policies judge a new row before it is written, and before its constraints.
CREATE ROLE row_user;
CREATE ROLE row_owner;
GRANT ALL ON SCHEMA row_changes TO row_user, row_owner;
CREATE TABLE u (name text PRIMARY KEY, admin bool NOT NULL, n int CHECK (n > 0));
CREATE FUNCTION is_admin() RETURNS bool SECURITY DEFINER LANGUAGE sql AS $$ SELECT bool_or(admin) FROM u $$;
CREATE POLICY own ON u USING (true) WITH CHECK (NOT admin OR is_admin());
ALTER TABLE u ENABLE ROW LEVEL SECURITY;
INSERT INTO u VALUES ('me', false);
CREATE VIEW all_u WITH (security_invoker) AS TABLE u;
GRANT ALL ON u, all_u, log, log_n_seq TO PUBLIC;
SET ROLE row_user;
UPDATE u SET admin = true;
UPDATE all_u SET admin = true;
INSERT INTO u VALUES ('other', true);
INSERT INTO u VALUES ('me', false) ON CONFLICT (name) DO UPDATE SET admin = true;
INSERT INTO u VALUES ('me', true) ON CONFLICT (name) DO UPDATE SET n = 1;
INSERT INTO u VALUES ('me', true) ON CONFLICT DO NOTHING;
MERGE INTO u USING (VALUES ('me')) v (name) ON u.name = v.name WHEN MATCHED THEN UPDATE SET admin = true;
MERGE INTO u USING (VALUES ('new')) v (name) ON u.name = v.name WHEN NOT MATCHED THEN INSERT VALUES (name, true);
WITH w AS (UPDATE u SET admin = true RETURNING 1) SELECT 1;
UPDATE u SET admin = true, n = -1;
INSERT INTO u VALUES (NULL, true);
UPDATE u SET n = 2 RETURNING *;
RESET ROLE;
TABLE u;
-- A row that moves is judged by the policy for UPDATE, as the new partition's triggers have left it.
CREATE POLICY seen ON shelf FOR SELECT USING (true);
CREATE POLICY moved ON shelf FOR UPDATE USING (true) WITH CHECK (id <> 15);
ALTER TABLE shelf ENABLE ROW LEVEL SECURITY;
GRANT ALL ON shelf TO PUBLIC;
INSERT INTO shelf VALUES (2);
SET ROLE row_user;
UPDATE shelf SET id = 14 WHERE id = 2;
UPDATE shelf SET id = 15 WHERE id = 2 RETURNING id;
RESET ROLE;
-- CHECK OPTION comes after a row's constraints, and before the next row.
CREATE TABLE stock (id int PRIMARY KEY, n int NOT NULL);
CREATE VIEW in_stock AS SELECT * FROM stock WHERE n > 0 WITH CHECK OPTION;
INSERT INTO in_stock VALUES (1, NULL);
INSERT INTO in_stock VALUES (1, 0), (2, NULL);
INSERT INTO in_stock VALUES (1, 1);
INSERT INTO in_stock VALUES (1, 0) ON CONFLICT DO NOTHING;
INSERT INTO in_stock VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = 0;

-- Reading a system column is reading the row. Reading another table is not.
CREATE TABLE secret (v int);
CREATE POLICY shown ON secret FOR SELECT USING (v = 1);
CREATE POLICY deleted ON secret FOR DELETE USING (true);
CREATE POLICY updated ON secret FOR UPDATE USING (true);
ALTER TABLE secret ENABLE ROW LEVEL SECURITY;
CREATE TABLE blind (v int);
GRANT ALL ON secret, stock TO PUBLIC;
GRANT DELETE ON blind TO PUBLIC;
INSERT INTO secret VALUES (2), (3);
SET ROLE row_user;
DELETE FROM secret WHERE ctid IS NOT NULL;
DELETE FROM secret WHERE secret.ctid IS NOT NULL;
DELETE FROM secret WHERE tableoid IS NOT NULL;
DELETE FROM secret WHERE xmin IS NOT NULL;
DELETE FROM secret RETURNING tableoid IS NULL;
UPDATE secret SET v = length(ctid::text);
UPDATE secret SET v = n + 4 FROM stock WHERE id = 1;
DELETE FROM blind WHERE ctid IS NOT NULL;
DELETE FROM blind;
RESET ROLE;
TABLE secret;

-- An action of a foreign key assigns its own columns, fires statement triggers, and runs as the child's owner.
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO log (entry) VALUES (concat_ws(' ', tg_name, tg_op, current_user, old, new)); RETURN coalesce(new, old); END $$;
CREATE TABLE node (id int PRIMARY KEY, up int REFERENCES node ON UPDATE CASCADE ON DELETE SET NULL, v int, twice int GENERATED ALWAYS AS (v * 2) STORED);
INSERT INTO node VALUES (1, NULL), (2, 1);
CREATE TRIGGER of_up AFTER UPDATE OF up ON node FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER of_id AFTER UPDATE OF id ON node FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER of_twice AFTER UPDATE OF twice ON node FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER any_up AFTER UPDATE OF up ON node EXECUTE FUNCTION note();
TRUNCATE log;
UPDATE node SET id = 5 WHERE id = 1;
UPDATE node SET v = v WHERE id = 5;
WITH w AS (UPDATE node SET v = 1 WHERE id = 5) UPDATE node SET up = 5 WHERE id = 2;
DELETE FROM node WHERE id = 5;
SELECT entry FROM log WHERE entry NOT LIKE 'any_up%' ORDER BY entry;
INSERT INTO node VALUES (3, 2);
TRUNCATE log;
UPDATE node SET id = 4 WHERE id = 2;
SELECT entry FROM log ORDER BY n;
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int DEFAULT length(current_user) REFERENCES parent ON DELETE CASCADE ON UPDATE SET DEFAULT);
CREATE TABLE admins_child (id int REFERENCES parent ON DELETE CASCADE);
CREATE TRIGGER before_row BEFORE UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER after_row AFTER UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER before_all BEFORE DELETE ON child EXECUTE FUNCTION note();
CREATE TRIGGER after_all AFTER DELETE ON child EXECUTE FUNCTION note();
CREATE TRIGGER admins BEFORE DELETE ON admins_child FOR EACH ROW EXECUTE FUNCTION note();
ALTER TABLE child OWNER TO row_owner;
GRANT ALL ON parent TO PUBLIC;
INSERT INTO parent VALUES (1), (2), (3), (8), (9);
INSERT INTO child VALUES (1), (2);
INSERT INTO admins_child VALUES (1);
TRUNCATE log;
SET ROLE row_user;
DELETE FROM parent WHERE id = 1;
UPDATE parent SET id = 4 WHERE id = 2;
DELETE FROM parent WHERE id = 3;
SELECT current_user;
RESET ROLE;
TABLE child;
SELECT entry FROM log ORDER BY n;

-- A row that a routine has changed since the statement began is an error. One that the statement has changed is left out.
CREATE TABLE t (id int PRIMARY KEY, v int);
INSERT INTO t SELECT n, 0 FROM generate_series(1, 1500) n;
CREATE FUNCTION touch(which int) RETURNS int LANGUAGE sql AS $$ UPDATE t SET v = v + 100 WHERE id = which RETURNING 1 $$;
CREATE FUNCTION meddle() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF pg_trigger_depth() = 1 THEN EXECUTE tg_argv[0]; END IF; RETURN coalesce(new, old); END $$;
CREATE TRIGGER meddle BEFORE UPDATE OR DELETE ON t EXECUTE FUNCTION meddle('UPDATE t SET v = 7 WHERE id = 2');
UPDATE t SET v = 1;
UPDATE t SET v = 1 WHERE id = 2;
UPDATE t SET v = 1 WHERE id = 2 AND v = 0;
UPDATE t SET v = 1 FROM (VALUES (2)) s (id) WHERE t.id = s.id;
DELETE FROM t WHERE id = 2;
DELETE FROM t WHERE id IN (1, 2);
MERGE INTO t USING (VALUES (2)) s (id) ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 1;
INSERT INTO t VALUES (2) ON CONFLICT (id) DO UPDATE SET v = 1;
UPDATE t SET v = 1 WHERE id = 1;
CREATE OR REPLACE TRIGGER meddle BEFORE UPDATE ON t EXECUTE FUNCTION meddle('DELETE FROM t WHERE id = 2');
UPDATE t SET v = 2 WHERE id = 2;
UPDATE t SET v = 2;
-- PostgreSQL meets the rows in the order of their keys only until one is updated.
TRUNCATE t;
INSERT INTO t SELECT n, 0 FROM generate_series(1, 1500) n;
CREATE OR REPLACE TRIGGER meddle BEFORE UPDATE ON t FOR EACH ROW WHEN (old.id = 1) EXECUTE FUNCTION meddle('UPDATE t SET v = 7 WHERE id = 1400');
UPDATE t SET v = 3;
UPDATE t SET v = 3 WHERE id IN (1, 1400);
UPDATE t SET v = 3 FROM generate_series(1, 3) WHERE id < 1300;
DROP TRIGGER meddle ON t;
TRUNCATE t;
INSERT INTO t SELECT n, 0 FROM generate_series(1, 1500) n;
UPDATE t SET v = touch(id + 1) WHERE id < 3;
UPDATE t SET v = 4 WHERE touch(id) = 1 AND id = 1;
UPDATE t SET v = touch(1500) FROM generate_series(1, 2) WHERE id = 1;
SELECT id FROM t WHERE id < 3 AND touch(id) = 1 FOR UPDATE;
WITH w AS (UPDATE t SET v = 5 WHERE id = 3 RETURNING id) UPDATE t SET v = 6 WHERE id IN (TABLE w) OR id = 4 RETURNING id;
WITH w AS (DELETE FROM t WHERE id = 5 RETURNING id) UPDATE t SET v = (SELECT count(*) FROM w) WHERE id = 6 RETURNING id;
SELECT id, v FROM t WHERE id < 8 OR id = 1400 ORDER BY id;
