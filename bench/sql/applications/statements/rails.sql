-- sent: prepared

-- find
SELECT customers.* FROM customers WHERE customers.id = `1 + n` LIMIT `1`;
-- a validation of uniqueness
SELECT 1 AS one FROM users WHERE LOWER(users.email) = LOWER(`f'New{n}@example.com'`) AND users.id != `5` LIMIT `1`;
-- last
SELECT orders.* FROM orders WHERE orders.customer_id = `8000 + n` ORDER BY orders.id DESC LIMIT `1`;
-- first with a rare state
SELECT orders.* FROM orders WHERE orders.status = `'pending'` ORDER BY orders.id ASC LIMIT `1`;
-- any?
SELECT 1 AS one FROM orders INNER JOIN order_items ON order_items.order_id = orders.id WHERE orders.customer_id = `4000 + n`
AND order_items.product_id = `1` LIMIT `1`;
-- find_each
SELECT orders.* FROM orders WHERE orders.id > `1000 * n` ORDER BY orders.id ASC LIMIT `1000`;
-- has_many through
SELECT DISTINCT products.* FROM products INNER JOIN order_items ON products.id = order_items.product_id
INNER JOIN orders ON order_items.order_id = orders.id WHERE orders.customer_id = `500 + n`;
-- the ids for eager_load
SELECT DISTINCT orders.created AS alias_0, orders.id FROM orders LEFT OUTER JOIN order_items ON order_items.order_id = orders.id
ORDER BY orders.created DESC, orders.id LIMIT `25`;
-- the count for eager_load
SELECT COUNT(DISTINCT orders.id) FROM orders LEFT OUTER JOIN order_items ON order_items.order_id = orders.id WHERE orders.status = `'paid'`;
-- where.missing
SELECT products.id FROM products LEFT OUTER JOIN order_items ON order_items.product_id = products.id WHERE order_items.id IS NULL
AND products.brand_id = `50 + n % 9`;
-- where.not with a relation
SELECT products.id FROM products WHERE products.brand_id = `3` AND products.id NOT IN (SELECT order_items.product_id FROM order_items
WHERE order_items.order_id IN (SELECT orders.id FROM orders WHERE orders.customer_id = `60 + n`)) ORDER BY products.id LIMIT `10`;
-- a cache key
SELECT COUNT(*) AS size, MAX(orders.created) AS timestamp FROM orders WHERE orders.customer_id = `1`;
-- in_order_of
SELECT products.* FROM products WHERE products.id = ANY (`[9 + n, 700, 30, 4000]`) ORDER BY array_position(`[9 + n, 700, 30, 4000]`::int[], products.id);
-- a long list of ids
SELECT orders.id, orders.total FROM orders WHERE orders.id = ANY (`list(range(n + 1, 100000, 100))`);
-- a table's columns
SELECT a.attname, format_type(a.atttypid, a.atttypmod), pg_get_expr(d.adbin, d.adrelid), a.attnotnull, a.atttypmod,
col_description(a.attrelid, a.attnum) FROM pg_attribute a LEFT JOIN pg_attrdef d ON a.attrelid = d.adrelid AND a.attnum = d.adnum
WHERE a.attrelid = '"customers"'::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum;
-- a table's primary key
SELECT a.attname FROM (SELECT indrelid, indkey, generate_subscripts(indkey, 1) idx FROM pg_index WHERE indrelid = '"orders"'::regclass
AND indisprimary) i JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = i.indkey[i.idx] ORDER BY i.idx;
-- with_lock, and a join after it
BEGIN;
SELECT orders.* FROM orders WHERE orders.id = `99600 + n` LIMIT `1` FOR UPDATE;
UPDATE orders SET status = `'paid'` WHERE orders.id = `99600 + n`;
SELECT customers.country, SUM(orders.total) FROM orders INNER JOIN customers ON customers.id = orders.customer_id
WHERE orders.coupon IS NOT NULL GROUP BY customers.country;
COMMIT;
-- upsert_all
INSERT INTO daily_counts (day, kind, count) VALUES ('2025-01-01', 'a', 1), ('2025-01-01', 'b', 2), ('2025-01-01', `f'k{n}'`, 3)
ON CONFLICT (day, kind) DO UPDATE SET count = daily_counts.count + excluded.count RETURNING count;
-- delete_all with a limit
DELETE FROM orders WHERE orders.id IN (SELECT orders.id FROM orders WHERE orders.status = `'cancelled'` ORDER BY orders.id LIMIT `10`);
