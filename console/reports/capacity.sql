WITH console_page AS (SELECT)
-- What limits the load of the last seconds, the tightest limit first.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.advise_capacity()
