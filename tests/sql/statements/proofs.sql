-- one session
-- ALTER TABLE runs its actions in phases, and DDL tests the rows against each rule that is new for them.
CREATE TABLE phases (a int, b int DEFAULT 1, c text);
INSERT INTO phases VALUES (1, 2, '3');
CREATE VIEW shown AS SELECT conname, contype, convalidated FROM pg_constraint WHERE conrelid = 'phases'::regclass;
ALTER TABLE phases ADD CONSTRAINT k CHECK (a > 0), DROP CONSTRAINT IF EXISTS k;
ALTER TABLE phases ADD CONSTRAINT k CHECK (a > 1), DROP CONSTRAINT k;
ALTER TABLE phases ADD CONSTRAINT u UNIQUE (a), DROP CONSTRAINT IF EXISTS u;
SELECT * FROM shown ORDER BY 1;
ALTER TABLE phases ADD d int DEFAULT 4, DROP COLUMN IF EXISTS d;
ALTER TABLE phases ADD d text DEFAULT 'new', DROP d;
ALTER TABLE phases DROP e, ADD e int;
ALTER TABLE phases ALTER e TYPE bigint, ADD e int;
ALTER TABLE phases ALTER b SET DEFAULT 7, ALTER b DROP DEFAULT;
ALTER TABLE phases ALTER b SET NOT NULL, ALTER b DROP NOT NULL;
INSERT INTO phases (a) VALUES (2) RETURNING *;
INSERT INTO phases (a, b) VALUES (3, NULL);
ALTER TABLE phases ALTER c SET NOT NULL, ALTER c TYPE int USING coalesce(c::int, 0);
ALTER TABLE phases ALTER b SET DEFAULT true, ALTER b TYPE bool USING b > 2, ALTER b DROP DEFAULT;
ALTER TABLE phases ADD CHECK (e < f), ADD e int DEFAULT 1 CHECK (e <> f), ADD f int DEFAULT 2;
ALTER TABLE phases ADD FOREIGN KEY (g) REFERENCES phases (c), ADD g int REFERENCES phases (c), ADD UNIQUE (c);
ALTER TABLE phases VALIDATE CONSTRAINT late, ADD CONSTRAINT late CHECK (a < 2) NOT VALID;
ALTER TABLE phases VALIDATE CONSTRAINT late, ADD CONSTRAINT late CHECK (a < 3) NOT VALID;
ALTER TABLE phases ADD h int NOT NULL;
ALTER TABLE phases ADD h int DEFAULT 0, ALTER h ADD GENERATED ALWAYS AS IDENTITY, ALTER h SET NOT NULL;
ALTER TABLE phases DROP d, ALTER f TYPE bigint USING length(d);
ALTER TABLE phases ADD COLUMN IF NOT EXISTS f int CHECK (false);
SELECT * FROM shown ORDER BY 1;
SELECT * FROM phases ORDER BY a;

-- All types change at once.
CREATE TABLE spans (id int PRIMARY KEY, up int REFERENCES spans, lo int, hi int, CHECK (lo < hi), UNIQUE (lo, hi));
INSERT INTO spans VALUES (1, NULL, 1, 2), (2, 1, 3, 4);
ALTER TABLE spans ALTER lo TYPE int USING lo * 10, ALTER hi TYPE int USING hi * 10;
ALTER TABLE spans ALTER lo TYPE bigint USING -hi, ALTER hi TYPE bigint USING -lo;
ALTER TABLE spans ALTER id TYPE text, ALTER up TYPE text;
ALTER TABLE spans ALTER id TYPE int USING id::int;
ALTER TABLE spans ALTER id TYPE text USING id || '!';
ALTER TABLE spans ALTER lo TYPE int, ALTER lo TYPE smallint;
SELECT * FROM spans ORDER BY id;
CREATE TABLE tree (id int PRIMARY KEY, up int) PARTITION BY RANGE (id);
CREATE TABLE tree_all PARTITION OF tree DEFAULT;
CREATE TABLE leaf (k int, v int UNIQUE DEFERRABLE, w int, EXCLUDE (w WITH =));
INSERT INTO leaf VALUES (1, 1, 1), (2, 2, 2);
ALTER TABLE leaf ALTER v TYPE int USING 0;
ALTER TABLE leaf ALTER w TYPE int USING 0;
ALTER TABLE leaf ADD n int DEFAULT 0 UNIQUE DEFERRABLE;
ALTER TABLE leaf ADD n int, ADD PRIMARY KEY (n) DEFERRABLE;

