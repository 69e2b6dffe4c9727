-- ON DELETE SET NULL and SET DEFAULT with a list of columns leave the other columns of the key alone.
CREATE TABLE author (tenant int, id int, PRIMARY KEY (tenant, id));
CREATE TABLE post (tenant int NOT NULL, author int, editor int DEFAULT 0,
    FOREIGN KEY (tenant, author) REFERENCES author ON DELETE SET NULL (author),
    FOREIGN KEY (tenant, editor) REFERENCES author ON DELETE SET DEFAULT (editor));
ALTER TABLE post ADD FOREIGN KEY (tenant, author) REFERENCES author ON DELETE SET NULL (editor);
SELECT pg_get_constraintdef(oid), confdelsetcols FROM pg_constraint WHERE conrelid = 'post'::regclass ORDER BY 1;
INSERT INTO author VALUES (1, 0), (1, 1), (2, 1);
INSERT INTO post VALUES (1, 1, 1), (2, 1, 1);
DELETE FROM author WHERE id = 1 AND tenant = 1;
DELETE FROM author WHERE id = 1 AND tenant = 2;
SELECT * FROM post ORDER BY 1;
