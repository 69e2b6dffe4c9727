-- Fields and domains have their collations. A whole record is not compared where one of them would decide.
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TYPE named AS (name text COLLATE "de-x-icu");
CREATE TABLE person (who named, everybody named[], login text COLLATE caseless, name text COLLATE "de-x-icu");
INSERT INTO person VALUES ('(a)', NULL, 'a', 'a'), ('(B)', NULL, 'A', 'B');
SELECT count(DISTINCT who) FROM person;
SELECT name FROM person ORDER BY (name, login);
SELECT name FROM person ORDER BY (who).name;
SELECT name FROM (SELECT name, ROW(name) r FROM person OFFSET 0) s ORDER BY (r).f1;
CREATE DOMAIN login AS text COLLATE caseless;
CREATE TABLE account (name login UNIQUE, other text);
ALTER TABLE account ALTER other TYPE login;
INSERT INTO account VALUES ('ann', 'x');
INSERT INTO account VALUES ('Ann');
SELECT other = 'X', 'a'::login = 'A' FROM account;
-- refused
SELECT name FROM person ORDER BY who;
SELECT name FROM person ORDER BY everybody;
SELECT count(*) FROM (SELECT DISTINCT ROW(login) FROM person) d;
SELECT r FROM (SELECT ROW(1, ROW(name)) r FROM person OFFSET 0) s ORDER BY r;
SELECT ROW('a')::named < ROW('B')::named;
SELECT FROM person a, person b WHERE a.who < b.who;
