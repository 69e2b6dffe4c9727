-- Points, boxes and circles with NaN or an infinity, with and without an index.
CREATE TABLE p (id serial, v point);
INSERT INTO p (v) VALUES ('(1,2)'), ('(-3,4)'), ('(NaN,1)'), ('(NaN,NaN)'), ('(Infinity,2)'), ('(-Infinity,Infinity)');
CREATE TABLE b (id serial, v box);
INSERT INTO b (v) VALUES ('(0,0)(5,5)'), ('(-Infinity,-Infinity),(Infinity,Infinity)'), ('(0,0),(Infinity,3)'), ('(NaN,1),(2,0)'), ('(7,7),(8,8)');
CREATE TABLE c (id serial, v circle);
INSERT INTO c (v) VALUES ('<(0,0),3>'), ('<(1,1),Infinity>'), ('<(1,1),NaN>'), ('<(9,9),1>');
SELECT (x.v << y.v, x.v >> y.v, x.v <<| y.v, x.v |>> y.v, x.v ~= y.v, x.v <> y.v, x.v ?- y.v, x.v ?| y.v, round((x.v <-> y.v)::numeric, 9), x.v + y.v, x.v - y.v, slope(x.v, y.v))::text FROM p x, p y ORDER BY x.id, y.id;
SELECT (x.v && y.v, x.v @> y.v, x.v << y.v, x.v &< y.v, x.v |&> y.v, x.v ~= y.v, x.v = y.v, x.v < y.v, area(x.v), width(x.v), x.v + point '(1,1)')::text FROM b x, b y ORDER BY x.id, y.id;
SELECT (x.v && y.v, x.v @> y.v, x.v >> y.v, x.v ~= y.v, x.v <> y.v, x.v <= y.v, diameter(x.v), round((x.v <-> y.v)::numeric, 9))::text FROM c x, c y ORDER BY x.id, y.id;
SELECT (p.v <@ b.v, c.v @> p.v, round((p.v <-> c.v)::numeric, 9))::text FROM p, b, c ORDER BY p.id, b.id, c.id;
SELECT id FROM p ORDER BY v <-> point '(0,0)', id;
-- accepted
INSERT INTO b (v) SELECT box(point(g, g), point(g + 1, g + 1)) FROM generate_series(100, 2000) g;
CREATE TABLE indexed AS TABLE b;
CREATE INDEX ON indexed USING gist (v);
ANALYZE indexed;
DO $$
DECLARE sign text; other box; scanned int[]; found int[];
BEGIN
    FOREACH sign IN ARRAY '{&&,@>,<@,~=,<<,>>,&<,&>,<<|,|>>,&<|,|&>}'::text[] LOOP
        FOR other IN SELECT v FROM b WHERE id <= 5 LOOP
            EXECUTE format('SELECT array_agg(id ORDER BY id) FROM b WHERE v %s %L::box', sign, other) INTO scanned;
            EXECUTE format('SELECT array_agg(id ORDER BY id) FROM indexed WHERE v %s %L::box', sign, other) INTO found;
            ASSERT scanned IS NOT DISTINCT FROM found, sign || other;
        END LOOP;
    END LOOP;
END $$;
-- refused
SELECT point '(NaN,0)' * point '(1,1)';
SELECT polygon '((0,0),(1,1),(2,0))' @> point '(Infinity,0)';
