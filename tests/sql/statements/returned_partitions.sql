-- tableoid in RETURNING names the partition that has the row after the statement.
CREATE TABLE sales (id int, region text, amount int, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
CREATE TABLE north PARTITION OF sales FOR VALUES IN ('n');
CREATE TABLE south (amount int, region text NOT NULL, id int NOT NULL);
ALTER TABLE sales ATTACH PARTITION south FOR VALUES IN ('s');
CREATE TABLE elsewhere PARTITION OF sales DEFAULT PARTITION BY RANGE (id);
CREATE TABLE early PARTITION OF elsewhere FOR VALUES FROM (0) TO (10);
CREATE TABLE late PARTITION OF elsewhere FOR VALUES FROM (10) TO (MAXVALUE);
INSERT INTO sales VALUES (1, 'n', 5), (2, 's', 6), (3, 'w', 7), (30, 'w', NULL) RETURNING tableoid::regclass::text, id;
INSERT INTO sales VALUES (2, 's', 1) ON CONFLICT (id, region) DO UPDATE SET amount = 0 RETURNING sales.tableoid::regclass::text, amount;
UPDATE sales SET region = 's' WHERE id = 1 RETURNING tableoid::regclass::text;
UPDATE sales s SET id = 11 WHERE id = 3 RETURNING s.tableoid::regclass::text, *;
WITH gone AS (DELETE FROM sales RETURNING tableoid, id) SELECT tableoid::regclass::text, id FROM gone ORDER BY id;
CREATE TABLE words (w text) PARTITION BY LIST (lower(w));
CREATE TABLE yes PARTITION OF words FOR VALUES IN ('yes');
CREATE TABLE unknown PARTITION OF words FOR VALUES IN (NULL);
INSERT INTO words VALUES ('YES'), (NULL) RETURNING tableoid::regclass::text;
