-- sent: prepared

-- enqueue
INSERT INTO jobs (queue, state, worker, args, scheduled_at) VALUES (`'mail'`, 'available', `'Worker1'`, `'{"id": %d}' % n`, `'2024-12-20'`);
-- enqueue once
INSERT INTO jobs (queue, state, worker, args, unique_key, scheduled_at) VALUES ('mail', 'scheduled', 'Worker2', '{}', `f'k{99010 + 10 * n}'`, '2025-01-01')
ON CONFLICT (unique_key) WHERE unique_key IS NOT NULL DO UPDATE SET attempt = jobs.attempt + 1 RETURNING attempt;
-- fetch ten, with WITH
WITH subset AS (SELECT id FROM jobs WHERE state = 'available' AND queue = `'default'` ORDER BY priority, scheduled_at, id LIMIT `10` FOR UPDATE SKIP LOCKED)
UPDATE jobs SET state = 'executing', attempt = attempt + 1 FROM subset WHERE jobs.id = subset.id RETURNING jobs.id;
-- fetch one, with a subquery
UPDATE jobs SET locked_by = `'worker-1'` WHERE id = (SELECT id FROM jobs WHERE finished_at IS NULL AND locked_by IS NULL
AND scheduled_at <= `'2024-12-15'` ORDER BY priority, scheduled_at LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id;
-- the next job of several queues
SELECT id FROM jobs WHERE state = 'available' AND queue = ANY (`['mail', 'media']`) ORDER BY priority, scheduled_at, id LIMIT 1 FOR UPDATE SKIP LOCKED;
-- a poll of an empty queue
SELECT id FROM jobs WHERE state = 'available' AND queue = `'idle'` ORDER BY priority, scheduled_at, id LIMIT 10 FOR UPDATE SKIP LOCKED;
-- a job with an advisory lock
WITH candidates AS MATERIALIZED (SELECT id FROM jobs WHERE finished_at IS NULL AND locked_by IS NULL ORDER BY priority, scheduled_at LIMIT 1000)
SELECT id FROM candidates WHERE pg_try_advisory_xact_lock(id) LIMIT 1;
-- complete
UPDATE jobs SET state = 'completed', finished_at = `'2024-12-20'` WHERE id = `97000 + n`;
-- complete a batch
UPDATE jobs SET state = 'completed', finished_at = done.at FROM unnest(`list(range(95000 + 20 * n, 95020 + 20 * n))`::bigint[],
`['2024-12-20'] * 20`::timestamp[]) AS done (id, at) WHERE jobs.id = done.id;
-- stage scheduled jobs
UPDATE jobs SET state = 'available' WHERE id IN (SELECT id FROM jobs WHERE state IN ('scheduled', 'retryable') AND queue IS NOT NULL
AND scheduled_at <= timestamp '2024-12-09 18:00' + `n` * interval '1 hour' LIMIT 5000);
-- rescue stuck jobs
UPDATE jobs SET state = 'available' WHERE state = 'executing' AND scheduled_at < `'2024-01-01'`;
-- is there such a job
SELECT id FROM jobs WHERE state = ANY (`['scheduled', 'executing']`) AND worker = `'Worker3'` AND args @> `'{"id": 5}'` ORDER BY id DESC LIMIT 1;
-- the queues with work
SELECT DISTINCT queue FROM jobs WHERE state = 'available';
-- a dashboard's counts
SELECT queue, state, count(*) FROM jobs GROUP BY queue, state;
-- the oldest waiting job of each queue
SELECT queue, min(scheduled_at) FROM jobs WHERE state = 'available' GROUP BY queue;
-- prune a batch by ctid
DELETE FROM jobs WHERE ctid = ANY (ARRAY(SELECT ctid FROM jobs WHERE finished_at < `'2024-06-01'` ORDER BY finished_at LIMIT 100));
-- archive a batch
WITH moved AS (DELETE FROM jobs WHERE id > `40000 + 200 * n` AND id <= `40200 + 200 * n` AND state = 'completed' RETURNING *)
INSERT INTO daily_counts SELECT finished_at::date, queue, count(*) FROM moved GROUP BY 1, 2
ON CONFLICT (day, kind) DO UPDATE SET count = daily_counts.count + excluded.count;
-- a purge of 2,000 rows
DELETE FROM events WHERE at < timestamptz '2024-01-01' + (`n`::int + 1) * interval '10000 minutes' AND at < '2024-04-01';
