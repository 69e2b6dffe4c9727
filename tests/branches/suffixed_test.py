#!/usr/bin/python3
"""The suffixed branches of 0.5.0 keep their data, never act on their parent, and are listed, dropped and expired.

    suffixed_test.py CAIRN
    suffixed_test.py CAIRN --record        with a binary of 0.5.0: writes the backup that holds them
"""
# SPDX-License-Identifier: Apache-2.0
import socket
import sys
import tarfile
from contextlib import suppress
from pathlib import Path

import pymongo
import redis
from cluster import Cluster, wait_until
from projects import create_branch
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[1] / area) for area in ("backup", "upgrade")]
from backup_client import cairn, put_file, refused, request  # noqa: E402

BACKUP = Path(__file__).with_name("testdata") / "suffixed.tar.xz"
SCHEMA = """
CREATE TABLE orders (id int PRIMARY KEY);
SELECT cairn.create_topic('orders');
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM cairn.set_key('default', 'last', NEW.id), cairn.put_file('/uploads/last', NEW.id),
        cairn.insert_document('shop', 'orders', jsonb_build_object('_id', NEW.id)), cairn.produce('orders', 1, NEW.id);
    RETURN NEW;
END $$;
CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce()"""
LOCK = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:00Z"}


def record():
    from fixture import without_owner
    run(sql, "CREATE DATABASE shop")
    put_file(node, "/uploads", None)
    assert request(node, "PUT", "/vault", headers={"x-amz-bucket-object-lock-enabled": "true"})[0] == 200
    assert request(node, "PUT", "/vault/kept", b"", headers=LOCK)[0] == 200
    parent.execute_command("TABLE", "CREATE", "named", "PARTITIONS", 1)
    run(connect(node.port, "shop"), SCHEMA)
    run(connect(node.port, "shop"), "INSERT INTO orders VALUES (1)")
    run(sql, "CREATE ROLE clerk")
    cairn(node, "user", "grant", "clerk", "write", "--table", "named")
    for arguments in ("'t', 'shop', 'shop', '{default,named}', '{uploads}', '{orders}'",
                      "'nested', 'shop_t', tables => '{default_t}'", "'brief', 'shop', expires_in => '30 s'",
                      "'free', buckets => '{vault}'", "'held', buckets => '{vault}'"):
        run(sql, f"SELECT cairn.create_branch({arguments})")
    cairn(node, "backup", "create", "--to", cluster.directory / "backup")
    with tarfile.open(BACKUP, "w:xz") as archive:
        archive.add(cluster.directory / "backup", "backup", filter=without_owner)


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


def last_order(suffix):
    """As each model has it."""
    own = connect(node.port, f"shop{suffix}")
    return {run(own, "SELECT max(id) FROM orders")[0][0], int(client(table=f"default{suffix}").get("last")),
            int(request(node, "GET", f"/uploads{suffix.replace('_', '-')}/last")[1]),
            max(mongo[f"shop{suffix}"].orders.distinct("_id")),
            run(own, "SELECT max(_value) FROM read_topic('orders') AS t (_value int)")[0][0]}


def check_names_stay_mapped():
    run(connect(node.port, "shop_t"), "INSERT INTO orders VALUES (2)")
    assert (last_order(""), last_order("_t")) == ({1}, {2})
    run(sql, "CREATE DATABASE cloned TEMPLATE shop_t")
    run(connect(node.port, "cloned"), "SELECT cairn.set_key('default', 'cloned', 1)")
    assert client(15).delete("cloned") and not parent.exists("cloned")
    nested = connect(node.port, "shop_t_nested")
    run(nested, "SELECT cairn.set_key('default', 'last', 0)")
    assert client(14).get("last") == b"0" and last_order("_t") == {2}
    for statement in ("INSERT INTO orders VALUES (3)", "COPY orders TO '/uploads/old.csv'",
                      "SELECT cairn.delete_file('/uploads-t/last')", "SELECT cairn.delete_key('named', 'k')",
                      "SELECT cairn.delete_document('shop', 'orders', '{}')", "SELECT cairn.produce('orders', 1, 1)"):
        assert fails(nested, statement) == "42501", statement
    assert fails(nested, "SELECT cairn.drop_branch('nested')") == "55006"


