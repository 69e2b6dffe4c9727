#!/usr/bin/python3
"""Settings that 0.5.0 has stored, and that no longer exist, harm no login, call or restore. Views keep their types."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import sys
from pathlib import Path

import pymongo
from cluster import Cluster
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("backup", "upgrade")]
from backup_client import cairn  # noqa: E402
from released import released_binary  # noqa: E402

OLD, NEW = released_binary(), Path(sys.argv[1]).resolve()
TYPING = "SET cairn.file_typing = '0.2'"
TYPE = "SELECT pg_typeof(n)::text FROM read_csv('/files/a.csv', header => true)"


def fill(node):
    session = connect(node.port)
    assert node.http("PUT", "/files")[0] == 200 and node.http("PUT", "/files/a.csv", "n\n1e-3\n")[0] == 200
    for statement in (f"ALTER SYSTEM {TYPING}", f"ALTER DATABASE cairn {TYPING}", f"ALTER ROLE ALL {TYPING}",
                      "CREATE ROLE reader", f"ALTER ROLE reader {TYPING}", "ALTER DATABASE cairn SET work_mem = '5MB'",
                      f"CREATE FUNCTION typed() RETURNS text {TYPING} SET work_mem = '6MB' LANGUAGE plpgsql "
                      f"AS $$BEGIN RETURN ({TYPE}) || current_setting('work_mem'); END$$",
                      TYPING, f"CREATE VIEW kept AS {TYPE}"):
        run(session, statement)
    cairn(node, "settings", "set", "mongo-whole-subdocuments", "no")


def updated_fields(node):
    with pymongo.MongoClient(node.host, node.port, directConnection=True) as client:
        things = client.shop.things
        key = things.insert_one({"a": {"b": 1}}).inserted_id
        with things.watch() as stream:
            things.update_one({"_id": key}, {"$set": {"a": {"b": 2}}})
            return list(next(stream)["updateDescription"]["updatedFields"])


def check_ignored(node):
    session = connect(node.port)
    assert run(session, "SELECT pg_reload_conf()") == [(True,)]
    assert run(session, f"SELECT ({TYPE}), typed(), (TABLE kept), current_setting('work_mem')") == [
        ("numeric", "numeric6MB", "double precision", "5MB")]
    assert session.notices == [], session.notices
    assert run(session, "SELECT setconfig FROM pg_db_role_setting") == [(["work_mem=5MB"],)]
    assert run(session, "SELECT proconfig FROM pg_proc WHERE proname = 'typed'") == [(["work_mem=6MB"],)]
    assert fails(session, TYPING) == "42704"
    assert updated_fields(node) == ["a"]
    assert "subdocuments" not in cairn(node, "settings")
    assert "no longer exists" in cairn(node, "settings", "set", "mongo-whole-subdocuments", "yes", code=1)


def restart(node, binary):
    node.stop()
    node.binary = binary
    node.start()
    cluster.wait_healthy()


with Cluster(OLD, 2, aged=False) as cluster, Cluster(NEW, aged=False) as other:
    old, changing = cluster.nodes
    fill(old)
    cairn(old, "backup", "create", "--to", cluster.directory / "backup")
    restart(changing, NEW)
    check_ignored(changing)
    restart(changing, OLD)
    assert run(connect(changing.port), f"SELECT ({TYPE}), typed()") == [("double precision", "double precision6MB")]
    assert updated_fields(changing) == ["a.b"]
    cairn(other.nodes[0], "backup", "restore", "--from", cluster.directory / "backup")
    check_ignored(other.nodes[0])
