WITH console_page AS (SELECT)
-- What each share uses, of those whose names begin with $1.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.shares() WHERE starts_with(role, $1) ORDER BY running_ms DESC
