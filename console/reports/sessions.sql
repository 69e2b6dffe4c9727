WITH console_page AS (SELECT)
-- The sessions of the user's project.
-- SPDX-License-Identifier: Apache-2.0
SELECT pid, usename, datname, application_name, state, query, backend_type, wait_event_type, host(client_addr) AS client,
  array_to_string(pg_blocking_pids(pid), ' ') AS blockers, extract(epoch FROM clock_timestamp() - coalesce(xact_start, query_start)) * 1000 AS ms
FROM pg_stat_activity
WHERE backend_type <> 'http' OR state = 'active' -- browsers keep idle connections
ORDER BY state = 'idle', wait_event_type IS NOT DISTINCT FROM 'IPC', xact_start, pid
