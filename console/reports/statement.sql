WITH console_page AS (SELECT)
-- The runs of the query id $1 in the project $2 since $3, for each node and user. `steps` has them for each interval $4.
-- SPDX-License-Identifier: Apache-2.0
SELECT database, protocol, node, usename, min(query) AS query,
  json_agg(json_build_object('time', first + (last - first) / 2, 'calls', calls, 'rows', rows, 'rows_read', rows_read, 'spilled_bytes', spilled_bytes,
    'total_ms', total_ms, 'max_ms', max_ms, 'histogram', array_to_string(histogram, ' '))) AS steps
FROM cairn.recorded_statements($3::timestamptz, NULL, $4::interval) WHERE queryid = $1::int8 AND project = $2
GROUP BY 1, 2, 3, 4 ORDER BY node, usename, database
