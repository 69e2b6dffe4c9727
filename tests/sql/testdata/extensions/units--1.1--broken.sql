CREATE TABLE unfinished ();
SELECT 1 / 0;
