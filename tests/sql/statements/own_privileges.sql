-- one session
-- What a role may do with sequences, and with its own objects after it has changed its defaults.
CREATE ROLE frugal;
GRANT ALL ON SCHEMA own_privileges TO frugal;
CREATE SEQUENCE tickets;
GRANT UPDATE ON tickets TO frugal;
ALTER DEFAULT PRIVILEGES FOR ROLE frugal REVOKE INSERT, DELETE ON TABLES FROM frugal;
ALTER DEFAULT PRIVILEGES FOR ROLE frugal IN SCHEMA own_privileges GRANT DELETE ON TABLES TO frugal;
SELECT defaclacl::text FROM pg_default_acl WHERE defaclrole = 'frugal'::regrole ORDER BY 1;
SET ROLE frugal;
SELECT nextval('tickets');
SELECT currval('tickets');
SELECT lastval();
CREATE TABLE kept AS SELECT 1 n;
INSERT INTO kept VALUES (2);
DELETE FROM kept;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO frugal;
CREATE TABLE open AS SELECT 1 n;
INSERT INTO open VALUES (2);
RESET ROLE;
GRANT SELECT ON tickets TO frugal;
SET ROLE frugal;
SELECT currval('tickets'), lastval();
RESET ROLE;
DROP OWNED BY frugal;
DROP ROLE frugal;
