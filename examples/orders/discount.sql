-- From now on every fourth unit is free, and empty orders don't count. The view goes on from where it is, with its open windows.
CALL cairn.replace_view('takings', $$
    SELECT window_start, item, count(*) AS orders, sum((units - units / 4) * cents) AS cents
    FROM orders JOIN prices USING (item), tumble(placed, '5 minutes')
    WHERE units > 0
    GROUP BY window_start, item $$);
