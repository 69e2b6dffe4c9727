-- hstore, tsvector and tsquery are not stored in their order.
CREATE EXTENSION IF NOT EXISTS hstore SCHEMA whole_value_order;
CREATE TABLE stores (h hstore PRIMARY KEY);
INSERT INTO stores VALUES (''), ('""=>""'), ('""=>NULL'), ('a=>NULL'), ('a=>""'), ('a=>b'), ('ab=>""'), ('a=>"",b=>""'), ('b=>1'), ('aa=>1'), ('b=>1,aa=>2'), ('é=>1'), ('a=>bcd'), ('a=>b,c=>d'), ('a=>NULL,b=>c'), ('a=>b,c=>NULL');
SELECT h::text FROM stores s ORDER BY s.h;
SELECT count(*) FROM stores WHERE h > 'aa=>1';
SELECT count(*) FROM stores WHERE h BETWEEN 'a=>b' AND 'b=>1' AND (1, h) <> (1, 'b=>1');
SELECT h::text, rank() OVER (ORDER BY h DESC) FROM stores ORDER BY 2;
SELECT array_agg(DISTINCT h)::text FROM stores;
SELECT h::text FROM stores s ORDER BY ARRAY[s.h];
CREATE TABLE vectors (v tsvector);
CREATE INDEX ON vectors (v);
INSERT INTO vectors VALUES (''), ('b'), ('a'), ('aa'), ('a b'), ('abcdef'), ('abcde'), ('a:1'), ('ab:1'), ('a:2'), ('a:1A'), ('a:1B'), ('a:1,2'), ('a:1 b'), ('a b:1'), ('a:1,2 b:1'), ('a:1 b:1,2'), ('é'), (NULL);
SELECT v::text FROM vectors s ORDER BY s.v;
SELECT count(*) FILTER (WHERE v < 'a:1'), count(*) FILTER (WHERE v >= ALL (ARRAY['b', 'a:2']::tsvector[])), count(*) FILTER (WHERE v < ANY (SELECT 'a b'::tsvector)) FROM vectors;
CREATE TABLE queries (q tsquery);
INSERT INTO queries VALUES (''), ('a'), ('b'), ('c'), ('d'), ('é'), ('moscow'), ('london'), ('!a'), ('!b'), ('a & b'), ('b & a'), ('a | b'), ('a <-> b'), ('a <2> b'), ('!!a'), ('a & b & c'), ('a & (b | c)'), ('(a | b) & c'), ('a <-> b <2> c'), ('a <2> b <-> c'), ('a <-> (b <-> c)'), ('!a & !b'), ('!(a & !b)');
SELECT q::text FROM queries s ORDER BY s.q;
SELECT count(*) FROM queries WHERE q <= 'a | b';
DROP TABLE stores;
DROP EXTENSION hstore;
SELECT greatest(v, 'a') FROM vectors ORDER BY v;
SELECT r FROM (SELECT ROW(v) r FROM vectors OFFSET 0) s ORDER BY r;
-- refused
CREATE TABLE by_words (v tsvector) PARTITION BY RANGE (v);
