WITH console_page AS (SELECT)
-- The statements that have taken the most time from $1 to $2.
-- SPDX-License-Identifier: Apache-2.0
SELECT project, database, protocol, queryid, min(query) AS query, sum(calls) AS calls, sum(rows) AS rows, sum(total_ms) AS total_ms, max(max_ms) AS max_ms,
  sum(sum(total_ms)) OVER () AS whole_ms, string_agg(array_to_string(histogram, ' '), ' ') AS histogram
FROM cairn.recorded_statements($1::timestamptz, nullif($2, '')::timestamptz)
WHERE (starts_with(query, 'WITH console_page') OR (protocol = 'http' AND query LIKE '% /api/console')) IS NOT TRUE -- they would lead a quiet list
GROUP BY 1, 2, 3, 4 ORDER BY total_ms DESC LIMIT 50
