-- A schema with one of each thing that the catalogs describe. Expressions are spelled as PostgreSQL prints them.
CREATE SCHEMA archive;
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
CREATE SEQUENCE ticket AS integer START 100 INCREMENT 5 MAXVALUE 100000 CYCLE;

CREATE TABLE author (
    id serial PRIMARY KEY,
    forgotten text,
    name varchar(40) NOT NULL UNIQUE,
    "Nick Name" text DEFAULT 'it''s me',
    feeling mood DEFAULT 'ok',
    born date,
    tags text[],
    active boolean NOT NULL DEFAULT true
);
ALTER TABLE author DROP COLUMN forgotten;
COMMENT ON TABLE author IS 'Writes books';
COMMENT ON COLUMN author.name IS 'In full';

CREATE TABLE book (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    author_id integer NOT NULL REFERENCES author ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,
    title text NOT NULL,
    code char(3),
    pages smallint DEFAULT 1 CHECK (pages > 0),
    price numeric(8, 2),
    weight double precision,
    serial_number integer DEFAULT nextval('ticket'),
    added timestamp(3) with time zone DEFAULT now(),
    details jsonb,
    cover bytea,
    token uuid,
    loan interval,
    shouted text GENERATED ALWAYS AS (upper(title)) STORED,
    UNIQUE (author_id, title)
);
CREATE INDEX book_recent ON book (added DESC, pages NULLS FIRST) WHERE pages > 10;
CREATE INDEX book_lower_title ON book (lower(title));
CREATE INDEX author_name_like ON author (name varchar_pattern_ops);

CREATE TABLE archive.note (
    author_id integer,
    title text,
    body text,
    FOREIGN KEY (author_id, title) REFERENCES book (author_id, title) ON UPDATE SET NULL
);

CREATE VIEW titles (writer, title) AS SELECT a.name, b.title FROM author a JOIN book b ON b.author_id = a.id;
CREATE VIEW all_writers AS SELECT writer FROM titles;

INSERT INTO author (name, feeling, born, tags) VALUES ('first', 'happy', '1970-01-02', '{a,"b c"}'), ('second', NULL, NULL, NULL);
INSERT INTO book (author_id, title, code, pages, price, weight, added, details, cover, token, loan) VALUES
    (1, E'tab\there', 'x', 20, 9.5, 0.1, '2024-01-02 03:04:05.678+01', '{"k": [1, 2.50]}', '\x00ff',
     'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '1 month -2 days 03:00'),
    (2, 'é', NULL, 1, NULL, 'NaN', NULL, NULL, NULL, NULL, NULL);
INSERT INTO archive.note VALUES (2, 'é', E'line\nbreak \\ and more');
