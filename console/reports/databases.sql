WITH console_page AS (SELECT)
-- The databases that accept connections.
-- SPDX-License-Identifier: Apache-2.0
SELECT oid, datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY datname
