-- Rights in the SQL of PostgreSQL 16 and 17, and what later minor releases have tightened.
SET client_min_messages = error;
CREATE ROLE rights_owner;
CREATE ROLE rights_guest;
CREATE ROLE rights_staff;
GRANT USAGE, CREATE ON SCHEMA rights TO rights_owner, rights_guest;
CREATE TABLE notes (id int PRIMARY KEY, body text);
INSERT INTO notes VALUES (1, 'plain'), (2, 'secret');
GRANT ALL ON notes TO rights_guest;
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY one ON notes USING (id = 1);
CREATE POLICY every ON notes TO rights_staff USING (true);
CREATE POLICY adds ON notes FOR INSERT WITH CHECK (true);
CREATE POLICY blank ON notes FOR SELECT USING (body IS NULL);
-- A kept plan follows the memberships of its role.
PREPARE counted AS SELECT count(*) FROM notes;
GRANT rights_staff TO rights_guest;
SET ROLE rights_guest;
EXECUTE counted;
--> 2
RESET ROLE;
REVOKE rights_staff FROM rights_guest;
SET ROLE rights_guest;
EXECUTE counted;
--> 1
-- NOT MATCHED BY SOURCE and RETURNING reach no row that a policy or a view hides, and no column without a grant.
MERGE INTO notes USING (VALUES (0)) s (id) ON notes.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET body = body RETURNING body;
--> plain
--> MERGE 1
MERGE INTO notes USING (VALUES (7)) s (id) ON notes.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (7, 'unseen') RETURNING body;
--> error 42501
RESET ROLE;
CREATE TABLE cards AS TABLE notes;
CREATE VIEW barred WITH (security_barrier) AS SELECT * FROM cards WHERE id = 1;
CREATE VIEW invoked WITH (security_invoker) AS TABLE cards;
GRANT ALL ON barred, invoked TO rights_guest;
GRANT SELECT (id), UPDATE (id) ON cards TO rights_guest;
SET ROLE rights_guest;
MERGE INTO barred USING (VALUES (2)) s (id) ON barred.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET body = body RETURNING body;
--> plain
--> MERGE 1
MERGE INTO invoked USING (VALUES (2)) s (id) ON invoked.id = s.id WHEN MATCHED THEN DELETE;
--> error 42501
MERGE INTO cards USING (VALUES (2)) s (id) ON cards.id = s.id WHEN MATCHED THEN UPDATE SET id = 2 RETURNING body;
--> error 42501
MERGE INTO cards USING (VALUES (2)) s (id) ON cards.id = s.id WHEN MATCHED THEN UPDATE SET id = 2 RETURNING cards;
--> error 42501
MERGE INTO cards USING (VALUES (0)) s (id) ON cards.id = s.id WHEN NOT MATCHED BY SOURCE AND body = 'secret' THEN UPDATE SET id = 3;
--> error 42501
-- Statistics keep their owner when another role rewrites the table.
SET ROLE rights_owner;
CREATE TABLE t (id int, v int);
INSERT INTO t VALUES (-1, 1);
CREATE STATISTICS pair ON id, v FROM t;
RESET ROLE;
ALTER TABLE t ALTER v TYPE bigint;
SELECT stxowner::regrole FROM pg_statistic_ext WHERE stxname = 'pair';
--> rights_owner
-- A role with MAINTAIN does not choose what the owner's code calls. Nor does it with an administrator's table.
CREATE FUNCTION size(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN abs(n) + length(n::text::varchar); END';
CREATE INDEX ON cards (size(id));
SET ROLE rights_owner;
CREATE INDEX ON t (size(id));
CREATE MATERIALIZED VIEW kept AS SELECT size(id), current_setting('search_path') AS path FROM t;
RESET ROLE;
GRANT MAINTAIN ON t, cards, kept TO rights_guest;
SET ROLE rights_guest;
CREATE FUNCTION length(varchar) RETURNS int LANGUAGE plpgsql AS $$BEGIN RAISE 'runs as %', current_user; END$$;
REINDEX TABLE t;
REINDEX TABLE cards;
REFRESH MATERIALIZED VIEW kept;
SHOW search_path;
--> rights
DROP FUNCTION length(varchar);
RESET ROLE;
TABLE kept;
--> 3|pg_catalog, pg_temp
-- Cairn differs
-- These hold in PostgreSQL only in its newest minor releases. A policy comes before the condition of ON CONFLICT.
SET ROLE rights_guest;
INSERT INTO notes VALUES (2) ON CONFLICT (id) DO UPDATE SET body = '' WHERE notes.body::int > 0;
--> error 42501
INSERT INTO notes VALUES (2) ON CONFLICT (id) DO UPDATE SET body = '' WHERE notes.body = 'guess';
--> error 42501
-- Maintenance leaves no type in the session.
SET ROLE rights_owner;
CREATE FUNCTION deed() RETURNS int LANGUAGE plpgsql AS 'BEGIN CREATE TYPE pg_temp.left_behind AS ENUM (); RETURN 1; END';
CREATE MATERIALIZED VIEW done AS SELECT deed() WITH NO DATA;
RESET ROLE;
GRANT TEMPORARY ON DATABASE cairn TO rights_owner;
REFRESH MATERIALIZED VIEW done;
--> error 42501
-- A role can't take itself out of a restrictive policy. PostgreSQL warns, and goes on.
CREATE POLICY limited ON notes AS RESTRICTIVE TO rights_guest USING (false);
SET ROLE rights_guest;
DROP OWNED BY rights_guest;
--> error 42501
RESET ROLE;
-- A role with MAINTAIN alone has the safe path above. Other callers keep their own, as in PostgreSQL 16.
REFRESH MATERIALIZED VIEW kept;
TABLE kept;
--> 3|rights
