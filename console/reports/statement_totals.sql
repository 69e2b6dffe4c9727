WITH console_page AS (SELECT)
-- The statements of the user's project that have taken the most time.
-- SPDX-License-Identifier: Apache-2.0
SELECT query AS text, sum(calls) AS calls, sum(total_exec_time) AS total, max(max_exec_time) AS longest
FROM pg_stat_statements WHERE calls > 0 AND NOT starts_with(query, 'WITH console_page') AND query NOT LIKE '%/console'
GROUP BY 1 ORDER BY 3 DESC LIMIT 50
