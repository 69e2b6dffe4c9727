-- one session
-- A cursor without SCROLL moves backward in a short result.
CREATE TABLE t (id int PRIMARY KEY, v text);
INSERT INTO t SELECT g, 'row ' || g FROM generate_series(1, 1500) g;
BEGIN;
DECLARE c CURSOR FOR SELECT * FROM t ORDER BY id;
FETCH 3 c;
FETCH PRIOR c;
FETCH 0 c;
MOVE 1200 c;
FETCH BACKWARD 2 c;
MOVE BACKWARD ALL c;
FETCH c;
UPDATE t SET v = 'changed' WHERE id = 2;
FETCH ABSOLUTE 2 c;
FETCH LAST c;
FETCH c;
FETCH RELATIVE -2 c;
SELECT is_scrollable FROM pg_cursors WHERE name = 'c';
DECLARE nothing CURSOR FOR SELECT id FROM t WHERE id < 0;
FETCH PRIOR nothing;
DECLARE held CURSOR WITH HOLD FOR SELECT id FROM t WHERE id < 5 ORDER BY id;
FETCH 2 held;
COMMIT;
FETCH FIRST held;
CLOSE held;
BEGIN;
DECLARE c NO SCROLL CURSOR FOR SELECT id FROM t ORDER BY id;
FETCH 2 c;
FETCH PRIOR c;
ROLLBACK;
BEGIN;
DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id FOR UPDATE;
FETCH 2 c;
FETCH PRIOR c;
ROLLBACK;
-- A long result goes on forward, without a gap where the cursor stops keeping rows.
BEGIN;
DECLARE c CURSOR FOR SELECT id, repeat(v, 100) FROM t ORDER BY id;
FETCH 700 c;
SELECT 1;
FETCH ALL c;
ROLLBACK;
-- accepted
BEGIN;
DECLARE c CURSOR FOR SELECT id, repeat(v, 100) FROM t ORDER BY id;
MOVE 700 c;
DO $$ BEGIN EXECUTE 'MOVE PRIOR c'; RAISE 'it has kept a long result'; EXCEPTION WHEN object_not_in_prerequisite_state THEN END $$;
ROLLBACK;
