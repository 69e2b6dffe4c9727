-- BY SOURCE, BY TARGET and RETURNING.
CREATE TABLE stock (id int PRIMARY KEY, amount int DEFAULT 7, twice int GENERATED ALWAYS AS (2 * amount) STORED);
CREATE TABLE counted (id int, seen int);
INSERT INTO stock VALUES (1, 10), (2, 20), (3, 30), (4, 40), (5, 50);
INSERT INTO counted VALUES (1, 11), (2, 0), (6, 66), (NULL, NULL);
BEGIN;
MERGE INTO stock t USING counted s ON t.id = s.id
    WHEN MATCHED AND seen = 0 THEN DELETE
    WHEN MATCHED THEN UPDATE SET amount = seen
    WHEN NOT MATCHED BY TARGET AND s.id IS NOT NULL THEN INSERT (id) VALUES (s.id)
    WHEN NOT MATCHED BY SOURCE AND id = 3 OR amount = 99 OR false THEN UPDATE SET amount = -amount
    WHEN NOT MATCHED BY SOURCE AND CASE WHEN id = 4 THEN true END THEN DO NOTHING
    WHEN NOT MATCHED BY SOURCE THEN DELETE
    RETURNING merge_action(), *, s, t, (SELECT lower(merge_action())) AS returning;
--> DELETE|2|0|2|20|40|(2,0)|(2,20,40)|delete
--> DELETE|None|None|5|50|100|None|(5,50,100)|delete
--> INSERT|6|66|6|7|14|(6,66)|(6,7,14)|insert
--> UPDATE|1|11|1|11|22|(1,11)|(1,11,22)|update
--> UPDATE|None|None|3|-30|-60|None|(3,-30,-60)|update
--> MERGE 5
TABLE stock;
--> 1|11|22
--> 3|-30|-60
--> 4|40|80
--> 6|7|14
ROLLBACK;
-- A source row of nothing but NULL is still a row, and the join needs no equality.
BEGIN;
MERGE INTO stock USING (SELECT NULL::int n) s ON id < 3 WHEN MATCHED THEN UPDATE SET amount = 0 WHEN NOT MATCHED BY SOURCE AND id = 5 THEN DELETE
    RETURNING merge_action(), id, s;
--> DELETE|5|None
--> UPDATE|1|()
--> UPDATE|2|()
--> MERGE 3
MERGE INTO stock USING (SELECT 1 n WHERE false) s ON true WHEN NOT MATCHED THEN INSERT VALUES (9) WHEN NOT MATCHED BY SOURCE AND id > 3 THEN DELETE RETURNING id;
--> 4
--> MERGE 1
MERGE INTO stock USING (VALUES (8)) s (n) ON false WHEN NOT MATCHED THEN INSERT VALUES (n) WHEN NOT MATCHED BY SOURCE THEN UPDATE SET id = id + 100 RETURNING n, id;
--> 8|8
--> None|101
--> None|102
--> None|103
--> MERGE 4
MERGE INTO stock USING counted a FULL JOIN generate_series(101, 101) b ON a.id = b ON stock.id = b WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING stock.id, b;
--> 102|None
--> 103|None
--> 8|None
--> MERGE 3
ROLLBACK;
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND s.seen = 1 THEN DELETE;
--> error 42P01
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET amount = seen;
--> error 42703
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN INSERT VALUES (1);
--> error 42601
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY TARGET THEN DELETE;
--> error 42601
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE WHEN NOT MATCHED BY SOURCE THEN DO NOTHING;
--> error 42601
MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING seen FROM stock;
--> error 42601
MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING count(*);
--> error 42803
MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED AND merge_action() = 'DELETE' THEN DELETE;
--> error 42601
MERGE INTO stock t USING counted s ON true WHEN MATCHED THEN DELETE RETURNING 1;
--> error 21000
SELECT merge_action();
--> error 42601
-- In WITH, COPY, routines and prepared statements.
BEGIN;
WITH gone AS (MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND id = 5 THEN DELETE RETURNING t.*),
    unread AS (MERGE INTO counted USING (SELECT) s ON id IS NULL WHEN MATCHED THEN DELETE)
    SELECT id, (SELECT count(*) FROM stock) FROM gone;
--> 5|5
SELECT (SELECT count(*) FROM stock), (SELECT count(*) FROM counted);
--> 4|3
COPY (MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN UPDATE SET amount = seen RETURNING merge_action(), t.*) TO STDOUT;
--> UPDATE	1	11	22
--> UPDATE	2	0	0
--> COPY 2
CREATE FUNCTION put(int, int) RETURNS text LANGUAGE sql AS $$
    MERGE INTO stock USING (SELECT) s ON id = $1 WHEN MATCHED THEN UPDATE SET amount = $2 WHEN NOT MATCHED THEN INSERT VALUES ($1, $2)
    RETURNING merge_action() || twice -- a comment
