-- one session
CREATE ROLE auditor BYPASSRLS;
CREATE ROLE assistant IN ROLE auditor;
CREATE TABLE hidden AS SELECT 1 AS n;
GRANT USAGE ON SCHEMA bypassing TO auditor;
GRANT SELECT ON hidden TO auditor;
ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
SELECT rolname, rolbypassrls FROM pg_roles WHERE rolname IN ('auditor', 'assistant') ORDER BY 1;
PREPARE visible AS SELECT count(*) FROM hidden;
SET ROLE auditor;
EXECUTE visible;
SET ROLE assistant;
EXECUTE visible;
RESET ROLE;
ALTER ROLE auditor NOBYPASSRLS;
SET ROLE auditor;
EXECUTE visible;
RESET ROLE;
