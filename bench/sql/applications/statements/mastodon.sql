-- sent: prepared

-- an account by its name
SELECT accounts.* FROM accounts WHERE lower(accounts.username) = `f'user{5 * n + 500}'` AND coalesce(lower(accounts.domain), '') = `''`
ORDER BY accounts.id ASC LIMIT `1`;
-- a status by its address
SELECT statuses.* FROM statuses WHERE statuses.deleted_at IS NULL AND statuses.uri = `f'https://example.com/s/{5 * n + 7001}'`
ORDER BY statuses.id DESC LIMIT `1`;
-- the statuses of a cached feed
SELECT statuses.* FROM statuses WHERE statuses.deleted_at IS NULL
AND statuses.id IN (99001, 99012, 99023, 99134, 99245, 99356, 99467, 99578, 99689, 99790, 99801, 99812, 99823, 99834, 99845, 99956)
ORDER BY statuses.id DESC;
-- a busy account's statuses
SELECT statuses.id, statuses.created_at FROM statuses WHERE statuses.account_id = `1` AND statuses.visibility IN (0, 1)
AND statuses.deleted_at IS NULL AND statuses.id < `90000 - n` ORDER BY statuses.id DESC LIMIT `20`;
-- a quiet account's statuses, without replies
SELECT statuses.* FROM statuses WHERE statuses.account_id = `7000 + n` AND statuses.deleted_at IS NULL
AND (statuses.in_reply_to_id IS NULL OR statuses.visibility = 0) ORDER BY statuses.id DESC LIMIT `20`;
-- the local timeline
SELECT statuses.* FROM statuses INNER JOIN accounts ON accounts.id = statuses.account_id WHERE statuses.visibility = 0
AND accounts.suspended_at IS NULL AND accounts.silenced_at IS NULL AND statuses.local AND statuses.reblog_of_id IS NULL
AND statuses.deleted_at IS NULL ORDER BY statuses.id DESC LIMIT `20`;
-- the public timeline, without blocked accounts
SELECT statuses.* FROM statuses INNER JOIN accounts ON accounts.id = statuses.account_id WHERE statuses.visibility = `0`
AND accounts.suspended_at IS NULL AND statuses.deleted_at IS NULL AND statuses.language IN ('de', 'eo')
AND NOT EXISTS (SELECT 1 FROM blocks WHERE blocks.account_id = `3` AND blocks.target_account_id = statuses.account_id)
AND NOT EXISTS (SELECT 1 FROM blocks WHERE blocks.target_account_id = `3` AND blocks.account_id = statuses.account_id)
ORDER BY statuses.id DESC LIMIT `20`;
-- a home timeline, rebuilt
SELECT statuses.* FROM statuses WHERE statuses.deleted_at IS NULL AND statuses.visibility IN (0, 1, 2)
AND statuses.account_id IN (SELECT target_account_id FROM follows WHERE account_id = `200 + n`) ORDER BY statuses.id DESC LIMIT `40`;
-- a home timeline with one's own statuses
SELECT statuses.id FROM statuses WHERE statuses.deleted_at IS NULL AND (statuses.account_id = `2` OR statuses.account_id IN
(SELECT target_account_id FROM follows WHERE account_id = `2`)) ORDER BY statuses.id DESC LIMIT `40`;
-- a popular tag's timeline
SELECT statuses.* FROM statuses INNER JOIN statuses_tags ON statuses_tags.status_id = statuses.id INNER JOIN accounts
ON accounts.id = statuses.account_id WHERE statuses_tags.tag_id = `1` AND statuses.visibility = 0 AND accounts.suspended_at IS NULL
AND statuses.deleted_at IS NULL ORDER BY statuses.id DESC LIMIT `20`;
-- a rare tag's timeline
SELECT statuses.* FROM statuses INNER JOIN statuses_tags ON statuses_tags.status_id = statuses.id
WHERE statuses_tags.tag_id IN (`1500 + n`, `1700 + n`) AND statuses.deleted_at IS NULL ORDER BY statuses.id DESC LIMIT `20`;
-- a status's ancestors
WITH RECURSIVE search_tree(id, in_reply_to_id, path) AS (SELECT id, in_reply_to_id, ARRAY[id] FROM statuses WHERE id = `80000 + 4 * n`
UNION ALL SELECT statuses.id, statuses.in_reply_to_id, path || statuses.id FROM search_tree
JOIN statuses ON statuses.id = search_tree.in_reply_to_id WHERE NOT statuses.id = ANY(path))
SELECT id FROM search_tree ORDER BY path DESC LIMIT `40`;
-- a status's descendants
WITH RECURSIVE search_tree(id, path) AS (SELECT id, ARRAY[id] FROM statuses WHERE id = `80000 + n`
UNION ALL SELECT statuses.id, path || statuses.id FROM search_tree JOIN statuses ON statuses.in_reply_to_id = search_tree.id
WHERE coalesce(array_length(path, 1) < `20`, TRUE) AND NOT statuses.id = ANY(path)) SELECT id FROM search_tree ORDER BY path LIMIT `60`;
-- which statuses are favourites
SELECT favourites.status_id FROM favourites WHERE favourites.status_id IN (100000, 99999, 99998, 99997, 99996, 99995, 99994, 99993,
99992, 99991) AND favourites.account_id = `1 + n`;
-- a page of followers
SELECT accounts.*, follows.id FROM accounts LEFT OUTER JOIN follows ON follows.account_id = accounts.id
WHERE follows.target_account_id = `1` AND accounts.suspended_at IS NULL ORDER BY follows.id DESC LIMIT `40`;
-- the servers of an account's followers
SELECT DISTINCT accounts.domain FROM accounts INNER JOIN follows ON accounts.id = follows.account_id
WHERE follows.target_account_id = `5 + n % 5` AND accounts.domain IS NOT NULL;
-- followers in common
SELECT accounts.id FROM accounts WHERE accounts.id IN (SELECT account_id FROM follows WHERE target_account_id = `2`)
AND accounts.id IN (SELECT target_account_id FROM follows WHERE account_id = `300 + n`) ORDER BY accounts.id LIMIT `10`;
-- friends of friends
WITH first_degree AS (SELECT target_account_id FROM follows WHERE account_id = `400 + n`)
SELECT accounts.id, count(*) AS frequency FROM accounts JOIN follows ON follows.target_account_id = accounts.id
WHERE follows.account_id IN (SELECT * FROM first_degree) AND follows.target_account_id NOT IN (SELECT * FROM first_degree)
AND accounts.suspended_at IS NULL GROUP BY accounts.id ORDER BY frequency DESC, accounts.id LIMIT `10`;
-- tags by prefix
SELECT tags.* FROM tags WHERE lower(tags.name) LIKE lower(`f'Tag1{n % 10}%'`) ORDER BY length(name) ASC, name ASC LIMIT `5`;
-- the known servers, by a loose scan
WITH RECURSIVE domains(domain) AS (SELECT min(domain) FROM accounts WHERE domain IS NOT NULL UNION ALL
SELECT (SELECT min(domain) FROM accounts WHERE domain > d.domain) FROM domains d WHERE d.domain IS NOT NULL)
SELECT domain FROM domains WHERE domain IS NOT NULL;
-- is either blocked
SELECT 1 AS one FROM blocks WHERE (blocks.account_id = `1` AND blocks.target_account_id = `50 + n`
OR blocks.account_id = `50 + n` AND blocks.target_account_id = `1`) LIMIT `1`;
-- a batch of old statuses that nobody uses
SELECT statuses.id FROM statuses WHERE statuses.deleted_at IS NULL AND NOT statuses.local AND statuses.id < `50000`
AND NOT EXISTS (SELECT 1 FROM statuses AS replies WHERE replies.in_reply_to_id = statuses.id)
AND NOT EXISTS (SELECT 1 FROM favourites WHERE favourites.status_id = statuses.id) ORDER BY statuses.id LIMIT `500`;
-- posting a status
BEGIN;
INSERT INTO statuses (account_id, text, local, language, created_at) VALUES (`20 + n`, `'hello'`, TRUE, 'en', `'2024-12-20'`) RETURNING id;
UPDATE accounts SET note = `f'posted {n}'` WHERE accounts.id = `20 + n`;
COMMIT;
-- a favourite
INSERT INTO favourites (account_id, status_id) VALUES (`9000 + n`, `60001 + n`) ON CONFLICT (account_id, status_id) DO NOTHING;
-- a counter of followers
UPDATE accounts SET followers_count = coalesce(followers_count, 0) + `1` WHERE accounts.id = `30 + n` RETURNING followers_count;
-- deleting a status
DELETE FROM statuses WHERE statuses.id = `70000 + n`;
-- hiding an account's statuses
UPDATE statuses SET deleted_at = `'2024-12-20'` WHERE statuses.account_id = `2000 + n` AND statuses.deleted_at IS NULL;
