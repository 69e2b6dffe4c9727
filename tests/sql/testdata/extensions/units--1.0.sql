\echo Use CREATE EXTENSION to load this file. \quit
CREATE DOMAIN factor AS numeric CHECK (VALUE > 0);
CREATE TYPE system AS ENUM ('metric', 'other');
CREATE TYPE length AS (amount numeric, unit text);
CREATE TABLE units (id serial, name citext PRIMARY KEY, meters factor, of system, standard bool DEFAULT false);
INSERT INTO units (name, meters, standard) VALUES ('km', 1000, true);
SELECT pg_extension_config_dump('units', 'WHERE NOT standard'), pg_extension_config_dump('units_id_seq', '');
CREATE FUNCTION half(n numeric) RETURNS numeric LANGUAGE sql IMMUTABLE AS 'SELECT n / 3';
CREATE FUNCTION obsolete() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE VIEW halves AS SELECT name, half(meters) FROM units;
