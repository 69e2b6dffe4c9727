-- Column definition lists.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
SELECT * FROM json_to_record('{"a": 1, "b": "x", "c": [1, 2], "d": {"e": null}}') AS t(a int, b varchar(3), c int[], d jsonb, z date);
SELECT t, t.a FROM jsonb_to_recordset('[{"a": 1.25}, {}]') t(a numeric(3, 1));
SELECT * FROM json_to_recordset(NULL) AS (a int);
SELECT * FROM jsonb_to_record(NULL) AS (a int);
SELECT * FROM json_to_recordset('[1]') AS (a int);
SELECT * FROM json_to_record('{"a": 0}') AS (a positive);
SELECT * FROM json_to_record('{}') AS (a int, a int);
SELECT * FROM abs(1) AS (a int);
CREATE TABLE batches (id int, items jsonb);
INSERT INTO batches VALUES (1, '[{"n": 1}, {"n": 2}]'), (2, '[]'), (3, '[{"n": 1}]');
CREATE VIEW items AS SELECT id, n FROM batches LEFT JOIN LATERAL jsonb_to_recordset(items) i(n int) ON true;
SELECT * FROM items ORDER BY 1, 2;
CREATE FUNCTION pairs() RETURNS SETOF record LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT id, 'x'::text FROM batches; END $$;
CREATE FUNCTION pair() RETURNS record LANGUAGE sql AS $$ SELECT 1, 'y'::text $$;
SELECT * FROM pairs() p(a int, b text), pair() q(c int, d text) ORDER BY 1;
SELECT * FROM pairs() p(a int);
SELECT * FROM pairs() p(a date, b text);
-- Which views can be changed.
CREATE VIEW plain AS SELECT id, id + 1 AS next FROM batches;
CREATE VIEW computed AS SELECT id + 1 AS next FROM plain;
SELECT relname, pg_relation_is_updatable(oid, true), pg_column_is_updatable(oid, 1::int2, true), pg_column_is_updatable(oid, 2::int2, true)
FROM pg_class WHERE relnamespace = 'declared'::regnamespace ORDER BY 1;
SELECT table_name::text, is_updatable::text FROM information_schema.views WHERE table_schema = 'declared' ORDER BY 1;
-- ctid tells equal rows apart.
CREATE TABLE twins (n int);
INSERT INTO twins VALUES (1), (1), (2), (2), (2), (3);
DELETE FROM twins a USING twins b WHERE a.n = b.n AND a.ctid < b.ctid;
UPDATE twins SET n = 4 WHERE ctid = ANY (ARRAY(SELECT ctid FROM twins ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED));
INSERT INTO twins SELECT * FROM twins;
DELETE FROM twins WHERE ctid NOT IN (SELECT DISTINCT ON (n) ctid FROM twins);
SELECT * FROM twins ORDER BY 1;
DO $$ DECLARE place record; BEGIN
    SELECT ctid AS id INTO place FROM twins WHERE n = 4;
    EXECUTE format('PREPARE by_ctid AS UPDATE twins SET n = 5 WHERE ctid = $1; EXECUTE by_ctid(%L)', place.id);
END $$;
SELECT * FROM twins ORDER BY 1;
-- What Rails and PostGraphile ask.
SELECT typname, typinput::regprocedure::text FROM pg_type WHERE typinput = 'array_in(cstring,oid,integer)'::regprocedure AND oid IN (23, 1007);
CREATE INDEX ordered ON batches (id DESC, (id + 1) NULLS FIRST) INCLUDE (items);
SELECT n, pg_index_column_has_property('ordered', n, 'asc'), pg_index_column_has_property('ordered', n, 'nulls_first') FROM generate_series(0, 4) n;
