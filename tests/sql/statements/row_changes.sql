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
