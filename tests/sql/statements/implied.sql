-- one session
CREATE TABLE moments (id int PRIMARY KEY, at timestamp, day date, flag bool, n int);
INSERT INTO moments SELECT g, timestamp '2021-03-28' + g * interval '20 min', date '2021-03-20' + g, nullif(g % 3, 2) = 1, g FROM generate_series(1, 15) g;
INSERT INTO moments SELECT g + 20, timestamp '2021-10-31' + g * interval '20 min', date '2021-10-25' + g FROM generate_series(1, 15) g;
INSERT INTO moments VALUES (50, 'infinity', 'infinity'), (51, '-infinity', '-infinity'), (52, NULL, NULL);
CREATE INDEX ON moments (at);
CREATE INDEX ON moments (day DESC);
CREATE INDEX ON moments (flag, n);
CREATE INDEX ON moments (id) WHERE n > 5 AND n <> 9;
SET timezone = 'Europe/Berlin';
SELECT t::text AS shown, ARRAY(SELECT id FROM moments WHERE at = t ORDER BY 1), (SELECT sum(id) FROM moments WHERE at > t), (SELECT sum(id) FROM moments WHERE t >= at)
    FROM (SELECT d + g * interval '20 min' FROM unnest('{2021-03-27 23:00Z, 2021-10-30 23:00Z}'::timestamptz[]) d, generate_series(0, 12) g) v (t) ORDER BY t;
SELECT t::text AS shown, ARRAY(SELECT id FROM moments WHERE day = t ORDER BY 1), (SELECT sum(id) FROM moments WHERE day >= t), (SELECT sum(id) FROM moments WHERE day < t::timestamp)
    FROM unnest('{2021-03-28 00:00, 2021-03-28 00:01, 2021-10-30 23:59, infinity, -infinity, NULL}'::timestamptz[]) t ORDER BY t;
SELECT count(*) FROM moments WHERE at < timestamptz '294276-12-31 12:00Z' AND at > timestamptz '4714-11-24 12:00Z BC';
SELECT id FROM moments WHERE flag IS TRUE ORDER BY 1;
SELECT id FROM moments WHERE flag IS FALSE AND n IN (3, 6, 7, NULL) ORDER BY 1;
SELECT id FROM moments WHERE flag IN (true, false) AND n IN (3, 4, 4, 5) ORDER BY flag DESC, n DESC;
SELECT id FROM moments WHERE flag >= false AND n >= 4 AND n < 9 ORDER BY 1;
SELECT id FROM moments WHERE n >= 5 AND n < 9 ORDER BY 1;
SELECT id FROM moments WHERE n >= 6 AND n <= 9 ORDER BY 1;
SELECT id FROM moments WHERE n IN (6, 9) ORDER BY 1;
SELECT id FROM moments WHERE n > 9 ORDER BY 1;
SELECT * FROM (SELECT id, rank() OVER (ORDER BY flag) r FROM moments) m WHERE r <= 6 ORDER BY 1;
RESET timezone;
DROP TABLE moments;
