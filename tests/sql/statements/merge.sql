CREATE TABLE stock (id int PRIMARY KEY, amount int NOT NULL, note text DEFAULT 'new', number serial, twice int GENERATED ALWAYS AS (amount * 2) STORED);
CREATE TABLE deliveries (id int, change int);
INSERT INTO stock VALUES (1, 10), (2, 20), (3, 30), (4, 40);
INSERT INTO deliveries VALUES (1, 5), (2, -20), (3, 0), (5, 50), (6, -1);
MERGE INTO stock s USING deliveries d ON s.id = d.id
    WHEN MATCHED AND change = 0 THEN DO NOTHING
    WHEN MATCHED AND amount + change = 0 THEN DELETE
    WHEN MATCHED THEN UPDATE SET amount = amount + 25 / change, note = (SELECT max(change)::text FROM deliveries WHERE id <= s.id)
    WHEN NOT MATCHED AND change > 0 THEN INSERT (id, amount, note) VALUES (id, change, DEFAULT);
SELECT * FROM stock ORDER BY id;
WITH twice AS (SELECT 1 id UNION ALL SELECT 1) MERGE INTO stock USING twice ON stock.id = twice.id WHEN MATCHED THEN UPDATE SET amount = 0;
MERGE INTO stock USING (VALUES (1, true), (1, false)) v(id, d) ON stock.id = v.id WHEN MATCHED AND d THEN DELETE WHEN MATCHED THEN UPDATE SET amount = 0;
MERGE INTO stock USING (VALUES (9), (9)) v(id) ON stock.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (id, 1);
MERGE INTO stock USING deliveries d ON false WHEN NOT MATCHED THEN INSERT VALUES (stock.id, 1);
MERGE INTO stock USING deliveries d ON true WHEN MATCHED THEN DELETE WHEN MATCHED THEN DO NOTHING;
MERGE INTO stock USING stock ON true WHEN MATCHED THEN DELETE;
MERGE INTO stock USING deliveries d ON true WHEN MATCHED THEN DO NOTHING;
MERGE INTO deliveries USING generate_series(1, 3000) g ON id = g WHEN MATCHED THEN UPDATE SET change = g WHEN NOT MATCHED THEN INSERT VALUES (g, g);
SELECT count(*), sum(change) FROM deliveries;
CREATE VIEW plenty AS SELECT s.note AS remark, id, amount AS held, amount + 1 AS more FROM stock s WHERE amount > 20;
CREATE VIEW odd AS SELECT id, held, more FROM plenty WHERE id % 2 = 1;
INSERT INTO plenty VALUES ('by view', 7, 70) RETURNING *;
INSERT INTO odd (held, id) VALUES (1, 8), (90, 9) RETURNING more;
UPDATE odd o SET held = more + d.change FROM deliveries d WHERE d.id = o.id AND o.id < 9;
UPDATE plenty SET remark = 'moved', (held, id) = (held + 1, 11) WHERE id = 9 RETURNING *;
UPDATE plenty SET more = 1;
UPDATE odd SET amount = 1;
DELETE FROM odd WHERE more > 80 RETURNING *;
SELECT id, amount, twice FROM stock ORDER BY id;
INSERT INTO stock VALUES (1, 1), (12, 1) ON CONFLICT (id) DO UPDATE SET amount = 2 RETURNING id, xmax = 0;
INSERT INTO stock VALUES (13, 1) RETURNING xmax::text;
CREATE VIEW total AS SELECT sum(amount) FROM stock;
DELETE FROM total;
-- refused
UPDATE plenty SET remark = DEFAULT;
