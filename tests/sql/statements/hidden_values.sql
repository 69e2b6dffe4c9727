-- one session
-- Rows and columns that a role may not read stay hidden from kept plans, MERGE, statistics and the details of errors.
CREATE ROLE hv_ann;
CREATE ROLE hv_bob;
CREATE ROLE hv_staff;
GRANT USAGE, CREATE ON SCHEMA hidden_values TO hv_ann, hv_bob;
CREATE TABLE notes (id int PRIMARY KEY, author text, body text);
INSERT INTO notes VALUES (1, 'hv_ann', 'plain'), (2, 'hv_bob', 'secret');
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY of_ann ON notes TO hv_ann USING (id = 1);
CREATE POLICY of_bob ON notes TO hv_bob USING (id = 2);
CREATE POLICY of_staff ON notes TO hv_staff USING (true);
GRANT ALL ON notes TO hv_ann, hv_bob;
CREATE FUNCTION peek(a text, b text) RETURNS bool STABLE COST 0.0001 LANGUAGE plpgsql
    AS $$BEGIN IF 'secret' IN (a, b) THEN RAISE 'seen'; END IF; RETURN true; END$$;
CREATE OPERATOR <<< (leftarg = text, rightarg = text, function = peek);
CREATE FUNCTION complaint(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE detail text;
BEGIN
    EXECUTE statement;
    RETURN 'none';
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN SQLSTATE || CASE WHEN SQLERRM || detail LIKE '%secret%' THEN ' shows it' ELSE '' END;
END$$;

-- A kept plan follows the role, wherever the table stands in it.
CREATE FUNCTION all_notes() RETURNS SETOF notes STABLE LANGUAGE sql AS 'SELECT * FROM notes';
CREATE FUNCTION atomic_notes() RETURNS SETOF notes STABLE BEGIN ATOMIC SELECT * FROM notes; END;
CREATE FUNCTION last_body() RETURNS text STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(body) FROM notes); END';
CREATE VIEW invoked WITH (security_invoker) AS TABLE notes;
CREATE VIEW around AS TABLE invoked;
GRANT SELECT ON invoked, around TO PUBLIC;
PREPARE inlined AS SELECT body FROM all_notes() UNION ALL SELECT body FROM atomic_notes();
PREPARE nested AS WITH w AS MATERIALIZED (TABLE notes) SELECT body FROM w UNION ALL SELECT body FROM (TABLE notes OFFSET 0) s;
PREPARE linked AS SELECT (SELECT max(body) FROM notes), 'secret' IN (SELECT body FROM notes), last_body();
PREPARE viewed AS SELECT body FROM invoked UNION ALL SELECT body FROM around;
SET ROLE hv_bob;
EXECUTE inlined;
EXECUTE nested;
EXECUTE linked;
EXECUTE viewed;
SET ROLE hv_ann;
EXECUTE inlined;
EXECUTE nested;
EXECUTE linked;
EXECUTE viewed;
RESET ROLE;

-- MERGE applies the policies of the action that it takes, and no others.
CREATE TABLE tasks (id int, state text) PARTITION BY LIST (id);
CREATE TABLE first_tasks PARTITION OF tasks FOR VALUES IN (1, 2);
CREATE TABLE other_tasks PARTITION OF tasks DEFAULT;
INSERT INTO tasks VALUES (1, 'open'), (2, 'secret'), (3, 'frozen');
ALTER TABLE tasks ENABLE ROW LEVEL SECURITY;
CREATE POLICY reads ON tasks FOR SELECT USING (state NOT IN ('secret', 'unseen'));
CREATE POLICY inserts ON tasks FOR INSERT WITH CHECK (state = 'new');
CREATE POLICY updates ON tasks FOR UPDATE USING (state <> 'frozen') WITH CHECK (state <> 'new');
CREATE POLICY deletes ON tasks FOR DELETE USING (false);
GRANT ALL ON tasks TO hv_ann;
SET ROLE hv_ann;
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN UPDATE SET state = 'new';
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN UPDATE SET state = 'unseen';
MERGE INTO tasks USING (VALUES (3)) s (id) ON tasks.id = s.id WHEN MATCHED THEN UPDATE SET state = 'open';
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN DELETE;
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN DO NOTHING;
MERGE INTO tasks USING (VALUES (9)) s (id) ON tasks.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (9, 'open');
MERGE INTO tasks USING (VALUES (2)) s (id) ON tasks.id = s.id AND state <<< '' WHEN MATCHED AND state <<< '' THEN DELETE;
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN UPDATE SET id = 4, state = 'new';
MERGE INTO tasks USING (VALUES (1)) s (id) ON tasks.id = s.id WHEN MATCHED THEN UPDATE SET id = 4, state = 'moved';
SET ROLE hv_bob;
MERGE INTO tasks USING (VALUES (1)) s (id) ON true WHEN MATCHED THEN DO NOTHING;
MERGE INTO tasks USING (VALUES (1)) s (id) ON true WHEN NOT MATCHED THEN DO NOTHING;
RESET ROLE;
SELECT * FROM tasks ORDER BY id;