$$;
SELECT put(1, 1), put(77, 2);
--> UPDATE2|INSERT4
ROLLBACK;
BEGIN;
DO $$ DECLARE done text; r record; BEGIN
    MERGE INTO stock USING (SELECT) s ON id = 1 WHEN MATCHED THEN DELETE RETURNING merge_action() INTO STRICT done;
    RAISE NOTICE '% %', done, found;
    FOR r IN MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING t.id LOOP
        RAISE NOTICE 'gone %', r.id;
    END LOOP;
END $$;
--> DELETE t
--> gone 3
--> gone 4
--> gone 5
PREPARE keep_only (int) AS MERGE INTO stock USING (SELECT $1 n) s ON id = n WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING id + $1;
EXECUTE keep_only(100);
--> 102
--> MERGE 1
ROLLBACK;
COPY (MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN DELETE) TO STDOUT;
--> error 0A000
WITH m AS (MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN DELETE) TABLE m;
--> error 0A000
SELECT * FROM (WITH m AS (MERGE INTO stock t USING counted s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING 1) TABLE m) x;
--> error 0A000
-- Triggers change and skip rows before RETURNING sees them.
CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    RAISE NOTICE '% % % %', tg_when, tg_op, old, new;
    IF tg_op = 'DELETE' THEN RETURN CASE WHEN old.id <> 4 THEN old END; END IF;
    new.amount = new.amount + 1000;
    RETURN new;
END $$;
BEGIN;
CREATE TRIGGER watch AFTER DELETE ON stock FOR EACH STATEMENT EXECUTE FUNCTION watch();
CREATE TRIGGER change BEFORE INSERT OR DELETE ON stock FOR EACH ROW EXECUTE FUNCTION watch();
MERGE INTO stock t USING counted s ON t.id = s.id WHEN NOT MATCHED AND s.id > 0 THEN INSERT VALUES (s.id, seen) WHEN NOT MATCHED BY SOURCE THEN DELETE
    RETURNING merge_action(), t.*;
--> AFTER DELETE <NULL> <NULL>
--> BEFORE DELETE (3,30,60) <NULL>
--> BEFORE DELETE (4,40,80) <NULL>
--> BEFORE DELETE (5,50,100) <NULL>
--> BEFORE INSERT <NULL> (6,66,)
--> DELETE|3|30|60
--> DELETE|5|50|100
--> INSERT|6|1066|2132
--> MERGE 3
ROLLBACK;
-- Views of one table.
CREATE VIEW small AS SELECT amount AS held, id, amount + 1 AS more FROM stock WHERE amount < 35;
CREATE VIEW checked WITH (security_barrier) AS SELECT * FROM small WHERE id <> 2 WITH CHECK OPTION;
ALTER VIEW small ALTER held SET DEFAULT 3;
BEGIN;
MERGE INTO small v USING (VALUES (1), (9)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET held = more WHEN NOT MATCHED THEN INSERT (id) VALUES (n)
    WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), v.*;
