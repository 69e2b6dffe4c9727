CREATE EXTENSION IF NOT EXISTS unaccent;
ALTER EXTENSION unaccent SET SCHEMA public;
SELECT * FROM ts_token_type('default');
CREATE TEXT SEARCH CONFIGURATION plain (COPY = pg_catalog.french);
DO $$ BEGIN CREATE TEXT SEARCH CONFIGURATION plain (COPY = english); RAISE division_by_zero;
    EXCEPTION WHEN unique_violation THEN END $$;
CREATE TEXT SEARCH CONFIGURATION other (COPY = absent);
ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR hword, hword_part, word WITH public.unaccent, french_stem;
ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING FOR email, uint;
ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING FOR email;
ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING IF EXISTS FOR email;
DO $$ BEGIN ALTER TEXT SEARCH CONFIGURATION plain ADD MAPPING FOR word WITH simple; RAISE division_by_zero;
    EXCEPTION WHEN unique_violation THEN END $$;
ALTER TEXT SEARCH CONFIGURATION plain ADD MAPPING FOR absent WITH simple;
SELECT to_tsvector('plain', 'Les Hôtels de la Côte-d''Azur, 12 a@b.org'), to_tsquery('plain', 'hôtel & la'),
    ts_headline('plain', 'Les Hôtels de la mer', plainto_tsquery('plain', 'hotel'));
SELECT length(to_tsvector('plain', repeat('Hôtels de la mer ', 9000)));
CREATE TEXT SEARCH CONFIGURATION english_copy (COPY = plain);
ALTER TEXT SEARCH CONFIGURATION english_copy ALTER MAPPING REPLACE french_stem WITH english_stem;
SELECT to_tsvector('english_copy', 'the cafés de running');
SELECT maptokentype, mapseqno, regexp_replace(mapdict::regdictionary::text, '.*\.', '') FROM pg_ts_config_map
    WHERE mapcfg IN ('english_copy'::regconfig, 'hindi'::regconfig) ORDER BY mapcfg, 1, 2;

-- Each type of token alone.
CREATE TEXT SEARCH CONFIGURATION single (PARSER = default);
CREATE FUNCTION tokens(kind text) RETURNS tsvector LANGUAGE plpgsql AS $$ DECLARE found tsvector; BEGIN
    EXECUTE format('ALTER TEXT SEARCH CONFIGURATION single ADD MAPPING FOR %I WITH simple', kind);
    EXECUTE $q$SELECT to_tsvector('single', 'word wört b2b a@b.org http://x.org/p?q host.com 1e5 1.2.3 up-to-d8 é-là a-b <b> '
        '/usr/bin a.b 1.5 -1.5 -7 42 &amp; ~me')$q$ INTO found;
    EXECUTE format('ALTER TEXT SEARCH CONFIGURATION single DROP MAPPING FOR %I', kind);
    RETURN found; END $$;
SELECT alias, tokens(alias) FROM ts_token_type('default') WHERE alias <> 'blank';

CREATE TABLE docs (body text, config regconfig DEFAULT 'plain', words tsvector GENERATED ALWAYS AS (to_tsvector('plain', body)) STORED);
CREATE INDEX by_words ON docs USING gin (to_tsvector('english_copy', body));
INSERT INTO docs VALUES ('Hôtels'), ('mers');
ALTER TEXT SEARCH CONFIGURATION english_copy RENAME TO renamed;
ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR asciiword WITH simple;
INSERT INTO docs VALUES ('mers');
SELECT body, config::text, words, to_tsvector(config, body) FROM docs ORDER BY 1, 3;
SELECT body FROM docs WHERE to_tsvector('renamed', body) @@ to_tsquery('renamed', 'hotel');
SELECT pg_get_indexdef('by_words'::regclass);
COMMENT ON TEXT SEARCH CONFIGURATION plain IS 'without accents';
SELECT cfgname, obj_description(oid, 'pg_ts_config'), pg_ts_config_is_visible(oid) FROM pg_ts_config WHERE oid > 16383 ORDER BY 1;
BEGIN; SET LOCAL default_text_search_config = 'text_search_configurations.plain'; SELECT to_tsvector('Hôtels');
ROLLBACK;
DROP TEXT SEARCH CONFIGURATION plain;
DROP TEXT SEARCH CONFIGURATION plain CASCADE;
DROP TEXT SEARCH CONFIGURATION IF EXISTS plain;
SELECT to_tsvector('plain', 'gone');
SELECT body FROM docs ORDER BY 1;
DROP EXTENSION unaccent;

-- A configuration's name is apart from those of tables and types.
CREATE TEXT SEARCH CONFIGURATION twin (COPY = english);
CREATE TABLE IF NOT EXISTS twin (body text);
CREATE TEXT SEARCH CONFIGURATION docs (COPY = english);
CREATE VIEW both_twins AS SELECT to_tsvector('twin', twin.body), 'twin'::regclass::text FROM twin;
INSERT INTO twin VALUES ('cats');
ALTER TEXT SEARCH CONFIGURATION twin RENAME TO docs;
ALTER TEXT SEARCH CONFIGURATION twin RENAME TO sibling;
SELECT * FROM both_twins;
ALTER TABLE twin RENAME TO sibling;
ALTER TABLE sibling RENAME TO cousin;
SELECT * FROM both_twins;
CREATE TEXT SEARCH CONFIGURATION cousin (COPY = english);
DROP TEXT SEARCH CONFIGURATION cousin;
CREATE TABLE sibling ();
DROP TABLE sibling;
SELECT * FROM both_twins;
CREATE TYPE taken AS ENUM ();
CREATE TABLE IF NOT EXISTS taken ();

-- An index may take the configuration from its rows. One that no row names is free to change.
CREATE TABLE letters (id int, language regconfig, body text) PARTITION BY HASH (id);
CREATE TABLE all_letters PARTITION OF letters FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE INDEX ON letters USING gin (to_tsvector(language, body));
CREATE TABLE notes (language regconfig, body text);
CREATE INDEX by_language ON notes USING gin (to_tsvector(language, body));
CREATE TEXT SEARCH CONFIGURATION unused (COPY = english);
INSERT INTO letters VALUES (1, 'docs', 'cats'), (2, 'english', 'dogs'), (3, 'sibling', 'hens');
INSERT INTO notes SELECT language, body FROM letters;
ALTER TEXT SEARCH CONFIGURATION unused DROP MAPPING FOR uint;
DROP TEXT SEARCH CONFIGURATION unused;
SELECT count(*) FROM pg_indexes WHERE tablename IN ('letters', 'all_letters', 'notes');
DROP TEXT SEARCH CONFIGURATION docs CASCADE;
DELETE FROM letters WHERE id = 1;
DELETE FROM notes WHERE body = 'cats';
-- accepted
CREATE INDEX by_language ON notes USING gin (to_tsvector(language, body));
DROP VIEW both_twins;
DO $$ BEGIN DROP TEXT SEARCH CONFIGURATION sibling; RAISE division_by_zero;
    EXCEPTION WHEN dependent_objects_still_exist THEN END $$;
DO $$ BEGIN ASSERT NOT EXISTS (SELECT FROM pg_indexes WHERE tablename LIKE '%letters'); END $$;
-- refused
ALTER TEXT SEARCH CONFIGURATION sibling DROP MAPPING FOR asciiword;
ALTER TEXT SEARCH CONFIGURATION renamed DROP MAPPING FOR word;
ALTER TEXT SEARCH CONFIGURATION single ADD MAPPING FOR word WITH russian_stem;
