-- Array variables are changed in place, which nobody else may notice.
CREATE TYPE pair AS (n int, t text);
CREATE DOMAIN short AS int[] CHECK (cardinality(VALUE) < 3);
CREATE TABLE kept (a text[] PRIMARY KEY);
CREATE FUNCTION grown(a text[]) RETURNS text[] LANGUAGE plpgsql AS $$ BEGIN a[1] := 'own'; a := a || a[1]; RETURN a; END $$;
CREATE FUNCTION changes() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE a text[] := '[0:1]={x,y}'; b text[]; e text; c refcursor; m int[] := '{{1,2}}'; p pair[] := '{}';
    v varchar(2)[] := '{a}'; n numeric(30, 1)[] := '{1}'; s short := '{1}';
BEGIN
    a := array_append(a, NULL); b := a;
    OPEN c FOR SELECT a::text FROM generate_series(1, 2);
    a := a || a; a := a || NULL::text[]; a := array_cat(a, '{}'); a[9] := a[0] || 'long'; a[-2] := 'before'; a[1] := '';
    FETCH c INTO e; RETURN NEXT e; RETURN NEXT b; RETURN NEXT grown(a); RETURN NEXT a;
    FOREACH e IN ARRAY b LOOP b[1] := 'z'; b := b || e; END LOOP;
    FOR e IN SELECT b[i] FROM generate_series(0, 2) i LOOP b[2] := 'late'; b := b || e; END LOOP;
    SELECT a, b[0] INTO b, e; b[0] := e; RETURN NEXT e;
    a := b || 'other'::text; RETURN NEXT a; RETURN NEXT b;
    INSERT INTO kept VALUES (b), (b::text::text[]) ON CONFLICT DO NOTHING;
    m := m || ARRAY[3, 4]; m[2][1] := 9;
    BEGIN m := m || 5; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END;
    BEGIN m[3][1] := 5; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END;
    BEGIN v := v || '{b,long}'::varchar[]; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END;
    BEGIN s := s || 2; s[3] := 3; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END;
    FOR i IN 1..40 LOOP p := p || (i, repeat('x', i % 3))::pair; n := n || (10::numeric ^ (i % 25) / 3); END LOOP;
    RETURN NEXT m; RETURN NEXT v; RETURN NEXT s; RETURN NEXT p; RETURN NEXT n;
END $$;
SELECT * FROM changes() WITH ORDINALITY ORDER BY 2;
TABLE kept;
-- If each step copied its array, this would copy half a terabyte.
CREATE FUNCTION filled(size int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE a int[]; t text[] := '{}'; total bigint := 0;
BEGIN
    FOR i IN 1..size LOOP a := array_append(a, i); t[i] := i; END LOOP;
    FOR i IN 1..size LOOP a[i] := a[i] + cardinality(a); t[i] := t[i] || 'x'; total := total + a[i] + length(t[i]); END LOOP;
    RETURN total;
END $$;
SELECT filled(100000);
-- So are strings.
CREATE DOMAIN word AS text CHECK (length(VALUE) < 4);
CREATE FUNCTION marked(s text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN s := s || '!'; s := s || '?'; RETURN s; END $$;
CREATE FUNCTION strings() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE s text := 'a'; t text; v varchar := 'v'; b varchar(3) := 'b'; p char(3) := 'p'; w word := 'w'; c refcursor;
    required text NOT NULL := 'r'; j text := '[1]'; zero int := 0;
BEGIN
    s := s || 1 || true || p || 2.50; t := s;
    OPEN c FOR SELECT s FROM generate_series(1, 2);
    s := s || s; s := s || '-' || length(s); s := s || ''; s := s || marked(t); s := s || marked(s); RETURN NEXT s;
    FETCH c INTO t; RETURN NEXT t; RETURN NEXT marked(t); RETURN NEXT t;
    s := t || 'other'; s := '<' || s || '>'; s := s::varchar(4) || 'cut'; s := s || (SELECT s); RETURN NEXT s;
    FOR t IN SELECT s || i FROM generate_series(1, 3) i LOOP s := s || t; END LOOP;
    BEGIN s := s || 'lost' || 1 / zero; EXCEPTION WHEN OTHERS THEN RETURN NEXT s; END;
    s := s || 'x' || NULL::text; RETURN NEXT s; s := s || 'x'; RETURN NEXT s;
    v := v || 'w' || v; v := v || 7; p := p || 'q'; j := j::jsonb || '2'; RETURN NEXT v || p || j;
    BEGIN b := b || 'c'; b := b || 'long'; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE || b; END;
    BEGIN w := w || 'c'; w := w || 'long'; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE || w; END;
    BEGIN required := required || s; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE || required; END;
END $$;
SELECT * FROM strings() WITH ORDINALITY ORDER BY 2;
