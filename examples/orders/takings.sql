-- What each item takes in five minutes, from the topic "orders" to the topic "takings" and to Parquet files.
-- It needs a bucket and the topic:
--     curl -X PUT 127.0.0.1:7000/orders
--     cairn sql "SELECT cairn.create_topic('orders', 2)"
--     cairn sql < takings.sql
CREATE TABLE prices (item text PRIMARY KEY, cents int NOT NULL);
INSERT INTO prices VALUES ('tea', 350), ('coffee', 420), ('cake', 500);

CREATE VIEW orders AS SELECT * FROM read_topic('orders') AS o (item text, units int, placed timestamp);

CREATE MATERIALIZED VIEW takings WITH (
    continuous,
    lookup = 'prices',                                    -- a new price leaves earlier orders alone
    watermark = '30 seconds', idle_timeout = '5 minutes', -- a window waits for the slowest partition
    emit = 'final',                                       -- and gives its rows once, when it closes
    on_error = 'skip',                                    -- bad records go to cairn.set_aside_rows('takings')
    retention = '7 days',                                 -- older rows stay only in the sinks
    topic = 'takings', topic_key = 'item',
    files = '/orders/takings', files_interval = '10 seconds'
) AS
SELECT window_start, item, count(*) AS orders, sum(units * cents) AS cents
FROM orders JOIN prices USING (item), tumble(placed, '5 minutes')
GROUP BY window_start, item;
