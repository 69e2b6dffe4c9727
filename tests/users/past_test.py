#!/usr/bin/python3
"""Who may read the past, and give guarded settings to a connection."""
# SPDX-License-Identifier: Apache-2.0
import time

import psycopg2
import pymongo
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of


def connect(user, node=0, database="cairn", **options):
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user=user, dbname=database,
                                  password=password_of(user), **options)
    connection.autocommit = True
    return connection.cursor()


def run(cursor, statement):
    """The rows, or the SQLSTATE."""
    try:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None
    except psycopg2.Error as error:
        cursor.execute("ROLLBACK")
        return error.pgcode


def read_as_of(user, moment):
    cursor = connect(user)
    assert run(cursor, f"SET cairn.as_of = '{moment}'") is None
    return run(cursor, "SELECT count(*) FROM secrets")


def read_snapshot(user, name, **options):
    return run(connect(user, **options), f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{name}';"
                                         "SELECT count(*) FROM secrets")


def documents_at(user, moment):
    with Client(cluster.nodes[0], user).mongo() as client:
        try:
            found = client.cairn.command("find", "notes", readConcern={"level": "snapshot", "atClusterTime": moment})
            return len(found["cursor"]["firstBatch"])
        except pymongo.errors.OperationFailure as error:
            return error.details["codeName"]


def the_options_of_a_connection_are_checked(root):
    replica = {"options": "-c session_replication_role=replica"}
    try:
        connect("reader", **replica)
        raise AssertionError("the option was accepted")
    except psycopg2.OperationalError as error:
        assert 'permission denied to set parameter "session_replication_role"' in str(error), error
    assert run(connect("root", **replica), "SHOW session_replication_role") == [("replica",)]
    assert run(connect("reader"), "GRANT SET ON PARAMETER session_replication_role TO reader") == "42501"
    assert run(connect("keeper"), "SET session_replication_role = replica") is None
    assert run(connect("keeper"), "ALTER ROLE keeper SET session_replication_role = replica") == "42501"
    assert run(root, "ALTER ROLE reader SET session_replication_role = local") is None
    assert run(connect("reader"), "SHOW session_replication_role") == [("local",)]
    assert run(root, "GRANT SET ON PARAMETER session_replication_role TO reader") is None
    assert run(connect("reader", **replica), "SHOW session_replication_role") == [("replica",)]


def main():
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    administrator = Client(cluster.nodes[0], "root").wait_known()
    root, exporter = connect("root"), connect("root")
    for user, level in ("reader", "read"), ("keeper", "admin"):
        administrator.manage("create", name=user, password=password_of(user))
        administrator.manage("grant", name=user, database="cairn", level=level)
    assert run(root, "CREATE TABLE secrets (id int); INSERT INTO secrets VALUES (1)") is None
    with administrator.mongo() as client:
        client.cairn.notes.insert_one({})
        stamp = client.cairn.command("find", "notes", readConcern={"level": "snapshot"})["cursor"]["atClusterTime"]
        client.cairn.notes.delete_many({})
    assert documents_at("reader", stamp) == 1
    [(name, moment)] = run(exporter, "BEGIN ISOLATION LEVEL REPEATABLE READ;"
                                     "SELECT pg_export_snapshot(), (now() + '1ms')::text FROM pg_sleep(0.01)")
    began = time.monotonic()
    assert run(root, "DELETE FROM secrets") is None
    assert read_as_of("reader", moment) == [(1,)]
    assert read_snapshot("reader", f"{int(name[:16], 16) + 1:016X}-1") == "42501"
    the_options_of_a_connection_are_checked(root)
    Client(cluster.nodes[1], "reader").wait_known()

    wait_until(lambda: read_as_of("reader", moment) == "42501", "the moment is no longer recent")
    assert time.monotonic() - began > 14
    assert read_as_of("reader", "-15s") == [(0,)]
    assert read_as_of("keeper", moment) == [(1,)]
    assert (documents_at("reader", stamp), documents_at("keeper", stamp)) == ("Unauthorized", 1)
    assert read_snapshot("reader", name, node=1) == [(1,)]
    assert run(exporter, "COMMIT") is None
    assert read_snapshot("reader", name, node=1) == "42501"
    assert run(root, "GRANT SET ON PARAMETER cairn.as_of TO reader") is None
    assert read_as_of("reader", moment) == read_snapshot("reader", name) == [(1,)]
    assert run(root, "REVOKE SET ON PARAMETER cairn.as_of FROM reader") is None
    assert read_as_of("reader", moment) == "42501"


# An aged cluster keeps less than the 15 seconds of history that this test is about.
with Cluster(CAIRN, 2, aged=False) as cluster:
    main()
