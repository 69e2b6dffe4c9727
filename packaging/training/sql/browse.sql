\set member random(1, 20000)
\set board random(0, 9)
\set thread random(0, 979)
\set post random(1, 60000)
SELECT name, karma, credit, joined, profile ->> 'motto' FROM members WHERE id = :member;
SELECT * FROM posts WHERE id = :post;
BEGIN;
SELECT id, title, last_post FROM threads WHERE board = :board AND id BETWEEN :thread AND :thread + 20 ORDER BY title;
SELECT p.id, p.body, m.name FROM posts p JOIN members m ON m.id = p.author WHERE board = :board AND thread = :thread ORDER BY p.id DESC LIMIT 10;
SELECT count(DISTINCT board), sum(score), max(id) FROM posts WHERE author = :member;
COMMIT;
