-- one session
-- A partitioned table that refers to another can be emptied and dropped together with it.
CREATE TABLE depot (id int PRIMARY KEY);
CREATE TABLE stock (depot int REFERENCES depot, n int) PARTITION BY LIST (depot);
CREATE TABLE stock_1 PARTITION OF stock FOR VALUES IN (1) PARTITION BY RANGE (n);
CREATE TABLE stock_1_all PARTITION OF stock_1 DEFAULT;
INSERT INTO depot VALUES (1);
INSERT INTO stock VALUES (1, 5);
TRUNCATE depot, stock;
SELECT count(*) FROM stock;
ALTER TABLE ONLY stock ADD extra int;
ALTER TABLE ONLY stock ADD CHECK (n > 0);
ALTER TABLE stock ADD CHECK (n > 0) NO INHERIT;
ALTER TABLE stock ADD FOREIGN KEY (n) REFERENCES depot NOT VALID;
CREATE INDEX whole ON stock (n);
CREATE INDEX begun ON ONLY stock (depot, n);
SELECT relname, relhassubclass, indisvalid FROM pg_class JOIN pg_index ON indexrelid = oid WHERE indrelid = 'stock'::regclass ORDER BY 1;
SELECT relid::text, parentrelid::text, isleaf, level FROM pg_partition_tree('whole');
SELECT pg_partition_root('stock_1_all_n_idx')::text, count(*) FROM pg_partition_ancestors('stock_1_all_n_idx');
DROP TABLE depot, stock;
-- LIKE copies the options of an identity.
CREATE TABLE ticket (id int GENERATED ALWAYS AS IDENTITY (START 100 INCREMENT 5 MAXVALUE 107), note text);
INSERT INTO ticket DEFAULT VALUES;
CREATE TABLE voucher (LIKE ticket INCLUDING IDENTITY);
INSERT INTO voucher (note) VALUES ('a'), ('b') RETURNING id;
INSERT INTO voucher DEFAULT VALUES;
ANALYZE ticket (missing);
CREATE SEQUENCE brief;
SELECT nextval('brief');
DROP SEQUENCE brief;
SELECT lastval();
-- Views.
CREATE VIEW shouted AS SELECT note COLLATE "C", upper(note) FROM ticket;
CREATE OR REPLACE VIEW shouted AS SELECT note COLLATE "POSIX", upper(note) FROM ticket;
CREATE VIEW louder AS SELECT note, upper(note) FROM ticket;
ALTER VIEW louder ALTER upper SET DEFAULT 'X';
INSERT INTO louder (note) VALUES ('x');
-- Settings in routines and chained transactions.
CREATE FUNCTION lasting(note text DEFAULT 'kept') RETURNS text LANGUAGE sql SET app.mode = 'inner' AS $$ SELECT set_config('app.mode', note, false) $$;
SELECT lasting(), current_setting('app.mode');
SELECT parameter_default::text FROM information_schema.parameters WHERE specific_schema = 'schema_details';
SET plpgsql.check_asserts = off;
RESET plpgsql.check_asserts;
DO $$ BEGIN ASSERT false; END $$;
BEGIN READ ONLY, DEFERRABLE;
COMMIT AND CHAIN;
SHOW transaction_deferrable;
COMMIT;
PREPARE sized (text, int8) AS SELECT $1, $2;
SELECT parameter_types FROM pg_prepared_statements;
DROP CAST IF EXISTS (ticket AS int);
DROP STATISTICS IF EXISTS missing;
-- refused
SET plpgsql.extra_errors = 'all';