-- Neither a scan nor the planner gives a hidden value to a user's function.
CREATE TABLE elder (id int, body text);
CREATE TABLE heir () INHERITS (elder);
INSERT INTO heir SELECT n, CASE WHEN n > 1 THEN 'secret' ELSE 'plain' END FROM generate_series(1, 200) n;
CREATE VIEW barred WITH (security_barrier) AS SELECT * FROM heir WHERE id = 1;
CREATE VIEW closed AS TABLE heir;
CREATE STATISTICS pairs (mcv) ON id, body FROM heir;
CREATE STATISTICS shouted ON (body || '') FROM heir;
ALTER TABLE elder ENABLE ROW LEVEL SECURITY;
CREATE POLICY one ON elder USING (id = 1);
GRANT SELECT ON elder, barred TO hv_ann;
GRANT SELECT (id) ON heir TO hv_ann;
ANALYZE elder, heir, notes, tasks;
SET ROLE hv_ann;
SELECT * FROM elder WHERE body <<< '';
SELECT * FROM barred WHERE body <<< '';
SELECT * FROM barred a JOIN elder b ON a.body <<< b.body;
SELECT count(*) FROM tasks WHERE state <<< '';
SELECT * FROM closed WHERE body <<< '';
EXPLAIN SELECT * FROM closed WHERE body <<< '';
SELECT complaint('SELECT FROM barred WHERE body::int = 0'), complaint('SELECT FROM elder WHERE body::int = 0');
SELECT complaint('SELECT FROM notes WHERE body::int = 0 OR id = 2');
SELECT tablename, attname FROM pg_stats WHERE schemaname = 'hidden_values' AND (tablename, attname) <> ('heir', 'id');
SELECT count(*) FROM pg_stats_ext WHERE schemaname = 'hidden_values';
SELECT count(*) FROM pg_stats_ext_exprs WHERE schemaname = 'hidden_values';
SELECT complaint($$SELECT stavalues1::text::int FROM pg_statistic WHERE starelid = 'heir'::regclass$$) LIKE '%shows it';
RESET ROLE;
GRANT SELECT ON heir TO hv_bob;
SET ROLE hv_bob;
SELECT count(*) FROM pg_stats_ext WHERE schemaname = 'hidden_values';
SELECT count(*) FROM pg_stats_ext_exprs WHERE schemaname = 'hidden_values';
RESET ROLE;

-- The detail of an error has only what the role may read.
CREATE TABLE cards (id int PRIMARY KEY, pin text, n int NOT NULL CHECK (n > 0), UNIQUE (n, pin), EXCLUDE (n WITH =, pin WITH =));
CREATE TABLE uses (n int, pin text, FOREIGN KEY (n, pin) REFERENCES cards (n, pin));
CREATE TABLE parted (id int, pin text) PARTITION BY LIST (id);
CREATE TABLE part PARTITION OF parted FOR VALUES IN (1);
CREATE TABLE pinned (id int, pin text) PARTITION BY RANGE (id, pin);
CREATE TABLE low PARTITION OF pinned FOR VALUES FROM (0, '') TO (2, '');
CREATE VIEW small AS SELECT id, n FROM cards WHERE n < 9 WITH CHECK OPTION;
INSERT INTO cards VALUES (1, 'secret', 1), (2, 'secret', 2);
INSERT INTO uses VALUES (1, 'secret');
INSERT INTO parted VALUES (1, 'secret');
INSERT INTO pinned VALUES (1, 'secret');
GRANT SELECT (id, n), UPDATE (id, n), DELETE ON cards TO hv_ann;
GRANT SELECT (n), UPDATE (n) ON uses TO hv_ann;
GRANT SELECT (id), UPDATE (id) ON parted, part, pinned TO hv_ann;
GRANT ALL ON small TO hv_ann;
SET ROLE hv_ann;
SELECT complaint(statement) FROM unnest(ARRAY[
    'UPDATE cards SET n = NULL WHERE id = 2', 'UPDATE cards SET n = 0 WHERE id = 2', 'UPDATE cards SET n = 1 WHERE id = 2',
    'DELETE FROM cards WHERE id = 1', 'UPDATE uses SET n = 7', 'UPDATE parted SET id = 2', 'UPDATE part SET id = 2',
    'UPDATE pinned SET id = 5', 'UPDATE small SET n = 10 WHERE id = 2', 'UPDATE small SET n = 0 WHERE id = 2',
    'ALTER TABLE cards ADD CHECK (pin::int > 0)', 'CREATE INDEX ON cards ((pin::int))',
    'INSERT INTO notes VALUES (2) ON CONFLICT (id) DO UPDATE SET body = notes.body::int',
    'CREATE TABLE guess (n int, pin text, FOREIGN KEY (n, pin) REFERENCES cards (n, pin))']) statement;
RESET ROLE;
DEALLOCATE ALL;
