"""ALTER TABLE … SET (partitioning …): clients go on while the rows move, and a move that fails leaves nothing."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import WITHOUT_UNDO, Cluster, wait_until
from oracle import ask, connect

ROWS = 1500
MOVES = [("SET (partitions = 3)", "{partitioning=hash,partitions=3,key=id}"),
         ("SET (partitioning = 'range', split_at = '700')", "{partitioning=range,partitions=2,split_at=700}"),
         ("SET (colocate_with = 'base')", "{partitioning=hash,partitions=2,key=id,colocate_with=public.base}"),
         ("SET (partitioning = 'group', partitions = 3)", "{partitioning=group,partitions=3,key=id}"),
         ("RESET (partitioning)", None)]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def options_of(connection, table):
    return rows(connection, f"SELECT (SELECT options FROM cairn.placements WHERE name = '{table}')")[0][0]


def write(connection, parity, stop):
    """Changes the accounts with even or odd ids, and returns the balances that they must have."""
    rng = random.Random(parity)
    balances = {key: 10 for key in range(parity, ROWS, 2)}
    for fresh in range(-2 + parity, -10**9, -2):
        if stop.is_set():
            return balances
        one, other = rng.sample(sorted(balances), 2)
        if rng.random() < 0.6:
            rows(connection, f"BEGIN; UPDATE account SET balance = balance - 1 WHERE id = {one};"
                             f"UPDATE account SET balance = balance + 1 WHERE id = {other}; COMMIT")
            balances[one] -= 1
            balances[other] += 1
        elif rng.random() < 0.5:  # to a key that the move has passed
            rows(connection, f"UPDATE account SET id = {fresh} WHERE id = {one}")
            balances[fresh] = balances.pop(one)
        else:
            rows(connection, f"WITH gone AS (DELETE FROM account WHERE id = {one} RETURNING *) "
                             f"INSERT INTO account SELECT {fresh}, balance, name FROM gone")
            balances[fresh] = balances.pop(one)


def read(connection, stop):
    while not stop.is_set():
        totals = rows(connection, "SELECT count(*), sum(balance) FROM account")
        assert totals == [(str(ROWS), str(10 * ROWS))]
        assert len(rows(connection, "SELECT id FROM account WHERE name = 'n77'")) == 1


def check_clients_go_on(nodes, cairn):
    rows(cairn, "CREATE TABLE account (id int PRIMARY KEY, balance int, name text UNIQUE);"
                "CREATE INDEX ON account (balance) WITH (buckets = 4);"
                f"INSERT INTO account SELECT g, 10, 'n' || g FROM generate_series(0, {ROWS - 1}) g;"
                "CREATE TABLE base (id int PRIMARY KEY) WITH (partitions = 2)")
    stop = threading.Event()
    with ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write, connect(nodes[1 + parity].port), parity, stop) for parity in range(2)]
        reader = pool.submit(read, connect(nodes[2].port), stop)
        try:
            for move, options in MOVES:
                rows(cairn, f"ALTER TABLE account {move}")
                assert options_of(cairn, "account") == options
                assert rows(cairn, "SELECT * FROM cairn.check_table('account')") == []
        finally:
            stop.set()
        reader.result()
        expected = writers[0].result() | writers[1].result()
    assert {int(key): int(balance) for key, balance in rows(cairn, "SELECT id, balance FROM account")} == expected


def check_a_move_that_does_not_end(nodes, cairn):
    """A transaction that has locked a row holds the move up, until it is cancelled."""
    mover, holder = connect(nodes[1].port), connect(nodes[2].port)
    tables = "SELECT count(*) FROM cairn.tables WHERE name LIKE '%sql.1.%'"
    wait_until(lambda: rows(cairn, tables) == [("1",)], "the partitions that account has left are gone")
    rows(cairn, "CREATE TABLE log (id int, note text); INSERT INTO log SELECT g, 'n' FROM generate_series(1, 1200) g")
    rows(holder, "BEGIN; SELECT FROM log WHERE id = 1200 FOR UPDATE")
    with ThreadPoolExecutor(1) as pool:
        move = pool.submit(ask, mover, "ALTER TABLE log SET (key = 'id', partitions = 2)")
        wait_until(lambda: rows(cairn, "SELECT 1 FROM cairn.locks WHERE NOT granted"), "the move waits")
        mover.cancel()
        assert move.result().sqlstate == "57014"
    rows(holder, "COMMIT")
    assert options_of(cairn, "log") is None
    assert rows(cairn, "SELECT count(*) FROM log") == [("1200",)]
    wait_until(lambda: rows(cairn, "CREATE TABLE passing (); DROP TABLE passing;" + tables) == [("1",)],
               "the partitions of the cancelled move are gone")


def check_forms(cairn, other):
    rows(cairn, "ALTER TABLE log SET (key = 'id', partitions = 2)")
    rows(other, "CREATE INDEX ON log (note) WITH (local); CREATE UNIQUE INDEX ON log (id) WITH (local);"
                "CREATE TABLE child (id int REFERENCES log (id)); INSERT INTO child VALUES (5)")
    for options, sqlstate in (("SET (key = 'note')", "0A000"), ("RESET (partitioning)", "42P16"),
                              ("RESET (key)", "0A000"),
                              ("SET (partitions = 0)", "22023"), ("SET (colocate_with = 'log')", "22023")):
        assert ask(cairn, f"ALTER TABLE log {options}").sqlstate == sqlstate, options
    rows(cairn, "ALTER TABLE log SET (partitions = 3)")
    rows(other, "BEGIN; ALTER TABLE log SET (partitions = 2); UPDATE log SET note = 'undone'; ROLLBACK")
    assert options_of(cairn, "log") == "{partitioning=hash,partitions=3,key=id}"
    rows(other, "SET cairn.bulk_threshold = 0")
    rows(other, "BEGIN; ALTER TABLE log SET (partitions = 4), ADD extra int;"
                "UPDATE log SET note = 'm' WHERE id < 9; COMMIT")
    assert options_of(cairn, "log") == "{partitioning=hash,partitions=4,key=id}"
    assert rows(cairn, "SELECT count(*), count(*) FILTER (WHERE note = 'm') FROM log") == [("1200", "8")]
    assert rows(cairn, "SELECT * FROM cairn.check_table('log')") == []
    assert ask(cairn, "DELETE FROM log WHERE id = 5").sqlstate == "23503"
    assert ask(cairn, "INSERT INTO log VALUES (7)").sqlstate == "23505"


with Cluster(sys.argv[1], 3, WITHOUT_UNDO) as cluster:  # it waits for the former partitions to go
    first = connect(cluster.nodes[0].port)
    check_clients_go_on(cluster.nodes, first)
    check_a_move_that_does_not_end(cluster.nodes, first)
    check_forms(first, connect(cluster.nodes[1].port))
