-- What server_surface_test.py reads the catalogs over. Each object has `sample` in its name or in that of its schema.
CREATE ROLE sample_readers;
CREATE ROLE sample_clerk CREATEDB CONNECTION LIMIT 5 IN ROLE sample_readers;
ALTER ROLE sample_clerk SET work_mem = '8MB';
CREATE SCHEMA sample;
SET search_path = sample;
CREATE TYPE mood AS ENUM ('sad', 'happy');
CREATE TYPE pair AS (low integer, label varchar(9));
CREATE DOMAIN code AS varchar(8) DEFAULT 'none' NOT NULL CHECK (VALUE <> '');
CREATE COLLATION bytewise (locale = 'C');
CREATE SEQUENCE ticket AS integer START 100 INCREMENT 5 MAXVALUE 100000 CYCLE;
CREATE FUNCTION twice(n integer, plus integer DEFAULT 0) RETURNS integer IMMUTABLE RETURN 2 * n + plus;
CREATE TABLE author (
    id serial PRIMARY KEY,
    forgotten integer,
    name varchar(40) COLLATE bytewise NOT NULL UNIQUE,
    feeling mood DEFAULT 'happy',
    tags text[],
    active boolean NOT NULL DEFAULT true,
    key code,
    span pair
) WITH (fillfactor = 70);
ALTER TABLE author DROP COLUMN forgotten;
CREATE TABLE book (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    author_id integer NOT NULL REFERENCES author ON DELETE CASCADE DEFERRABLE,
    title text NOT NULL,
    pages smallint CHECK (twice(pages) > 0),
    price numeric(8, 2),
    weight double precision,
    number integer DEFAULT nextval('ticket'),
    added timestamp(3) with time zone,
    details jsonb,
    token uuid,
    flags bit(3),
    loan interval day to second(2),
    shelves int4range,
    shouted text GENERATED ALWAYS AS (upper(title)) STORED,
    EXCLUDE USING gist (shelves WITH &&)
);
CREATE INDEX book_recent ON book (added DESC, pages NULLS FIRST) INCLUDE (price) WHERE pages > 10;
CREATE INDEX book_lower_title ON book (lower(title));
CREATE INDEX book_details ON book USING gin (details);
CREATE TABLE sale (day date, amount integer) PARTITION BY RANGE (day);
CREATE TABLE sale_2024 PARTITION OF sale FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE VIEW titles (writer, title, sides) AS
    SELECT a.name, b.title, twice(b.pages) FROM author a JOIN book b ON b.author_id = a.id;
CREATE VIEW active AS SELECT id, name FROM author WHERE active WITH LOCAL CHECK OPTION;
CREATE MATERIALIZED VIEW writers AS SELECT writer FROM titles;
CREATE FUNCTION longest() RETURNS bigint BEGIN ATOMIC SELECT twice(max(pages)) + nextval('ticket') FROM book; END;
CREATE FUNCTION listed(VARIADIC ids integer[]) RETURNS TABLE (id integer) LANGUAGE sql STABLE STRICT
    SECURITY DEFINER SET work_mem = '1MB' AS 'SELECT unnest(ids)';
CREATE PROCEDURE rest(INOUT hours integer) LANGUAGE plpgsql AS 'BEGIN END';
CREATE AGGREGATE doubled(integer) (sfunc = twice, stype = integer, initcond = '0');
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER kept BEFORE UPDATE OF title ON book FOR EACH ROW WHEN (NEW.pages > 1) EXECUTE FUNCTION keep('a');
ALTER TABLE book ENABLE ROW LEVEL SECURITY;
CREATE POLICY cheap ON book TO sample_readers USING (price < 10) WITH CHECK (pages > 1);
CREATE PUBLICATION sample_authors FOR TABLE author (id, name) WHERE (id > 0);
GRANT USAGE ON SCHEMA sample TO sample_readers;
GRANT SELECT ON book TO sample_readers;
GRANT UPDATE (name) ON author TO sample_clerk;
GRANT USAGE ON ticket TO sample_clerk;
REVOKE EXECUTE ON FUNCTION longest FROM PUBLIC;
ALTER DEFAULT PRIVILEGES IN SCHEMA sample GRANT SELECT ON TABLES TO sample_readers;
COMMENT ON SCHEMA sample IS 'A shop';
COMMENT ON TABLE book IS 'For sale';
COMMENT ON COLUMN book.id IS 'Never reused';
COMMENT ON FUNCTION twice IS 'Doubles';
INSERT INTO author (name) VALUES ('first'), ('second');
INSERT INTO book (author_id, title, pages) VALUES (1, 'one', 20), (1, 'two', 30), (2, 'three', 40);
ALTER TABLE author ADD COLUMN rank integer DEFAULT 7;
ANALYZE book;
RESET search_path;
PREPARE sample_statement (integer) AS SELECT $1;
DECLARE sample_cursor SCROLL CURSOR WITH HOLD FOR SELECT 1;