-- Checks that are pending.
CREATE TABLE parent (k int, during int4range) PARTITION BY LIST (k);
CREATE TABLE part PARTITION OF parent FOR VALUES IN (1);
ALTER TABLE part ADD CONSTRAINT apart EXCLUDE USING gist (during WITH &&) INITIALLY DEFERRED;
BEGIN;
INSERT INTO parent VALUES (1, '[1,5)'), (1, '[2,6)');
SAVEPOINT s;
ALTER TABLE parent ADD u float8 DEFAULT random();
ROLLBACK TO s;
ALTER TABLE parent ALTER during TYPE int4range USING during;
ROLLBACK TO s;
ALTER TABLE parent ADD u int;
ROLLBACK TO s;
ALTER TABLE parent ADD PRIMARY KEY (k, during);
ROLLBACK TO s;
CREATE INDEX ON parent (k);
ROLLBACK TO s;
TRUNCATE parent;
ROLLBACK TO s;
COMMIT;
SELECT count(*) FROM parent;
CREATE TABLE keys (id int PRIMARY KEY);
CREATE TABLE users (id int CONSTRAINT to_keys REFERENCES keys INITIALLY DEFERRED);
BEGIN;
INSERT INTO users VALUES (1);
ALTER TABLE keys ALTER id TYPE numeric;
ROLLBACK;
BEGIN;
INSERT INTO users VALUES (1);
INSERT INTO keys VALUES (1);
SET CONSTRAINTS ALL IMMEDIATE;
ALTER TABLE keys ALTER id TYPE numeric;
COMMIT;

-- A partition's constraint that is NOT VALID proves nothing. PostgreSQL adds a second foreign key, under another name.
CREATE FUNCTION outcome_of(statement text) RETURNS text LANGUAGE plpgsql
    AS $$ BEGIN EXECUTE statement; RETURN 'done'; EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END $$;
CREATE TABLE whole (k int, v int CONSTRAINT positive CHECK (v > 0), r int CONSTRAINT known REFERENCES tree,
    g int GENERATED ALWAYS AS (k * 2) STORED) PARTITION BY LIST (k);
CREATE TABLE piece (k int, v int, r int, g int GENERATED ALWAYS AS (k * 2) STORED);
INSERT INTO piece VALUES (1, -1, 7);
ALTER TABLE piece ADD CONSTRAINT positive CHECK (v > 0) NOT VALID;
ALTER TABLE whole ATTACH PARTITION piece FOR VALUES IN (1);
UPDATE piece SET v = 1;
ALTER TABLE whole ATTACH PARTITION piece FOR VALUES IN (1);
ALTER TABLE piece VALIDATE CONSTRAINT positive;
ALTER TABLE piece ADD CONSTRAINT known FOREIGN KEY (r) REFERENCES tree NOT VALID;
SELECT outcome_of('ALTER TABLE whole ATTACH PARTITION piece FOR VALUES IN (1)');
INSERT INTO tree VALUES (7);
ALTER TABLE whole ATTACH PARTITION piece FOR VALUES IN (2);
ALTER TABLE whole ATTACH PARTITION piece FOR VALUES IN (1);
ALTER TABLE piece ADD CONSTRAINT large CHECK (v > 5) NOT VALID;
ALTER TABLE whole ADD CONSTRAINT large CHECK (v > 5);
CREATE TABLE numbers (n int PRIMARY KEY);
ALTER TABLE piece ADD CONSTRAINT listed FOREIGN KEY (k) REFERENCES numbers NOT VALID;
SELECT outcome_of('ALTER TABLE whole ADD CONSTRAINT listed FOREIGN KEY (k) REFERENCES numbers');
CREATE TABLE other (k int, v int CONSTRAINT positive CHECK (v > 0), r int, g int GENERATED ALWAYS AS (k * 3) STORED);
ALTER TABLE whole ATTACH PARTITION other FOR VALUES IN (3);

-- What is computed for an index, a generated column or a partition key must not depend on the session.
CREATE TYPE mood AS ENUM ('glad');
CREATE TABLE moments (n int, at timestamptz, day date, span interval, m mood, s text);
CREATE INDEX ON moments ((at || '!'));
CREATE INDEX ON moments (('!' || day));
CREATE INDEX ON moments (lower(s || span));
CREATE INDEX ON moments (quote_literal(at));
CREATE INDEX ON moments (n) WHERE quote_nullable(m) <> '';
CREATE INDEX ON moments ((n || '!'), quote_literal(n), (s || '!'));
ALTER TABLE moments ALTER n TYPE timestamptz USING NULL;
ALTER TABLE moments ADD EXCLUDE ((at || '!') WITH =);
ALTER TABLE moments ADD g text GENERATED ALWAYS AS (at || '!') STORED;
CREATE TABLE by_moment (at timestamptz) PARTITION BY LIST ((at || '!'));
ALTER TABLE moments ADD CHECK (at || '!' <> '');
-- accepted
-- Actions that need what an earlier one adds run as written.
CREATE TABLE written (a int) PARTITION BY LIST (a);
CREATE TABLE written_all PARTITION OF written DEFAULT;
INSERT INTO written VALUES (1);
ALTER TABLE written ADD b int DEFAULT 2, ALTER b DROP DEFAULT;
ALTER TABLE written ADD c int DEFAULT 3, ALTER c TYPE text USING c || '!', ALTER c SET DEFAULT 'new';
ALTER TABLE written ADD d int DEFAULT 4, ALTER b TYPE bigint USING b * d;
ALTER TABLE written ADD e int, DROP e, DROP d;
ALTER TABLE written ADD CONSTRAINT small CHECK (a < 2), DROP CONSTRAINT small;
INSERT INTO written (a) VALUES (2);
DO $$ BEGIN ASSERT (SELECT string_agg(w::text, ' ' ORDER BY a) FROM written w) = '(1,8,3!) (2,,new)'; END $$;
