SELECT soundex('absent');
CREATE EXTENSION fuzzystrmatch;
CREATE TABLE words (id serial PRIMARY KEY, w text);
CREATE INDEX ON words (soundex(w));
INSERT INTO words (w) VALUES (''), ('12'), ('Thumb'), ('knight'), ('Ashcraft'), (' wright-schwarz'), ('Ärger'), ('designed'),
    ('laugh'), ('bough'), ('science'), ('Christ'), ('watch'), ('edge'), ('nation'), ('aeon'), ('Xerox'), ('why'), (NULL);
INSERT INTO words (w) SELECT translate(left(md5(g::text), 7), '0123456789abcdef', letters)
    FROM generate_series(1, 300) g, unnest('{aeicghhstndwbmky,aiocghpqrvxzfjl-}'::text[]) letters ORDER BY g, letters;
SELECT w, soundex(w), text_soundex(w), metaphone(w, 20), metaphone(w, 2) FROM words ORDER BY id;
SELECT a.w, b.w, levenshtein(a.w, b.w), levenshtein(a.w, b.w, 2, 3, 4), difference('x' || a.w, 'x' || b.w),
    least(levenshtein_less_equal(a.w, b.w, 5), 6), least(levenshtein_less_equal(a.w, b.w, 2, 1, 3, 9), 10)
    FROM words a JOIN words b ON b.id = a.id + 2 AND a.id < 60 ORDER BY a.id;
SELECT w FROM words WHERE soundex(w) = soundex('Tom') AND id < 20 ORDER BY id;
SELECT levenshtein(repeat('ä', 255), 'a');
SELECT levenshtein(repeat('a', 256), 'a');
SELECT metaphone('a', 0);
SELECT metaphone(repeat('a', 256), 4);
DROP EXTENSION fuzzystrmatch;
-- refused
SELECT dmetaphone('Smith');
