-- Views and visitors of each section of a site, minute by minute, from the stream "clicks".
CREATE TABLE pages (path text PRIMARY KEY, section text NOT NULL);
INSERT INTO pages VALUES ('/', 'home'), ('/pricing', 'shop'), ('/cart', 'shop'), ('/docs', 'docs'), ('/faq', 'docs');

CREATE VIEW clicks AS
SELECT * FROM read_stream('clicks', on_error => 'skip') AS c (path text, visitor int, millis int, seen timestamptz);

-- A minute is final once a click has arrived that is 30 seconds past its end.
CREATE MATERIALIZED VIEW page_minutes WITH (continuous, watermark = '30 seconds') AS
SELECT window_start AS minute, path, count(*) AS views, count(DISTINCT visitor) AS visitors, max(millis) AS slowest
FROM clicks, tumble(seen, '1 minute')
GROUP BY window_start, path;

-- One continuous view can read another. Moving a page to another section changes past minutes too.
CREATE MATERIALIZED VIEW dashboard WITH (continuous) AS
SELECT minute, section, sum(views) AS views, max(slowest) AS slowest
FROM page_minutes JOIN pages USING (path)
GROUP BY minute, section;
