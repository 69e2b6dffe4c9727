#!/usr/bin/python3
"""GRANT and REVOKE go on beside a table's writers, whose next statements obey them. DDL still excludes writers.

Further arguments choose cases by name. A wait for a lock shows as an error, by lock_timeout."""
# SPDX-License-Identifier: Apache-2.0
import io
import json
import sys
import threading
from contextlib import closing

from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of
from statements import connect, fails, run

DENIED, LOCKED, CONFLICT = "42501", "55P03", "40001"
LEVELS = "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"
TABLES = {
    "plain": "CREATE TABLE t (id serial PRIMARY KEY, n int)",
    "keyless": "CREATE TABLE t (id serial, n int)",
    "placed": "CREATE TABLE t (id serial PRIMARY KEY, n int) WITH (partitioning = 'hash', partitions = 2)",
    "grouped": "CREATE TABLE t (id serial PRIMARY KEY, n int) WITH (partitioning = 'group', partitions = 2)",
    "partitioned": "CREATE TABLE t (id serial PRIMARY KEY, n int) PARTITION BY RANGE (id);"
                   "CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (2);"
                   "CREATE TABLE high PARTITION OF t DEFAULT",
}
ALL = "GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO {0}"
NONE = ALL.replace("GRANT", "REVOKE").replace(" TO ", " FROM ")
INSERT = "INSERT INTO t (n) VALUES (1)"


def login(user, node, database="cairn"):
    connection = connect(cluster.nodes[node].port, database, user, password=password_of(user))
    run(connection, "SET lock_timeout = '10s'")
    return connection


def count():
    return run(root, "SELECT count(*) FROM t")[0][0]


def writers_commit():
    """The table `other` makes the commit of a placed table's writer validate guards outside its decider."""
    for level in LEVELS:
        for last in "SELECT 1", "UPDATE other SET n = n + 1", "UPDATE t SET n = 3":
            before = count()
            run(ann, f"BEGIN ISOLATION LEVEL {level}; SELECT * FROM other")
            run(ann, f"{INSERT}; UPDATE t SET n = 2")
            run(root, ALL.format("bob"))
            run(ann, f"{INSERT}; {last}")
            run(root, NONE.format("bob"))
            assert fails(ann, "COMMIT") is None and count() == before + 2, (level, last)


def an_open_grant_holds_up_no_writer():
    run(root, "BEGIN;" + ALL.format("bob"))
    run(root, INSERT)
    run(ann, f"{INSERT}; UPDATE other SET n = 1")
    run(ann, f"BEGIN; {INSERT}")
    run(root, "COMMIT")
    run(ann, "COMMIT")
    assert count() == 3


def later_statements_obey():
    for level in LEVELS:
        for statement in INSERT, "UPDATE t SET n = 5", "TABLE t", "SELECT nextval('t_id_seq')":
            before = count()
            run(ann, f"BEGIN ISOLATION LEVEL {level}; {INSERT}")
            run(ann, statement)
            run(ann, "SAVEPOINT s")
            run(root, NONE.format("ann") + "; GRANT ALL ON other TO ann")
            assert fails(ann, statement) == DENIED, (level, statement)
            run(ann, "ROLLBACK TO s")
            run(root, ALL.format("ann"))
            run(ann, statement)
            run(root, "REVOKE ALL ON t FROM ann")
            run(ann, "COMMIT")
            assert count() == before + (3 if statement == INSERT else 1), (level, statement)
            run(root, ALL.format("ann"))


def ddl_still_excludes():
    for level in LEVELS:
        run(ann, f"BEGIN ISOLATION LEVEL {level}; {INSERT}; UPDATE t SET n = 2")
        run(root, "BEGIN; GRANT SELECT ON t TO bob")
        run(root, "SET LOCAL lock_timeout = '100ms'")
        assert fails(root, "ALTER TABLE t ADD c int") == LOCKED, "its own GRANT has not locked the rows"
        run(root, "ROLLBACK")
        run(ann, "COMMIT")
    run(root, "BEGIN; GRANT SELECT ON t TO bob; ALTER TABLE t ADD c int; GRANT INSERT ON t TO bob; COMMIT")
    assert run(root, "SELECT count(c), has_table_privilege('bob', 't', 'INSERT') FROM t") == [(0, True)]