--> DELETE|20|2|21
--> DELETE|30|3|31
--> INSERT|3|9|4
--> UPDATE|11|1|12
--> MERGE 4
TABLE stock;
--> 1|11|22
--> 4|40|80
--> 5|50|100
--> 9|3|6
ROLLBACK;
BEGIN;
MERGE INTO checked USING (VALUES (8)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (1, n) WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING *;
--> 8|1|8|2
--> None|10|1|11
--> None|30|3|31
--> MERGE 3
ROLLBACK;
MERGE INTO small USING (VALUES (4)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT (id) VALUES (n);
--> error 23505
MERGE INTO checked USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET held = 99;
--> error 44000
MERGE INTO checked USING (VALUES (8)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (99, n);
--> error 44000
MERGE INTO small USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET more = 1;
--> error 0A000
-- Views with triggers.
CREATE VIEW joined AS SELECT id, amount FROM stock JOIN counted USING (id) UNION ALL SELECT NULL, NULL;
CREATE VIEW above AS SELECT amount, id FROM joined WHERE id <> 2;
MERGE INTO joined USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN DELETE;
--> error 55000
CREATE TRIGGER instead INSTEAD OF INSERT OR UPDATE ON joined FOR EACH ROW EXECUTE FUNCTION watch();
MERGE INTO joined USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN DO NOTHING RETURNING *;
--> MERGE 0
CREATE TRIGGER removing INSTEAD OF DELETE ON joined FOR EACH ROW EXECUTE FUNCTION watch();
MERGE INTO joined USING (VALUES (1), (1), (7)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET amount = 0 WHEN NOT MATCHED THEN INSERT VALUES (n, n)
    WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), *;
--> INSTEAD OF DELETE (,) <NULL>
--> INSTEAD OF DELETE (2,20) <NULL>
--> INSTEAD OF INSERT <NULL> (7,7)
--> INSTEAD OF UPDATE (1,10) (1,0)
--> INSTEAD OF UPDATE (1,10) (1,0)
--> DELETE|None|2|20
--> INSERT|7|7|1007
--> UPDATE|1|1|1000
--> UPDATE|1|1|1000
--> MERGE 4
MERGE INTO above USING (VALUES (2)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (5, n) WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING *;
--> INSTEAD OF DELETE (1,10) <NULL>
--> INSTEAD OF INSERT <NULL> (2,5)
--> 2|1005|2
--> None|10|1
--> MERGE 2
CREATE TRIGGER instead INSTEAD OF DELETE ON small FOR EACH ROW EXECUTE FUNCTION watch();
MERGE INTO checked USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (1, n) WHEN MATCHED THEN DELETE;
--> error 0A000
DROP TRIGGER instead ON small;
-- Partitions and heirs.
CREATE TABLE parts (k int, v text) PARTITION BY LIST (k);
CREATE TABLE part_1 PARTITION OF parts FOR VALUES IN (1);
CREATE TABLE part_other PARTITION OF parts DEFAULT;
INSERT INTO parts VALUES (1, 'a'), (3, 'c');
MERGE INTO parts USING (VALUES (3), (4)) s (n) ON k = n WHEN NOT MATCHED BY SOURCE THEN UPDATE SET k = 2 WHEN NOT MATCHED THEN INSERT VALUES (1, 'new') RETURNING *;
--> 4|1|new
--> None|2|a
--> MERGE 2
SELECT tableoid::regclass, * FROM parts;
--> part_1|1|new
--> part_other|2|a
--> part_other|3|c
CREATE TABLE parent (k int);
CREATE TABLE heir (extra text) INHERITS (parent);
INSERT INTO heir VALUES (1, 'a'), (2, 'b');
MERGE INTO parent p USING (VALUES (1), (4)) s (n) ON k = n WHEN MATCHED THEN UPDATE SET k = 5 WHEN NOT MATCHED THEN INSERT VALUES (n)
    WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), p.tableoid::regclass, k;
--> DELETE|heir|2
--> INSERT|parent|4
--> UPDATE|heir|5
--> MERGE 3
TABLE heir;
--> 5|a
-- Grants and policies.
CREATE ROLE merger;
GRANT USAGE ON SCHEMA merges TO merger;
GRANT SELECT (id), UPDATE, INSERT ON stock TO merger;
GRANT SELECT, DELETE ON small TO merger;
GRANT DELETE ON checked TO merger;
SET ROLE merger;
MERGE INTO stock USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET amount = 10 RETURNING id;
--> 1
--> MERGE 1
MERGE INTO stock USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET amount = 10 RETURNING amount;
--> error 42501
MERGE INTO stock USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED BY SOURCE THEN DELETE;
--> error 42501
MERGE INTO small USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED BY SOURCE AND held = 30 THEN DELETE RETURNING held;
--> 30
--> MERGE 1
MERGE INTO small USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN UPDATE SET held = 1;
--> error 42501
MERGE INTO small USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT (id) VALUES (n);
--> error 42501
MERGE INTO checked USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN DELETE;
--> error 42501
MERGE INTO joined USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN DO NOTHING;
--> error 42501
MERGE INTO above USING (VALUES (1)) s (n) ON id = n WHEN MATCHED THEN DELETE RETURNING amount;
--> error 42501
RESET ROLE;
GRANT ALL ON stock TO merger;
ALTER TABLE stock ENABLE ROW LEVEL SECURITY;
CREATE POLICY seeing ON stock FOR SELECT USING (id < 5);
CREATE POLICY adding ON stock FOR INSERT WITH CHECK (true);
CREATE POLICY removing ON stock FOR DELETE USING (id <> 2);
SET ROLE merger;
MERGE INTO stock USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED BY SOURCE THEN DELETE;
--> error 42501
MERGE INTO stock USING (VALUES (1)) s (n) ON id = n WHEN NOT MATCHED BY SOURCE THEN UPDATE SET amount = 0;
--> error 42501
MERGE INTO stock USING (VALUES (2)) s (n) ON id = n WHEN NOT MATCHED THEN DO NOTHING WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING id;
--> 1
--> 4
--> MERGE 2
MERGE INTO stock USING (VALUES (8)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (n) RETURNING id;
--> error 42501
MERGE INTO stock USING (VALUES (8)) s (n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (n);
--> MERGE 1
RESET ROLE;
SELECT id FROM stock;
--> 2
--> 5
--> 8
-- More rows than a batch holds, in several partitions.
CREATE TABLE many AS SELECT g AS id, 0 AS v FROM generate_series(1, 6000) g;
ALTER TABLE many ADD PRIMARY KEY (id);
ANALYZE many;
WITH m AS (MERGE INTO many USING generate_series(3001, 9000) n ON id = n WHEN MATCHED AND n % 2 = 0 THEN UPDATE SET v = n
    WHEN NOT MATCHED THEN INSERT VALUES (n, 1) WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action() AS action, id, v, n)
    SELECT action, count(*), sum(id), sum(v), sum(n) FROM m GROUP BY 1;
--> DELETE|3000|4501500|0|None
--> INSERT|3000|22501500|3000|22501500
--> UPDATE|1500|6751500|6751500|6751500
-- Cairn differs
-- A user's function of that name keeps its calls.
CREATE FUNCTION merge_action() RETURNS text RETURN 'mine';
MERGE INTO parent USING (SELECT) s ON k = 4 WHEN MATCHED THEN DELETE RETURNING merge_action();
--> mine
--> MERGE 1
