#!/usr/bin/python3
"""What Cairn lacks is refused by its name, and with the code that it has always had."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import sys

from cassandra import InvalidRequest
from cassandra.protocol import SyntaxException
from cql_client import KEYSPACE, connect, fails
from shared_cluster import shared_cluster

WHERE = "SELECT * FROM t WHERE k = 1 AND "
SYNTAX = {
    "BETWEEN": [WHERE + "c BETWEEN 1 AND 2"],
    "NOT IN": [WHERE + "c NOT IN (1)", "DELETE FROM t WHERE k = 1 AND c = 1 IF v NOT IN (1)"],
    "NOT CONTAINS": [WHERE + "s NOT CONTAINS 1"],
    "IS NULL": [WHERE + "v IS NULL"],
    "OR": [WHERE + "c = 1 OR c = 2", WHERE + "(c = 1 OR c = 2)"],
    "custom index": [WHERE + "expr(i, 'a')"],
    "Arithmetic": ["SELECT (v + 1) FROM t", "SELECT -v FROM t", "SELECT v -1 FROM t", "SELECT max(v * 2) FROM t",
                   WHERE + "c IN (1 + 1)", WHERE + "c > 2-1", "UPDATE t SET s = {1 % 2} WHERE k = 1 AND c = 1"],
    "Vector search": ["SELECT * FROM t ORDER BY v ANN OF [1.0] LIMIT 1"],
    "The type vector": ["ALTER TABLE t ADD e vector<float, 3>"],
    "an element or a field": ["SELECT writetime(s[1]) FROM t", "SELECT ttl(s[1]) FROM t"],
    "GROUP BY a function": ["SELECT k FROM t GROUP BY k, floor(c, 2)"],
    "Masking a column": ["CREATE TABLE u (k int PRIMARY KEY, v text MASKED WITH DEFAULT)"],
    "A constraint": ["CREATE TABLE u (k int PRIMARY KEY, v int CHECK v > 0)",
                     "CREATE TABLE u (k int PRIMARY KEY, v int NOT NULL)"],
    "EXISTS for a column or field": ["ALTER TABLE t ADD IF NOT EXISTS w int", "ALTER TABLE t DROP IF EXISTS w"],
    "COMPACT STORAGE": ["ALTER TABLE t DROP COMPACT STORAGE"],
    "CREATE TABLE LIKE": ["CREATE TABLE u LIKE t"],
    "An index without a column": ["CREATE CUSTOM INDEX ON t () USING 'lucene'"],
    "BEGIN TRANSACTION": ["BEGIN TRANSACTION SELECT * FROM t; COMMIT TRANSACTION"],
    "COMMENT ON": ["COMMENT ON TABLE t IS 'x'"],
    "identities through CQL": ["ADD IDENTITY 'a' TO ROLE 'b'", "DROP IDENTITY 'a'"],
    "A service level": ["CREATE SERVICE LEVEL a", "ATTACH SERVICE LEVEL a TO b"],
    "BYPASS CACHE": ["SELECT * FROM t BYPASS CACHE"],
    "USING TIMEOUT": ["SELECT * FROM t USING TIMEOUT 1s", "DELETE FROM t USING TIMEOUT 1s WHERE k = 1",
                      "INSERT INTO t (k, c) VALUES (1, 1) USING TIMEOUT 1s"],
    "tombstone_gc'": ["ALTER TABLE t WITH tombstone_gc = {'mode': 'repair'}"],
}

with shared_cluster(sys.argv[1]) as cluster:
    session = connect(cluster.nodes[0])
    session.execute(KEYSPACE.format("refusals"))
    session.set_keyspace("refusals")
    session.execute("CREATE TABLE t (k int, c int, v int, s set<int>, PRIMARY KEY (k, c))")
    for feature, texts in SYNTAX.items():
        for text in texts:
            fails(SyntaxException, f"{feature} is not supported", session.execute, text)
    for name in "abs", "maxwritetime", "mask_default", "to_timestamp", "int_as_blob":
        fails(InvalidRequest, f"{name} is not supported", session.execute, f"SELECT {name}(v) FROM t")
    fails(InvalidRequest, "Unknown function", session.execute, "SELECT cuont(v) FROM t")
    for text in "SELECT * FORM t", WHERE + "c 1", WHERE + "c = 1 AND", "SELECT v, * FROM t":
        fails(SyntaxException, 'message="line 1:', session.execute, text)
    session.cluster.shutdown()
