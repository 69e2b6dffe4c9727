WITH console_page AS (SELECT)
-- The causes of slowness in a window of the length $2 around the time $1.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.why($1::timestamptz, $2::interval) ORDER BY rank
