-- A routine's variables have the collation of its arguments, of a column, or of a domain.
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN german AS text COLLATE "de-x-icu";
CREATE TABLE word (plain text, de text COLLATE "de-x-icu", login text COLLATE caseless);
INSERT INTO word VALUES ('a', 'a', 'a'), ('B', 'B', 'B');
CREATE FUNCTION before_b(x text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT x < 'B' $$;
CREATE FUNCTION inline_before_b(x text) RETURNS bool RETURN x < 'B';
CREATE FUNCTION local_before_b(x text) RETURNS bool LANGUAGE plpgsql AS $$ DECLARE y text := x; z y%TYPE := y; BEGIN RETURN before_b(z); END $$;
CREATE FUNCTION is_b(x anyelement) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN CASE x WHEN 'b' THEN RETURN true; ELSE RETURN false; END CASE; END $$;
CREATE FUNCTION both_of(x text, y text) RETURNS bool LANGUAGE sql AS $$ SELECT x < 'B' $$;
CREATE FUNCTION sorted(VARIADIC x text[]) RETURNS SETOF text LANGUAGE sql AS $$ SELECT unnest(x) ORDER BY 1 $$;
SELECT before_b(plain), before_b(de), inline_before_b(plain), inline_before_b(de), local_before_b(plain), local_before_b(de), is_b(plain), is_b(login) FROM word ORDER BY plain;
SELECT before_b('a'), before_b('a' COLLATE "de-x-icu"), before_b('a' COLLATE "C");
SELECT before_b(plain), before_b(plain COLLATE "de-x-icu"), count(*) FROM word GROUP BY 1, 2 ORDER BY 1, 2;
SELECT both_of(de, login), both_of(de, plain) FROM word ORDER BY plain;
SELECT both_of('a' COLLATE "C", 'b' COLLATE "de-x-icu");
SELECT sorted('B', 'a'), sorted('B', 'a' COLLATE "de-x-icu");
CREATE FUNCTION declared() RETURNS bool[] LANGUAGE plpgsql AS $$
DECLARE c word.de%TYPE := 'a'; d german := 'a'; w word%ROWTYPE; r record; s record; found_so bool[];
BEGIN
  SELECT * INTO w FROM word WHERE plain = 'a';
  found_so := ARRAY[c < 'B', d < 'B', w.de < 'B', w.plain < 'B', (w).login = 'A'];
  FOR i IN 1..2 LOOP
    IF i = 1 THEN SELECT de AS x INTO r FROM word WHERE plain = 'a'; ELSE SELECT plain AS x INTO r FROM word WHERE plain = 'a'; END IF;
    EXIT WHEN i = 2;
    s := r;
    found_so := found_so || (r.x < 'B') || (s.x < 'B');
  END LOOP;
  found_so := found_so || (r.x < 'B');
  FOR r IN SELECT * FROM word ORDER BY plain LOOP found_so := found_so || (r.login = 'b'); END LOOP;
  RETURN found_so;
END $$;
SELECT declared();
CREATE FUNCTION keep_login() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.login = OLD.login THEN RETURN NULL; END IF; RETURN NEW; END $$;
CREATE TRIGGER keep_login BEFORE UPDATE ON word FOR EACH ROW EXECUTE FUNCTION keep_login();
UPDATE word SET login = 'A' RETURNING plain;
CREATE FUNCTION words() RETURNS SETOF word LANGUAGE sql AS $$ SELECT * FROM word $$;
CREATE FUNCTION one_word() RETURNS word LANGUAGE sql AS $$ SELECT * FROM word WHERE plain = 'a' $$;
SELECT de FROM words() ORDER BY de;
SELECT de < 'B', (one_word()).de < 'B' FROM one_word();
CREATE FUNCTION lesser(a text, b text) RETURNS text STRICT LANGUAGE sql AS $$ SELECT least(a, b) $$;
CREATE AGGREGATE first_word(text) (SFUNC = lesser, STYPE = text);
SELECT first_word(plain), first_word(de), first_word(plain COLLATE "de-x-icu") FROM word;
CREATE TABLE early (de text COLLATE "de-x-icu" CHECK (before_b(de)));
INSERT INTO early VALUES ('a');
