-- Routines with domains and composite types.
CREATE FUNCTION is_even(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT $1 % 2 = 0';
CREATE DOMAIN even AS int NOT NULL CHECK (is_even(VALUE));
CREATE TYPE pair AS (a even, b text);
CREATE TABLE items (id int PRIMARY KEY, amount even DEFAULT 0, p pair);
CREATE FUNCTION half(n even) RETURNS even LANGUAGE plpgsql AS 'BEGIN RETURN n / 2; END';
CREATE FUNCTION third(n even) RETURNS even LANGUAGE sql AS 'SELECT n / 3';
SELECT half(8), third(6), pg_typeof(half(8))::text;
SELECT half(6);
SELECT half(5);
SELECT half(NULL);
SELECT third(4);
CREATE FUNCTION make(n int) RETURNS pair LANGUAGE plpgsql AS $$DECLARE r pair := (0, 'x'); BEGIN r.a := n; r.b := r.b || n; RETURN r; END$$;
CREATE FUNCTION made(n int) RETURNS pair LANGUAGE sql AS $$SELECT n::even, 'y'::text$$;
CREATE FUNCTION pairs(n int) RETURNS SETOF pair LANGUAGE plpgsql AS $$BEGIN RETURN NEXT (2::even, 'z'::text); RETURN QUERY SELECT * FROM make(n); END$$;
SELECT make(2)::text, (make(4)).b, made(2)::text, pg_typeof(made(2))::text, to_json(made(2))::text;
SELECT make(3);
SELECT * FROM pairs(6), made(8);
CREATE FUNCTION label(i items) RETURNS text STABLE LANGUAGE sql AS 'SELECT i.id || (i.p).b';
CREATE FUNCTION labels(list items[], q pair) RETURNS text LANGUAGE plpgsql AS $$
  DECLARE i items; s text := q.b; BEGIN FOREACH i IN ARRAY list LOOP s := s || label(i); END LOOP; RETURN s; END$$;
CREATE FUNCTION add_item(n int) RETURNS items LANGUAGE sql AS 'INSERT INTO items VALUES (n, 2, make(2)) RETURNING *';
CREATE FUNCTION all_items() RETURNS SETOF items LANGUAGE sql AS 'SELECT i FROM items i ORDER BY id';
SELECT (add_item(1)).id, add_item(2)::text;
SELECT id, label(i), label(i.*) FROM all_items() i;
SELECT labels(array_agg(items ORDER BY id), ROW(2, '>')) FROM items;
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
  DECLARE before items%ROWTYPE := OLD;
  BEGIN NEW.p := ROW(NEW.amount, label(NEW) || (before.p).b); NEW.amount := NEW.amount + NEW.id; RETURN NEW; END$$;
CREATE TRIGGER stamp BEFORE UPDATE ON items FOR EACH ROW EXECUTE FUNCTION stamp();
UPDATE items SET amount = 4 WHERE id = 1;
UPDATE items SET amount = 4 WHERE id = 2 RETURNING items::text;
CREATE FUNCTION nested() RETURNS text LANGUAGE plpgsql AS $$
  DECLARE i items; j record; BEGIN SELECT * INTO i FROM items WHERE id = 2; j := i; RETURN (i.p).b || label(j) || json_populate_record(i, '{"id":7}')::text; END$$;
SELECT nested();
DO $$DECLARE n even; BEGIN END$$;
SELECT proname, pg_get_function_arguments(oid), pg_get_function_result(oid), prorettype::regtype::text FROM pg_proc WHERE pronamespace = 'routine_types'::regnamespace ORDER BY 1;
DROP FUNCTION is_even;
DROP TABLE items;
DROP TABLE items CASCADE;
DROP TYPE pair;
DROP FUNCTION is_even CASCADE;
SELECT 3::even::int;
DROP DOMAIN even CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = 'routine_types'::regnamespace ORDER BY 1;
