WITH console_page AS (SELECT)
-- Where the time of requests went from $1 to $2, in steps of the length $3.
-- SPDX-License-Identifier: Apache-2.0
SELECT step, sum(total_ms) AS total_ms, sum(cpu_ms) AS cpu_ms, sum(locks_ms) AS locks_ms, sum(consensus_ms) AS consensus_ms, sum(disk_ms) AS disk_ms,
  sum(nodes_ms) AS nodes_ms
FROM generate_series($1::timestamptz, $2::timestamptz - $3::interval / 2, $3::interval) step
LEFT JOIN cairn.recorded_statements($1::timestamptz, $2::timestamptz, $3::interval)
  ON date_bin($3::interval, first + (last - first) / 2, $1::timestamptz) = step
GROUP BY step ORDER BY step
