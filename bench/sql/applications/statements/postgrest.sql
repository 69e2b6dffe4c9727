-- sent: prepared
-- session: SET ROLE web_user
-- session: SELECT set_config('request.jwt.claims', '{"sub": "101"}', false)

-- a page under a policy with IN
WITH pgrst_source AS (SELECT tasks.* FROM tasks ORDER BY tasks.created_at DESC LIMIT `20` OFFSET `0`)
SELECT null::bigint AS total_result_set, pg_catalog.count(_postgrest_t) AS page_total, coalesce(json_agg(_postgrest_t), '[]') AS body
FROM (SELECT * FROM pgrst_source) _postgrest_t;
-- a page with an exact count
WITH pgrst_source AS (SELECT tasks.id, tasks.title FROM tasks WHERE tasks.done = `'false'` ORDER BY tasks.id LIMIT `20`),
pgrst_source_count AS (SELECT 1 FROM tasks WHERE tasks.done = `'false'`)
SELECT (SELECT pg_catalog.count(*) FROM pgrst_source_count), pg_catalog.count(_postgrest_t), coalesce(json_agg(_postgrest_t), '[]')
FROM (SELECT * FROM pgrst_source) _postgrest_t;
-- one row under a policy with IN
WITH pgrst_source AS (SELECT tasks.* FROM tasks WHERE tasks.id = `500 + n`)
SELECT pg_catalog.count(_postgrest_t), coalesce(json_agg(_postgrest_t) -> 0, 'null') FROM (SELECT * FROM pgrst_source) _postgrest_t;
-- an organization's tasks
SELECT tasks.* FROM tasks WHERE tasks.organization_id = `701` ORDER BY tasks.created_at DESC LIMIT `20`;
-- a policy with a function's rows
SELECT organizations.* FROM organizations ORDER BY organizations.name;
-- a policy with EXISTS
SELECT comments.* FROM comments WHERE comments.task_id = ANY (`list(range(1000 + n, 1100 + n))`);
-- all that a policy with EXISTS allows
SELECT count(*) FROM comments;
-- three policies
SELECT files.* FROM files ORDER BY files.name LIMIT `50`;
-- three policies and a filter
SELECT files.* FROM files WHERE files.owner_id = `101` AND files.name LIKE `'folder1%'`;
-- embedded children
SELECT tasks.id, COALESCE(c.body, '[]') AS comments FROM tasks LEFT JOIN LATERAL (SELECT json_agg(c) AS body FROM
(SELECT comments_1.id, comments_1.body FROM comments AS comments_1 WHERE comments_1.task_id = tasks.id ORDER BY comments_1.id) AS c) AS c ON TRUE
WHERE tasks.organization_id = `701` ORDER BY tasks.created_at DESC LIMIT `20`;
-- an embedded parent, with a filter on it
SELECT tasks.id, row_to_json(o.*) AS organization FROM tasks INNER JOIN LATERAL (SELECT organizations_1.name FROM organizations AS organizations_1
WHERE organizations_1.name = `'Organization 701'` AND organizations_1.id = tasks.organization_id) AS o ON TRUE ORDER BY tasks.id LIMIT `20`;
-- a function with a filter
WITH pgrst_source AS (SELECT pgrst_call.* FROM open_tasks() pgrst_call)
SELECT coalesce(json_agg(_postgrest_t), '[]') FROM (SELECT t.id FROM pgrst_source AS t WHERE t.assignee_id = `100 + n` ORDER BY t.id) _postgrest_t;
-- a computed column
SELECT tasks.id, comment_count(tasks) FROM tasks WHERE tasks.organization_id = `701` ORDER BY tasks.created_at LIMIT `20`;
-- a filter on a path of JSON
SELECT tasks.id FROM tasks WHERE tasks.details ->> 'ref' = `f'T-{n + 1}'`;
-- a count of wide rows
SELECT count(*) FROM pages;
-- the titles of wide rows
SELECT pages.id, pages.title FROM pages ORDER BY pages.title LIMIT `50`;
-- one wide row
SELECT pages.* FROM pages WHERE pages.id = `1 + n`;
-- a short column of a wide row is changed
UPDATE pages SET revision = revision + 1 WHERE pages.id = `1 + n` RETURNING pages.revision;
-- POST
WITH pgrst_source AS (INSERT INTO tasks (organization_id, author_id, title, created_at) SELECT b.organization_id, b.author_id, b.title, b.created_at
FROM (SELECT `'{"organization_id": 701, "author_id": 101, "title": "New", "created_at": "2023-01-01 00:00:00.%03d"}' % n`::json AS json_data) p,
LATERAL (SELECT * FROM json_to_record(p.json_data) AS _(organization_id int, author_id int, title text, created_at timestamptz)) b RETURNING tasks.*)
SELECT pg_catalog.count(_postgrest_t), coalesce(json_agg(_postgrest_t), '[]') FROM (SELECT title FROM pgrst_source) _postgrest_t;
-- PATCH
WITH pgrst_source AS (UPDATE tasks SET title = b.title FROM (SELECT `'{"title": "Title %d"}' % n`::json AS json_data) p,
LATERAL (SELECT * FROM json_to_record(p.json_data) AS _(title text)) b WHERE tasks.organization_id = `701` AND NOT tasks.done RETURNING 1)
SELECT pg_catalog.count(*) FROM pgrst_source;
-- DELETE under two tables' policies
DELETE FROM comments WHERE comments.author_id = `101` AND comments.id > `49000 - n`;
