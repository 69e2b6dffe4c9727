-- sent: prepared

-- a list with nested objects
SELECT coalesce(json_agg("root" ORDER BY "root.pg.id" DESC), '[]') FROM (SELECT row_to_json((SELECT _e FROM (SELECT _base.id, _base.total,
_or.customer) AS _e)) AS "root", _base.id AS "root.pg.id" FROM (SELECT * FROM orders WHERE ('true') ORDER BY id DESC LIMIT 20) AS _base
LEFT OUTER JOIN LATERAL (SELECT row_to_json((SELECT _e FROM (SELECT _c.email) AS _e)) AS customer FROM (SELECT * FROM customers
WHERE ((_base.customer_id) = (id)) LIMIT 1) AS _c) AS _or ON ('true') ORDER BY "root.pg.id" DESC) AS _root;
-- an object with nested arrays
SELECT row_to_json((SELECT _e FROM (SELECT _base.email, _ar.orders) AS _e)) FROM (SELECT * FROM customers WHERE ((id) = (`300 + n`::integer))) AS _base
LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg(o ORDER BY id), '[]') AS orders FROM (SELECT _o.id, json_build_object('id', _o.id, 'items', _i.items) AS o
FROM (SELECT * FROM orders WHERE ((_base.id) = (customer_id))) AS _o LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg(quantity ORDER BY id), '[]') AS items
FROM order_items WHERE ((_o.id) = (order_id))) AS _i ON ('true')) AS _x) AS _ar ON ('true');
-- a permission through a relation
SELECT t.id FROM tasks t WHERE EXISTS (SELECT 1 FROM organizations o WHERE o.id = t.organization_id AND EXISTS (SELECT 1 FROM memberships m
WHERE m.organization_id = o.id AND m.user_id = ((`'{"x-hasura-user-id": "%d"}' % (100 + n)`::json ->> 'x-hasura-user-id'))::integer AND ('true')))
ORDER BY t.created_at DESC LIMIT 20;
-- a permission with _or
SELECT f.id FROM files f WHERE ((f.owner_id = `600 + n`::integer) OR (EXISTS (SELECT 1 FROM file_shares s WHERE s.file_id = f.id
AND s.user_id = `600 + n`::integer))) ORDER BY f.id DESC LIMIT 20;
-- _in with an array from the session
SELECT count(*) FROM tasks WHERE organization_id = ANY ((`'{"x-hasura-orgs": "{500,600,%d}"}' % (700 + n)`::json ->> 'x-hasura-orgs')::integer[]);
-- an aggregate with nodes
SELECT json_build_object('aggregate', json_build_object('count', count(*), 'sum', sum(total)), 'nodes', coalesce(json_agg(id ORDER BY id), '[]'))
FROM (SELECT * FROM orders WHERE customer_id = `50 + n`::integer) AS _base;
-- ordered by an aggregate
SELECT _base.id FROM (SELECT * FROM products WHERE brand_id = `30 + n % 9`::integer) AS _base LEFT OUTER JOIN LATERAL (SELECT sum(quantity) AS sold
FROM (SELECT * FROM order_items WHERE _base.id = product_id) AS _i) AS _a ON ('true') ORDER BY _a.sold DESC NULLS LAST, _base.id LIMIT 10;
-- subscriptions in one statement
SELECT _subs.result_id, _fld.root FROM UNNEST(`[1, 2, 3]`::int[], `['{"u": %d}' % (u + n) for u in (10, 20, 30)]`::json[]) AS _subs (result_id, result_vars)
LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg(id ORDER BY id), '[]') AS root FROM (SELECT id FROM tasks
WHERE assignee_id = (_subs.result_vars #>> ARRAY['u'])::integer AND NOT done) AS _t) AS _fld ON ('true');
-- a Relay page
SELECT id, number FROM (SELECT id, row_number() OVER (ORDER BY created, id) AS number FROM orders WHERE created > `'2024-06-01'`::timestamptz
ORDER BY created, id LIMIT 21) AS _page;
-- an upsert that returns relations
WITH mutation AS (INSERT INTO memberships (organization_id, user_id, role) VALUES (`900`, `9000 + n % 5`, 'member')
ON CONFLICT ON CONSTRAINT memberships_pkey DO UPDATE SET role = EXCLUDED.role WHERE ('true') RETURNING *)
SELECT (SELECT count(*) FROM mutation), (SELECT json_agg(o.name) FROM mutation m JOIN organizations o ON o.id = m.organization_id);
