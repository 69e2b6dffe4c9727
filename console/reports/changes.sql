WITH console_page AS (SELECT)
-- Who has changed the object $1, or anything, within the last interval $2.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.who_changed(nullif($1, ''), now() - $2::interval)
