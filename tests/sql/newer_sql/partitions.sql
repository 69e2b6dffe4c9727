-- Exclusion constraints.
CREATE EXTENSION IF NOT EXISTS btree_gist SCHEMA public;
CREATE TABLE stays (room int, nights int4range, CONSTRAINT free EXCLUDE USING gist (nights WITH &&, room WITH =)) PARTITION BY RANGE (room);
CREATE TABLE low PARTITION OF stays FOR VALUES FROM (0) TO (10);
CREATE TABLE high PARTITION OF stays FOR VALUES FROM (10) TO (20) PARTITION BY LIST (room);
CREATE TABLE higher PARTITION OF high DEFAULT;
CREATE TABLE by_nights PARTITION OF stays FOR VALUES FROM (30) TO (40) PARTITION BY LIST (nights);
--> error 0A000
INSERT INTO stays VALUES (1, '[1,5)'), (2, '[1,5)'), (11, '[1,5)');
INSERT INTO stays VALUES (1, '[4,6)');
--> error 23P01
INSERT INTO higher VALUES (11, '[4,6)');
--> error 23P01
UPDATE stays SET room = 11 WHERE room = 2;
--> error 23P01
INSERT INTO stays VALUES (1, '[4,6)'), (1, '[5,6)') ON CONFLICT DO NOTHING RETURNING *;
--> 1|[5,6)
INSERT INTO stays VALUES (11, '[4,6)'), (11, '[5,6)') ON CONFLICT ON CONSTRAINT free DO NOTHING RETURNING *;
--> 11|[5,6)
CREATE TABLE loose (nights int4range, room int);
INSERT INTO loose VALUES ('[1,3)', 21), ('[2,4)', 21);
ALTER TABLE stays ATTACH PARTITION loose FOR VALUES FROM (20) TO (30);
--> error 23P01
DELETE FROM loose WHERE lower(nights) = 2;
ALTER TABLE stays ATTACH PARTITION loose FOR VALUES FROM (20) TO (30);
INSERT INTO stays VALUES (21, '[2,4)');
--> error 23P01
SELECT conrelid::regclass, contype, conparentid <> 0, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'partitions'::regnamespace;
--> higher|x|t|EXCLUDE USING gist (nights WITH &&, room WITH =)
--> high|x|t|EXCLUDE USING gist (nights WITH &&, room WITH =)
--> loose|x|t|EXCLUDE USING gist (nights WITH &&, room WITH =)
--> low|x|t|EXCLUDE USING gist (nights WITH &&, room WITH =)
--> stays|x|f|EXCLUDE USING gist (nights WITH &&, room WITH =)
ALTER TABLE stays DETACH PARTITION loose;
REINDEX TABLE stays;
INSERT INTO stays VALUES (1, '[4,6)');
--> error 23P01
ALTER TABLE stays DROP CONSTRAINT free;
INSERT INTO stays VALUES (1, '[4,6)');
INSERT INTO loose VALUES ('[2,4)', 21);
--> error 23P01
ALTER TABLE stays ADD EXCLUDE USING gist (room WITH =, nights WITH &&);
--> error 23P01
ALTER TABLE stays ADD EXCLUDE USING gist (nights WITH &&);
--> error 0A000
ALTER TABLE stays ADD EXCLUDE USING gist (room WITH <>, nights WITH =);
--> error 0A000
-- A new identity column numbers the rows of all partitions.
ALTER TABLE stays ADD id int GENERATED ALWAYS AS IDENTITY;
INSERT INTO stays VALUES (12, 'empty') RETURNING id;
--> 7
SELECT count(*), count(DISTINCT id), max(id) FROM stays;
--> 7|7|7
SELECT conname FROM pg_constraint WHERE conrelid = 'loose'::regclass;
--> loose_nights_room_excl
-- With version 17 announced, the partitions share it.
SET cairn.postgresql_version = 17;
INSERT INTO higher VALUES (13, 'empty', DEFAULT), (14, 'empty', DEFAULT) RETURNING id;
--> 8
--> 9
PREPARE direct AS INSERT INTO low VALUES (4, 'empty') RETURNING id;
EXECUTE direct;
--> 10
COPY low (room) FROM STDIN
5;
--> COPY 1
MERGE INTO low USING (VALUES (6)) s (n) ON room = n WHEN NOT MATCHED THEN INSERT VALUES (n) RETURNING id;
--> 12
--> MERGE 1
INSERT INTO low VALUES (7, 'empty', 1);
--> error 428C9
UPDATE low SET id = 1;
--> error 428C9
INSERT INTO low OVERRIDING SYSTEM VALUE VALUES (7, 'empty', 99) RETURNING id;
--> 99
UPDATE low SET id = DEFAULT WHERE id = 99 RETURNING id;
--> 13
--> UPDATE 1
SELECT attidentity, atthasdef FROM pg_attribute WHERE attrelid = 'higher'::regclass AND attname = 'id';
--> a|f
RESET cairn.postgresql_version;
-- Cairn differs
EXECUTE direct;
--> error 23502
-- As pg_dump writes it.
CREATE TABLE dumped (k int) PARTITION BY LIST (k);
CREATE TABLE dumped_part PARTITION OF dumped DEFAULT;
ALTER TABLE ONLY dumped ADD CONSTRAINT above EXCLUDE USING btree (k WITH =);
ALTER TABLE ONLY dumped_part ADD CONSTRAINT below EXCLUDE USING btree (k WITH =);
ALTER INDEX above ATTACH PARTITION below;
INSERT INTO dumped VALUES (1), (1);
--> error 23P01
ALTER TABLE dumped_part DROP CONSTRAINT below;
--> error 42P16
CREATE TABLE computed (k int, v int GENERATED ALWAYS AS (k) STORED) PARTITION BY LIST (k);
CREATE TABLE computed_part PARTITION OF computed DEFAULT;
ALTER TABLE computed_part ALTER v SET EXPRESSION AS (1);
--> error 0A000
ALTER TABLE ONLY computed ALTER v SET EXPRESSION AS (1);
--> error 0A000
INSERT INTO low VALUES (3, 'empty');
--> error 23502
ALTER TABLE stays DROP id;
CREATE INDEX plain ON low (room);
ALTER TABLE stays ADD EXCLUDE (room WITH =);
--> error 0A000
ALTER TABLE dumped ADD EXCLUDE (k WITH =) DEFERRABLE;
--> error 0A000
