#!/usr/bin/python3
"""SQL/JSON waits for cluster version 6, also where it has the syntax of an ordinary call."""
# SPDX-License-Identifier: Apache-2.0
import io
import sys
import tarfile

import psycopg2
from cluster import Cluster, Node
from fixture import FIXTURES, OPTIONS, key_options
from steps import must_run, run_step

REFUSED = ("ALTER TABLE texts ADD CHECK (t IS JSON)",
           "CREATE VIEW of_texts AS SELECT json_value(t, '$') FROM texts",
           "CREATE VIEW of_texts AS SELECT json(t::bytea) FROM texts",
           "CREATE INDEX ON texts (jsonb_path_exists(t::jsonb, '$.integer()'))",
           "INSERT INTO texts (p) VALUES ('$.date()')",
           "INSERT INTO texts (p) SELECT ('$.' || 'date()')::jsonpath",
           "CREATE TYPE rule AS (p jsonpath); CREATE TABLE rules AS SELECT ARRAY[ROW('$.' || 'date()')::rule]",
           "CREATE VIEW paths AS SELECT '{$.date()}'::jsonpath[]",
           "CREATE FUNCTION wrapped(t text) RETURNS json RETURN json_array(t)",
           "CREATE FUNCTION valid(t text) RETURNS bool LANGUAGE sql AS 'SELECT t IS JSON'",
           "CREATE FUNCTION valid(t text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN t IS JSON; END'")

with Cluster(sys.argv[1], 0, OPTIONS, aged=False) as cluster:
    tarfile.open(FIXTURES / "version-5.tar.xz").extractall(cluster.directory)
    keys = key_options(cluster)
    node = Node(cluster.binary, cluster.directory / "held", [*cluster.options, *keys, "--hold-upgrade"])
    cluster.nodes.append(node)
    source = min(cluster.directory.glob("*/checkpoints/*"))
    must_run(node, f"cairn restore --from {source} --data {node.directory} --without-large-files {' '.join(keys)}")
    node.start()
    node.wait_ready()

    # Release 0.4.0 reads these: json() is a cast, and a path is stored with decimal numbers.
    must_run(node, 'cairn sql --address $address "CREATE TABLE texts (t text CHECK (json(t) IS NOT NULL), p jsonpath); '
                   'INSERT INTO texts VALUES (\'1\', \'$[0x1f]\')"')
    for statement in REFUSED:
        outcome = run_step(node, f'cairn sql --address $address "{statement}"')
        assert outcome.failed and "not until all nodes are upgraded" in outcome.output, (statement, outcome)

    cursor = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn").cursor()
    cursor.copy_expert("COPY texts FROM STDIN", io.StringIO("1\t$.datetime()\n"))
    try:
        cursor.copy_expert("COPY texts FROM STDIN", io.StringIO("1\t$.date()\n"))
        raise AssertionError("COPY has stored a path with a newer method")
    except psycopg2.NotSupportedError as error:
        assert "not until all nodes are upgraded" in str(error), error