def grants_hide_no_ddl():
    """A serializable read locks nothing, so only its guard tells of the DDL."""
    run(root, INSERT)
    for changes, expected in [(["GRANT SELECT ON t TO bob", "REVOKE SELECT ON t FROM bob"], None),
                              (["ALTER TABLE t ADD a int", "GRANT SELECT ON t TO bob"], CONFLICT),
                              (["GRANT INSERT ON t TO bob", "ALTER TABLE t ADD b int"], CONFLICT),
                              (["ALTER TABLE t ADD c int; GRANT UPDATE ON t TO bob"], CONFLICT),
                              (["GRANT DELETE ON t TO bob; ALTER TABLE t ADD d int"], CONFLICT)]:
        run(ann, "BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE t; UPDATE other SET n = n + 1")
        for change in changes:
            run(root, change)
        assert fails(ann, "COMMIT") == expected, changes


def a_busy_table_sees_no_error():
    done, errors, commits = threading.Event(), [], []

    def write(node):
        with closing(login("ann", node)) as session:
            while not done.is_set() and not errors:
                for statement in INSERT, "BEGIN", INSERT, INSERT, "COMMIT":
                    errors.extend(filter(None, [fails(session, statement)]))
                commits.append(node)

    writers = [threading.Thread(target=write, args=(node,)) for node in range(3)]
    for writer in writers:
        writer.start()
    try:
        wait_until(lambda: len(set(commits)) == 3, "all write")
        for _ in range(8):
            run(root, ALL.format("bob"))
            run(root, NONE.format("bob"))
    finally:
        done.set()
        for writer in writers:
            writer.join()
    assert not errors and count() == 3 * len(commits), errors


def copy_goes_on():
    """It can't start again. The table is empty, so it would like to become a load, which changes the definition."""
    class Rows(io.StringIO):
        def read(self, size=-1):
            if self.tell() == 0:
                run(root, "REVOKE ALL ON t FROM bob; GRANT SELECT ON t TO bob")
            return super().read(size)

    run(ann, "SET cairn.bulk_threshold = '64kB'")
    for is_open in False, True:
        run(root, "TRUNCATE t")
        run(root, "BEGIN" if is_open else "SELECT")
        ann.cursor().copy_expert("COPY t FROM STDIN", Rows("".join(f"{n}\t1\n" for n in range(1, 8001))))
        run(root, "COMMIT")
        assert count() == 8000
    run(ann, "RESET cairn.bulk_threshold")


def a_branch_of_the_past_opens():
    """Its definition loses the grant, so the hash in its marker no longer fits."""
    run(root, f"{INSERT}; SELECT pg_sleep(0.01)")
    moment = run(root, "SELECT now()::text FROM pg_sleep(0.01)")[0][0]
    run(root, "REVOKE ALL ON t FROM ann")
    made = json.loads(Client(cluster.nodes[0], "root").cairn("branch", "create", kind, "--at", moment, "--json"))
    with closing(connect(cluster.port, user=made["user"], password=made["password"])) as branch:
        assert run(branch, "SELECT n FROM t") == [(1,)]


CASES = [(writers_commit, TABLES), (an_open_grant_holds_up_no_writer, TABLES), (later_statements_obey, TABLES),
         (ddl_still_excludes, TABLES), (grants_hide_no_ddl, TABLES), (a_busy_table_sees_no_error, TABLES),
         (copy_goes_on, ["plain", "placed"]), (a_branch_of_the_past_opens, ["placed"])]

with Cluster(CAIRN, 3, ["--shards", "1"]) as cluster:
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    Client(cluster.nodes[0], "root").wait_known()
    root = login("root", 0)
    run(root, f"CREATE ROLE bob; CREATE USER ann PASSWORD '{password_of('ann')}'")
    run(root, "GRANT CONNECT ON DATABASE cairn TO ann; CREATE TABLE other AS SELECT 0 n")
    for node in 1, 2:
        Client(cluster.nodes[node], "ann").wait_known()
    ann = login("ann", 1)
    for case, kinds in CASES:
        for kind in kinds if not sys.argv[2:] or case.__name__ in sys.argv[2:] else []:
            print(case.__name__, kind, flush=True)
            run(root, TABLES[kind])
            run(root, ALL.format("ann"))
            case()
            run(root, "DROP TABLE t")
