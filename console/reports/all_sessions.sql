WITH console_page AS (SELECT)
-- The same as sessions.sql, for all projects.
-- SPDX-License-Identifier: Apache-2.0
SELECT pid, usename, datname, application_name, state, query, backend_type, wait_event_type, client_host AS client, project,
  array_to_string(blocked_by, ' ') AS blockers, extract(epoch FROM clock_timestamp() - coalesce(xact_start, query_start)) * 1000 AS ms
FROM cairn.all_sessions()
WHERE backend_type <> 'http' OR state = 'active'
ORDER BY state = 'idle', wait_event_type IS NOT DISTINCT FROM 'IPC', xact_start, pid
