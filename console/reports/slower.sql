WITH console_page AS (SELECT)
-- The statements that are slower since the interval $1 ago. An empty $1 takes a day, or the second half of a shorter record.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.slower(now() - nullif($1, '')::interval) WHERE (starts_with(query, 'WITH console_page') OR query LIKE '% /api/console') IS NOT TRUE
