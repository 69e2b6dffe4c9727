-- The extensions cube and earthdistance.
CREATE FUNCTION latitude(int) RETURNS int RETURN 1;
SELECT latitude(5);
SELECT earth();
CREATE EXTENSION earthdistance;
CREATE EXTENSION earthdistance CASCADE;
CREATE TABLE boxes (n serial, c cube UNIQUE);
INSERT INTO boxes (c) VALUES ('1'), (' 1.5, -2e3 '), ('(0,0),(2,3)'), ('[(4, 1), (3, 5)]'), ('(-1,0,2),(-1,0,2)'), ('(0,-1),(2,3)'), ('(1,0)');
INSERT INTO boxes (c) VALUES ('(2,0),(0,3)');
SELECT '(1),(2,3)'::cube;
SELECT '[(1)]'::cube;
SELECT '1,'::cube;
SELECT '(1) x'::cube;
SELECT ''::cube;
SELECT '1e999'::cube;
SELECT (repeat('1,', 100) || 1)::cube;
SELECT cube(array_fill(1, '{101}'));
SELECT cube('{1}'::float8[], '{1,2}');
SELECT '()'::cube::text, '(inf, nan)'::cube::text, cube(1, 2)::text, cube(cube(1), 2, 3)::text, cube(ARRAY[1, 2], ARRAY[3, 4])::text, cube('(1,2)')::text;
SELECT c::text AS shown, cube_dim(c), cube_size(c), cube_is_point(c), cube_ll_coord(c, 1), cube_ur_coord(c, 3), c -> 2, c ~> 2, c ~> -1,
    cube_enlarge(c, 1, 2)::text, cube_enlarge(c, -1.25, 4)::text, cube_subset(c, '{1,1}')::text, encode(cube_send(c), 'hex') FROM boxes ORDER BY c;
SELECT a.c @> b.c, a.c <@ b.c, a.c && b.c, a.c < b.c, cube_cmp(a.c, b.c), cube_eq(a.c, b.c), round((a.c <-> b.c)::numeric, 6), a.c <#> b.c, a.c <=> b.c,
    cube_union(a.c, b.c)::text, cube_inter(a.c, b.c)::text FROM boxes a, boxes b WHERE a.n <> b.n ORDER BY a.n, b.n;
SELECT cube(1) -> 3;
SELECT cube(1) ~> 0;
CREATE TABLE towns (name text, north float8, east float8, place earth GENERATED ALWAYS AS (ll_to_earth(north, east)) STORED);
CREATE INDEX ON towns USING gist (ll_to_earth(north, east));
CREATE INDEX ON towns USING gist (place gist_cube_ops);
INSERT INTO towns SELECT n || '/' || e, n, e FROM generate_series(-80, 80, 10) n, generate_series(-170, 170, 20) e;
BEGIN;
SET LOCAL enable_seqscan = off;
SELECT n FROM boxes WHERE c > '(0,-0.5)' ORDER BY c;
SELECT name, round(earth_distance(place, ll_to_earth(48, 11))), round(latitude(place)), round(longitude(place)) FROM towns
    WHERE earth_box(ll_to_earth(48, 11), 1500000) @> ll_to_earth(north, east) ORDER BY 2;
SELECT name FROM towns ORDER BY place <-> ll_to_earth(-33, 151) LIMIT 2;
COMMIT;
SELECT earth(), round(sec_to_gc(1e6)), round(gc_to_sec(1e9)), sec_to_gc(-1), round((point(-170, 10) <@> point(175, 50))::numeric, 6), pg_typeof(ll_to_earth(0, 0))::text;
SELECT '(1,2,3)'::earth;
DROP DOMAIN earth CASCADE;
DROP EXTENSION earthdistance;
CREATE SCHEMA globe;
DROP TABLE towns, boxes;
ALTER EXTENSION earthdistance SET SCHEMA globe;
DROP EXTENSION cube;
DROP EXTENSION earthdistance;
DROP SCHEMA globe;
CREATE EXTENSION earthdistance;
DROP EXTENSION cube CASCADE;
SELECT count(*) FROM pg_type WHERE typname IN ('cube', 'earth');
