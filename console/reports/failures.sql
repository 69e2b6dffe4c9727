WITH console_page AS (SELECT)
-- The requests and jobs that have failed within the last interval $1.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.failures(now() - $1::interval)
