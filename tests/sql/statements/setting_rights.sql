-- one session
-- Who may change a setting.
CREATE ROLE setter;
CREATE ROLE setters;
GRANT setters TO setter;
GRANT ALL ON SCHEMA setting_rights TO setter;
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int REFERENCES parent);
GRANT ALL ON child TO setter;
CREATE FUNCTION as_caller() RETURNS text LANGUAGE sql SET session_replication_role = replica
    AS $$ SELECT current_setting('session_replication_role') $$;
CREATE FUNCTION as_owner() RETURNS text LANGUAGE sql SECURITY DEFINER SET session_replication_role = replica
    AS $$ SELECT current_setting('session_replication_role') $$;
SELECT name FROM pg_settings WHERE context = 'superuser'
    AND name IN ('session_replication_role', 'deadlock_timeout', 'lc_messages', 'log_statement', 'work_mem') ORDER BY 1;
ALTER ROLE setter SET deadlock_timeout = '2s';
SET ROLE setter;
SET session_replication_role = replica;
SET "Session_Replication_Role" = replica;
RESET session_replication_role;
SELECT set_config('SESSION_replication_role', 'replica', true);
DO $$ BEGIN SET LOCAL session_replication_role = replica; END $$;
SET deadlock_timeout = '2s';
SET lc_messages = 'C';
SET log_statement = 'none';
SET work_mem = '8MB';
CREATE FUNCTION own() RETURNS int LANGUAGE sql SET session_replication_role = replica AS 'SELECT 1';
CREATE FUNCTION own() RETURNS int LANGUAGE sql SET session_replication_role FROM CURRENT AS 'SELECT 1';
CREATE FUNCTION own() RETURNS int LANGUAGE sql AS 'SELECT 1';
ALTER FUNCTION own SET session_replication_role = replica;
SELECT as_caller();
SELECT as_owner();
ALTER ROLE setter SET session_replication_role = replica;
ALTER ROLE setter IN DATABASE cairn SET session_replication_role = replica;
ALTER ROLE setter RESET deadlock_timeout;
ALTER ROLE setter SET work_mem = '8MB';
ALTER ROLE setter RESET ALL;
SELECT rolconfig FROM pg_roles WHERE rolname = 'setter';
INSERT INTO child VALUES (1);
SELECT has_parameter_privilege('session_replication_role', 'SET');
RESET ROLE;
GRANT SELECT ON PARAMETER session_replication_role TO setters;
GRANT SET ON PARAMETER session_replication_role TO nobody_has_this_name;
GRANT SET ON PARAMETER Session_Replication_Role, deadlock_timeout TO setters;
SELECT parname, privilege_type FROM pg_parameter_acl, aclexplode(paracl) WHERE grantee = 'setters'::regrole ORDER BY 1;
SELECT has_parameter_privilege('setter', 'session_replication_role', 'SET'),
    has_parameter_privilege('setter', 'session_replication_role', 'ALTER SYSTEM'),
    has_parameter_privilege('setter', 'lc_messages', 'SET');
SET ROLE setter;
SELECT as_caller();
SET session_replication_role = replica;
INSERT INTO child VALUES (1);
RESET session_replication_role;
ALTER ROLE setter RESET deadlock_timeout;
SET lc_messages = 'C';
RESET ROLE;
REVOKE ALL ON PARAMETER session_replication_role FROM setters;
BEGIN;
GRANT SET ON PARAMETER lc_messages TO PUBLIC;
SET ROLE setter;
SET lc_messages = 'C';
SET session_replication_role = replica;
ROLLBACK;
DROP OWNED BY setters;
SELECT count(*) FROM pg_parameter_acl;
DROP OWNED BY setter;
DROP ROLE setter, setters;
-- refused
GRANT ALTER SYSTEM ON PARAMETER work_mem TO PUBLIC;
