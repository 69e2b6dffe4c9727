SELECT 'events', count(*) FROM events HAVING count(*) <> 20000 + :record;
SET enable_seqscan = off;
SELECT 'events by device', count(*) FROM events WHERE device > 0 HAVING count(*) <> 20000 + :record;
SELECT 'events by time', count(*) FROM events WHERE at > '2000-01-01' HAVING count(*) <> 20000 + :record;
