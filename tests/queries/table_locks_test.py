#!/usr/bin/python3
"""The locks of tables and savepoints, across nodes, where no fixed order of statements beside PostgreSQL can show it.

The cases that have one are in interleavings/.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, by_tier, wait_until
from oracle import ask, connect
from shared_cluster import shared_cluster

RELOAD = ("BEGIN; LOCK t IN EXCLUSIVE MODE; INSERT INTO kept TABLE t; DELETE FROM t; "
          "INSERT INTO t SELECT id, generation + 1, n FROM kept; DELETE FROM kept; COMMIT")
AT_HOME = "LOCALITY REGIONAL BY TABLE IN eu"  # LOCK passes the writers of such a table until they have locked a row
PLACEMENTS = ["", "WITH (partitioning = 'hash', partitions = 3)", "WITH (key = 'id', colocate_with = 'hashed')"]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def create(connection, placement=""):
    rows(connection, "DROP TABLE IF EXISTS t")
    rows(connection, f"CREATE TABLE t (id int PRIMARY KEY, generation int, n int) {placement}")
    rows(connection, "INSERT INTO t VALUES (1, 0, 0), (2, 0, 0)")


def behind_a_passing_lock(ports, statement):
    """The statement reads t, and is then held up elsewhere while a whole transaction with LOCK comes and goes."""
    holder, writer, locker = map(connect, ports)
    create(holder, AT_HOME)
    rows(holder, "BEGIN; SELECT pg_advisory_xact_lock(1)")
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(ask, writer, statement)
        wait_until(lambda: rows(locker, f"SELECT unnest(pg_blocking_pids({writer.get_backend_pid()}))"), "it waits")
        rows(locker, RELOAD)
        rows(holder, "COMMIT")
        sqlstate = answer.result().sqlstate
    writer.close()
    return sqlstate, rows(locker, "SELECT id, generation FROM t ORDER BY id")


def check_a_lock_that_came_and_went(ports):
    copy = "INSERT INTO t SELECT 3, generation, length(pg_advisory_{}(n + 1)::text) FROM t WHERE id = 1"
    reloaded = [("1", "1"), ("2", "1")]
    for statement in copy.format("xact_lock"), f"BEGIN; {copy.format('xact_lock')}; COMMIT":
        assert behind_a_passing_lock(ports, statement) == (None, [*reloaded, ("3", "1")])
    assert behind_a_passing_lock(ports, copy.format("lock")) == ("40001", reloaded)  # that lock would count twice


def check_a_statement_is_overtaken_only_once(ports, placement):
    """Each attempt is held up after its read, by the advisory lock of the generation that it has read."""
    first, second, writer, locker = map(connect, [ports[0], *ports])
    blockers = f"SELECT unnest(pg_blocking_pids({writer.get_backend_pid()}))"
    copy = "INSERT INTO t SELECT 10, generation, length(pg_advisory_xact_lock(generation)::text) FROM t WHERE id = 1"

    def wait_behind(holder):
        wait_until(lambda: (str(holder.get_backend_pid()),) in rows(locker, blockers), "the statement waits")
    for statement in copy, f"DO $$ BEGIN {copy}; END $$":
        create(locker, placement)
        rows(writer, "UPDATE t SET n = 0")  # waits out locks that are still being released
        rows(first, "BEGIN; SELECT pg_advisory_xact_lock(0)")
        rows(second, "BEGIN; SELECT pg_advisory_xact_lock(1)")
        with ThreadPoolExecutor(1) as pool:
            answer = pool.submit(rows, writer, statement)
            wait_behind(first)
            rows(locker, RELOAD)
            rows(first, "COMMIT")
            wait_behind(second)
            refusal = ask(locker, "BEGIN; LOCK t IN EXCLUSIVE MODE NOWAIT").sqlstate
            rows(locker, "ROLLBACK")
            rows(second, "COMMIT")
            answer.result()
        assert refusal == "55P03", (placement, statement)
        assert rows(locker, "SELECT generation FROM t WHERE id = 10") == [("1",)]


def behind_a_held_lock(ports, held, statement):
    locker, writer, observer = map(connect, ports)
    rows(locker, f"BEGIN; LOCK t; {held}")
    with ThreadPoolExecutor(1) as pool:
        answer, process_id = pool.submit(ask, writer, statement), writer.get_backend_pid()
        wait_until(lambda: answer.done() or rows(observer, f"SELECT unnest(pg_blocking_pids({process_id}))"),
                   "it waits")
        rows(locker, "COMMIT")
        return answer.result().tag


def check_a_statement_that_matches_nothing_waits(ports, placement):
    create(connect(ports[0]), placement)
    assert behind_a_held_lock(ports, "UPDATE t SET n = 7", "UPDATE t SET n = 8 WHERE n = 7") == "UPDATE 2"
    assert behind_a_held_lock(ports, "INSERT INTO t VALUES (3, 0, 9)", "DELETE FROM t WHERE n = 9") == "DELETE 1"
    elsewhere = "SET cairn.cache_tables = always; SET cairn.distribute = always; DELETE FROM t WHERE n = 5"
    assert behind_a_held_lock(ports, "UPDATE t SET n = 5", elsewhere) == "DELETE 2"


def check_writers_beside_a_stream_of_locks(ports, placement):
    """No statement fails, misses its row, or stores a generation that a reload has already left behind."""
    locker, rounds = connect(ports[0]), by_tier(12, 500)
    create(locker, placement)

    def update(port, statement):
        connection = connect(port)
        for _ in range(rounds):
            assert len(rows(connection, statement)) == 1

    def update_in_blocks(port):
        connection = connect(port)
        for _ in range(rounds):
            rows(connection, "BEGIN; UPDATE t SET n = n + 1 WHERE id + 0 = 2; COMMIT")

    def copy(port):
        connection = connect(port)
        for number in range(rounds):
            rows(connection, f"INSERT INTO t SELECT {number + 10}, generation, 0 FROM t WHERE id = 1")
    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(update, ports[1], "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n"),
                   pool.submit(update, ports[2], "UPDATE t SET n = n + 1 WHERE id + 0 = 2 RETURNING n"),
                   pool.submit(update_in_blocks, ports[1]),
                   pool.submit(copy, ports[2])]
        while not all(writer.done() for writer in writers):
            rows(locker, RELOAD)
        for writer in writers:
            writer.result()
    assert rows(locker, "SELECT count(DISTINCT generation), count(*), sum(n) FROM t") == [
        ("1", str(rounds + 2), str(3 * rounds))]


def check_many_locks_are_released(ports, placement):
    first, second, count = connect(ports[1]), connect(ports[2]), by_tier(1200, 300000)  # the full tier's spill
    create(first, placement)
    rows(first, f"INSERT INTO t SELECT generate_series(3, {count}), 0, 0")
    rows(first, "BEGIN; UPDATE t SET n = 1 WHERE id = 1; SAVEPOINT s; UPDATE t SET n = 2; ROLLBACK TO s")
    assert ask(second, "SELECT FROM t WHERE id = 1 FOR UPDATE NOWAIT").sqlstate == "55P03"
    rows(second, "SET lock_timeout = '60s'; UPDATE t SET n = 3 WHERE id > 1")
    rows(first, "UPDATE t SET n = n + 1 WHERE id = 2; COMMIT")
    assert rows(first, "SELECT n, count(*) FROM t GROUP BY n ORDER BY n") == [
        ("1", "1"), ("3", str(count - 2)), ("4", "1")]


def check_a_parked_cursor_outlives_ddl(port):
    """PostgreSQL refuses the DDL."""
    connection = connect(port)
    create(connection)
    assert rows(connection, "BEGIN; DECLARE c SCROLL CURSOR FOR SELECT id FROM t FOR UPDATE; FETCH c") == [("1",)]
    assert rows(connection, "TRUNCATE t; FETCH ALL c") == [("2",)]
    assert rows(connection, "FETCH BACKWARD ALL c") == [("2",), ("1",)]
    rows(connection, "ROLLBACK")


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        ports = [node.port for node in cluster.nodes]
        rows(connect(cluster.port), "CREATE TABLE kept (id int, generation int, n int)")
        rows(connect(cluster.port), f"CREATE TABLE hashed (id int PRIMARY KEY) {PLACEMENTS[1]}")
        for placement in PLACEMENTS:
            check_writers_beside_a_stream_of_locks(ports, placement)
            check_a_statement_that_matches_nothing_waits(ports, placement)
            check_many_locks_are_released(ports, placement)
        check_a_parked_cursor_outlives_ddl(cluster.port)
    with Cluster(sys.argv[1], 3, ["--region", "eu"], aged=False) as cluster:
        ports = [node.port for node in cluster.nodes]
        rows(connect(cluster.port), "CREATE TABLE kept (id int, generation int, n int)")
        check_a_lock_that_came_and_went(ports)
        check_a_statement_is_overtaken_only_once(ports, AT_HOME)


if __name__ == "__main__":
    main()
