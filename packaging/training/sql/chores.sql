\copy (SELECT * FROM visits WHERE id <= 100000) TO 'visits.csv' CSV
CREATE TABLE old_visits (LIKE visits INCLUDING ALL);
\copy old_visits FROM 'visits.csv' CSV
CREATE INDEX ON old_visits (member, day);
CREATE INDEX CONCURRENTLY ON old_visits (page);
UPDATE old_visits SET millis = millis + 1, member = member + 1 WHERE board = 3;
DELETE FROM old_visits WHERE millis % 5 = 0;
INSERT INTO old_visits SELECT * FROM visits WHERE id BETWEEN 90000 AND 110000 ON CONFLICT DO NOTHING;
ALTER TABLE old_visits ALTER millis TYPE bigint;
COPY old_visits TO STDOUT;
DELETE FROM threads WHERE id > 900;
DROP TABLE old_visits;
