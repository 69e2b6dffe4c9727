#!/usr/bin/python3
"""Counts the work that column segments take where it once grew with the table: on many shards, in transactions that
write, for a column that is wanted late, and after a restart."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts the work of one node's cache
import contextlib
import re
import shutil
import sys

from cluster import Cluster, wait_until
from oracle import ask, connect

SHARDS, VECTORS, ROWS = 8, 12000, 20000
OPTIONS = ["--log-level", "debug"]


def run(session, sql):
    answer = ask(session, sql)
    assert answer.sqlstate is None, f"{sql[:200]}: {answer.message}"
    return answer.rows


def by_rows(session, sql):
    found = run(session, "SET cairn.cache_tables = never; " + sql)
    run(session, "SET cairn.cache_tables = always")
    return found


def counted(session, sql, what):
    return sum(map(int, re.findall(what + r": (\d+)", str(run(session, "EXPLAIN ANALYZE " + sql)))))


class Work:
    """What a node has logged since the last call."""

    def __init__(self, node):
        self.node, self.seen = node, 0

    def take(self):
        events = re.findall(r"columns\.(packed|added|compared) oid=\d+ \w+=(\d+)", self.node.log.read_text())
        new, self.seen = events[self.seen:], len(events)
        return {kind: sum(int(count) for other, count in new if other == kind) for kind, _ in new}


def session_on_each_shard(node, stack):
    sessions = {}

    def has_all():
        session = stack.enter_context(contextlib.closing(connect(node.port)))
        sessions[int(run(session, "SELECT pg_backend_pid()")[0][0]) % SHARDS] = session
        return len(sessions) == SHARDS

    wait_until(has_all, "each shard has a session")
    return list(sessions.values())


def shards_share_the_codes_of_vectors(node):
    """The codes take about 1.3 MiB, which is more than an eighth of the cache, and there are no files."""
    work = Work(node)
    search = "SELECT id FROM items ORDER BY v <-> array_fill(40, '{64}')::vector, id LIMIT 5"
    with contextlib.ExitStack() as stack:
        sessions = session_on_each_shard(node, stack)
        run(sessions[0], "CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, v vector(64)); "
                         "CREATE INDEX ON items USING hnsw (v vector_l2_ops)")
        run(sessions[0], "INSERT INTO items SELECT g, array_fill(g % 97, '{32}') || array_fill(g % 211, '{32}') "
                         f"FROM generate_series(1, {VECTORS}) g; ANALYZE items")
        expected = by_rows(sessions[0], search)
        for session in sessions * 2:
            assert run(session, search) == expected
            assert counted(session, search, "Rows Read") < VECTORS / 50
        assert work.take() == {"packed": VECTORS}
        assert int(run(sessions[1], "SELECT sum(bytes) FROM cairn.column_cache")[0][0]) > (4 << 20) / SHARDS

        run(sessions[2], "BEGIN; INSERT INTO items VALUES (0, array_fill(40, '{64}'))")
        assert run(sessions[2], search) == [("0",), *expected[:4]] and run(sessions[3], search) == expected
        assert counted(sessions[2], search, "Rows Read") < VECTORS / 50
        run(sessions[2], "COMMIT")
        assert all(run(session, search)[0] == ("0",) for session in sessions)
        assert not work.take()


def writing_transactions_use_and_keep_segments(session, other, work):
    """No scan ever runs without writes of its own."""
    join = "SELECT count(*), sum(a.n * b.n) FROM t a JOIN t b ON b.id = a.id + 1"
    for step in range(8):
        run(other, f"UPDATE t SET n = n + 1 WHERE id % 10 = {step} OR id <= 3")
        run(session, f"BEGIN; UPDATE t SET n = 77 WHERE id IN (2, 3, {ROWS - step}); DELETE FROM t WHERE id = 1")
        assert counted(session, join, "Rows From Cache") == 2 * (ROWS - 1)
        assert run(session, join) == by_rows(session, join)
        run(session, "ROLLBACK")
        # The leader begins to list written keys after the first scan has taken its snapshot. Any write in between,
        # also one of background work, leaves a gap that costs one comparison.
        assert "compared" not in work.take() or step == 0
    assert run(other, join) == by_rows(other, join)


def a_late_column_is_added_alone(session, work):
    run(session, "SELECT sum(n) FROM t")
    work.take()
    run(session, "UPDATE t SET n = -1, page = 'new' WHERE id = 7; DELETE FROM t WHERE id = 8; "
                 "INSERT INTO t VALUES (-1, 1, 'a', 'b')")
    for column, expected in ("page", ["added"]), ("title", []):
        query = f"SELECT count(*), sum(n * length({column})), max({column}) FROM t"
        assert run(session, query) == by_rows(session, query)
        assert list(work.take()) == expected


def a_restart_in_order_compares_nothing(node, work):
    def check(change):
        with contextlib.closing(connect(node.port)) as session:
            query = "SELECT count(*), sum(n::bigint * id), max(page) FROM t"
            assert by_rows(session, query) == run(session, query)
            run(session, change)

    def restart(meanwhile=lambda: None):
        node.stop()
        meanwhile()
        node.start()
        node.wait_ready()

    check("UPDATE t SET n = 5 WHERE id = 100")
    work.take()
    for step in range(3):
        restart()
        check(f"UPDATE t SET n = 6 WHERE id = 20{step}; DELETE FROM t WHERE id = 30{step}")
    assert not work.take()

    # An operator puts back older rows, but not the older segments.
    store, old = node.directory / "store-0", node.directory.with_name("old")
    restart(lambda: shutil.copytree(store, old))
    check("UPDATE t SET n = 1000 WHERE id % 3 = 0")
    check("SELECT 1")
    restart(lambda: (shutil.rmtree(store), old.rename(store)))
    check("SELECT 1")
    assert "compared" in work.take()


def main():
    # Not aged: a split would divide the work, and a new leader's range may be read as rows.
    shared = ["--shards", str(SHARDS), "--column-cache", "4MiB", "--column-files", "0"]
    with Cluster(sys.argv[1], 1, OPTIONS + shared, aged=False) as cluster:
        shards_share_the_codes_of_vectors(cluster.nodes[0])

    with Cluster(sys.argv[1], 1, OPTIONS + ["--shards", "1"], aged=False) as cluster:
        node = cluster.nodes[0]
        work = Work(node)
        with contextlib.closing(connect(node.port)) as session, contextlib.closing(connect(node.port)) as other:
            run(session, "CREATE TABLE t (id int PRIMARY KEY, n int, page text, title text)")
            run(session, "INSERT INTO t SELECT g, g % 5, repeat(md5(g::text), 3), repeat('t', 100) || g "
                         f"FROM generate_series(1, {ROWS}) g; ANALYZE t")
            for each in session, other:
                run(each, "SET cairn.cache_tables = always")
            writing_transactions_use_and_keep_segments(session, other, work)
            a_late_column_is_added_alone(session, work)
        a_restart_in_order_compares_nothing(node, work)


if __name__ == "__main__":
    main()
