WITH console_page AS (SELECT)
-- The plans of the query id $1 in the project $2 since $3, the newest first.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.recorded_plans($3::timestamptz) WHERE queryid = $1::int8 AND project = $2 ORDER BY last DESC LIMIT 10
