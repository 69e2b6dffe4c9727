-- Ranges and multiranges.
SELECT '[1,5]'::int4range::text, ' ( 1 , 2 ) '::int8range::text, '(,)'::numrange::text, '[,"1.50"]'::numrange::text, 'EMPTY'::daterange::text;
SELECT '(2020-01-01,infinity]'::daterange::text, '[-infinity,2020-01-01 10:00+02)'::tstzrange::text, '["0001-01-01 BC",)'::daterange::text;
SELECT '{}'::int4multirange::text, ' { [5,6], empty, (,1), [1,3), [9,12), [10,11) } '::int4multirange::text, '{[1,2),(2,3]}'::nummultirange::text;
SELECT '[2,1]'::int4range;
SELECT '[1,2147483647]'::int4range;
SELECT '[1,2'::int4range;
SELECT '[1,2,3]'::int4range;
SELECT '[1,2] x'::int4range;
SELECT '[a,2]'::int4range;
SELECT '{[1,2],}'::int4multirange;
SELECT int4range(1, 5, '(]')::text, numrange(NULL, 1, '[]')::text, tsrange('2020-01-01', NULL)::text, int4multirange()::text,
  int4multirange(int4range(3, 4), int4range(1, 3))::text, multirange(numrange(1, 2))::text, int4range(1, 2)::int4multirange::text;
SELECT int4range(1, 2, 'x');
SELECT int4range(1, 2) + int4range(3, 4);
SELECT int4range(1, 9) - int4range(3, 4);
SELECT int4range(1, 9) @> '[2,3)', int4range(1, 9) && '[9,10)', 3 <@ int4range(1, 9), int4range(1, 9) = '[1,8]', lower('Ab'), ARRAY[1] @> '{1}';
CREATE TABLE spans (r numrange PRIMARY KEY);
INSERT INTO spans SELECT DISTINCT numrange(a, b, f) FROM unnest('{NULL,-1,2.5,3}'::numeric[]) a, unnest('{NULL,-1,2.5,3}'::numeric[]) b,
  unnest('{"[]","[)","(]","()"}'::text[]) f WHERE coalesce(a <= b, true);
INSERT INTO spans VALUES ('[2.50,3.0]');
SELECT r::text, lower(r), upper(r), isempty(r), lower_inc(r), upper_inc(r), lower_inf(r), upper_inf(r), r @> 2.5 FROM spans ORDER BY spans.r;
SELECT a.r::text, b.r::text, a.r @> b.r, a.r <@ b.r, a.r && b.r, a.r << b.r, a.r >> b.r, a.r &< b.r, a.r &> b.r, a.r -|- b.r, a.r < b.r,
  (a.r * b.r)::text, range_merge(a.r, b.r)::text, (multirange(a.r) - multirange(b.r))::text FROM spans a, spans b ORDER BY a.r, b.r;
SELECT r::text FROM spans WHERE r >= '[2.5,3)' AND r < '(3,)' ORDER BY spans.r DESC;
CREATE TABLE sets AS SELECT DISTINCT multirange(a.r) + multirange(b.r) AS m FROM spans a, spans b WHERE a.r << b.r AND upper_inc(a.r) OR isempty(a.r);
CREATE UNIQUE INDEX ON sets (m DESC);
SELECT md5(string_agg(concat_ws(' ', a.m, b.m, a.m @> b.m, a.m && b.m, a.m << b.m, a.m &< b.m, a.m &> b.m, a.m -|- b.m, a.m * b.m, a.m - b.m, a.m + b.m),
  ',' ORDER BY a.m, b.m)) FROM sets a, sets b;
SELECT md5(string_agg(concat_ws(' ', m @> r, r @> m, m && r, r >> m, r -|- m, m @> 3.0, lower(m), upper_inc(m), range_merge(m)), ',' ORDER BY m, r)) FROM sets, spans;
SELECT unnest('{[1,2),[5,)}'::int4multirange)::text;
SELECT range_agg(r)::text, range_intersect_agg(r)::text, (range_agg(r) FILTER (WHERE false))::text FROM spans WHERE r @> 2.7 AND NOT upper_inf(r);
CREATE TABLE stays (id int, during tstzrange DEFAULT '[2020-01-01,)' CHECK (NOT isempty(during)), days daterange[], UNIQUE (during, id));
INSERT INTO stays (id, days) VALUES (1, '{"[2020-01-01,2020-01-03]",empty,NULL}');
INSERT INTO stays VALUES (2, tstzrange('-infinity', 'infinity', '[]'), ARRAY[daterange(NULL, NULL)]);
SELECT id, during::text, days::text, to_json(during)::text FROM stays WHERE during @> timestamptz '2021-01-01' ORDER BY stays.during;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'stays'::regclass;
SELECT t.typname, t.typtype, t.typcategory, rngsubtype::regtype::text, rngmultitypid::regtype::text FROM pg_type t JOIN pg_range ON rngtypid = t.oid ORDER BY 1;
-- refused
CREATE TYPE wordrange AS RANGE (subtype = text);
