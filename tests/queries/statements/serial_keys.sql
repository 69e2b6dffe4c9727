-- A sequence that is behind its table gives a duplicate. That is the error, whatever a routine does after the insert.
CREATE TABLE ticket (id serial PRIMARY KEY, n int);
CREATE TABLE audit (id serial PRIMARY KEY, ticket int UNIQUE CHECK (ticket <> 2));
CREATE SEQUENCE steps;
INSERT INTO ticket SELECT i, 0 FROM generate_series(1, 6) i;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit (ticket) VALUES (NEW.id); PERFORM 1 / NEW.n; RETURN NULL; END $$;
CREATE TRIGGER noted AFTER INSERT ON ticket FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO ticket (n) VALUES (1);
INSERT INTO ticket (n) VALUES (1);
INSERT INTO ticket (n) VALUES (0);
DO $$ BEGIN INSERT INTO ticket (n) VALUES (1); PERFORM nextval('steps'); END $$;
SELECT nextval('steps');
-- A key that the statement has freed is no duplicate.
CREATE FUNCTION again() RETURNS int LANGUAGE plpgsql AS $$ BEGIN DELETE FROM ticket WHERE id = 5; INSERT INTO ticket (n) VALUES (0); RETURN 1; END $$;
SELECT again();
SELECT setval('ticket_id_seq', 6);
INSERT INTO ticket (n) VALUES (0);
INSERT INTO ticket (n) VALUES (1) RETURNING id;
SELECT * FROM ticket;
SELECT ticket FROM audit;
