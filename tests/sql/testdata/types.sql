CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE DOMAIN positive AS int DEFAULT 1 NOT NULL CHECK (VALUE > 0);
CREATE DOMAIN below_ten AS positive CHECK (VALUE < 10);
CREATE DOMAIN cheerful AS text CHECK (VALUE::mood > 'sad');
CREATE TYPE place AS (street varchar(20), number below_ten);
CREATE TYPE a_person AS (name text, home place, moods mood[]);
COMMENT ON DOMAIN positive IS 'above zero';
COMMENT ON TYPE place IS 'where';
CREATE TABLE people (home place PRIMARY KEY, who a_person, rank below_ten, earlier place[]) /* partitioned */;
INSERT INTO people SELECT ROW('street ' || n, 1 + n % 9)::place, ROW('a "b"', ROW('c', 2), '{glad}'::mood[])::a_person, 3, '{"(x,1)",NULL}'
  FROM generate_series(1, 40) n;
CREATE VIEW streets AS SELECT (home).street, ROW('x', rank)::place AS made FROM people;
CREATE SCHEMA tools;
CREATE EXTENSION citext SCHEMA tools;
CREATE EXTENSION hstore;
CREATE TABLE accounts (name tools.citext PRIMARY KEY, settings hstore DEFAULT 'a=>1' CHECK (NOT settings ? 'bad'),
  aliases tools.citext[], flags bit(11) DEFAULT B'10000000001', more varbit) /* partitioned */;
CREATE INDEX ON accounts ((settings -> 'n'));
INSERT INTO accounts SELECT 'Name' || n, hstore('n', n::text) || 'none=>NULL', '{A,b}', n::bit(11), B'' FROM generate_series(1, 40) n;
CREATE TABLE periods (during tstzrange PRIMARY KEY, amounts numrange[], days datemultirange, counts int8range) /* partitioned */;
INSERT INTO periods SELECT tstzrange(timestamptz '2020-01-01' + n * interval '1 hour', NULL), ARRAY[numrange(-0.5, n, '(]'), 'empty'],
  '{(,2000-01-01), [2020-01-01,infinity]}', int8range(1, n) FROM generate_series(1, 40) n;
CREATE EXTENSION btree_gist;
CREATE TABLE stays (id int PRIMARY KEY, room int, first date, last date,
  EXCLUDE USING gist (daterange(first, last) WITH &&, room WITH =) WHERE (room > 0) DEFERRABLE) /* partitioned */;
INSERT INTO stays SELECT n, n % 3, date '2020-01-01' + n, date '2020-01-04' + n FROM generate_series(1, 40) n;
CREATE INDEX ON accounts USING gin (settings);
CREATE FUNCTION moved(p place, n positive) RETURNS place LANGUAGE sql AS 'SELECT p.street, n';
CREATE FUNCTION everyone() RETURNS SETOF people LANGUAGE sql AS 'SELECT * FROM public.people';
