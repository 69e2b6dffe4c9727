SELECT 'orders', count(*) FROM orders HAVING count(*) <> 50000 + :buy;
SELECT 'customers', count(*) FROM customers HAVING count(*) <> 10000 + :register;
SELECT 'the stock of product', id FROM products LEFT JOIN (SELECT product, sum(amount) AS sold FROM orders GROUP BY 1) s ON product = id
    WHERE stock + sold IS DISTINCT FROM 1000000;
SET enable_seqscan = off;
SELECT 'orders by customer', count(*) FROM orders WHERE customer > 0 HAVING count(*) <> 50000 + :buy;
SELECT 'orders by product', count(*) FROM orders WHERE product > 0 HAVING count(*) <> 50000 + :buy;
