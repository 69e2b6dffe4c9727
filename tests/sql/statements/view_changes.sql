-- INSTEAD OF triggers, defaults of views, and ON CONFLICT through a view.
CREATE TABLE countries (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE cities (id serial PRIMARY KEY, name text, country int REFERENCES countries, size int DEFAULT 1);
CREATE TABLE log (n serial, what text);
INSERT INTO countries VALUES (1, 'a'), (2, 'b');
CREATE VIEW places AS SELECT c.id, c.name, k.name AS country, c.name AS again FROM cities c JOIN countries k ON k.id = c.country;
INSERT INTO places (name) VALUES ('x');
CREATE FUNCTION change_place() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE k int := (SELECT id FROM view_changes.countries WHERE name = new.country);
BEGIN
  INSERT INTO view_changes.log (what) VALUES (concat_ws(' ', tg_when, tg_level, tg_op, old::text, new::text));
  IF tg_level = 'STATEMENT' OR new.name = 'skipped' THEN RETURN NULL; END IF;
  IF tg_op = 'DELETE' THEN DELETE FROM view_changes.cities WHERE id = old.id; RETURN old; END IF;
  IF tg_op = 'UPDATE' THEN UPDATE view_changes.cities SET name = new.name, country = k WHERE id = old.id;
  ELSE INSERT INTO view_changes.cities (name, country) VALUES (new.name, k) RETURNING id INTO new.id; END IF;
  RETURN new;
END $$;
CREATE TRIGGER each_row INSTEAD OF INSERT OR UPDATE OR DELETE ON places FOR EACH ROW EXECUTE FUNCTION change_place();
CREATE TRIGGER first BEFORE INSERT ON places EXECUTE FUNCTION change_place();
CREATE TRIGGER last AFTER DELETE ON places EXECUTE FUNCTION change_place();
ALTER VIEW places ALTER country SET DEFAULT 'b';
INSERT INTO places (name, country) VALUES ('x', 'a'), ('skipped', 'a'), ('y', DEFAULT) RETURNING *;
INSERT INTO places (name) SELECT name || '2' FROM places ORDER BY id;
UPDATE places SET country = 'b', name = name || '!' WHERE id = 1 RETURNING id, name, country;
UPDATE places p SET name = 'skipped' FROM countries k WHERE p.id = 2;
CREATE VIEW in_b AS SELECT id, name AS called, country FROM places WHERE country = 'b' WITH CHECK OPTION;
UPDATE in_b SET called = 'z' WHERE id = 3 RETURNING *;
UPDATE in_b SET country = 'a' WHERE id = 3;
INSERT INTO in_b (called) VALUES ('w') RETURNING *;
DELETE FROM in_b WHERE called = 'y' RETURNING *;
DELETE FROM places WHERE false;
SELECT * FROM places ORDER BY id;
SELECT what FROM log ORDER BY n;
SELECT is_updatable::text, is_trigger_updatable::text, pg_relation_is_updatable('places', true) FROM information_schema.views WHERE table_name = 'places';
SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'places'::regclass ORDER BY 1;
SELECT count(*) FROM information_schema.routines WHERE routine_name = 'change_place';
DROP TRIGGER each_row ON places;
DELETE FROM places;
DROP FUNCTION change_place CASCADE;
CREATE VIEW towns AS SELECT size AS people, id AS number, name, size * 2 AS twice FROM cities;
CREATE VIEW villages AS SELECT * FROM towns;
ALTER VIEW towns ALTER people SET DEFAULT 10, ALTER name SET DEFAULT 'town';
ALTER VIEW villages ALTER name SET DEFAULT 'village';
INSERT INTO villages (number) VALUES (50), (51) RETURNING *;
INSERT INTO towns VALUES (7, 50), (DEFAULT, 52) ON CONFLICT (number) DO UPDATE SET people = towns.people + excluded.twice RETURNING *;
INSERT INTO villages (number) VALUES (51) ON CONFLICT DO NOTHING;
-- refused
CREATE VIEW totals AS SELECT count(*) FROM cities WITH CHECK OPTION;
ALTER VIEW places SET (check_option = local);
