-- The JSON path language.
SELECT p::jsonpath::text FROM unnest(ARRAY['$', 'strict $.a."b c"[*].*', 'lax $[1, 2 to last, $.i + 1]', '$.**.a.**{2}.**{1 to last}', '$ ? (@.a > 1 && !(@.b == "x" || exists(@.c)))', '-1 + 2 * -$.a % (3 - 1)', '$x.type().size()', '($.a > 1) is unknown', '$ ? (@ like_regex "^a" flag "iq" && @ starts with $"p")', '1.50e1', '(1).abs()', '"\u00e9\n"', '$.a /* c */ <> null']) p;
SELECT '$.'::jsonpath;
SELECT '@.a'::jsonpath;
SELECT '$ ? (@.a)'::jsonpath;
SELECT ''::jsonpath;
SELECT '$ ? (@ like_regex "(")'::jsonpath;
CREATE TABLE docs (id int, doc jsonb);
INSERT INTO docs VALUES (1, '{"a": [1, 2.5, -3, "4", null, {"b": true}], "s": "Abc", "o": {"b": {"b": 7}}}'), (2, '[{"a": 1}, {"a": [5]}, 3]'), (3, '"x"');
SELECT id, m || p, jsonb_path_query_array(doc, (m || p)::jsonpath, '{"v": 2}', true), jsonb_path_exists(doc, (m || p)::jsonpath, '{"v": 2}', true), jsonb_path_match(doc, (m || p)::jsonpath, '{"v": 2}', true) FROM docs, unnest(ARRAY['lax ', 'strict ']) m, unnest(ARRAY['$.a', '$.a[*]', '$.a[0 to 1, last]', '$[1].a[7]', '$.*', '$.**.b', '$.**{last}', '$.a ? (@ > $v)', '$.a[*] ? (@ != 1)', '$.a[*] ? ((@ > 0) is unknown)', '$.a[0] + 2 * $v / 3', '-$.a[0 to 2]', '$.a.size()', '$.a[*].type()', '$.a[0 to 3].double().abs().ceiling()', '$.a.floor()', '$.o.keyvalue().key', '$.s like_regex "^a" flag "i"', '$.s starts with "Ab"', '$.a[*] == 1', '$.a[*] > 1 || $.s == "x"', 'exists($.o.b) && !($.s < "B")', '$ ? (exists(@.a ? (@ == 5)))', '1 / 0']) p ORDER BY 1, 2;
SELECT id, doc @? '$.a[*] ? (@ == 5)', doc @@ '$.s == "Abc"', jsonb_path_query_first(doc, '$.a[*]') FROM docs ORDER BY 1;
SELECT jsonb_path_query(doc, '$.a[*] ? (@ < $max)', vars => '{"max": 3}') FROM docs WHERE id = 1;
SELECT count(*), sum(v::int) FROM jsonb_path_query((SELECT jsonb_agg(g) FROM generate_series(1, 20000) g), '$[*]') v;
SELECT jsonb_path_query('{}', 'strict $.a');
SELECT jsonb_path_query('[]', 'strict $[0]');
SELECT jsonb_path_query('"a"', '$ + 1');
SELECT jsonb_path_query('1', '$ / 0');
SELECT jsonb_path_query('1', '$x', silent => true);
SELECT jsonb_path_match('1', '$');
