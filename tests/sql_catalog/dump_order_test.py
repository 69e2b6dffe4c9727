#!/usr/bin/python3
"""A dump restores although views and functions sort before what they need: a sequence, a key, or another's rows."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import subprocess
import sys

from shared_cluster import shared_cluster
from postgres import BIN

SCHEMA = """
CREATE SEQUENCE "z's" START 7;
CREATE SEQUENCE zz;
CREATE TABLE t (id int PRIMARY KEY, name text);
INSERT INTO t VALUES (1, 'one');
CREATE TABLE a_checked (n int CHECK (n < 0 OR n <= currval('zz')));
CREATE TABLE a_default (n bigint DEFAULT currval('zz'));
CREATE VIEW a_numbered AS SELECT 'it''s' AS "a'b", nextval('"z''s"') AS n;
CREATE VIEW grouped AS SELECT id, name, count(*) FROM t GROUP BY id;
CREATE VIEW above AS SELECT name FROM grouped;
CREATE MATERIALIZED VIEW kept AS SELECT id, name FROM t GROUP BY id;
CREATE MATERIALIZED VIEW z_first AS SELECT name FROM t;
CREATE MATERIALIZED VIEW a_second AS SELECT name FROM z_first;
CREATE FUNCTION z_twice(n bigint) RETURNS bigint RETURN n * 2;
CREATE FUNCTION a_atomic(word text) RETURNS bigint BEGIN ATOMIC
  INSERT INTO t VALUES (nextval('zz') + 1, word);
  SELECT z_twice(count(*)) FROM t, z_first;
END;
"""
READ = "SELECT n FROM a_numbered; TABLE above; SELECT name FROM kept; TABLE a_second; SELECT a_atomic('two')"


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        def client(name, *arguments, text=None):
            command = [BIN / name, "-h", "127.0.0.1", "-p", str(cluster.port), "-U", "cairn", *arguments]
            done = subprocess.run(command, input=text, capture_output=True, text=True)
            assert done.returncode == 0 and not done.stderr, done.stderr
            return done.stdout

        def psql(database, text):
            return client("psql", "-XAtq", database, text=text)

        psql("cairn", SCHEMA + "CREATE DATABASE restored")
        psql("restored", client("pg_dump", "cairn"))
        assert psql("restored", READ).split() == ["7", "one", "one", "one", "4"]


main()
