-- one session
-- ts_rewrite and ts_stat.
SELECT q, t, s, ts_rewrite(q::tsquery, t::tsquery, s::tsquery) FROM unnest(ARRAY['car', 'red & car:*A', 'car | bus | van | tram | ship', '!car & (red | blue)', 'red <-> car <2> park', 'old <-> (red <-> car)', 'car & fast & red & new', '']) q, unnest(ARRAY['car', 'red & car', 'bus | car', 'red <-> car', 'red <2> car', '!car', 'absent', '']) t, unnest(ARRAY['auto', 'car | auto', 'motor <-> car', '']) s ORDER BY 1, 2, 3;
CREATE TABLE synonyms (n int PRIMARY KEY, target tsquery, substitute tsquery);
INSERT INTO synonyms VALUES (1, 'nyc', 'new <-> york'), (2, 'new <-> york', 'manhattan | brooklyn'), (3, NULL, 'x'), (4, 'hotel', NULL), (5, 'cheap', ''), (6, '', 'y');
SELECT q, ts_rewrite(q::tsquery, 'SELECT target, substitute FROM synonyms ORDER BY n') FROM unnest(ARRAY['nyc & hotel', 'cheap', 'cheap & flight', 'b & a', '']) q ORDER BY 1;
SELECT ts_rewrite('a', 'SELECT target FROM synonyms');
SELECT ts_rewrite('a', 'SELECT target, n FROM synonyms');
CREATE TABLE notes (id int PRIMARY KEY, words tsvector);
INSERT INTO notes VALUES (1, 'cat:1A,4 dog:2B'), (2, 'cat bird'), (3, NULL), (4, ''), (5, 'dog:1A,2A,3C');
SELECT * FROM ts_stat('SELECT words FROM notes') ORDER BY word;
SELECT w, s.* FROM unnest(ARRAY['a', 'BC', 'd', '', '?']) w, ts_stat('SELECT words FROM notes;', w) s ORDER BY 1, 2;
SELECT * FROM ts_stat('SELECT words FROM notes WHERE id < 0');
SELECT * FROM ts_stat(NULL);
SELECT * FROM ts_stat('SELECT id FROM notes');
SELECT * FROM ts_stat('SELECT words FROM nowhere');
SELECT * FROM ts_stat('SELECT words FROM notes; SELECT words FROM notes');
SELECT * FROM ts_stat('DELETE FROM notes RETURNING words');
-- The query does not see what its statement writes, but sees the transaction's earlier changes.
BEGIN;
INSERT INTO notes VALUES (6, 'fish');
INSERT INTO notes SELECT 100 + g, (SELECT sum(ndoc)::text::tsvector FROM ts_stat('SELECT words FROM notes WHERE id < ' || 1000 + g)) FROM generate_series(1, 2) g;
SELECT * FROM notes WHERE id > 100 ORDER BY id;
ROLLBACK;
-- It has the caller's rights, also in a view.
CREATE VIEW vocabulary AS SELECT word FROM ts_stat('SELECT words FROM notes');
CREATE ROLE word_counter;
GRANT USAGE ON SCHEMA search_queries TO word_counter;
GRANT SELECT ON vocabulary TO word_counter;
SET ROLE word_counter;
TABLE vocabulary;
RESET ROLE;
SELECT * FROM vocabulary ORDER BY word;
DROP OWNED BY word_counter;
DROP ROLE word_counter;
CREATE TABLE itself (query text);
INSERT INTO itself VALUES ('SELECT word::tsvector FROM itself, ts_stat(query)');
SELECT word FROM itself, ts_stat(query);
-- accepted
DO $$ BEGIN PERFORM ts_rewrite((repeat('a & ', 2000) || 'a')::tsquery, 'a', (repeat('b | ', 2000) || 'b')::tsquery); RAISE 'it has no limit'; EXCEPTION WHEN program_limit_exceeded THEN END $$;
