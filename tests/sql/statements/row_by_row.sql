-- A volatile function sees the rows that its statement has written so far, and a stable one does not.
CREATE TABLE invoice (id int PRIMARY KEY, number int);
CREATE FUNCTION next_number() RETURNS int LANGUAGE sql AS $$ SELECT coalesce(max(number), 0) + 1 FROM invoice $$;
CREATE FUNCTION first_count() RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT count(*) FROM invoice $$;
INSERT INTO invoice SELECT n + first_count(), next_number() FROM generate_series(1, 3) n RETURNING *;
INSERT INTO invoice VALUES (4, next_number()), (5, next_number()) RETURNING *;
INSERT INTO invoice SELECT id + 5, next_number() FROM invoice WHERE id < 4 ORDER BY id RETURNING *;
ALTER TABLE invoice ALTER number SET DEFAULT next_number();
INSERT INTO invoice (id) VALUES (9), (10) RETURNING *;
INSERT INTO invoice (id) SELECT unnest(ARRAY[11, 12]) RETURNING *;
INSERT INTO invoice (id) SELECT a.id + 12 FROM invoice a JOIN invoice b ON a.number = b.number WHERE a.id < 3;
INSERT INTO invoice SELECT id % 2 + 15, next_number() FROM invoice GROUP BY id % 2;
SELECT array_agg(number ORDER BY number) FROM invoice;
UPDATE invoice SET number = next_number() WHERE id < 4;
UPDATE invoice SET number = next_number() FROM generate_series(4, 6) n WHERE id = n;
MERGE INTO invoice USING generate_series(20, 22) n ON id = n WHEN NOT MATCHED THEN INSERT VALUES (n, next_number());
SELECT array_agg(number ORDER BY number) FROM invoice;
-- ON UPDATE CASCADE passes on another spelling of an equal key.
CREATE TABLE price (amount numeric PRIMARY KEY, base numeric REFERENCES price ON UPDATE CASCADE);
INSERT INTO price VALUES (1.0, 1.0), (2, 1);
UPDATE price SET amount = 1.00 WHERE amount = 1;
SELECT amount::text, base::text FROM price ORDER BY 1;
-- So does one in WHERE or RETURNING of an UPDATE or a DELETE.
CREATE TABLE seat (id int PRIMARY KEY, taken bool);
INSERT INTO seat SELECT n, false FROM generate_series(1, 10) n;
CREATE FUNCTION free_seats() RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM seat WHERE NOT taken); END $$;
UPDATE seat SET taken = true WHERE free_seats() > 7;
DELETE FROM seat WHERE NOT taken AND free_seats() > 5;
UPDATE seat SET taken = true FROM generate_series(1, 10) n WHERE n = id AND NOT taken AND free_seats() + n - id > 3;
UPDATE seat SET taken = true WHERE NOT taken RETURNING free_seats();
-- tsvector_update_trigger goes by the columns in SET.
CREATE TABLE page (id int, body text, words tsvector);
CREATE TRIGGER words BEFORE INSERT OR UPDATE ON page FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', body);
INSERT INTO page VALUES (1, 'cats') RETURNING words::text;
UPDATE page SET words = 'own' RETURNING words::text;
UPDATE page SET id = 2 RETURNING words::text;
UPDATE page SET body = body, words = 'other' RETURNING words::text;
