-- Articles that are read 30 times as often as they are changed.
CREATE TABLE articles (id serial PRIMARY KEY, slug text NOT NULL UNIQUE, author int NOT NULL, body text NOT NULL, likes int NOT NULL DEFAULT 0);
INSERT INTO articles (slug, author, body) SELECT 'article-' || n, n % 3000, repeat(md5(n::text), 4) FROM generate_series(1, 30000) n;
CREATE INDEX ON articles (author);
ANALYZE;
