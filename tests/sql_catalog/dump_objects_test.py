#!/usr/bin/python3
"""A parallel dump of each kind of object restores in parallel, into Cairn and into PostgreSQL, and behaves the same."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it restores Cairn's dump
# test-cluster: default
import subprocess
import sys
import tempfile

from shared_cluster import shared_cluster
from postgres import BIN, Postgres

SCHEMA = """
CREATE EXTENSION citext; CREATE EXTENSION ltree; CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gist;
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE FUNCTION z_valid(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 0';
CREATE DOMAIN positive AS int CHECK (z_valid(VALUE));
CREATE TYPE place AS (street text, number positive);
CREATE TABLE people (id positive PRIMARY KEY, email citext UNIQUE, name text COLLATE caseless, home place, path ltree,
                     about text, words tsvector);
CREATE INDEX ON people USING gin (about gin_trgm_ops) WITH (fastupdate = off);
CREATE INDEX ON people USING gin (words);
CREATE INDEX ON people USING gist (path);
CREATE TRIGGER words BEFORE INSERT OR UPDATE ON people FOR EACH ROW
    EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', about);
CREATE TABLE stays (person int REFERENCES people, during int4range, EXCLUDE USING gist (person WITH =, during WITH &&));
CREATE TABLE events (id int GENERATED ALWAYS AS IDENTITY, person int REFERENCES people, PRIMARY KEY (id))
    PARTITION BY RANGE (id);
CREATE TABLE early PARTITION OF events FOR VALUES FROM (1) TO (2);
CREATE TABLE other PARTITION OF events DEFAULT;
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO public.events (person) SELECT id FROM added; RETURN NULL; END $$;
CREATE TRIGGER audit AFTER INSERT ON people REFERENCING NEW TABLE AS added EXECUTE FUNCTION audit();
CREATE FUNCTION z_step(a text, b text) RETURNS text LANGUAGE sql AS 'SELECT concat(a, b)';
CREATE AGGREGATE joined(text) (SFUNC = z_step, STYPE = text);
CREATE MATERIALIZED VIEW names AS SELECT joined(about ORDER BY id) FROM people;
CREATE EXTENSION unaccent;
CREATE TEXT SEARCH CONFIGURATION plain (COPY = english);
ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word WITH unaccent, simple;
CREATE INDEX ON people USING gin (to_tsvector('plain', about));
CREATE TYPE size AS ENUM ('small');
CREATE FUNCTION z_inches(size) RETURNS int LANGUAGE sql AS 'SELECT 7';
CREATE CAST (size AS int) WITH FUNCTION z_inches(size) AS IMPLICIT;
CREATE CAST (varchar AS size) WITH INOUT AS ASSIGNMENT;
CREATE OPERATOR <+> (LEFTARG = text, RIGHTARG = text, FUNCTION = z_step);
CREATE OPERATOR *** (LEFTARG = text, RIGHTARG = int, FUNCTION = repeat);
COMMENT ON OPERATOR <+> (text, text) IS 'joins';
CREATE VIEW operated AS SELECT ('a' <+> 'b') *** 2 AS joined, 'small'::size::int AS inches;
ALTER TABLE people ENABLE ROW LEVEL SECURITY;
CREATE POLICY valid ON people USING (z_valid(id));
INSERT INTO people VALUES (1, 'A@example.org', 'Ann', ('Main', 1), 'a.b', 'running cats');
INSERT INTO stays VALUES (1, '[1,5)');
REFRESH MATERIALIZED VIEW names;
"""
USE = """
INSERT INTO people (id, about) VALUES (2, 'a cat');
INSERT INTO stays VALUES (1, '[4,6)') ON CONFLICT DO NOTHING;
SELECT id FROM people WHERE words @@ 'cat' ORDER BY 1;
SELECT home FROM people WHERE email = 'a@example.org' AND name = 'ANN' AND path <@ 'a' AND about LIKE '%ning%';
TABLE other; TABLE stays; TABLE names; SELECT policyname FROM pg_policies;
SELECT *, 1 + 'small'::size, to_tsvector('plain', 'Cafés running') FROM operated;
"""
EXPECTED = ["1", "2", "(Main,1)", "2|2", "1|[1,5)", "running cats", "valid", "abab|7|8|'cafes':1 'run':2"]


def client(port, name, *arguments, text=None):
    command = [BIN / name, "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", *arguments]
    done = subprocess.run(command, input=text, capture_output=True, text=True)
    assert done.returncode == 0 and "ERROR" not in done.stderr, done.stderr
    return done.stdout


def main():
    with shared_cluster(sys.argv[1]) as cluster, Postgres() as postgres, tempfile.TemporaryDirectory() as dump:
        client(cluster.nodes[0].port, "psql", "-Xq", "cairn", text=SCHEMA)
        client(cluster.nodes[1].port, "pg_dump", "--jobs=3", "-Fd", "-f", dump, "cairn")
        for port in cluster.nodes[2].port, postgres.port:
            client(port, "createdb", "restored")
            client(port, "pg_restore", "--jobs=3", "-d", "restored", dump)
            found = client(port, "psql", "-XAtq", "restored", text=USE).splitlines()
            assert found == EXPECTED, found


main()
