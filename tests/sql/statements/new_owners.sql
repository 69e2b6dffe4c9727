-- one session
-- What an owner was granted passes to the next one, and what the next one has passed on can be revoked by it.
CREATE ROLE heir_old;
CREATE ROLE heir_new;
CREATE ROLE heir_guest;
GRANT USAGE ON SCHEMA new_owners TO PUBLIC;
CREATE TABLE estate (n int);
ALTER TABLE estate OWNER TO heir_old;
GRANT INSERT (n) ON estate TO heir_old;
GRANT SELECT ON estate TO heir_new WITH GRANT OPTION;
SET ROLE heir_new;
GRANT SELECT ON estate TO heir_guest;
RESET ROLE;
ALTER TABLE estate OWNER TO heir_new;
SELECT has_column_privilege('heir_old', 'estate', 'n', 'INSERT');
REVOKE SELECT ON estate FROM heir_guest;
SELECT has_table_privilege('heir_guest', 'estate', 'SELECT');
-- A member of the owner that has a grant option itself grants in its own name, so the owner's REVOKE leaves that grant.
GRANT heir_new TO heir_old;
GRANT DELETE ON estate TO heir_old WITH GRANT OPTION;
SET ROLE heir_old;
GRANT DELETE ON estate TO heir_guest;
RESET ROLE;
REVOKE DELETE ON estate FROM heir_guest;
SELECT has_table_privilege('heir_guest', 'estate', 'DELETE');