def check_nothing_is_published():
    branch = client(15)
    parent.config_set("notify-keyspace-events", "KEA")
    with parent.pubsub() as subscriber:
        subscriber.psubscribe("*")
        wait_until(subscriber.get_message, "the parent has subscribed")
        for command in (["PUBLISH", "c", "m"], ["SPUBLISH", "c", "m"], ["EVAL", "redis.call('PUBLISH', 'c', 'm')", 0]):
            refuses(branch, "its parent's subscribers", *command)
        refuses(parent, "its parent's subscribers", "EVAL",
                "redis.call('SELECT', 15); redis.call('PUBLISH', 'c', 1)", 0)
        with suppress(redis.ResponseError), branch.pipeline() as transaction:
            transaction.set("watched", 1).publish("c", "m").execute()
        branch.set("watched", 1)
        parent.publish("end", "of the parent")
        assert wait_until(subscriber.get_message, "a message arrives")["channel"] == b"end"
    parent.config_set("notify-keyspace-events", "")
    refuses(branch, "shares its functions", "FUNCTION", "LOAD",
            "#!lua name=own\nredis.register_function('f', function() return 1 end)")


def check_flushes():
    branch = client(15)
    tables.update(default=parent, db1=client(1), named=client(table="named"), default_t=branch,
                  named_t=client(table="named_t"), default_t_nested=client(14))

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


def check_commands():
    listed = cairn(node, "branch", "list")
    assert f"redis://{node.address}/15" in listed and "Branch nested (ready)" in listed, listed
    for verb in "reset", "diff":
        refused("can only be listed and dropped", node, "branch", verb, "t")
    namesake = create_branch(node, "free")
    run(connect(node.port, "shop_t", **namesake.login), "INSERT INTO orders VALUES (4)")
    assert run(connect(node.port, "shop", **namesake.login), "TABLE orders") == [(1,)]
    refused("two branches are named", node, "branch", "drop", "free")
    cairn(node, "branch", "drop", "free", "--project", "default")
    assert request(node, "PUT", "/vault-held/own", b"", headers=LOCK)[0] == 200
    refused("protected by object lock", node, "branch", "drop", "held")
    cairn(node, "branch", "drop", "free")
    wait_until(lambda: "brief" not in cairn(node, "branch", "list"), "the branch expires")


def check_drop():
    """A connection outlives its branch, and another comes to its address."""
    branch = client(15)
    cairn(node, "branch", "drop", "nested")
    assert "named_t" in cairn(node, "user", "list")
    run(sql, "SELECT cairn.drop_branch('t')")
    with suppress(redis.ResponseError):  # unless its node has yet to hear of the drop
        branch.flushall()
    refuses(branch, "its parent's subscribers", "PUBLISH", "c", "m")
    assert parent.exists("live") and "named_t" not in cairn(node, "user", "list")
    assert run(sql, "SELECT name FROM cairn.tables WHERE name ~ '^[a-z]+_'") == []
    assert run(sql, "SELECT datname FROM pg_database WHERE datname ~ '^shop_'") == []
    assert b"uploads-" not in request(node, "GET", "/webhdfs/v1/?op=LISTSTATUS")[1]
    assert [name for name in mongo.list_database_names() if name.startswith("shop")] == ["shop"]
    tables.clear()
    tables.update(default=parent, db15=client(15))
    assert emptied_by(tables["db15"].flushall) == {"db15"}
    assert emptied_by(parent.flushall) == {"default", "db15"}


with Cluster(sys.argv[1], 2) as cluster:
    node, tables = cluster.nodes[0], {}
    if sys.argv[2:] != ["--record"]:
        with tarfile.open(BACKUP) as stored:
            stored.extractall(cluster.directory)
        cairn(node, "backup", "restore", "--from", cluster.directory / "backup")
    sql, parent, mongo = connect(node.port), client(), pymongo.MongoClient(node.address)
    for step in [record] if sys.argv[2:] == ["--record"] else [
            check_names_stay_mapped, check_nothing_is_published, check_commands, check_flushes, check_drop]:
        step()
