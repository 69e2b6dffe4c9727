-- sent: prepared

-- findUnique
SELECT public.customers.id, public.customers.email FROM public.customers
WHERE (public.customers.token = md5(`str(n + 1)`)::uuid AND 1=1) LIMIT `1` OFFSET `0`;
-- findMany by an enum
SELECT public.orders.id, public.orders.status::text FROM public.orders WHERE public.orders.status = CAST(`'pending'`::text AS public.order_status)
ORDER BY public.orders.id DESC LIMIT `20` OFFSET `0`;
-- a cursor on the key
SELECT public.orders.* FROM public.orders WHERE public.orders.id >= (SELECT public.orders.id FROM public.orders
WHERE (public.orders.id) = (`50000 + n`)) ORDER BY public.orders.id ASC LIMIT `20` OFFSET `1`;
-- a cursor on two columns
SELECT public.orders.* FROM public.orders WHERE ((public.orders.created = (SELECT public.orders.created FROM public.orders
WHERE (public.orders.id) = (`90001 + n`)) AND public.orders.id <= (SELECT public.orders.id FROM public.orders WHERE (public.orders.id) = (`90001 + n`)))
OR (public.orders.created < (SELECT public.orders.created FROM public.orders WHERE (public.orders.id) = (`90001 + n`))))
ORDER BY public.orders.created DESC, public.orders.id DESC LIMIT `20` OFFSET `1`;
-- count
SELECT COUNT(*) FROM (SELECT public.orders.id FROM public.orders WHERE public.orders.customer_id = `2 + n % 3` OFFSET `0`) AS sub;
-- _count of a relation
SELECT public.customers.id, COALESCE(aggr.count_orders, 0) FROM public.customers LEFT JOIN (SELECT public.orders.customer_id,
COUNT(*) AS count_orders FROM public.orders WHERE 1=1 GROUP BY public.orders.customer_id) AS aggr ON (public.customers.id = aggr.customer_id)
WHERE public.customers.email = `f'c{n + 700}@example.com'` LIMIT `1` OFFSET `0`;
-- ordered by a relation's count
SELECT public.products.id FROM public.products LEFT JOIN (SELECT public.order_items.product_id, COUNT(*) AS orderby_aggregator
FROM public.order_items WHERE 1=1 GROUP BY public.order_items.product_id) AS o ON (public.products.id = o.product_id) WHERE 1=1
ORDER BY COALESCE(o.orderby_aggregator, `0`) DESC, public.products.id LIMIT `10` OFFSET `0`;
-- some
SELECT public.customers.id FROM public.customers WHERE (public.customers.id) IN (SELECT t1.customer_id FROM public.orders AS t1
WHERE (t1.status = CAST(`'pending'`::text AS public.order_status) AND t1.customer_id IS NOT NULL)) ORDER BY public.customers.id ASC LIMIT `20` OFFSET `0`;
-- none
SELECT public.orders.id FROM public.orders WHERE public.orders.customer_id = `90 + n` AND (public.orders.id) NOT IN (SELECT t1.order_id
FROM public.order_items AS t1 WHERE (t1.quantity > `3` AND t1.order_id IS NOT NULL)) OFFSET `0`;
-- is, through two relations
SELECT public.order_items.id FROM public.order_items LEFT JOIN public.orders AS j1 ON (j1.id) = (public.order_items.order_id)
LEFT JOIN public.customers AS j2 ON (j2.id) = (j1.customer_id) WHERE ((j2.email = `f'c{n + 700}@example.com'` AND (j2.id IS NOT NULL))
AND (j1.id IS NOT NULL)) OFFSET `0`;
-- include, by a lateral join
SELECT t1.id, t1.email, c.data FROM public.customers AS t1 LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG(data), '[]') AS data FROM
(SELECT t4.data FROM (SELECT JSONB_BUILD_OBJECT('id', t3.id, 'total', t3.total) AS data FROM (SELECT t2.* FROM public.orders AS t2
WHERE t1.id = t2.customer_id ORDER BY t2.created DESC, t2.id LIMIT `5`) AS t3) AS t4) AS t5) AS c ON true ORDER BY t1.id ASC LIMIT `20`;
-- findUnique calls in one batch
SELECT public.memberships.* FROM public.memberships WHERE ((organization_id = `8` AND user_id = `2`) OR (organization_id = `15` AND user_id = `3`)
OR (organization_id = `22` AND user_id = `4`) OR (organization_id = `29` AND user_id = `5 + n`)) OFFSET `0`;
-- update
UPDATE public.products SET stock = (public.products.stock - `1`) WHERE (public.products.sku = `f'SKU-{n + 1}'` AND 1=1)
RETURNING public.products.id, public.products.stock;
