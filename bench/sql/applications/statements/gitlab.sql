-- sent: literal

-- an issue by its number
SELECT issues.* FROM issues WHERE issues.project_id = 4999 AND issues.iid = `90003 + 3 * n` LIMIT 1;
-- a project's open issues
SELECT issues.* FROM issues WHERE issues.project_id = `1 + n % 3` AND issues.state_id IN (1)
ORDER BY issues.created_at DESC, issues.id DESC LIMIT 20 OFFSET 0;
-- the 50th page of them
SELECT issues.* FROM issues WHERE issues.project_id = 1 AND issues.state_id IN (2)
ORDER BY issues.created_at DESC, issues.id DESC LIMIT 20 OFFSET `980 + n`;
-- the next page, by a key with OR
SELECT issues.* FROM issues WHERE issues.project_id = 1 AND issues.state_id = 2 AND (issues.created_at < '2024-06-01'
OR issues.created_at = '2024-06-01' AND issues.id < `43776 + n`) ORDER BY issues.created_at DESC, issues.id DESC LIMIT 21;
-- the next page, by a row
SELECT issues.* FROM issues WHERE issues.project_id = 1 AND issues.state_id = 2
AND (issues.created_at, issues.id) < ('2024-06-01', `43776 + n`) ORDER BY issues.created_at DESC, issues.id DESC LIMIT 21;
-- issues by state
SELECT count(*), issues.state_id FROM issues WHERE issues.project_id = `4999` GROUP BY issues.state_id;
-- a count up to a limit
SELECT count(*) FROM (SELECT 1 AS one FROM issues WHERE issues.state_id = 1 AND issues.project_id = `1` LIMIT 1001) subquery_for_count;
-- a group's descendants
WITH RECURSIVE base_and_descendants AS ((SELECT namespaces.* FROM namespaces WHERE namespaces.id = `10 + n % 10`) UNION
(SELECT namespaces.* FROM namespaces, base_and_descendants WHERE namespaces.parent_id = base_and_descendants.id))
SELECT id, path FROM base_and_descendants AS namespaces;
-- a group's ancestors
SELECT namespaces.* FROM namespaces WHERE namespaces.id IN (SELECT unnest(traversal_ids) FROM namespaces WHERE id = `1500 + n`)
ORDER BY array_length(traversal_ids, 1);
-- a group's issues
SELECT issues.* FROM issues INNER JOIN projects ON projects.id = issues.project_id WHERE projects.namespace_id IN
(SELECT traversal_ids[array_length(traversal_ids, 1)] AS id FROM namespaces WHERE traversal_ids @> `[120 + n]`)
AND projects.archived = FALSE AND issues.state_id = 1 ORDER BY issues.created_at DESC, issues.id DESC LIMIT 20;
-- the projects that a user may see
SELECT projects.* FROM projects WHERE (EXISTS (SELECT 1 FROM project_authorizations WHERE project_authorizations.user_id = `100 + n`
AND project_authorizations.project_id = projects.id) OR projects.visibility_level IN (10, 20))
ORDER BY projects.last_activity_at DESC, projects.id DESC LIMIT 20;
-- a user's own projects
SELECT projects.* FROM projects INNER JOIN project_authorizations ON projects.id = project_authorizations.project_id
WHERE project_authorizations.user_id = `100 + n` AND project_authorizations.access_level >= 20 ORDER BY lower(projects.name) LIMIT 20;
-- projects from a union
SELECT projects.* FROM ((SELECT projects.* FROM projects WHERE projects.namespace_id = `50 + n`) UNION
(SELECT projects.* FROM projects INNER JOIN project_authorizations ON projects.id = project_authorizations.project_id
WHERE project_authorizations.user_id = `50 + n`)) projects WHERE projects.archived = FALSE ORDER BY projects.id DESC LIMIT 20;
-- confidential issues that a user may see
SELECT issues.* FROM issues WHERE issues.project_id = 2 AND (issues.confidential IS NOT TRUE OR (issues.confidential = TRUE
AND (issues.author_id = `9 + n` OR EXISTS (SELECT TRUE FROM issue_assignees WHERE user_id = `9 + n` AND issue_id = issues.id)
OR EXISTS (SELECT 1 FROM project_authorizations WHERE user_id = `9 + n` AND project_id = issues.project_id AND access_level >= 20))))
AND issues.state_id = 1 ORDER BY issues.created_at DESC, issues.id DESC LIMIT 20;
-- issues assigned to a user
SELECT issues.* FROM issues INNER JOIN projects ON projects.id = issues.project_id WHERE issues.state_id = 1
AND EXISTS (SELECT 1 FROM issue_assignees WHERE issue_assignees.user_id IN (`200 + n`) AND issue_id = issues.id)
AND projects.archived = FALSE ORDER BY issues.updated_at DESC, issues.id DESC LIMIT 20;
-- issues written by or assigned to a user
SELECT issues.id FROM issues WHERE issues.author_id = `300 + n` OR issues.id IN
(SELECT issue_id FROM issue_assignees WHERE user_id = `300 + n`) ORDER BY issues.id DESC LIMIT 20;
-- issues with two labels
SELECT issues.* FROM issues WHERE issues.project_id = 1 AND EXISTS (SELECT 1 FROM label_links WHERE target_type = 'Issue'
AND target_id = issues.id AND label_id = 1) AND EXISTS (SELECT 1 FROM label_links WHERE target_type = 'Issue'
AND target_id = issues.id AND label_id = `2 + n % 3`) ORDER BY issues.id DESC LIMIT 20;
-- issues without a label
SELECT issues.* FROM issues LEFT OUTER JOIN label_links ON label_links.target_id = issues.id AND label_links.target_type = 'Issue'
WHERE issues.project_id = `3` AND label_links.id IS NULL ORDER BY issues.iid DESC LIMIT 20;
-- issues by their labels' priority
SELECT issues.id, (SELECT min(labels.priority) FROM labels INNER JOIN label_links ON label_links.label_id = labels.id
WHERE label_links.target_id = issues.id AND label_links.target_type = 'Issue') AS highest_priority FROM issues
WHERE issues.project_id = `20 + n % 5` GROUP BY issues.id ORDER BY highest_priority ASC NULLS LAST, issues.id DESC LIMIT 20;
-- a milestone's labels
SELECT labels.title, count(DISTINCT issues.id) FROM labels INNER JOIN label_links ON label_links.label_id = labels.id
INNER JOIN issues ON issues.id = label_links.target_id AND label_links.target_type = 'Issue'
WHERE issues.milestone_id = `100 + n` GROUP BY labels.title;
-- issues that are due soon
SELECT issues.id FROM issues WHERE issues.state_id = 1 AND issues.due_date BETWEEN '2024-12-10' AND date '2024-12-10' + `7 + n % 3`
ORDER BY issues.due_date ASC NULLS LAST, issues.id DESC LIMIT 100;
-- the newest issues of each of several projects
SELECT issues.id, issues.project_id FROM (VALUES (1), (2), (`30 + n`), (`400 + n`), (4999)) AS projects (id), LATERAL (SELECT issues.*
FROM issues WHERE issues.project_id = projects.id ORDER BY issues.iid DESC LIMIT 3) issues;
-- the newest issues of a list of projects
SELECT issues.* FROM issues WHERE issues.project_id IN (`900 + n`, `1900 + n`, `2900 + n`) ORDER BY issues.id DESC LIMIT 20;
-- the highest access to each project
SELECT max(access_level), project_id FROM project_authorizations WHERE user_id = `1` AND project_id IN (1, 20, 300, 400, 500, 600, 700,
800, 900, 1000) GROUP BY project_id;
-- issues by pairs of project and number
SELECT issues.* FROM issues WHERE (issues.project_id, issues.iid) IN ((4999, `90003 + 3 * n`), (4999, 93000), (1, 7), (2, 77));
-- the bound of the next batch
SELECT issues.id FROM issues WHERE issues.id >= `1000 * n + 1` ORDER BY issues.id ASC LIMIT 1 OFFSET 1000;
-- a count of one batch
SELECT count(issues.id) FROM issues WHERE issues.id >= `1000 * n` AND issues.id < `1000 * n + 1000` AND issues.confidential;
-- a search of a project's titles
WITH filtered AS MATERIALIZED (SELECT issues.* FROM issues WHERE issues.project_id = `5`) SELECT issues.* FROM filtered issues
WHERE issues.title ILIKE `f'%W{n + 10}%'` ORDER BY issues.id DESC LIMIT 20;
-- opening an issue
BEGIN;
SELECT max(issues.iid) FROM issues WHERE issues.project_id = `40 + n`;
INSERT INTO issues (project_id, iid, author_id, title, state_id, confidential, created_at, updated_at)
VALUES (`40 + n`, `200000 + n`, 7, 'A new issue', 1, FALSE, '2024-12-20', '2024-12-20') RETURNING id;
UPDATE projects SET last_activity_at = '2024-12-20' WHERE projects.id = `40 + n` AND last_activity_at <= '2024-12-19';
COMMIT;
-- a migration's batch
UPDATE issues SET confidential = FALSE WHERE issues.id BETWEEN `500 * n + 1` AND `500 * n + 500` AND issues.milestone_id IS NULL;
-- moving issues by a list of values
WITH cte(cte_id, milestone) AS MATERIALIZED (VALUES (`60000 + n`, 5), (`61000 + n`, 6), (`62000 + n`, 7))
UPDATE issues SET milestone_id = cte.milestone FROM cte WHERE cte_id = id;
-- removing the labels of a project's issues
DELETE FROM label_links WHERE label_links.target_type = 'Issue' AND label_links.target_id IN
(SELECT issues.id FROM issues WHERE issues.project_id = `600 + n`);
-- deleting a project with its issues
DELETE FROM projects WHERE projects.id = `100 + n`;
