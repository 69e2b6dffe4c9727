-- one session
CREATE ROLE grants_reader;
CREATE ROLE grants_team;
GRANT grants_team TO grants_reader;
GRANT USAGE ON SCHEMA grants TO PUBLIC;
CREATE TABLE open (id int PRIMARY KEY);
CREATE TABLE closed (id int PRIMARY KEY);
INSERT INTO open VALUES (1);
GRANT SELECT, INSERT ON open TO PUBLIC;
BEGIN;
GRANT SELECT ON closed TO PUBLIC;
ROLLBACK;
ALTER DEFAULT PRIVILEGES IN SCHEMA grants GRANT SELECT, UPDATE ON TABLES TO grants_team;
ALTER DEFAULT PRIVILEGES IN SCHEMA grants GRANT USAGE ON SEQUENCES TO PUBLIC;
SELECT defaclobjtype, defaclacl::text FROM pg_default_acl WHERE defaclnamespace = 'grants'::regnamespace ORDER BY 1;
CREATE TABLE later (id serial PRIMARY KEY);
ALTER DEFAULT PRIVILEGES IN SCHEMA grants REVOKE ALL ON TABLES FROM grants_team;
CREATE TABLE latest (id int);
SELECT relname, ARRAY(SELECT unnest(relacl)::text ORDER BY 1) FROM pg_class WHERE relnamespace = 'grants'::regnamespace AND relkind <> 'i' ORDER BY 1;
SELECT grantee::text, privilege_type::text, is_grantable::text FROM information_schema.table_privileges WHERE table_name = 'later' ORDER BY 1, 2;
SELECT has_table_privilege('grants_reader', 'later', 'update'), has_table_privilege('public', 'open', 'delete'),
    has_column_privilege('grants_reader'::regrole::oid, 'closed'::regclass::oid, 1::int2, 'select'),
    has_sequence_privilege('grants_reader', 'later_id_seq', 'usage'), has_table_privilege(1::oid, 'select'),
    pg_has_role('grants_reader', 'grants_team', 'member'), pg_has_role('grants_team', 'grants_reader', 'usage'),
    has_function_privilege('grants_reader', 'lower(text)', 'execute'), has_language_privilege('sql', 'usage');
SELECT has_table_privilege('nobody_at_all', 'open', 'select');
SELECT has_table_privilege('open', 'execute');
SELECT has_column_privilege('open', 'missing', 'select');
SELECT has_sequence_privilege('open', 'usage');
SET ROLE grants_reader;
SELECT current_user, session_user, * FROM open;
INSERT INTO open VALUES (2);
DELETE FROM open;
SELECT * FROM closed;
UPDATE later SET id = id;
SELECT nextval('later_id_seq');
SELECT * FROM latest;
DROP TABLE open;
CREATE ROLE grants_other;
RESET ALL;
SELECT current_user;
RESET ROLE;
SET search_path = grants;
REVOKE SELECT ON later FROM grants_team;
REVOKE ALL ON open FROM PUBLIC;
BEGIN;
SELECT set_config('role', 'grants_reader', true);
SELECT current_user, has_table_privilege('later', 'select'), has_table_privilege('later', 'update');
SELECT * FROM open;
ROLLBACK;
SELECT current_user, count(*) FROM open;
SET ROLE nobody_at_all;
-- refused
SELECT * FROM pg_statistic;
