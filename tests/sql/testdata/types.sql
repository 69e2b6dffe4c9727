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
