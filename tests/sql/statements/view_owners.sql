-- one session
-- A view reaches its tables under the policies of its owner, unless it has security_invoker.
CREATE ROLE reader;
CREATE ROLE keeper;
CREATE ROLE api;
CREATE TABLE doc (id int PRIMARY KEY, author text);
INSERT INTO doc VALUES (1, 'reader'), (2, 'api'), (3, 'other'), (4, 'other');
CREATE TABLE shown (id int);
INSERT INTO shown VALUES (3), (4);
CREATE VIEW plain AS SELECT * FROM doc;
CREATE VIEW invoker WITH (security_invoker) AS SELECT * FROM doc;
CREATE VIEW over_invoker AS SELECT * FROM invoker;
CREATE VIEW over_plain WITH (security_invoker) AS SELECT * FROM plain;
GRANT USAGE ON SCHEMA view_owners TO reader, keeper, api;
GRANT ALL ON doc, plain, invoker, over_invoker, over_plain TO reader, api;
GRANT SELECT ON shown TO api;
ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
ALTER TABLE shown ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON doc USING (author = current_user);
CREATE POLICY listed ON doc TO api USING (id IN (SELECT id FROM shown));
CREATE POLICY odd ON shown TO api USING (id % 2 = 1);
PREPARE seen AS SELECT (SELECT array_agg(id ORDER BY id) FROM plain) a, (SELECT array_agg(id ORDER BY id) FROM invoker) b,
  (SELECT array_agg(id ORDER BY id) FROM over_invoker) c, (SELECT array_agg(id ORDER BY id) FROM over_plain) d,
  (SELECT count(*) FROM plain, doc) e;
SET ROLE reader;
EXECUTE seen;
UPDATE plain SET author = author RETURNING 1;
UPDATE over_invoker SET author = author RETURNING id;
INSERT INTO plain VALUES (5, 'other');
INSERT INTO over_invoker VALUES (6, 'other');
SELECT id FROM plain ORDER BY 1 FOR UPDATE;
DELETE FROM over_plain WHERE id = 5;
SET row_security = off;
SELECT count(*) FROM plain;
SELECT count(*) FROM over_invoker;
RESET row_security;
RESET ROLE;
-- An owner whom the policies apply to. current_user stays the reader.
ALTER VIEW plain OWNER TO api;
EXECUTE seen;
SET ROLE reader;
EXECUTE seen;
UPDATE plain SET author = author WHERE id > 1 RETURNING id;
INSERT INTO plain VALUES (5, 'other');
RESET ROLE;
CREATE OR REPLACE VIEW plain AS SELECT * FROM doc WHERE id > 0;
EXECUTE seen;
-- The table's owner, and the members of that role, are exempt without FORCE.
ALTER TABLE doc OWNER TO keeper;
SELECT relname, pg_get_userbyid(relowner) FROM pg_class WHERE oid IN ('doc'::regclass, 'plain'::regclass) ORDER BY 1;
SET ROLE keeper;
SELECT count(*) FROM doc;
RESET ROLE;
GRANT keeper TO api;
EXECUTE seen;
ALTER TABLE doc FORCE ROW LEVEL SECURITY;
EXECUTE seen;
SET ROLE keeper;
SELECT count(*) FROM doc;
RESET ROLE;
ALTER VIEW plain OWNER TO CURRENT_USER;
ALTER TABLE doc OWNER TO cairn;
SET ROLE reader;
EXECUTE seen;
SET ROLE keeper;
SELECT count(*) FROM doc;
RESET ROLE;
GRANT SELECT ON doc TO cairn WITH GRANT OPTION;
GRANT SELECT ON doc TO PUBLIC WITH GRANT OPTION;
