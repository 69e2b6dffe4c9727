-- sent: unnamed

-- revenue by month
SELECT date_trunc('month', created) AS month, count(*), sum(total), round(avg(total), 2) FROM orders WHERE status <> 'cancelled' GROUP BY 1 ORDER BY 1;
-- revenue by day, without gaps
SELECT day::date, coalesce(sum(o.total), 0) FROM generate_series(timestamptz '2024-11-01', '2024-11-30', '1 day') day
LEFT JOIN orders o ON o.created >= day AND o.created < day + interval '1 day' GROUP BY 1 ORDER BY 1;
-- one day, by a cast
SELECT count(*), sum(total) FROM orders WHERE created::date = `'2024-11-05'`;
-- a dashboard's tiles
SELECT (SELECT count(*) FROM orders WHERE status = 'pending'), (SELECT sum(total) FROM orders WHERE created >= `'2024-12-12'`),
(SELECT count(*) FROM customers WHERE joined >= `'2024-11-01'`), (SELECT max(id) FROM order_items WHERE id < 200000);
-- the best products of a month
SELECT p.sku, sum(i.quantity * i.price) AS revenue FROM order_items i JOIN orders o ON o.id = i.order_id JOIN products p ON p.id = i.product_id
WHERE o.created >= `'2024-11-01'` AND o.created < `'2024-12-01'` GROUP BY p.sku ORDER BY revenue DESC, p.sku LIMIT 10;
-- totals by country and state
SELECT c.country, o.status, sum(o.total) FROM orders o JOIN customers c ON c.id = o.customer_id GROUP BY ROLLUP (c.country, o.status);
-- cohorts
WITH firsts AS (SELECT customer_id, date_trunc('month', min(created)) AS cohort FROM orders GROUP BY 1)
SELECT f.cohort, date_trunc('month', o.created), count(DISTINCT o.customer_id) FROM orders o JOIN firsts f USING (customer_id) GROUP BY 1, 2;
-- products that are bought together
SELECT b.product_id, count(*) FROM order_items a JOIN order_items b ON b.order_id = a.order_id AND b.product_id <> a.product_id
WHERE a.product_id = `5 + n % 5` GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5;
-- customers who have left
SELECT count(*) FROM customers c WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE o.customer_id = c.id AND o.created > `'2024-09-01'`);
-- customers who have left, by EXCEPT
SELECT customer_id FROM orders WHERE created BETWEEN '2024-10-01' AND '2024-10-08' EXCEPT SELECT customer_id FROM orders WHERE created > `'2024-11-15'`;
-- a running total
SELECT id, sum(total) OVER (ORDER BY created, id) FROM orders WHERE customer_id = `10 + n % 5` ORDER BY created, id;
-- a customer's rank
SELECT rank FROM (SELECT customer_id, rank() OVER (ORDER BY spent DESC) FROM customer_totals) r WHERE customer_id = `77 + n`;
-- a page with its total
SELECT id, total, count(*) OVER () FROM orders WHERE status = `'shipped'` ORDER BY created DESC, id LIMIT 25;
-- duplicates
SELECT name, count(*) FROM customers GROUP BY name HAVING count(*) > 5;
-- orphans
SELECT count(*) FROM label_links l LEFT JOIN issues i ON i.id = l.target_id WHERE l.target_type = 'Issue' AND i.id IS NULL;
-- one row of a grouped view
SELECT * FROM order_summaries WHERE id = `80001 + n`;
-- a customer's rows of a grouped view
SELECT * FROM order_summaries WHERE customer_id = `900 + n` ORDER BY created DESC, id LIMIT 10;
-- a join with a grouped view
SELECT c.id, t.orders, t.spent FROM customers c JOIN customer_totals t ON t.customer_id = c.id WHERE c.referrer_id = `100 + n`;
-- a view with DISTINCT ON
SELECT id FROM latest_orders WHERE customer_id IN (`400 + n`, `1400 + n`);
-- a view with a window
SELECT id, number FROM numbered_orders WHERE customer_id = `400 + n` AND number <= 3;
-- a feed from a UNION ALL view
SELECT * FROM activity WHERE user_id = (SELECT id FROM users WHERE lower(username) = `f'member{n + 200}'`) ORDER BY created_at DESC, kind, id LIMIT 20;
-- the newest of two tables
SELECT id, created_at FROM (SELECT id, created_at FROM posts UNION ALL SELECT id, bumped_at FROM topics WHERE deleted_at IS NULL) u
WHERE created_at < `'2024-12-01'` ORDER BY created_at DESC LIMIT 24;
-- the newest events of all partitions
SELECT * FROM events ORDER BY at DESC LIMIT `50`;
-- a user's events
SELECT * FROM events WHERE user_id = `1 + n` AND at > `'2024-06-01'` ORDER BY at DESC LIMIT 20;
-- an event without its time
SELECT * FROM events WHERE id = `70000 + n`;
-- the last event's day
SELECT kind, count(*) FROM events WHERE at > (SELECT max(at) FROM events) - interval '1 day' GROUP BY kind;
-- daily active users
SELECT at::date, count(DISTINCT user_id) FROM events WHERE at >= `'2024-11-01'` GROUP BY 1 ORDER BY 1;
-- a funnel
SELECT count(*) FILTER (WHERE viewed), count(*) FILTER (WHERE viewed AND bought) FROM (SELECT bool_or(kind = 'view') AS viewed,
bool_or(kind = 'buy') AS bought FROM events WHERE at >= `'2024-10-01'` GROUP BY user_id) u;
-- percentiles of the slowest paths
SELECT path, percentile_disc(0.95) WITHIN GROUP (ORDER BY duration_ms) AS p95 FROM events WHERE at >= `'2024-11-01'` GROUP BY path
HAVING count(*) > 20 ORDER BY p95 DESC, path LIMIT 10;
-- visits, from the gaps between events
SELECT count(*) FILTER (WHERE gap IS NULL OR gap > interval '30 minutes') FROM (SELECT at - lag(at) OVER (PARTITION BY user_id ORDER BY at) AS gap
FROM events WHERE at >= `'2024-12-01'`) g;
-- the event before each order
SELECT o.id, e.path FROM orders o LEFT JOIN LATERAL (SELECT path FROM events e WHERE e.user_id = o.customer_id AND e.at <= o.created
ORDER BY e.at DESC LIMIT 1) e ON true WHERE o.id BETWEEN `90001 + n` AND `90050 + n`;
-- a join on an expression
SELECT t.id, r.ref FROM unnest(`[f'T-{n + 100 * i}' for i in range(1, 11)]`::text[]) r (ref) JOIN tasks t ON t.details ->> 'ref' = r.ref;
-- a join with OR
SELECT u.id, count(*) FROM users u JOIN follows f ON f.account_id = u.id OR f.target_account_id = u.id WHERE u.id IN (`500 + n`, `600 + n`) GROUP BY u.id;
-- an export
SELECT o.id, o.created, c.email, o.total FROM orders o JOIN customers c ON c.id = o.customer_id WHERE o.created >= `'2024-11-15'` ORDER BY o.id;
-- a routine with optional filters
SELECT id FROM find_orders(`2500 + n`);
-- a routine that places an order
SELECT place_order(`7000 + n`, `[10 + n, 2000 + n, 4500]`);
-- a rollup by MERGE
MERGE INTO daily_counts d USING (SELECT at::date AS day, kind, count(*) FROM events WHERE at >= `'2024-12-10'` GROUP BY 1, 2) s
ON d.day = s.day AND d.kind = s.kind WHEN MATCHED THEN UPDATE SET count = s.count WHEN NOT MATCHED THEN INSERT VALUES (s.day, s.kind, s.count);
-- adding a foreign key
ALTER TABLE topic_users ADD CONSTRAINT topic_exists FOREIGN KEY (topic_id) REFERENCES topics;
ALTER TABLE topic_users DROP CONSTRAINT topic_exists;
-- a helper function for each row
SELECT sum(with_tax(total)) FROM orders WHERE created >= `'2024-11-01'`;
