WITH console_page AS (SELECT)
-- How busy each node is.
-- SPDX-License-Identifier: Apache-2.0
SELECT * FROM cairn.node_load() ORDER BY node
