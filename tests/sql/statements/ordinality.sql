-- WITH ORDINALITY of functions that return no set.
CREATE TABLE pair (a int, b text);
INSERT INTO pair VALUES (1, 'x'), (2, 'y');
CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql AS 'SELECT 2 * $1';
CREATE FUNCTION pair_at(int) RETURNS pair LANGUAGE sql AS 'SELECT * FROM pair WHERE a = $1';
SELECT * FROM abs(-3) WITH ORDINALITY;
SELECT * FROM twice(4) WITH ORDINALITY t (v, n);
SELECT * FROM pair_at(2) WITH ORDINALITY;
SELECT * FROM ROWS FROM (twice(1), upper('a')) WITH ORDINALITY;
SELECT * FROM pair, twice(a) WITH ORDINALITY ORDER BY a LIMIT 2;
CREATE VIEW numbered AS SELECT * FROM pair_at(1) WITH ORDINALITY;
TABLE numbered;
