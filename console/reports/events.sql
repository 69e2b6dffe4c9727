WITH console_page AS (SELECT)
-- What happened from $1 to $2.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.recorded_events($1::timestamptz, $2::timestamptz) ORDER BY last DESC
