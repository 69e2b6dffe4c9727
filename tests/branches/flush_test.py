#!/usr/bin/python3
"""No Redis command in a branch reaches its parent's keys unasked, and the parent's FLUSHALL spares the branch."""
# SPDX-License-Identifier: Apache-2.0
import socket
import sys
from contextlib import suppress

import redis
from cluster import Cluster, wait_until
from statements import connect, run


def client(db=0, table=None):
    connection = redis.Redis(port=cluster.port, db=db, single_connection_client=True)
    if table is not None:
        connection.execute_command("TABLE", "USE", table)
    return connection


def refuses(connection, text, *command):
    try:
        connection.execute_command(*command)
    except redis.ResponseError as error:
        assert text in str(error), (command, error)
    else:
        raise AssertionError(f"{command} has succeeded")


def emptied_by(flush):
    """The names of the tables that lose their key."""
    for table in tables.values():
        table.set("live", 1)
    flush()
    return {name for name, table in tables.items() if not table.exists("live")}


def in_transaction(connection):
    for command in ["MULTI"], ["FLUSHALL"], ["SET", "after", 1], ["EXEC"]:
        connection.execute_command(*command)


with Cluster(sys.argv[1], 2) as cluster:
    sql, parent = connect(cluster.port), client()
    parent.execute_command("TABLE", "CREATE", "named", "PARTITIONS", 1)
    run(sql, "SELECT cairn.create_branch('t', tables => '{default,named}')")
    run(sql, "SELECT cairn.create_branch('nested', tables => '{default_t}')")
    branch = client(15)
    tables = {"default": parent, "db1": client(1), "named": client(table="named"), "default_t": branch,
              "named_t": client(table="named_t"), "default_t_nested": client(14)}

    for flush in branch.flushall, tables["named_t"].flushall, lambda: branch.flushall(asynchronous=True):
        assert emptied_by(flush) == {"default_t", "named_t"}
    assert emptied_by(lambda: in_transaction(branch)) == {"default_t", "named_t"}
    assert branch.keys() == [b"after"]
    assert emptied_by(branch.flushdb) == {"default_t"}
    assert emptied_by(tables["default_t_nested"].flushall) == {"default_t_nested"}
    for name in "default", "db1", "named":
        assert emptied_by(tables[name].flushall) == {"default", "db1", "named"}

    parent.execute_command("TABLE", "REPARTITION", "named_t", "PARTITIONING", "range")
    wait_until(lambda: b"range" in parent.execute_command("TABLE", "SHOW", "named_t"), "the table is repartitioned")
    assert emptied_by(client(table="named_t").flushall) == {"default_t", "named_t"}

    parent.set("only", "parent")
    slot = parent.execute_command("CLUSTER", "KEYSLOT", "only")
    assert branch.execute_command("CLUSTER", "GETKEYSINSLOT", slot, 10) == []
    refuses(branch, "not executed", "SWAPDB", 0, 15)
    refuses(branch, "not executed", "MOVE", "live", 0)
    refuses(branch, "database", "COPY", "live", "only", "DB", 0, "REPLACE")
    refuses(branch, "not allowed", "EVAL", "return redis.call('FLUSHALL')", 0)
    assert sorted(parent.keys()) == [b"live", b"only"] and parent.get("only") == b"parent"

    # What can't be flushed elsewhere does not stop the branch.
    parent.execute_command("TABLE", "CREATE", "shared", "REPLICATION", "multi", "REPLICAS", 1, "DB", 2)
    refuses(parent, "multi-master", "FLUSHALL")
    assert emptied_by(branch.flushall) == {"default_t", "named_t"}
    parent.execute_command("TABLE", "DROP", "shared", "FORCE")

    # A client that goes on after its SELECT has failed is in database 0.
    with socket.create_connection(("127.0.0.1", cluster.port)) as careless, suppress(ConnectionError):
        careless.sendall(b"CLIENT CAPA redirect\r\nSELECT 15\r\nFLUSHALL\r\nQUIT\r\n")
        careless.makefile("rb").read()
    assert parent.exists("live")

    # A connection outlives its branch.
    run(sql, "SELECT cairn.reset_branch('t')")
    with suppress(redis.ResponseError):  # unless its node has yet to hear of the drop
        branch.flushall()
    assert parent.exists("live") and client(15).exists("live")
    assert client(15).flushall() and parent.exists("live") and not client(15).exists("live")

    # A client comes to the address of a dropped branch. From then on no branch gets that address.
    run(sql, "SELECT cairn.drop_branch('t')")
    late = client(15)
    run(sql, "SELECT cairn.create_branch('next', tables => '{default}')")
    tables = {"default": parent, "db15": late, "default_next": client(13)}
    assert client(13).exists("live") and emptied_by(late.flushall) == {"db15"}
    assert emptied_by(parent.flushall) == {"default", "db15"}
    parent.execute_command("TABLE", "DROP", "db15", "FORCE")
    parent.execute_command("TABLE", "CREATE", "meant", "DB", 15, "PARTITIONS", 1)
    tables = {"default": parent, "meant": client(15)}
    assert emptied_by(tables["meant"].flushall) == {"default", "meant"}
