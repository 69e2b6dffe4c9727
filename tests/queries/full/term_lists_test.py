"""On five nodes, searches by cached terms find what scans find, beside small and large writes, at every level."""
# SPDX-License-Identifier: Apache-2.0
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cluster import PATIENT, Cluster  # noqa: E402
from oracle import ask, connect  # noqa: E402

NAME = "translate(left(md5(random()::text), 12), '456789abcdef', '012301230123')"
INSERT = f"INSERT INTO t (name) SELECT {NAME} FROM generate_series(1, {{}})"
LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer.message}"
    return answer.rows


def session(node):
    connection = connect(node.port)
    rows(connection, "SET enable_seqscan = off")
    return connection


def search(node):
    connection, chance = session(node), random.Random(node.port)
    for i in range(90):
        digits = "".join(chance.choices("0123", k=6))
        rows(connection, f"BEGIN ISOLATION LEVEL {LEVELS[i % 3]}")
        if i % 7 == 0:
            rows(connection, f"INSERT INTO t (name) VALUES ('{digits}')")
        found, wanted = (f"(SELECT array_agg(id ORDER BY id)::text FROM t WHERE {key} LIKE '%{digits}%')"
                         for key in ("name", "name || ''"))
        [(found, wanted)] = rows(connection, f"SELECT {found}, {wanted}")
        assert found == wanted, digits
        rows(connection, "ROLLBACK")


def write(node):
    """The largest insert takes several pieces, and has more entries than a leader names at once."""
    connection = session(node)
    for i in range(60):
        rows(connection, INSERT.format(2000 if i == 30 else 5))
        rows(connection, f"UPDATE t SET name = {NAME} WHERE id BETWEEN {20 * i} AND {20 * i + 9}")
        rows(connection, f"DELETE FROM t WHERE id BETWEEN {20 * i + 8} AND {20 * i + 12}")


def check_write_skew_fails(node):
    first, second = session(node), session(node)
    query = "SELECT count(*) FROM t WHERE name LIKE '%0123012%'"
    rows(first, "SET cairn.cache_tables = always")
    rows(first, query)
    rows(first, "BEGIN ISOLATION LEVEL SERIALIZABLE")
    rows(first, query)
    rows(second, "INSERT INTO t (name) VALUES ('0123012')")
    rows(first, "INSERT INTO t (name) VALUES ('other')")
    assert ask(first, "COMMIT").sqlstate == "40001"


def main():
    with Cluster(sys.argv[1], 5, PATIENT) as cluster, ThreadPoolExecutor(6) as pool:
        first = session(cluster.nodes[0])
        rows(first, "CREATE EXTENSION pg_trgm; CREATE TABLE t (id serial PRIMARY KEY, name text)")
        rows(first, "CREATE INDEX ON t USING gin (name gin_trgm_ops)")
        rows(first, INSERT.format(3000))
        for job in [pool.submit(write, cluster.nodes[1]), *(pool.submit(search, node) for node in cluster.nodes)]:
            job.result()
        check_write_skew_fails(cluster.nodes[2])
        assert rows(first, "SELECT * FROM cairn.check_table('t')") == []


if __name__ == "__main__":
    main()
