#!/usr/bin/python3
"""From any node, an operator sees who blocks whom and which statements take the time."""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from recording import RecordedPostgres, recorded  # noqa: E402

WAITING_LOCKS = """SELECT waiter.pid, holder.pid
    FROM pg_locks waiter JOIN pg_locks holder USING (locktype, transactionid)
    WHERE NOT waiter.granted AND holder.granted"""


class Session:
    def __init__(self, port):
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
        self.connection.autocommit = True
        self.pid = self.connection.get_backend_pid()

    def __call__(self, statement):
        with self.connection.cursor() as cursor:
            try:
                cursor.execute(statement)
            except psycopg2.Error as error:
                return error.pgcode or "closed"
            return cursor.fetchall() if cursor.description else None

    def blockers_of(self, other):
        return sorted(self(f"SELECT pg_blocking_pids({other.pid})")[0][0])

    def wait_of(self, other):
        return self(f"SELECT wait_event_type, wait_event FROM pg_stat_activity WHERE pid = {other.pid}")[0]


def check_blocking(ports):
    first, second, waiter, watcher = (Session(port) for port in [*ports, ports[0]])
    watcher("CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 0), (2, 0)")
    client = watcher(f"SELECT host(client_addr), client_port > 0 FROM pg_stat_activity WHERE pid = {second.pid}")
    assert client == [("127.0.0.1", True)], client
    assert watcher.wait_of(second) == ("Client", "ClientRead") and watcher.blockers_of(second) == []
    with ThreadPoolExecutor() as pool:
        second("BEGIN; UPDATE stock SET n = 1 WHERE id = 1")
        first("BEGIN; UPDATE stock SET n = 1 WHERE id = 2")
        update = pool.submit(waiter, "UPDATE stock SET n = n + 10 WHERE id = 1 RETURNING n")
        wait_until(lambda: watcher.wait_of(waiter) == ("Lock", "transactionid"), "the update waits")
        wait_until(lambda: watcher.blockers_of(waiter) == [second.pid], "its blocker is named")
        wait_until(lambda: watcher(WAITING_LOCKS) == [(waiter.pid, second.pid)], "pg_locks joins them")
        assert watcher.blockers_of(first) == watcher.blockers_of(second) == []
        assert watcher(f"SELECT pg_terminate_backend({second.pid})") == [(True,)]
        assert update.result() == [(10,)]
        first("ROLLBACK")

        second = Session(ports[1])
        for holder in (first, second):
            holder("BEGIN; SELECT pg_advisory_xact_lock_shared(7)" if holder is first
                   else "SELECT pg_advisory_lock_shared(7)")
        lock = pool.submit(waiter, "SELECT pg_advisory_lock(7)")
        wait_until(lambda: watcher.wait_of(waiter) == ("Lock", "advisory"), "the lock is waited for")
        wait_until(lambda: watcher.blockers_of(waiter) == sorted([first.pid, second.pid]), "both holders are named")
        assert watcher(WAITING_LOCKS) == []
        watcher(f"SELECT pg_cancel_backend({waiter.pid})")
        assert lock.result() == "57014"
        first("ROLLBACK")

        first("BEGIN; LOCK TABLE stock IN EXCLUSIVE MODE")
        update = pool.submit(waiter, "UPDATE stock SET n = 0 WHERE id = 2")
        wait_until(lambda: watcher.blockers_of(waiter) == [first.pid], "the holder of the table is named")
        first("COMMIT")
        assert update.result() is None and watcher.blockers_of(waiter) == []


