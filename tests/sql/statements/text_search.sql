-- one session
-- tsvector and tsquery.
SELECT $$b:3A,1,3 'a b' a:2c 'it''s' \\x$$::tsvector, ''::tsvector, 'a:1 a:70000'::tsvector = 'a:1,16383', length('a b a'::tsvector);
SELECT 'a:1dc'::tsvector;
SELECT 'a:0'::tsvector;
SELECT $$'a$$::tsvector;
SELECT q::tsquery, numnode(q::tsquery), querytree(q::tsquery) FROM unnest(ARRAY['a', 'a:*b & !c', '(a | b) & c', 'a | b & c', 'a <-> (b <2> c)', '(a <-> b) <0> c', '!!a', '!(a & b) | c', '(a & b) <-> !c']) q;
SELECT 'a b'::tsquery;
SELECT 'a &'::tsquery;
SELECT 'a <99999> b'::tsquery;
SELECT 'a'::tsquery && 'b | c', 'a'::tsquery || 'b', !!'a'::tsquery, 'a'::tsquery <-> 'b', tsquery_phrase('a', 'b', 3), 'a & b'::tsquery @> 'b', 'c'::tsquery <@ 'b';
SELECT v, q, v::tsvector @@ q::tsquery FROM unnest(ARRAY['a:1 b:2A c:3 d:5', 'a b', 'ab:1 ac:2 b:3', '']) v, unnest(ARRAY['a & b', '!c', 'b:A', 'b:B', 'a:*', 'a <-> b', 'a <2> c', 'a <-> !c', '!a <-> c', '(a | c) <-> (b | d)', 'a <-> b <-> c', 'a <-> (b <-> c)', '!(a <-> b)', 'a:* <-> b', '(a <-> b | c) <2> d', '!a <-> !b', '(a & a) <-> b', '(!a | b) <-> c']) q ORDER BY 1, 2;
SELECT 'a:1 b:2'::tsvector || 'a:1B c', strip('a:1 b:2'), setweight('a:1 b:2 c', 'A'), setweight('a:1 b:2', 'b', '{b}'), ts_delete('a b c'::tsvector, 'b'), ts_delete('a b c'::tsvector, '{a,c}'::text[]), ts_filter('a:1A,2 b:3', '{a}'), tsvector_to_array('b a'), array_to_tsvector('{b,a,b}');
SELECT * FROM unnest('a:1A,2 b'::tsvector);
-- The parser and the stemmers.
SELECT to_tsvector('english', t), to_tsvector('simple', t) FROM unnest(ARRAY['The quick brown foxes were jumping over it''s lazy dogs.', 'well-known foo-bar-2 x-ray3 abc-12 über-cool a1-b2 one--two', 'mail a.b@example.com, a_b@x.org or x@y; see http://www.example.com:80/a/b?c=1 and example.org.', '1 -2 +3.5 1e10 1.2.3 3.14abc -1.2.3 5px 2024-01-02 1/2 10:30 $4.99', '/usr/local/bin ./a ../b ~/c file.txt readme.1 a/b and/or foo_bar c++ .net', '<p class="x">Hello <b>world</b></p> &amp; &#39; <script>var x</script> a<b <!-- no --> done', 'ÉCOLE naïve 日本語 Straße']) t;
SELECT to_tsvector('french', 'Les chevaux mangeaient dans l''écurie'), to_tsvector('german', 'Die Häuser waren größer'), to_tsvector('spanish', 'Los niños estaban corriendo'), to_tsvector('dutch', 'De fietsen waren gestolen'), to_tsvector('pg_catalog.romanian', 'copiilor');
SELECT to_tsvector('nowhere', 'a');
SELECT to_tsquery('english', q) FROM unnest(ARRAY['Cats & Rats:AB', 'the & cat', 'cat <-> the <-> rat', '''big cats'':* | !the', 'well-known', '(the <-> cat | a) <-> (rat <-> the) <-> dogs', 'the', 'a <-> (the & it) <-> cat <2> (the <-> it) <-> rat']) q;
SELECT plainto_tsquery('english', t), phraseto_tsquery('english', t), websearch_to_tsquery('english', t) FROM unnest(ARRAY['The fat rats & cats', '"sad cat" or fat -rat', 'or cat or', '-"a big dog" --cat "open', 'cat or or rat (x | y):A', 'fat-rat or_x', '']) t;
SELECT to_tsvector('english', '{"k": "big cats", "n": [1, "fat rats", true]}'::jsonb), json_to_tsvector('english', '{"keys": "cats", "n": 12}', '["key", "numeric"]'), jsonb_to_tsvector('simple', '{"a": [true, "b"]}', '"all"');
SELECT to_tsvector('Running dogs'), 'running dogs' @@ 'dog', 'running dogs'::text @@ to_tsquery('run'), get_current_ts_config(), 'english'::regconfig::text;
SET default_text_search_config = simple;
SELECT to_tsvector('Running dogs'), current_setting('default_text_search_config');
SET default_text_search_config = nowhere;
RESET default_text_search_config;
-- Ranks and headlines.
CREATE TABLE docs (id int PRIMARY KEY, title text, body text, words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', title), 'A') || to_tsvector('english', body)) STORED);
INSERT INTO docs VALUES (1, 'Cats', 'A fat cat sat on a mat, and ate a fat rat. It was the 3rd rat of that day, and the well-known cat slept until the morning came over the hills and the farmer went out to milk his cows. Then another rat ran past the <i>sleeping</i> cat, who did not care about it at all.'), (2, 'Rats', 'Rats fear no mat'), (3, 'Dogs', 'Nothing here is about them, though this text does go on for a while, so that it has more than fifteen words in it.');
SELECT id, q, n, ts_rank(words, q::tsquery, n), ts_rank_cd(words, q::tsquery, n), ts_rank('{0.3, 0.2, 0.4, 0.9}', strip(words), q::tsquery) FROM docs, unnest(ARRAY['cat', 'cat & rat', 'cat | mat', 'fat <-> rat', 'ra:* & !dog']) q, unnest(ARRAY[0, 5, 10, 48]) n ORDER BY 1, 2, 3;
SELECT id, q, o, ts_headline('english', body, q::tsquery, o) FROM docs, unnest(ARRAY['cat & rat', 'cow', 'fat <-> rat', 'known | sleep', 'mat & farmer']) q, unnest(ARRAY['', 'MaxWords=6, MinWords=3, StartSel=<<, StopSel=''> >''', 'MaxFragments=2, MaxWords=7, MinWords=2, FragmentDelimiter="|"', 'HighlightAll=true']) o ORDER BY 1, 2, 3;
SELECT ts_headline('a', 'a', 'MinWords=50');
SELECT ts_headline('a', 'a', 'Nothing=1');
-- refused
SELECT to_tsvector('finnish', 'a');
CREATE TEXT SEARCH DICTIONARY mine (TEMPLATE = simple);
SELECT ts_debug('a');
