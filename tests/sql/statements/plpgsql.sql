-- PL/pgSQL: variables, control, queries, errors, cursors and procedures.
CREATE TABLE t (id int PRIMARY KEY, v varchar(5));
CREATE FUNCTION control(n int) RETURNS text LANGUAGE plpgsql AS $$
<<top>>
DECLARE
    s text := ''; /* a /* nested */ comment; */
    k CONSTANT int NOT NULL = n * 2;
    m ALIAS FOR $1;
    a int[];
    part int[];
    x numeric(4, 1);
BEGIN
    <<rows>> FOR i IN 1..m LOOP
        FOR j IN REVERSE 9..1 BY 4 LOOP
            CONTINUE rows WHEN j < i;
            EXIT rows WHEN i = 7;
            a[i] := j;
        END LOOP;
    END LOOP rows;
    WHILE length(s) < 3 LOOP s := s || ';'; END LOOP;
    DECLARE s int := 5; BEGIN top.s := top.s || s; END;
    FOREACH x IN ARRAY a LOOP s := s || ' ' || x / 3; END LOOP;
    FOREACH part SLICE 1 IN ARRAY ARRAY[[1, 2], [3, 4]] LOOP s := s || part::text; END LOOP;
    CASE k WHEN 2, 4 THEN s := s || 'few'; WHEN 16 THEN NULL; END CASE;
    IF n = 1 THEN RETURN s; ELSIF n = 2 THEN RETURN upper(s); ELSE x := '7.77'; END IF;
    RETURN s || x || found;
END top $$;
SELECT control(1), control(2), control(8);
SELECT control(3);
CREATE FUNCTION queries() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE r record; w t%ROWTYPE; whole t; n bigint; name t.v%TYPE;
BEGIN
    INSERT INTO t SELECT g, 'v' || g FROM generate_series(1, 4) g;
    GET DIAGNOSTICS n = ROW_COUNT;
    RETURN NEXT n;
    SELECT * INTO w FROM t WHERE id = 2;
    w.id := 9;
    INSERT INTO t VALUES (w.*) RETURNING * INTO whole;
    RETURN NEXT whole::text;
    SELECT id, v INTO n, name FROM t WHERE id = 77;
    RETURN NEXT found || coalesce(name, '-');
    FOR r IN SELECT id, v AS other FROM t ORDER BY id LOOP
        UPDATE t SET v = r.other || '!' WHERE id = r.id + 1;
        RETURN NEXT r.other || found;
    END LOOP;
    EXECUTE format('SELECT count(*), %L AS x FROM %I WHERE id > $1', 'y', 't') INTO r USING 2;
    RETURN NEXT to_json(r);
    PERFORM 1 FROM t WHERE v = 'none';
    RETURN NEXT found::text;
    RETURN QUERY SELECT v::text FROM t ORDER BY id;
    RETURN QUERY EXECUTE 'SELECT $1 || $2' USING 'a', 'b';
