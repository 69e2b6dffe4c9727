"""The approximate index of vectors finds most of the nearest rows, and reads few."""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import sys

from cluster import Cluster
from oracle import ask, connect

ROWS, DIMENSIONS, TOPICS, QUERIES = 1500, 64, 75, 20


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql[:200]}: {answer.message}"
    return answer.rows


def main():
    chance = random.Random(1)
    topics = [[chance.gauss(0, 1) for _ in range(DIMENSIONS)] for _ in range(TOPICS)]

    def vector():  # the cosine of two with one topic is about 0.7
        return "'" + str([round(x + chance.gauss(0, 0.65), 3) for x in chance.choice(topics)]) + "'"

    with Cluster(sys.argv[1], 1) as cluster:
        session = connect(cluster.port)
        rows(session, f"CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, v vector({DIMENSIONS}))")
        rows(session, "CREATE INDEX ON items USING hnsw (v vector_cosine_ops)")
        rows(session, "INSERT INTO items VALUES " + ", ".join(f"({n}, {vector()})" for n in range(ROWS)))
        searches = [f"SELECT id FROM items ORDER BY v <=> {vector()} LIMIT 10" for _ in range(QUERIES)]
        assert "Inverted" not in str(rows(session, "EXPLAIN " + searches[0])), "a small table is searched exactly"
        exact = [rows(session, search) for search in searches]
        rows(session, "SET enable_seqscan = off")
        found = sum(row in best for search, best in zip(searches, exact) for row in rows(session, search))
        assert found >= 0.9 * 10 * QUERIES, found
        plan = str(rows(session, "EXPLAIN ANALYZE " + searches[0]))
        read = re.search(r"Inverted Index Scan.*?actual.*?rows=(\d+)", plan)
        assert read and int(read[1]) < ROWS / 10, plan
        for other in ("v <-> {} LIMIT 10", "v <=> {} DESC LIMIT 10", "v <=> {}"):
            plan = str(rows(session, "EXPLAIN SELECT id FROM items ORDER BY " + other.format(vector())))
            assert "Inverted" not in plan, plan
        rows(session, "CREATE TABLE points AS SELECT n, ARRAY[n, n, n]::vector(3) v FROM generate_series(1, 50) n")
        rows(session, "CREATE INDEX ON points USING hnsw (v vector_l2_ops)")
        nearest_to_zero = rows(session, "SELECT n FROM points ORDER BY v <-> '[0,0,0]' LIMIT 3")
        assert nearest_to_zero == rows(session, "SELECT generate_series(1, 3)"), nearest_to_zero


main()
