\set member random(1, 20000)
\set board random(0, 9)
\set thread random_zipfian(0, 999, 1.1)
BEGIN;
SELECT title, replies FROM threads WHERE board = :board AND id = :thread FOR UPDATE;
INSERT INTO posts (board, thread, author, body, tags) VALUES (:board, :thread, :member, 'I agree with all of that.', '{t1,new}') RETURNING id;
UPDATE threads SET replies = replies + 1, last_post = now() WHERE board = :board AND id = :thread;
UPDATE members SET karma = karma + 1, credit = credit + 0.25 WHERE id = :member;
INSERT INTO audit (member, action) VALUES (:member, 'reply');
COMMIT;
