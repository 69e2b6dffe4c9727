-- The rows. `growing(N)` is the series from 1 to N, of which --stale loads the last 15 % after ANALYZE. Those rows have
-- the newest times, all unfinished work, and a new large tenant. The other tables are loaded once.
INSERT INTO accounts SELECT g, 'User' || g, CASE WHEN g % 5 <> 0 THEN 'host' || skewed(g, 1, 300) || '.example' END,
    'Name ' || g, words(g), CASE WHEN g % 97 = 0 THEN moment(g) END, CASE WHEN g % 89 = 0 THEN moment(g) END, 10000 / g,
    moment(g * 10) FROM generate_series(1, 10000) g;
INSERT INTO statuses SELECT g, skewed(g, 2, 10000), words(g), CASE WHEN g % 5 <> 0 THEN 'https://example.com/s/' || g END,
    skewed(g, 3, 4) - 1, g % 5 = 0, (ARRAY['en', 'de', 'ja', 'fr', 'es', 'eo'])[skewed(g, 4, 6)],
    CASE WHEN g % 4 = 0 AND g > 50 THEN g - even(g, 5, 40) END, CASE WHEN g % 10 = 1 THEN nullif(skewed(g, 6, g), g) END,
    CASE WHEN g % 200 = 0 THEN moment(g + 9) END, moment(g) FROM growing(100000) g;
INSERT INTO follows SELECT min(g), skewed(g, 7, 10000), skewed(g, 8, 10000) FROM generate_series(1, 40000) g GROUP BY 2, 3;
INSERT INTO blocks SELECT min(g), skewed(g, 9, 10000), even(g, 10, 10000) FROM generate_series(1, 2000) g GROUP BY 2, 3;
INSERT INTO favourites SELECT min(g), skewed(g, 11, 10000), 100001 - skewed(g, 12, 100000)
    FROM generate_series(1, 40000) g GROUP BY 2, 3;
INSERT INTO tags SELECT g, 'Tag' || g FROM generate_series(1, 2000) g;
INSERT INTO statuses_tags SELECT skewed(g, 13, 2000), g * 3 FROM growing(33000) g;

INSERT INTO namespaces SELECT g, nullif(g / 10, 0), 'group-' || g, array_remove(ARRAY[g / 1000, g / 100, g / 10, g], 0)
    FROM generate_series(1, 2000) g;
INSERT INTO projects SELECT g, skewed(g, 14, 2000), 'project-' || g, (skewed(g, 15, 3) - 1) * 10, g % 20 = 0,
    moment(even(g, 16, 100000)) FROM generate_series(1, 5000) g;
INSERT INTO project_authorizations SELECT skewed(g, 17, 5000), even(g, 18, 5000), max(10 * even(g, 19, 5))
    FROM generate_series(1, 25000) g GROUP BY 1, 2;
INSERT INTO issues SELECT g, CASE WHEN g > 90000 AND g % 3 = 0 THEN 4999 ELSE skewed(g, 20, 5000) END, g,
    skewed(g, 21, 5000), words(g), CASE WHEN g > 90000 OR g % 12 = 0 THEN 1 ELSE 2 END, g % 31 = 0,
    CASE WHEN g % 3 = 0 THEN g / 200 END, CASE WHEN g % 25 = 0 THEN moment(g)::date + 30 END, moment(g),
    moment(g + skewed(g, 22, 3000)) FROM growing(100000) g;
INSERT INTO issue_assignees SELECT g * 4, skewed(g, 23, 5000) FROM growing(25000) g;
INSERT INTO labels SELECT g, 'label-' || g, CASE WHEN g % 3 = 0 THEN g END FROM generate_series(1, 200) g;
INSERT INTO label_links SELECT g, skewed(g, 24, 200), g / 2 * 5 + 1, CASE WHEN g % 9 = 0 THEN 'MergeRequest' ELSE 'Issue' END
    FROM growing(39000) g;

INSERT INTO users SELECT g, 'Member' || g, 'Member' || g || '@Example.com', skewed(g, 25, 5) - 1, g % 10 <> 0,
    CASE WHEN g % 7 <> 0 THEN moment(even(g, 26, 100000)) END FROM generate_series(1, 10000) g;
INSERT INTO categories SELECT g, 'Category ' || g, nullif(g / 8, 0), g % 9 = 0 FROM generate_series(1, 40) g;
INSERT INTO topics SELECT g, words(g), skewed(g, 27, 10000), CASE WHEN g % 8 <> 0 THEN skewed(g, 28, 40) END,
    CASE WHEN g % 8 = 0 THEN 'private_message' ELSE 'regular' END, skewed(g, 29, 9000), g * 5 + 4,
    CASE WHEN g % 999 = 0 THEN moment(g) END, CASE WHEN g % 50 = 0 THEN moment(g * 5) END, moment(g * 5)
    FROM generate_series(1, 20000) g;
