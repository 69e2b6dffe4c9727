-- The extension hstore. Its oid differs between the servers, so results are cast to text.
CREATE EXTENSION hstore;
SELECT ''::hstore::text, ' bb => 1, a=>"x \"y\"\\", "c c"=>NULL,d=>"NULL", a=>2 ,'::hstore::text, 'null=>nuLL'::hstore::text, '""=>""'::hstore::text;
CREATE TABLE things (id int, h hstore DEFAULT '' UNIQUE CHECK (NOT h ? 'bad'), many hstore[]);
INSERT INTO things VALUES (1, 'a=>1, b=>NULL, cc=>t', ARRAY['x=>1'::hstore]), (2, 'a=>-1.5e3, z=>007', NULL), (3, DEFAULT, '{}'), (4, NULL, NULL);
INSERT INTO things VALUES (5, 'z=>007,a=>-1.5e3');
INSERT INTO things VALUES (5, 'bad=>1');
SELECT h -> 'a', h['cc'], h -> ARRAY['cc', 'q'], h ? 'b', defined(h, 'b'), h ?| '{z,q}', h ?& '{a,b}', h @> 'b=>NULL', h <@ 'a=>1', h = '', many::text FROM things ORDER BY id;
SELECT (h || 'a=>9,n=>1')::text, (h - 'a'::text)::text, (h - ARRAY['a', 'b'])::text, (h - 'a=>1,b=>2'::hstore)::text, slice(h, '{a,q}')::text FROM things ORDER BY id;
SELECT akeys(h), avals(h), %% h, %# h, h::json::text, h::jsonb::text, hstore_to_json_loose(h)::text, hstore_to_jsonb_loose(h)::text, to_json(h)::text FROM things ORDER BY id;
SELECT id, e.*, skeys(h) FROM things, each(h) e ORDER BY 1, 2, 4;
SELECT hstore('a', NULL)::text, hstore(NULL, 'a')::text, hstore(ARRAY['a', '1', 'b', NULL])::text, hstore('{a,b}'::text[], '{1,2}'::text[])::text, hstore(ROW(1, true))::text, '{{a,1}}'::text[]::hstore::text;
SELECT hstore(ARRAY['a']);
SELECT hstore(ARRAY[NULL, 'a']);
CREATE TYPE pair AS (a int, b text);
SELECT populate_record(NULL::pair, 'a=>5')::text, (ROW(1, 'x')::pair #= 'b=>y')::text;
UPDATE things SET h['k'] = id::text WHERE id > 2 RETURNING h::text;
CREATE INDEX ON things ((h -> 'a'));
SELECT id FROM things WHERE h -> 'a' = '1';
SELECT pg_get_indexdef('things_expr_idx'::regclass);
SELECT count(*) FROM (SELECT DISTINCT h FROM things) t;
CREATE TABLE tagged AS SELECT n, hstore('k' || n % 7, nullif(n % 3, 0)::text) || hstore('n', n::text) AS h FROM generate_series(1, 60) n;
CREATE INDEX ON tagged USING gin (h);
SET enable_seqscan = off;
SELECT sum(n) FROM tagged WHERE h @> 'k1=>NULL' UNION ALL SELECT sum(n) FROM tagged WHERE 'k2=>2' <@ h UNION ALL SELECT sum(n) FROM tagged WHERE h @> ''
  UNION ALL SELECT sum(n) FROM tagged WHERE h ? 'k3' UNION ALL SELECT sum(n) FROM tagged WHERE h ?| '{k3,k4,NULL}' UNION ALL SELECT sum(n) FROM tagged WHERE h ?& '{n,k5}'
  UNION ALL SELECT sum(n) FROM tagged WHERE h = 'n=>1,k1=>1' UNION ALL SELECT sum(n) FROM tagged WHERE h <@ 'n=>1,k1=>1,z=>1' ORDER BY 1;
RESET enable_seqscan;
DROP EXTENSION hstore CASCADE;
