-- The loops for batches whose values are all alike, and the rows that end that assumption.
CREATE TABLE t (id int PRIMARY KEY, kind text, code char(4), small smallint, big bigint, price numeric, note text);
INSERT INTO t SELECT g, (ARRAY['a', 'bb', '', 'cccccccccc'])[1 + g % 4], (ARRAY['x', 'x ', 'yz', NULL])[1 + g % 4 % (3 + g / 2900)], g % 300 - 150, g * 3000000000000000, (g % 977 / 100.0)::numeric(6, 2), repeat('ab', g % 23) || 'é' || g || repeat('aab', g % 7) FROM generate_series(1, 3000) g;
CREATE VIEW odd AS SELECT id, kind, code, small, CASE id WHEN 500 THEN 1.5 WHEN 1200 THEN NULL WHEN 2001 THEN 1e30 WHEN 2950 THEN 'NaN' ELSE price END AS price FROM t;

SELECT kind, code, count(*), sum(price), avg(small), sum(big), min(big), max(small) FROM t GROUP BY 1, 2;
SELECT kind, count(*), count(price), sum(price), avg(price), sum(price * (1 - price) + small) FROM odd GROUP BY 1;
SELECT id / 4 % 500, count(*), sum(price) FROM odd GROUP BY 1;
SELECT count(*), sum(big), sum(price * price), sum(price - 0.125), sum(7 + price), sum(big::numeric * price) FROM t;
SELECT count(*) FILTER (WHERE small > 0), sum(price) FILTER (WHERE kind = ''), sum(price) FROM odd WHERE id < 2900;
SELECT sum(small * 218::smallint), sum(id * 715827), sum(-id * 715827 - 2648), sum(big - id) FROM t;
SELECT sum(small * 219::smallint) FROM t;
SELECT sum(id * 715828) FROM t;
SELECT sum(-id * 715827 - 2649) FROM t;
SELECT sum(big + big) FROM t;

SELECT count(*) FROM odd WHERE price < 1.50 AND small <> id AND kind <> '';
SELECT count(*) FROM odd WHERE price >= 1.5 AND 9 > price AND kind = 'a' AND code = 'x';
SELECT count(*) FROM odd WHERE nullif(small, 7) <= id % 100 AND nullif(kind, 'a') <> 'bb';
SELECT count(*) FROM t WHERE small <> 0 AND 1000 / small > 9 AND kind <> nullif(kind || '', kind);

SELECT p, (SELECT count(*) FROM t WHERE note LIKE p), (SELECT count(*) FROM t WHERE nullif(note, 'abé1aab') NOT LIKE p), (SELECT count(*) FROM t WHERE code LIKE p) FROM unnest(ARRAY['%', '%%', 'x%', '% ', 'ab%ab', 'abé%', '%é1%', '%bé%9a%', '%aab%aab%aab', 'ab%%ba%%b', '%abababababababababé2%', '%b%b%b%b%b%b%b%b%b%', 'é%é', '%9', '%_9', '%\%%', '']) p;
SELECT count(*) FROM t WHERE note LIKE '%' || id % 10;
