"""A large UPDATE or DELETE reads its rows once, and still finds those that change between its scan and its locks."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, wait_until
from oracle import ask, connect

ROWS = 30000  # enough for blocks of history


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def totals(connection):
    return tuple(map(int, rows(connection, "SELECT count(*), sum(n) FROM t")[0]))


def overtake(statement, changes):
    """The statement has its snapshot, and waits for the first row, when the changes commit."""
    rows(other, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE")
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(rows, writer, statement)
        wait_until(lambda: rows(other, "SELECT 1 FROM cairn.locks WHERE NOT granted"), "the statement waits")
        rows(other, f"{changes}; COMMIT")
        waiting.result()


with Cluster(sys.argv[1], 1) as cluster:
    writer, other = connect(cluster.port), connect(cluster.port)
    rows(writer, f"CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, {ROWS}), 0")
    past = []

    def expect(count, total):
        reader = connect(cluster.port)
        rows(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ")
        past.append((reader, (count, total)))
        assert [totals(each) for each, _ in past] == [expected for _, expected in past]

    expect(ROWS, 0)
    overtake("UPDATE t SET n = n + 1", "UPDATE t SET n = 100 WHERE id IN (7, 20000); DELETE FROM t WHERE id = 9000")
    expect(ROWS - 1, ROWS - 1 + 200)
    rows(writer, "UPDATE t SET n = n + 1 WHERE id % 3 <> 0")
    expect(ROWS - 1, ROWS - 1 + 200 + ROWS // 3 * 2)
    overtake("DELETE FROM t WHERE n < 50", "UPDATE t SET n = 60 WHERE id IN (8, 15000)")
    expect(4, 102 + 102 + 60 + 60)
