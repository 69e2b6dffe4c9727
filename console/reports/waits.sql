WITH console_page AS (SELECT)
-- What sessions waited for from $1 to $2, and for whom.
-- SPDX-License-Identifier: Apache-2.0
SELECT project, database, protocol, queryid, query, wait, blocker_pid, blocker_usename, blocker_query, sum(seconds) AS seconds
FROM cairn.recorded_waits($1::timestamptz, $2::timestamptz) WHERE wait <> 'running'
GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9 ORDER BY seconds DESC LIMIT 20
