-- one session
-- Foreign keys are off for a replica and after DISABLE TRIGGER ALL, also beside a deferrable key and in a bulk load.
CREATE TABLE parent (id int PRIMARY KEY, place int UNIQUE DEFERRABLE);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE, place int UNIQUE DEFERRABLE);
CREATE TABLE loaded (id int PRIMARY KEY, parent int REFERENCES parent DEFERRABLE);
CREATE TABLE bulk (id int PRIMARY KEY, parent int REFERENCES parent);
INSERT INTO parent VALUES (1, 1), (2, 2);
INSERT INTO child VALUES (1, 1, 1), (2, 2, 2);
SET cairn.bulk_threshold = 0;
SET session_replication_role = replica;
INSERT INTO child VALUES (3, 99, 3);
DELETE FROM parent WHERE id = 1;
INSERT INTO loaded SELECT n, n FROM generate_series(1, 3000) n;
INSERT INTO bulk SELECT n, n FROM generate_series(1, 3000) n;
RESET session_replication_role;
INSERT INTO child VALUES (4, 99, 4);
TRUNCATE bulk;
INSERT INTO bulk SELECT n, n FROM generate_series(1, 3000) n;
ALTER TABLE parent DISABLE TRIGGER ALL;
ALTER TABLE child DISABLE TRIGGER ALL;
ALTER TABLE bulk DISABLE TRIGGER ALL;
INSERT INTO child VALUES (4, 99, 4);
DELETE FROM parent WHERE id = 2;
INSERT INTO bulk SELECT n, n FROM generate_series(1, 3000) n;
SELECT * FROM child ORDER BY 1;