def check_shown_text(cluster):
    client, watcher = Session(cluster.nodes[1].port), Session(cluster.nodes[2].port)

    def shown(statement):
        client(statement)
        return watcher(f"SELECT query FROM pg_stat_activity WHERE pid = {client.pid}")[0][0]

    assert shown(b"SELECT '\xff'") == "SELECT '?'"
    assert shown("SELECT 'kept' AS password") == "SELECT 'kept' AS password"
    assert shown("ALTER ROLE nobody PASSWORD 'secret'") == "ALTER ROLE nobody PASSWORD $1"
    for statement in ("ALTR USER nobody password\nE'secret'", "ALTER USER nobody PASSWORD $a$secret$a$",
                      "ALTER USER nobody" + " " * 985 + "PASSWORD 'secret, which is cut in the middle'",
                      "DO $$ BEGIN EXECUTE format('ALTER USER nobody PASSWORD %L', 'secret'); END $$"):
        assert "secret" not in shown(statement), statement


def check_statements(cluster):
    sessions = [Session(node.port) for node in cluster.nodes]
    watcher = sessions[0]
    assert watcher("CREATE EXTENSION pg_stat_statements; SELECT pg_stat_statements_reset()") == [("",)]
    for number, session in enumerate(sessions):
        session(f"SELECT n, 'secret {number}' FROM stock /* {number} */ WHERE id <=  {number}.0e0;")
        session(f"UPDATE stock SET n = {number}; SELECT $tag$ {number} $tag$, E'\\'', pg_sleep(0.05)")
    assert sessions[1]("SELECT n / 0 FROM stock") == "22012"
    counted = watcher("SELECT query, calls, rows FROM pg_stat_statements WHERE query !~ 'pg_stat' ORDER BY 1")
    assert counted == [("SELECT $1, $2, pg_sleep($3)", 3, 3), ("SELECT n, $1 FROM stock WHERE id <= $2", 3, 3),
                       ("UPDATE stock SET n = $1", 3, 6)], counted
    (least, mean, most, total, user), = watcher(
        "SELECT min_exec_time, mean_exec_time, max_exec_time, total_exec_time, userid::regrole::text "
        "FROM pg_stat_statements WHERE query LIKE '%pg_sleep($%'")
    assert 45 <= least <= mean <= most and abs(total - 3 * mean) < 0.001 and user == "cairn"

    sessions[2]("BEGIN; SELECT '\x1b[2J\x9b\n'")
    top = subprocess.check_output([sys.argv[1], "top", "--address", cluster.nodes[0].address], text=True)
    sessions[2]("ROLLBACK")
    shown = top.splitlines()[1]
    assert shown.split()[:4] == [str(sessions[2].pid), "cairn", "postgresql", "open"], top
    assert shown.endswith("SELECT ' [2J  '"), top
    assert "SELECT $1, $2, pg_sleep($3)" in top, top

    for length in (1, 2, 30, 20_000):
        numbers = range(-length, 0)
        watcher(f"SELECT 1 listed WHERE 1 IN ({', '.join(map(str, numbers))}) AND 2=2")
        watcher(f"SELECT 1 listed FROM unnest(ARRAY[{','.join(f'{n}::int' for n in numbers)}]) LIMIT 0")
        watcher(f"SELECT 1 listed FROM (VALUES {', '.join(f'({n}, now())' for n in numbers)}) v LIMIT 0")
    watcher("SELECT 1 listed WHERE 1 IN (1, 2, 3 + 4, 5)")
    counted = watcher("SELECT query, calls FROM pg_stat_statements WHERE query LIKE 'SELECT $1 listed%' ORDER BY 2, 1")
    assert counted == [("SELECT $1 listed WHERE $2 IN ($3 /*, ... */, $4 + $5, $6)", 1),
                       ("SELECT $1 listed FROM (VALUES ($2, now())) v LIMIT $3", 4),
                       ("SELECT $1 listed FROM unnest(ARRAY[$2::int]) LIMIT $3", 4),
                       ("SELECT $1 listed WHERE $2 IN ($3) AND $4=$5", 4)], counted

    sessions[2]("\n".join(f"SELECT 1 AS kind_{number};" for number in range(2500)))
    (kinds,), = watcher("SELECT count(*) FROM pg_stat_statements WHERE query LIKE '%AS kind%'")
    assert 1900 < kinds <= 2000, kinds

    def logged():  # A line follows its reply, and is left out if it comes within 0.1 s of another.
        sessions[1]("SELECT pg_sleep(1.1), 'a password' AS \"two\nlines\"")
        lines = cluster.nodes[1].log.read_text().split("\n")[:-1]
        return next((line for line in lines if "request.slow" in line and "two" in line), None)

    slow = wait_until(logged, "the slow statement is logged")
    assert slow.endswith(r'user="cairn" database="cairn" statement="SELECT pg_sleep($1), $2 AS \"two\x0alines\""'), slow
    assert f" pid={sessions[1].pid} client=127.0.0.1:" in slow
    assert re.search(r" locks_ms=\d+ consensus_ms=\d+ disk_ms=\d+ nodes_ms=\d+ cpu_ms=\d+ other_ms=[1-9]", slow), slow


