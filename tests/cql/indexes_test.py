"""SAI and SASI indexes give what a filter gives, in its order; their analyzers, LIKE, and bad definitions."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import random
import subprocess
import sys
from contextlib import closing

import psycopg2
from cassandra import InvalidRequest
from cassandra.protocol import ConfigurationException, SyntaxException
from cluster import Cluster
from cql_client import KEYSPACE, connect, fails, same
from language import rows

SASI = "org.apache.cassandra.index.sasi."
WORDS = ["", "a", "ab", "abc", "b", "x" * 600 + "a", "x" * 600 + "b"]  # the last two have one key


def sasi(column, **options):
    if "analyzer_class" in options:
        options["analyzer_class"] = f"{SASI}analyzer.{options['analyzer_class']}Analyzer"
    return f"CREATE CUSTOM INDEX ON {column} USING '{SASI}SASIIndex' WITH OPTIONS = {options}"


def sai(column, **options):
    return f"CREATE CUSTOM INDEX ON {column} USING 'StorageAttachedIndex' WITH OPTIONS = {options}"


def random_relations(dice):
    def bounds(column):
        low, high = sorted(dice.randrange(-6, 6) for _ in "lh")
        sides = [f"{column} {dice.choice(['>', '>='])} {low}", f"{column} {dice.choice(['<', '<='])} {high}"]
        return dice.choice([sides, sides[:1], sides[1:], [f"{column} = {low}"]])

    choices = [*map(bounds, "cnds"), [f"t = '{dice.choice(WORDS)}'"], [f"e CONTAINS {dice.randrange(3)}"],
               dice.choice([[f"p = {dice.randrange(12)}"], ["token(p) > 0"]])]
    return " AND ".join(relation for group in dice.sample(choices, dice.choice([1, 1, 2, 3])) for relation in group)


def check_against_filtering(session):
    dice = random.Random(1)
    for table in "indexed", "plain":
        session.execute(f"CREATE TABLE {table} (p int, c int, s int STATIC, n int, d decimal, t text, e set<int>, "
                        "PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c DESC)")
    for text in sai("indexed (n)"), sai("indexed (c)"), "CREATE INDEX ON indexed (s) USING 'sai'", sai("indexed (e)"):
        session.execute(text)
    for step in range(120):
        p, c, s, n, d = dice.randrange(12), *(dice.randrange(-5, 5) for _ in range(4))
        write = dice.choice([f"DELETE FROM @ WHERE p = {p} AND c < {c}", f"UPDATE @ SET s = {s} WHERE p = {p}",
                             f"UPDATE @ SET n = null WHERE p = {p} AND c = {c}",
                             *[f"INSERT INTO @ (p, c, n, d, t, e) VALUES ({p}, {c}, {n}, {d}.5, "
                               f"'{dice.choice(WORDS)}', {{{s % 3}, {n % 3}}})"] * 8])
        session.execute(f"BEGIN BATCH {write.replace('@', 'indexed')}; {write.replace('@', 'plain')} APPLY BATCH")
        if step == 60:
            session.execute(sasi("indexed (d)", mode="SPARSE"))
            session.execute(sasi("indexed (t)"))
    for _ in range(150):
        where = random_relations(dice) + dice.choice(["", "", " LIMIT 5", " PER PARTITION LIMIT 2"])
        found = rows(session, f"SELECT * FROM indexed WHERE {where}", dice.choice([2, 7, 5000]))
        assert found == rows(session, f"SELECT * FROM plain WHERE {where} ALLOW FILTERING"), where
    everything = rows(session, "SELECT p, c, t FROM plain")
    for word in WORDS[1:]:
        same(rows(session, f"SELECT p, c, t FROM indexed WHERE t LIKE '{word}%'", 3),
             [row for row in everything if (row[2] or "").startswith(word)])
    fails(InvalidRequest, "ALLOW FILTERING", session.execute, "SELECT * FROM indexed WHERE n > 1 AND t > 'a'")


def check_analyzers(session):
    session.execute("CREATE TABLE texts (k int PRIMARY KEY, a text, b text, c text, d text, m map<text, text>, n int)")
    for text in (sai("texts (a)", case_sensitive="false", normalize="true"), sai("texts (values(m))", ascii="true"),
                 sai("texts (keys(m))", case_sensitive="false"), "CREATE INDEX ON texts (a)",
                 sasi("texts (b)", mode="CONTAINS", analyzer_class="NonTokenizing", case_sensitive="false"),
                 sasi("texts (c)", analyzer_class="Delimiter", delimiter="░"), sasi("texts (d)")):
        session.execute(text)
    insert = session.prepare("INSERT INTO texts (k, a, b, c, d, m) VALUES (?, ?, ?, ?, ?, ?)")
    session.execute(insert, (1, "Café", "ΟΔΟΣ Main", "░get░error░", "5%", {"Key": "Crème"}))
    session.execute(insert, (2, "CAFE\u0301", "domain", "put░░gets", "50", {"KEY": "creme"}))
    session.execute(insert, (3, "cafe", "mainly", "get", "5%0", {"k": "Creme"}))
    for where, value, keys in (
            ("a =", "caFÉ", {1, 2}), ("k = 2 AND a =", "café", {2}), ("a =", None, set()),
            ("m CONTAINS", "Crême", {1, 3}), ("m CONTAINS KEY", "kEy", {1, 2}),
            ("b LIKE", "%MAIN", {1, 2}), ("b LIKE", "Main%", {3}), ("b LIKE", "%ai%", {1, 2, 3}),
            ("b LIKE", "οδος%", {1}), ("b LIKE", "DOMAIN", {2}), ("b =", "Mainly", {3}),
            ("c LIKE", "get", {1, 3}), ("c LIKE", "get%", {1, 2, 3}), ("c LIKE", "error░put", {1, 2}),
            ("c LIKE", "░", set()), ("c LIKE 'get' AND c LIKE", "error", {1}), ("d LIKE", "5%%", {1, 3})):
        found = session.execute(session.prepare(f"SELECT k FROM texts WHERE {where} ?"), [value])
        assert sorted(k for k, in found) == sorted(keys), (where, value)
    index = session.cluster.metadata.keyspaces["test"].tables["texts"].indexes["texts_d_idx"]
    same((index.kind, dict(index.index_options)), ("CUSTOM", {"class_name": f"{SASI}SASIIndex", "target": "d"}))


def check_refusals(session):
    for kind, words, text in (
            (InvalidRequest, "StandardAnalyzer is not supported", sasi("texts (a)", analyzer_class="Standard")),
            (InvalidRequest, "StandardAnalyzer is not supported", sasi("texts (a)", analyzed="true")),
            (InvalidRequest, "class other is not supported", "CREATE CUSTOM INDEX ON texts (n) USING 'other'"),
            (InvalidRequest, "requires", "CREATE CUSTOM INDEX ON texts (n)"),
            (InvalidRequest, "'index_analyzer' is not supported", sai("texts (d)", index_analyzer="standard")),
            (InvalidRequest, "boolean", sai("texts (d)", ascii="maybe")),
            (InvalidRequest, "text", sai("texts (n)", ascii="true")),
            (InvalidRequest, "text", sai("texts (entries(m))", ascii="true")),
            (InvalidRequest, "duplicate", sai("texts (a)")),
            (InvalidRequest, "non-CUSTOM", "CREATE INDEX ON texts (n) WITH OPTIONS = {}"),
            (SyntaxException, "map", "CREATE INDEX ON texts (n) USING 'sai' WITH OPTIONS = 1"),
            (ConfigurationException, "mode", sasi("texts (a)", mode="FAST")),
            (ConfigurationException, "SPARSE", sasi("texts (a)", mode="SPARSE")),
            (ConfigurationException, "collection", sasi("texts (m)")),
            (ConfigurationException, "one character", sasi("texts (a)", analyzer_class="Delimiter", delimiter="ab")),
            (InvalidRequest, "no SASI index", "SELECT * FROM texts WHERE a LIKE 'a%' ALLOW FILTERING"),
            (InvalidRequest, "CONTAINS", "SELECT * FROM texts WHERE d LIKE '%a'"),
            (InvalidRequest, "empty", "SELECT * FROM texts WHERE b LIKE '%%'"),
            (InvalidRequest, "null", "SELECT * FROM texts WHERE b LIKE null"),
            (InvalidRequest, "64 terms", f"SELECT * FROM texts WHERE c LIKE '{'a░' * 65}'"),
            (InvalidRequest, "text", "SELECT * FROM texts WHERE n LIKE 1"),
            (InvalidRequest, "LIKE", "DELETE FROM texts WHERE k = 1 IF b LIKE 'a'"),
            (InvalidRequest, "LIKE", "DELETE FROM texts WHERE k = 1 AND b LIKE 'a'")):
        fails(kind, words, session.execute, text)


def check_usage(session, node):
    for text in ("CREATE TABLE used (p int PRIMARY KEY, a int, b int, c int)", "CREATE INDEX ON used (a)",
                 sai("used (b)"), sai("used (c)"), "INSERT INTO used (p, a, b) VALUES (1, 1, 1)"):
        session.execute(text)
    with closing(psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")) as connection:
        sql = connection.cursor()
        for where, whole_scans, indexes in (("", 1, 0), ("WHERE p = 1", 0, 0), ("WHERE a = 1", 0, 1),
                                            ("WHERE b > 0", 0, 1)):
            sql.execute("SELECT pg_stat_reset()")
            session.execute(f"SELECT * FROM used {where}")
            sql.execute("SELECT seq_scan, (SELECT count(*) FROM pg_stat_user_indexes i "
                        "WHERE i.relid = t.relid AND i.idx_scan > 0 AND indexrelname LIKE '%$index') "
                        "FROM pg_stat_user_tables t WHERE relname = 'used$rows'")
            same((where, sql.fetchall()), (where, [(whole_scans, indexes)]))


with Cluster(sys.argv[1]) as cluster:
    client = connect(cluster.nodes[0])
    client.execute(KEYSPACE.format("test"))
    client.set_keyspace("test")
    for check in check_against_filtering, check_analyzers, check_refusals:
        check(client)
    check_usage(client, cluster.nodes[0])
    client.cluster.shutdown()
    subprocess.run([cluster.binary, "check", "--address", cluster.nodes[0].address], check=True)