INSERT INTO posts SELECT g, CASE WHEN g % 20 = 0 THEN skewed(g, 30, 20) ELSE (g + 4) / 5 END, g, skewed(g, 31, 10000),
    words(g), skewed(g, 32, 30) - 1, CASE WHEN g % 60 = 0 THEN moment(g) END, moment(g) FROM growing(100000) g;
INSERT INTO topic_users SELECT skewed(g, 33, 10000), even(g, 34, 20000), max(even(g, 35, 100000)), max(skewed(g, 36, 4) - 1)
    FROM generate_series(1, 40000) g GROUP BY 1, 2;

INSERT INTO customers SELECT g, md5(g::text)::uuid, 'c' || g || '@example.com', 'Customer ' || even(g, 37, 8000),
    (ARRAY['US', 'DE', 'GB', 'FR', 'JP', 'BR', 'IN', 'NZ'])[skewed(g, 38, 8)], CASE WHEN g % 6 = 0 THEN g / 6 END, 0,
    moment(g * 9) FROM generate_series(1, 10000) g;
INSERT INTO products SELECT g, 'SKU-' || g, words(g), skewed(g, 39, 100), even(g, 40, 50000) / 100.0, 999 + g % 50,
    jsonb_build_object('color', 'c' || skewed(g, 41, 60), 'size', g % 7), ARRAY['l' || skewed(g, 42, 200), 'm' || g % 11]
    FROM generate_series(1, 5000) g;
INSERT INTO orders SELECT g, skewed(g, 43, 10000), CASE WHEN g > 99500 THEN 'pending' WHEN g > 98000 THEN 'paid'
    WHEN g > 95000 THEN 'shipped' WHEN g % 40 = 0 THEN 'cancelled' ELSE 'delivered' END::order_status,
    skewed(g, 44, 90000) / 100.0, CASE WHEN g % 50 = 0 THEN 'SAVE' || skewed(g, 45, 40) END, moment(g) FROM growing(100000) g;
INSERT INTO order_items SELECT g, CASE WHEN g <= 60000 THEN g ELSE 60000 + (g - 59999) / 2 END + 10000, skewed(g, 46, 5000),
    skewed(g, 47, 5), even(g, 48, 50000) / 100.0 FROM growing(120000) g;
INSERT INTO sessions SELECT md5(g::text), repeat(md5(g::text), 4), moment(g * 5) FROM growing(20000) g;

INSERT INTO organizations SELECT g, 'Organization ' || g FROM generate_series(1, 1000) g;
INSERT INTO memberships SELECT DISTINCT 1 + (g * 7 + g / 5000 * 331) % 1000, 1 + g % 5000,
    CASE WHEN g % 5 = 1 THEN 'admin' ELSE 'member' END FROM generate_series(1, 9999) g;
INSERT INTO tasks SELECT g, skewed(g, 49, 1000), skewed(g, 50, 5000), CASE WHEN g % 3 <> 0 THEN even(g, 51, 5000) END,
    words(g), g < 90000 AND g % 15 <> 0, jsonb_build_object('ref', 'T-' || g, 'points', g % 8), moment(g) FROM growing(100000) g;
INSERT INTO comments SELECT g, even(g, 52, 100000), skewed(g, 53, 5000), words(g) FROM growing(50000) g;
INSERT INTO files SELECT g, skewed(g, 54, 5000), 'folder' || g % 100 || '/file' || g, g % 2000 = 0 FROM growing(50000) g;
INSERT INTO file_shares SELECT g * 4, even(g, 55, 5000) FROM growing(12500) g;
INSERT INTO pages SELECT g, 'Page ' || g, 1, (SELECT string_agg(md5(i || '.' || g), '') FROM generate_series(1, 1000) i)
    FROM generate_series(1, 500) g;

INSERT INTO jobs SELECT g, (ARRAY['default', 'mail', 'media', 'rare'])[skewed(g, 56, 4)], CASE WHEN g > 99000 THEN 'scheduled'
    WHEN g > 92000 THEN 'available' WHEN g > 91950 THEN 'executing' WHEN g % 300 = 0 THEN 'discarded' ELSE 'completed' END,
    skewed(g, 57, 4) - 1, 'Worker' || skewed(g, 58, 30), jsonb_build_object('id', g), 1, CASE WHEN g % 10 = 0 THEN 'k' || g END,
    NULL, moment(g), CASE WHEN g <= 91950 THEN moment(g + 1) END FROM growing(100000) g;
INSERT INTO events SELECT g, moment(g), skewed(g, 59, 10000), (ARRAY['view', 'click', 'cart', 'buy'])[skewed(g, 60, 4)],
    '/p/' || skewed(g, 61, 2000), skewed(g, 62, 3000) FROM growing(100000) g;
