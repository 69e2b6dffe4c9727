\set member random(1, 20000)
\set post random(1, 60000)
\set weight random(1, 5)
INSERT INTO votes VALUES (:member, :post, :weight) ON CONFLICT (member, post) DO UPDATE SET weight = excluded.weight;
UPDATE members SET credit = credit - :weight WHERE id = :member;
DELETE FROM votes WHERE member = :member AND weight = 1;
