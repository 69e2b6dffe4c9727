-- sent: literal

-- a user by email or name
SELECT users.* FROM users WHERE lower(email) = `f'member{n + 50}@example.com'` OR lower(username) = `f'member{n + 50}@example.com'` LIMIT 1;
-- the latest topics
SELECT topics.*, tu.last_read_post_number FROM topics LEFT OUTER JOIN topic_users AS tu ON (topics.id = tu.topic_id AND tu.user_id = `5 + n`)
LEFT OUTER JOIN categories ON categories.id = topics.category_id WHERE topics.deleted_at IS NULL AND topics.archetype <> 'private_message'
AND coalesce(tu.notification_level, 1) > 0 AND (categories.id IS NULL OR NOT categories.read_restricted)
ORDER BY topics.bumped_at DESC LIMIT 30;
-- the topics of a category and its children
SELECT topics.* FROM topics WHERE topics.deleted_at IS NULL AND topics.category_id IN
(SELECT id FROM categories WHERE id = `2 + n % 3` OR parent_id = `2 + n % 3`) ORDER BY topics.bumped_at DESC LIMIT 30 OFFSET 30;
-- pinned topics first
SELECT topics.id FROM topics WHERE topics.deleted_at IS NULL AND topics.category_id = `5 + n % 3`
ORDER BY CASE WHEN topics.pinned_at IS NOT NULL THEN 0 ELSE 1 END, topics.bumped_at DESC LIMIT 30;
-- unread topics
SELECT topics.id FROM topics LEFT OUTER JOIN topic_users AS tu ON (topics.id = tu.topic_id AND tu.user_id = `20 + n`)
WHERE topics.deleted_at IS NULL AND tu.last_read_post_number < topics.highest_post_number
AND coalesce(tu.notification_level, 1) >= 2 ORDER BY topics.bumped_at DESC LIMIT 30;
-- new and unread topics together
SELECT t.id, 'new' FROM topics t LEFT JOIN topic_users tu ON tu.topic_id = t.id AND tu.user_id = `20 + n` WHERE t.deleted_at IS NULL
AND t.bumped_at >= greatest(timestamp '2024-12-15' - interval '4 days', (SELECT last_seen_at FROM users WHERE id = `20 + n`))
AND tu.last_read_post_number IS NULL UNION ALL SELECT t.id, 'unread' FROM topics t JOIN topic_users tu ON tu.topic_id = t.id
JOIN users u ON u.id = tu.user_id WHERE u.id = `20 + n` AND tu.last_read_post_number < t.highest_post_number;
-- a page of a long topic
SELECT posts.*, users.username FROM posts LEFT OUTER JOIN users ON users.id = posts.user_id WHERE posts.deleted_at IS NULL
AND posts.topic_id = 1 AND posts.post_number >= `5000 + 100 * n` ORDER BY posts.post_number ASC LIMIT 20;
-- all ids of a long topic
SELECT posts.id, date '2024-12-20' - posts.created_at::date AS days_ago FROM posts WHERE posts.deleted_at IS NULL
AND posts.topic_id = `2` ORDER BY posts.post_number;
-- the post nearest to a number
SELECT posts.id FROM posts WHERE posts.topic_id = `3` ORDER BY abs(post_number - `50001 + n`), id LIMIT 1;
-- a topic's main posters
SELECT user_id, count(*) AS count_all FROM posts WHERE topic_id = `1` AND deleted_at IS NULL GROUP BY user_id
ORDER BY count_all DESC, user_id LIMIT 24;
-- a user's activity
SELECT p.id, t.title, c.name, u.username FROM posts p JOIN topics t ON t.id = p.topic_id JOIN users u ON u.id = p.user_id
JOIN users author ON author.id = t.user_id LEFT JOIN categories c ON c.id = t.category_id WHERE p.user_id = `1 + n % 4`
AND t.deleted_at IS NULL AND p.deleted_at IS NULL AND t.archetype <> 'private_message' ORDER BY p.created_at DESC LIMIT 30;
-- a user's best replies
SELECT posts.id FROM posts INNER JOIN topics ON topics.id = posts.topic_id AND topics.deleted_at IS NULL
WHERE posts.user_id = `10 + n % 5` AND posts.post_number > 1 ORDER BY posts.like_count DESC, posts.created_at DESC LIMIT 6;
-- the last post of each listed topic
SELECT DISTINCT ON (topic_id) topic_id, id, user_id FROM posts WHERE topic_id IN (`19000 + n`, 19100, 19200, 19300, 19400, 19500, 15)
ORDER BY topic_id, post_number DESC;
-- the last post, by a join with its maximum
SELECT p.id FROM topics t JOIN (SELECT topic_id, max(post_number) AS last FROM posts GROUP BY topic_id) x ON x.topic_id = t.id
JOIN posts p ON p.topic_id = t.id AND p.post_number = x.last WHERE t.id = `5000 + n`;
-- three topics of each category
SELECT id, category_id FROM (SELECT id, category_id, row_number() OVER (PARTITION BY category_id ORDER BY bumped_at DESC) AS rank
FROM topics WHERE deleted_at IS NULL AND category_id IN (10, 11, 12, `13 + n % 5`)) x WHERE rank <= 3;
-- a search of titles
SELECT topics.id FROM topics WHERE to_tsvector('english', title) @@ plainto_tsquery('english', `f'w{n + 100}'`)
AND deleted_at IS NULL ORDER BY ts_rank(to_tsvector('english', title), plainto_tsquery('english', `f'w{n + 100}'`)) DESC, id LIMIT 20;
-- completing a name
SELECT users.id FROM users WHERE users.active AND lower(username) LIKE `f'member{n + 10}%'` ORDER BY last_seen_at DESC NULLS LAST, id LIMIT 6;
-- the users seen last
SELECT users.* FROM users WHERE users.active AND last_seen_at IS NOT NULL ORDER BY last_seen_at DESC NULLS LAST, username LIMIT `100`;
-- posts of each day
SELECT date(posts.created_at), count(*) FROM posts INNER JOIN topics ON topics.id = posts.topic_id WHERE posts.deleted_at IS NULL
AND topics.archetype = 'regular' AND posts.created_at BETWEEN '2024-11-01' AND `'2024-12-01'` GROUP BY date(posts.created_at)
ORDER BY date(posts.created_at);
-- the first posts of new users
SELECT u.id, min(p.created_at) FROM users u JOIN posts p ON p.user_id = u.id WHERE u.id > `9950` GROUP BY u.id
HAVING min(p.created_at) > '2024-02-01';
-- has a user posted today
SELECT EXISTS (SELECT 1 FROM posts WHERE user_id = `1 + n` AND created_at > timestamp '2024-12-13' - interval '1 day');
-- a reply, with its trigger
BEGIN;
UPDATE topics SET highest_post_number = highest_post_number + 1, bumped_at = `f'2024-12-20 00:00:00.{n:03}'` WHERE id = `7001 + n`
RETURNING highest_post_number;
INSERT INTO posts (topic_id, post_number, user_id, raw, created_at) VALUES (`7001 + n`, `200000 + n`, `900 + n`, 'A reply', '2024-12-20');
COMMIT;
-- tracking a topic
INSERT INTO topic_users (user_id, topic_id, last_read_post_number, notification_level) SELECT `77`, t.id, 1, 1 FROM topics t
WHERE t.id = `100 + n` AND NOT EXISTS (SELECT 1 FROM topic_users WHERE user_id = `77` AND topic_id = t.id);
-- a reader's progress
UPDATE topic_users SET last_read_post_number = greatest(`100 + n`, tu.last_read_post_number) FROM topic_users tu
JOIN topics t ON t.id = tu.topic_id WHERE tu.topic_id = topic_users.topic_id AND tu.user_id = topic_users.user_id
AND tu.user_id = `3000 + n` RETURNING topic_users.topic_id, tu.last_read_post_number;
-- recounting recent users' posts
UPDATE users SET post_count = x.count FROM (SELECT p.user_id, count(*) FROM posts p WHERE p.user_id IN (SELECT id FROM users
WHERE last_seen_at > `'2024-12-12'`) GROUP BY p.user_id) x WHERE x.user_id = users.id AND x.count <> users.post_count;