def check_time_spent(cluster):
    holder, waiter, watcher = (Session(node.port) for node in cluster.nodes)
    holder("BEGIN; UPDATE stock SET n = 1")
    with ThreadPoolExecutor() as pool:
        explained = pool.submit(waiter, "EXPLAIN (ANALYZE, FORMAT JSON) UPDATE stock SET n = 2 WHERE id = 1")
        wait_until(lambda: watcher.blockers_of(waiter), "the update waits")
        holder("ROLLBACK")
        (((plan,),),) = explained.result()
    spent = plan["Time Spent"]
    assert spent["locks"] > 0 and spent["cpu"] > 0 and sum(spent.values()) <= plan["Execution Time"] + 0.01, plan


def check_reload(ports):
    admin, idle, own = (Session(port) for port in ports)
    shown = "SELECT setting, source, reset_val, boot_val FROM pg_settings WHERE name = 'lock_timeout'"
    own("SET lock_timeout = 0")
    for change, value, source in (("SET lock_timeout = '1min'", "60000", "configuration file"),
                                  ("SET lock_timeout = '2min'", "120000", "configuration file"),
                                  ("RESET lock_timeout", "0", "default")):
        assert admin(f"ALTER SYSTEM {change}") is None
        assert admin("SELECT pg_reload_conf()") == [(True,)]
        for session in (admin, idle):
            wait_until(lambda: session(shown) == [(value, source, value, "0")], f"an open session follows {change}")
        wait_until(lambda: own(shown) == [("0", "session", value, "0")], "a session keeps its own value")
    for target, source in (("DATABASE cairn", "database"), ("ROLE CURRENT_USER", "user"),
                           ("ROLE CURRENT_USER IN DATABASE cairn", "database user")):
        assert admin(f"ALTER {target} SET lock_timeout = '1h'") is None
        later = Session(ports[1])
        later("SELECT pg_reload_conf()")
        assert later(shown) == [("3600000", source, "3600000", "0")], later(shown)


def check_node_down(cluster):
    watcher, lost = Session(cluster.nodes[0].port), Session(cluster.nodes[2].port)
    notices = watcher.connection.notices
    assert watcher("SELECT pid FROM pg_stat_activity") and not notices, notices
    cluster.nodes[2].kill()
    wait_until(lambda: watcher("SELECT pid FROM pg_stat_activity") and notices, "the answer is said to be partial")
    assert notices[-1] == "WARNING:  this leaves out 1 node that is down\n", notices
    assert watcher(f"SELECT pg_cancel_backend({lost.pid})") == [(False,)]
    assert "on the nodes that answered" in notices[-1], notices


@recorded
def check_postgres(port):
    check_blocking([port] * 3)
    check_reload([port] * 3)


with RecordedPostgres() as postgres:
    check_postgres(postgres.port)
with Cluster(sys.argv[1], 3) as cluster:
    check_blocking([node.port for node in cluster.nodes])
    check_shown_text(cluster)
    check_statements(cluster)
    check_time_spent(cluster)
    check_reload([node.port for node in cluster.nodes])
    check_node_down(cluster)