END $$;
SELECT queries();
CREATE FUNCTION attempt(code text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE detail text; name text; n int := 0;
BEGIN
    INSERT INTO t SELECT max(id) + 1 FROM t;
    n := 1;
    EXECUTE code;
    RETURN 'fine';
EXCEPTION
    WHEN integrity_constraint_violation OR SQLSTATE '22012' THEN
        GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, name = CONSTRAINT_NAME;
        RETURN concat_ws('|', SQLSTATE, SQLERRM, detail, name, n);
    WHEN undefined_table THEN RAISE;
    WHEN OTHERS THEN RETURN SQLSTATE || SQLERRM;
END $$;
SELECT attempt('INSERT INTO t VALUES (1)'), attempt('SELECT 1 / 0'), attempt('SELECT 1');
SELECT attempt('SELECT * FROM missing');
SELECT attempt($x$DO 'BEGIN RAISE ''a % b %% %'', 1.50, NULL USING ERRCODE = ''P0123''; END'$x$);
SELECT attempt('DO ''BEGIN RAISE unique_violation USING DETAIL = 5; END''');
SELECT attempt('CREATE TABLE undone (a int); SELECT ''x''::int'), to_regclass('undone')::text;
SELECT id FROM t ORDER BY id;
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM t; END $$;
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM t WHERE false; END $$;
DO $$ DECLARE id int; BEGIN PERFORM id FROM t; END $$;
DO $$ #variable_conflict use_column
DECLARE id int; BEGIN PERFORM id FROM t WHERE id = 1; ASSERT found; END $$;
DO $$ BEGIN ASSERT 1 > 2, 'no'; END $$;
DO $$ BEGIN SELECT 1; END $$;
DO $$ DECLARE r record; BEGIN PERFORM r.a; END $$;
DO $$ DECLARE v t.v%TYPE; BEGIN v := 'too long'; END $$;
DO $$ DECLARE v int NOT NULL := 1; BEGIN v := NULL; END $$;
DO $$ DECLARE v CONSTANT int := 1; BEGIN v := 2; END $$;
DO $$ DECLARE v nothing; BEGIN END $$;
DO $$ BEGIN v := 2; END $$;
DO $$ BEGIN EXIT; END $$;
DO $$ BEGIN IF true THEN NULL; END $$;
DO $$ BEGIN RAISE NOTICE '% %', 1; END $$;
DO $$ BEGIN IF false THEN PERFORM 1 +; END IF; END $$;
DO $$ BEGIN NULL; EXCEPTION WHEN nothing THEN NULL; END $$;
DO $$ BEGIN CREATE TYPE mood AS ENUM ('a'); CREATE TABLE made (m mood); INSERT INTO made VALUES ('a'); END $$;
DO $$ BEGIN CREATE TYPE mood AS ENUM ('a'); EXCEPTION WHEN duplicate_object THEN INSERT INTO made VALUES ('a'); END $$;
SELECT m::text FROM made;
CREATE FUNCTION no_return() RETURNS int LANGUAGE plpgsql AS 'BEGIN END';
SELECT no_return();
CREATE FUNCTION factorial_of(n int) RETURNS numeric LANGUAGE plpgsql AS $$
BEGIN IF n = 0 THEN RETURN 1; END IF; RETURN n * factorial_of(n - 1); END $$;
SELECT factorial_of(30);
SELECT factorial_of(-1);
CREATE FUNCTION squares(n int) RETURNS TABLE (i int, square bigint) LANGUAGE plpgsql AS $$
BEGIN FOR k IN 1..n LOOP i := k; square := k * k; RETURN NEXT; END LOOP; END $$;
SELECT * FROM squares(3);
SELECT sum(square) FROM squares(5000);
CREATE FUNCTION larger(a anyelement, b anyelement) RETURNS anyelement LANGUAGE plpgsql AS $$
DECLARE r a%TYPE := a; BEGIN IF b > r THEN r := b; END IF; RETURN r; END $$;
SELECT larger(1, 2), larger('b'::text, 'a'), larger(1.5, 0.5);
CREATE FUNCTION cursors() RETURNS text LANGUAGE plpgsql AS $$
DECLARE c SCROLL CURSOR (least_id int) FOR SELECT id FROM t WHERE id >= least_id ORDER BY id; d refcursor; n int; s text := '';
BEGIN
    FOR r IN c(4) LOOP s := s || r.id || ' '; END LOOP;
    OPEN c(least_id := 2);
    FETCH c INTO n; s := s || n;
    FETCH LAST FROM c INTO n; s := s || n;
    MOVE BACKWARD 2 IN c;
    FETCH RELATIVE 0 FROM c INTO n; s := s || n;
    FETCH ABSOLUTE 99 FROM c INTO n; s := s || found;
    CLOSE c;
    OPEN d FOR EXECUTE 'SELECT $1' USING 8;
    FETCH d INTO n;
    RETURN s || n;
END $$;
SELECT cursors();
CREATE FUNCTION opened(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS 'BEGIN OPEN c FOR SELECT id FROM t ORDER BY 1; RETURN c; END';
BEGIN;
SELECT opened('mine');
FETCH 2 FROM mine;
COMMIT;
-- Procedures.
CREATE PROCEDURE bump(INOUT n int, step int DEFAULT 1) LANGUAGE plpgsql AS 'BEGIN n := n + step; END';
CALL bump(1, step => 5);
SELECT bump(1);
CALL cursors();
DO $$ DECLARE x int := 1; BEGIN CALL bump(x); CALL bump(x, 10); ASSERT x = 12; END $$;
CREATE PROCEDURE batches() LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 100..104 LOOP
        INSERT INTO t VALUES (i);
        IF i = 104 THEN RAISE 'stop'; ELSIF i % 2 = 0 THEN COMMIT; ELSE ROLLBACK; END IF;
    END LOOP;
END $$;
BEGIN;
CALL batches();
ROLLBACK;
CALL batches();
SELECT id FROM t WHERE id >= 100 ORDER BY 1;
BEGIN;
SET LOCAL statement_timeout = 200;
DO $$ BEGIN LOOP BEGIN LOOP END LOOP; EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP; END $$;
ROLLBACK;
CREATE FUNCTION formulas(a int, b bigint, c smallint) RETURNS text LANGUAGE plpgsql AS $$ DECLARE r record; result text := ''; BEGIN FOR r IN SELECT 1 AS p, 1 AS q, 1 AS s UNION ALL SELECT 2, 2, 2 UNION ALL SELECT a, b, c LOOP DECLARE x int; y bigint; z smallint; n bigint; holds bool; BEGIN x := r.p; y := r.q; z := r.s; n := x * 2 - y / x + z % x; holds := x > y AND NOT z <= 0 AND x <> 9 OR y >= 5 OR x = z; result := concat(result, ' ', n, holds); z := z + z; y := y * y; IF x = 0 OR 10 / x < 0 THEN result := result || '-'; END IF; END; END LOOP; RETURN result; END $$;
SELECT formulas(7, 3, 2::smallint), formulas(-7, 100, -9::smallint), formulas(-1, 4, 0::smallint), formulas(9, 1, 1::smallint);
SELECT formulas(NULL, 5, 1::smallint), formulas(3, NULL, 3::smallint), formulas(3, 2, NULL);
SELECT formulas(0, 1, 1::smallint);
SELECT formulas(1073741824, 1, 1::smallint);
SELECT formulas(-1073741824, 1, -16384::smallint);
SELECT formulas(1, 3037000500, 1::smallint);
SELECT formulas(1, 1, 16384::smallint);
SELECT formulas(-1, -9223372036854775808, 1::smallint);
