-- sent: literal

-- a session
SELECT sessions.session_key, sessions.session_data, sessions.expire_date FROM sessions
WHERE (sessions.expire_date > '2024-01-01T00:00:00+00:00'::timestamptz AND sessions.session_key = md5(`str(19000 + n)`)) LIMIT 21;
-- iexact
SELECT customers.* FROM customers WHERE UPPER(customers.email::text) = UPPER(`f'C{n + 9}@example.com'`) LIMIT 21;
-- startswith
SELECT customers.* FROM customers WHERE customers.name::text LIKE `f'Customer {n + 100}%'` ORDER BY customers.name ASC, customers.id LIMIT 20;
-- an admin page's count
SELECT COUNT(*) AS "__count" FROM orders;
-- an admin page with select_related
SELECT orders.*, customers.* FROM orders INNER JOIN customers ON (orders.customer_id = customers.id)
ORDER BY orders.created DESC, orders.id DESC LIMIT 100;
-- an admin page with a filter
SELECT orders.* FROM orders WHERE orders.status = `'cancelled'` ORDER BY orders.id DESC LIMIT 100 OFFSET 200;
-- an admin page's search
SELECT customers.* FROM customers WHERE (UPPER(customers.name::text) LIKE UPPER(`f'%mer {n + 70}%'`)
OR UPPER(customers.email::text) LIKE UPPER(`f'%mer {n + 70}%'`)) ORDER BY customers.id DESC LIMIT 100;
-- an admin page's range of dates
SELECT MIN(orders.created) AS first, MAX(orders.created) AS last FROM orders;
-- an admin page's days
SELECT DISTINCT DATE_TRUNC('day', orders.created AT TIME ZONE 'UTC') AS datetimefield FROM orders
WHERE orders.created >= '2024-11-01T00:00:00+00:00'::timestamptz AND orders.created < '2024-12-01T00:00:00+00:00'::timestamptz ORDER BY 1 ASC;
-- an admin page's choices
SELECT DISTINCT customers.country FROM customers ORDER BY customers.country ASC;
-- prefetch_related
SELECT order_items.*, products.name FROM order_items INNER JOIN products ON (order_items.product_id = products.id)
WHERE order_items.order_id IN (99901, 99902, 99903, 99904, 99905, 99906, 99907, 99908, 99909, 99910, 99911, 99912, `99000 + n`);
-- annotate with Count
SELECT customers.*, COUNT(orders.id) AS order_count FROM customers LEFT OUTER JOIN orders ON (customers.id = orders.customer_id)
GROUP BY customers.id ORDER BY customers.id DESC LIMIT 25;
-- the count of an annotated query
SELECT COUNT(*) FROM (SELECT customers.id AS col1 FROM customers LEFT OUTER JOIN orders ON (customers.id = orders.customer_id)
WHERE customers.country = `'NZ'` GROUP BY 1 HAVING COUNT(orders.id) > 5) subquery;
-- Subquery with OuterRef
SELECT customers.id, (SELECT U0.total FROM orders U0 WHERE U0.customer_id = (customers.id) ORDER BY U0.created DESC LIMIT 1) AS last_total
FROM customers ORDER BY customers.joined DESC LIMIT 25;
-- Exists as a column
SELECT products.id, EXISTS(SELECT 1 AS a FROM order_items U0 WHERE U0.product_id = (products.id) AND U0.quantity > 4 LIMIT 1) AS bulk
FROM products WHERE products.brand_id = `20 + n % 9`;
-- exclude across a relation
SELECT customers.id FROM customers WHERE customers.referrer_id < `200` AND NOT (EXISTS(SELECT 1 AS a FROM orders U1
WHERE (U1.status = 'cancelled' AND U1.customer_id = (customers.id)) LIMIT 1));
-- distinct across relations
SELECT DISTINCT customers.* FROM customers INNER JOIN orders ON (customers.id = orders.customer_id) INNER JOIN order_items
ON (orders.id = order_items.order_id) WHERE order_items.product_id = `300 + n` ORDER BY customers.id LIMIT 20;
-- OR across a relation
SELECT orders.id FROM orders INNER JOIN customers ON (orders.customer_id = customers.id)
WHERE (customers.email = `f'c{n + 900}@example.com'` OR orders.id = `900 + n`) ORDER BY orders.id DESC LIMIT 20;
-- a key of a JSONField
SELECT products.id FROM products WHERE (products.attributes @> `'{"color": "c%d"}' % (30 + n % 9)`::jsonb
AND (products.attributes -> 'size') = '3'::jsonb) ORDER BY products.price, products.id LIMIT 20;
-- overlap of an ArrayField
SELECT products.id FROM products WHERE products.labels && (ARRAY[`f'l{n + 50}'`, 'l150'])::text[] ORDER BY products.id LIMIT 20;
-- a sliced prefetch
SELECT * FROM (SELECT orders.id, orders.customer_id, ROW_NUMBER() OVER (PARTITION BY orders.customer_id ORDER BY orders.created DESC, orders.id) AS qual0
FROM orders WHERE orders.customer_id IN (101, 102, 103, 104, `105 + n`)) qualify WHERE qual0 <= 5;
-- iterator() that stops early
BEGIN;
DECLARE "_django_curs_1" NO SCROLL CURSOR FOR SELECT orders.* FROM orders ORDER BY orders.id;
FETCH FORWARD 100 FROM "_django_curs_1";
CLOSE "_django_curs_1";
COMMIT;
-- a scrollable cursor
BEGIN;
DECLARE page SCROLL CURSOR FOR SELECT orders.* FROM orders ORDER BY orders.id DESC;
FETCH FORWARD 100 FROM page;
FETCH BACKWARD 50 FROM page;
COMMIT;
-- get_or_create
BEGIN;
SELECT sessions.session_key FROM sessions WHERE sessions.session_key = `f'new{n}'` LIMIT 21 FOR UPDATE;
SAVEPOINT s1;
INSERT INTO sessions (session_key, session_data, expire_date) VALUES (`f'new{n}'`, 'data', '2025-01-01T00:00:00+00:00'::timestamptz);
RELEASE SAVEPOINT s1;
COMMIT;
-- bulk_update
UPDATE products SET stock = (CASE WHEN (products.id = `1000 + n`) THEN 500 WHEN (products.id = `2000 + n`) THEN 600
WHEN (products.id = `3000 + n`) THEN 700 ELSE NULL END)::integer WHERE products.id IN (`1000 + n`, `2000 + n`, `3000 + n`);
-- bulk_create
INSERT INTO order_items (order_id, product_id, quantity, price) SELECT * FROM UNNEST((`[5000 + n] * 100`)::integer[],
(`list(range(4000, 4100))`)::integer[], (`[1] * 100`)::integer[], (`[9.5] * 100`)::numeric[]);
-- update across a relation
UPDATE orders SET coupon = 'GIFT' WHERE orders.id IN (SELECT U0.id FROM orders U0 INNER JOIN customers U1 ON (U0.customer_id = U1.id)
WHERE U1.email = `f'c{n + 3000}@example.com'`);
-- clearsessions
DELETE FROM sessions WHERE sessions.expire_date < '2024-01-01T00:00:00+00:00'::timestamptz + `n + 1` * interval '2 days';
-- the tables, for migrate
SELECT c.relname, CASE WHEN c.relispartition THEN 'p' WHEN c.relkind IN ('m', 'v') THEN 'v' ELSE 't' END, obj_description(c.oid, 'pg_class')
FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('f', 'm', 'p', 'r', 'v')
AND n.nspname NOT IN ('pg_catalog', 'pg_toast') AND pg_catalog.pg_table_is_visible(c.oid);
