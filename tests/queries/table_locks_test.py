#!/usr/bin/python3
"""The locks of tables and savepoints, across nodes, where no fixed order of statements beside PostgreSQL can show it.

The cases that have one are in interleavings/.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import io
import re
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, by_tier, wait_until
from oracle import ask, connect
from shared_cluster import shared_cluster

RELOAD = ("BEGIN; LOCK t IN EXCLUSIVE MODE; INSERT INTO kept TABLE t; DELETE FROM t; "
          "INSERT INTO t SELECT id, generation + 1, n FROM kept; DELETE FROM kept; COMMIT")
AT_HOME = "LOCALITY REGIONAL BY TABLE IN eu"
MODES = ["ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE",
         "EXCLUSIVE", "ACCESS EXCLUSIVE"]
OF_POSTGRESQL = [".......X", "......XX", "....XXXX", "...XXXXX", "..XX.XXX", "..XXXXXX", ".XXXXXXX", "XXXXXXXX"]
BY_DEFAULT = [".......X", "....XXXX", "....XXXX", "...XXXXX", ".XXXXXXX", ".XXXXXXX", ".XXXXXXX", "XXXXXXXX"]
PLACEMENTS = ["", "WITH (partitioning = 'hash', partitions = 3)", "WITH (key = 'id', colocate_with = 'hashed')"]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def create(connection, placement=""):
    rows(connection, "DROP TABLE IF EXISTS t")
    rows(connection, f"CREATE TABLE t (id int PRIMARY KEY, generation int, n int) {placement}")
    rows(connection, "INSERT INTO t VALUES (1, 0, 0), (2, 0, 0)")


def await_waiting(observer, waiter):
    wait_until(lambda: rows(observer, f"SELECT unnest(pg_blocking_pids({waiter.get_backend_pid()}))"), "it waits")


def check_a_lock_waits_for_a_running_statement(ports, placement, meanwhile=lambda: None):
    """The statement has read t, and is held up elsewhere before it has locked or written anything."""
    holder, writer, locker = map(connect, ports)
    copy = "INSERT INTO t SELECT 3, generation, length(pg_advisory_xact_lock(n + 1)::text) FROM t WHERE id = 1"
    create(holder, placement)
    rows(writer, "UPDATE t SET n = 0")  # which gives its shard a permit
    rows(holder, "BEGIN; SELECT pg_advisory_xact_lock(1)")
    with ThreadPoolExecutor(2) as pool:
        copied = pool.submit(rows, writer, copy)
        await_waiting(holder, writer)
        reloaded = pool.submit(rows, locker, RELOAD)
        await_waiting(holder, locker)
        meanwhile()
        rows(holder, "COMMIT")
        copied.result()
        reloaded.result()
    assert rows(locker, "SELECT id, generation FROM t ORDER BY id") == [("1", "1"), ("2", "1"), ("3", "1")]


def conflicts_with(connection, held):
    """For each mode: whether it is refused beside what another session holds."""
    refused = ""
    for mode in MODES:
        sqlstate = ask(connection, f"BEGIN; SAVEPOINT s; LOCK t IN {mode} MODE NOWAIT", False).sqlstate
        rows(connection, "ROLLBACK TO s; ROLLBACK")  # the first waits until its locks are released
        assert sqlstate in (None, "55P03"), (held, mode, sqlstate)
        refused += "X" if sqlstate else "."
    return refused


def check_the_conflicts_of_all_modes(ports, setting, wanted):
    holder, other = connect(ports[1]), connect(ports[2])
    create(holder)
    for connection in holder, other:
        rows(connection, f"SET cairn.locks = {setting}")
    statements = {f"LOCK t IN {mode} MODE": row for mode, row in zip(MODES, wanted)}
    statements["TABLE t"] = wanted[0] if setting == "postgresql" else "........"
    statements["SELECT FROM t WHERE id = 9 FOR SHARE"] = wanted[1]
    statements["DELETE FROM t WHERE n = 9"] = wanted[2]
    statements["COMMENT ON TABLE t IS 'a'"] = wanted[3]
    for statement, row in statements.items():
        rows(holder, "BEGIN; SAVEPOINT s; LOCK t; ROLLBACK TO s; ROLLBACK")  # waits out locks that are being released
        rows(holder, f"BEGIN; {statement}")
        assert conflicts_with(other, statement) == row, (setting, statement, conflicts_with(other, statement))
        rows(holder, "ROLLBACK")


def check_waits_are_shown(nodes):
    holder, waiter, observer = (connect(node.port) for node in nodes)
    create(holder)
    rows(holder, "BEGIN; LOCK t IN SHARE MODE")
    rows(waiter, "SET log_lock_waits = on; SET deadlock_timeout = '300ms'")

    def lines():
        return [line for line in nodes[1].log.read_text().splitlines() if "sql.lock_wait" in line]
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(rows, waiter, "UPDATE t SET n = 1")
        wait_until(lines, "the wait is logged")
        locks = "SELECT pid, mode, granted FROM pg_locks WHERE relation = 't'::regclass OR NOT granted ORDER BY granted"
        assert rows(observer, locks) == [(str(waiter.get_backend_pid()), "RowExclusiveLock", "f"),
                                         (str(holder.get_backend_pid()), "ShareLock", "t")]
        waits = "SELECT wait_event FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
        assert rows(observer, waits) == [("relation",)]
        rows(holder, "COMMIT")
        answer.result()
    wait_until(lambda: len(lines()) == 2, "its end is logged")
    for line, state in zip(lines(), ["waiting", "acquired"]):
        wanted = rf'state={state} ms=\d+ lock=relation mode=RowExclusiveLock relation="t" .*"UPDATE t '
        assert re.search(wanted, line), line


def check_a_lone_statement_gives_way_to_a_migration(ports, isolation):
    """PostgreSQL ends one of the two for a deadlock."""
    migration, writer, observer = map(connect, ports)
    create(migration)
    rows(migration, "CREATE TABLE job (id serial PRIMARY KEY, t_id int REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    rows(writer, f"SET default_transaction_isolation = '{isolation}'")
    statements = ["INSERT INTO job (t_id) VALUES (1)",
                  "WITH j AS (INSERT INTO job (t_id) VALUES (2) RETURNING t_id) "
                  "UPDATE t SET n = n + 1 WHERE id IN (TABLE j)"]
    for number, statement in enumerate(statements):
        rows(migration, f"BEGIN; ALTER TABLE t ADD a{number} int")
        with ThreadPoolExecutor(1) as pool:
            answer = pool.submit(rows, writer, statement)
            await_waiting(observer, writer)
            rows(migration, f"ALTER TABLE job ADD a{number} int; COMMIT")
            answer.result()
    assert rows(observer, "SELECT t_id, n FROM job JOIN t ON t.id = t_id ORDER BY 1") == [("1", "0"), ("2", "1")]
    rows(migration, "DROP TABLE job")


def check_copy_outlasts_ddl_on_the_table_that_it_refers_to(ports):
    migration, writer, observer = map(connect, ports)
    create(migration)
    rows(migration, "CREATE TABLE job (t_id int REFERENCES t); INSERT INTO job VALUES (1)")
    rows(migration, "BEGIN; ALTER TABLE t ADD w int")
    with ThreadPoolExecutor(1) as pool:
        copied = pool.submit(writer.cursor().copy_expert, "COPY job FROM STDIN", io.StringIO("1\n2\n"))
        await_waiting(observer, writer)
        rows(migration, "COMMIT")
        copied.result()
    assert rows(observer, "SELECT count(*) FROM job") == [("3",)]
    rows(migration, "DROP TABLE job")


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
        check_the_conflicts_of_all_modes(ports, "cairn", BY_DEFAULT)
        check_the_conflicts_of_all_modes(ports, "postgresql", OF_POSTGRESQL)
        for isolation in "read committed", "serializable":
            check_a_lone_statement_gives_way_to_a_migration(ports, isolation)
        check_copy_outlasts_ddl_on_the_table_that_it_refers_to(ports)
        for placement in PLACEMENTS:
            check_a_lock_waits_for_a_running_statement(ports, placement)
            check_writers_beside_a_stream_of_locks(ports, placement)
            check_a_statement_that_matches_nothing_waits(ports, placement)
            check_many_locks_are_released(ports, placement)
        check_a_parked_cursor_outlives_ddl(cluster.port)
    with Cluster(sys.argv[1], 3, ["--region", "eu"], aged=False) as cluster:
        ports = [node.port for node in cluster.nodes]
        rows(connect(cluster.port), "CREATE TABLE kept (id int, generation int, n int)")
        check_a_lock_waits_for_a_running_statement(ports, AT_HOME)
        check_writers_beside_a_stream_of_locks(ports, AT_HOME)
        check_waits_are_shown(cluster.nodes)
        # The founder leads the database, and hands its locks over.
        check_a_lock_waits_for_a_running_statement([ports[1], ports[2], ports[1]], "", cluster.nodes[0].stop)


if __name__ == "__main__":
    main()
