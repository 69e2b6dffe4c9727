-- A SQL function of one immutable expression is immutable, whatever it declares.
CREATE FUNCTION folded(text) RETURNS text LANGUAGE sql AS $$ SELECT translate(upper($1), ' ', '.') $$;
CREATE FUNCTION initial(word text) RETURNS text LANGUAGE sql RETURN left(folded(word), 1);
CREATE TABLE labels (id int PRIMARY KEY, label text, seen timestamptz);
CREATE UNIQUE INDEX labels_folded ON labels (folded(label));
CREATE INDEX labels_initial ON labels (id, initial(label)) WHERE initial(label) <> 'X';
INSERT INTO labels VALUES (1, 'a b'), (2, 'x');
INSERT INTO labels VALUES (3, 'A.b');
INSERT INTO labels VALUES (3, 'A.b') ON CONFLICT (folded(label)) DO UPDATE SET label = excluded.label;
SELECT id, label FROM labels WHERE folded(label) = folded('a B');
CREATE FUNCTION by_chance(text) RETURNS text LANGUAGE sql AS $$ SELECT $1 || random() $$;
CREATE FUNCTION by_zone(timestamptz) RETURNS date LANGUAGE sql AS $$ SELECT $1 $$;
CREATE FUNCTION by_table(text) RETURNS text LANGUAGE sql AS $$ SELECT (SELECT min(label) FROM labels) $$;
CREATE FUNCTION by_filter(text) RETURNS text LANGUAGE sql AS $$ SELECT $1 WHERE random() < 0.5 $$;
CREATE FUNCTION by_owner(text) RETURNS text LANGUAGE sql SECURITY DEFINER AS $$ SELECT $1 $$;
CREATE FUNCTION by_user(text) RETURNS text LANGUAGE sql AS $$ SELECT $1 || current_user $$;
CREATE FUNCTION by_itself(text) RETURNS text LANGUAGE sql AS $$ SELECT by_itself($1) || by_itself($1) $$;
CREATE INDEX ON labels (by_chance(label));
CREATE INDEX ON labels (by_zone(seen));
CREATE INDEX ON labels (by_table(label));
CREATE INDEX ON labels (by_filter(label));
CREATE INDEX ON labels (by_owner(label));
CREATE INDEX ON labels (by_user(label));
CREATE INDEX ON labels (by_itself(label));
CREATE SEQUENCE tickets;
CREATE FUNCTION ticket() RETURNS bigint LANGUAGE sql AS $$ SELECT 0::bigint $$;
BEGIN;
PREPARE three AS SELECT ticket() FROM generate_series(1, 3);
EXECUTE three;
CREATE OR REPLACE FUNCTION ticket() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('tickets') $$;
EXECUTE three;
COMMIT;
ALTER INDEX labels_initial ALTER COLUMN 2 SET STATISTICS 500;
ALTER INDEX labels_initial ALTER COLUMN 2 SET STATISTICS -5;
ALTER INDEX labels_initial ALTER COLUMN 1 SET STATISTICS 500;
ALTER INDEX labels_initial ALTER COLUMN 3 SET STATISTICS 500;
-- A variable's own collation wins over that of the call.
CREATE FUNCTION before_b(word text) RETURNS bool[] LANGUAGE plpgsql AS $$
DECLARE
    bytes text COLLATE pg_catalog."C" NOT NULL := word;
    english CONSTANT labels.label%TYPE COLLATE "en-x-icu" := word;
    alike english%TYPE := word;
    plain text := word;
BEGIN RETURN ARRAY[bytes < 'B', english < 'B', alike < 'B', plain < 'B']; END $$;
SELECT before_b('a' COLLATE "C"), before_b('a' COLLATE "en-x-icu");
DO $$ DECLARE number int COLLATE "C"; BEGIN END $$;
CREATE FUNCTION faulty() RETURNS void LANGUAGE plpgsql AS $$ DECLARE word text COLLATE nowhere; BEGIN END $$;
-- A deferrable key can count NULLs as equal.
CREATE TABLE seats (id int PRIMARY KEY, hall int, seat text);
INSERT INTO seats VALUES (1, 1, NULL), (2, 1, NULL), (3, NULL, NULL);
ALTER TABLE seats ADD CONSTRAINT one_seat UNIQUE NULLS NOT DISTINCT (hall, seat) DEFERRABLE INITIALLY DEFERRED;
UPDATE seats SET seat = 'a' WHERE id = 2;
ALTER TABLE seats ADD CONSTRAINT one_seat UNIQUE NULLS NOT DISTINCT (hall, seat) DEFERRABLE INITIALLY DEFERRED;
INSERT INTO seats VALUES (4, NULL, NULL);
UPDATE seats SET seat = NULL WHERE id = 2;
BEGIN;
UPDATE seats SET seat = NULL WHERE id = 2;
UPDATE seats SET seat = 'a' WHERE id = 1;
COMMIT;
SELECT * FROM seats ORDER BY id;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'one_seat';
-- A sample of a given size.
SELECT count(*) FROM seats TABLESAMPLE system_rows(2);
CREATE EXTENSION tsm_system_rows;
CREATE VIEW two_seats AS SELECT s.* FROM seats s TABLESAMPLE system_rows(2);
SELECT count(DISTINCT id) FROM two_seats JOIN seats USING (id);
SELECT id FROM seats TABLESAMPLE system_rows(9) WHERE id > 1 ORDER BY id FOR UPDATE;
SELECT n, count(id) FROM generate_series(0, 4) n LEFT JOIN LATERAL (SELECT id FROM seats TABLESAMPLE system_rows(n)) s ON true GROUP BY n ORDER BY n;
SELECT * FROM seats TABLESAMPLE system_rows(2) REPEATABLE (1);
SELECT * FROM two_seats TABLESAMPLE system_rows(2);
DROP VIEW two_seats;
DROP EXTENSION tsm_system_rows;
CREATE EXTENSION tsm_system_rows;
CREATE TABLE stools () INHERITS (seats);
CREATE TABLE halls (id int) PARTITION BY LIST (id);
SELECT count(*) FROM ONLY seats TABLESAMPLE system_rows(1);
-- refused
SELECT count(*) FROM seats TABLESAMPLE system_rows(1);
SELECT count(*) FROM halls TABLESAMPLE system_rows(1);
