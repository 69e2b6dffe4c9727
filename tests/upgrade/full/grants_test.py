#!/usr/bin/python3
"""The grants that 0.3.0 keeps with the users move into SQL's catalog, after an upgrade and after a restore.

They allow the same as in that release during and after the move, which a kill and a locked table interrupt."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import json
import re
import sys
from contextlib import closing
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("backup", "upgrade")]
from backup_client import cairn  # noqa: E402
from old_directory import opened, record_if_asked  # noqa: E402

PASSWORD = "a password"
AS_ROOT = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}
PROBES = ["TABLE s.t", "TABLE s.u", "INSERT INTO s.t VALUES (1)", "DELETE FROM s.t WHERE false", "TABLE s.v",
          "SELECT nextval('s.q')", "TABLE s.open", "TABLE hidden.open", "TRUNCATE s.open"]


def login(node, user):
    return connect(node.port, "shop", user, password=PASSWORD)


def outcomes(node, user):
    try:
        with closing(login(node, user)) as connection:
            return [fails(connection, probe) for probe in PROBES]
    except psycopg2.OperationalError as error:
        assert "permission denied" in str(error), error
        return None


def state(node):
    """In the form that JSON keeps."""
    with closing(login(node, "root")) as root:
        acls = run(root, "SELECT relname, unnest(relacl)::text FROM pg_class WHERE oid >= 16384 ORDER BY 1, 2")
    return [{user: outcomes(node, user) for user in ("ann", "bob", "cy")}, list(map(list, acls)),
            json.loads(cairn(node, "user", "list", "--json", **AS_ROOT))]


def entries_left(node):
    """How many each pass of the move has found."""
    return [int(count) for count in re.findall(r"grants\.moving .*=shop entries=(\d+)", node.log.read_text())]


def answers(node):
    try:
        with closing(login(node, "root")) as root:
            return fails(root, "TABLE s.t") is None
    except psycopg2.OperationalError:
        return False


def fill(node):
    run(connect(node.port), "CREATE DATABASE shop")
    cairn(node, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    root = login(node, "root")
    for user in "ann", "bob", "cy", "dan":
        run(root, f"CREATE USER {user} PASSWORD '{PASSWORD}'")
    run(root, "CREATE ROLE team ROLE bob")
    run(root, "CREATE SCHEMA s; CREATE SCHEMA hidden; CREATE TABLE s.t (n int); CREATE TABLE s.u (n int);"
              "CREATE VIEW s.v AS TABLE s.t; CREATE SEQUENCE s.q; CREATE TABLE s.open (); CREATE TABLE hidden.open ()")
    run(root, "GRANT SELECT, INSERT ON s.t TO ann; GRANT SELECT ON s.u, s.v TO team; GRANT ALL ON s.q TO ann;"
              "GRANT SELECT ON s.open, hidden.open TO PUBLIC")
    run(root, "CREATE TABLE s.gone (); GRANT SELECT ON s.gone TO dan")
    run(root, "DROP TABLE s.gone")
    run(root, "CREATE DATABASE reports")
    run(connect(node.port, "reports", "root", password=PASSWORD),
        "CREATE TABLE t (); GRANT SELECT ON t TO ann; ALTER DATABASE reports SET cairn.as_of = '-1s';"
        "ALTER DATABASE reports SET statement_timeout = 1")
    run(root, "GRANT DELETE ON s.t TO ann; GRANT SELECT ON s.t TO cy; REVOKE SELECT ON s.t FROM cy")
    cairn(node, "backup", "create", "--to", node.directory.with_name("backup"), **AS_ROOT)
    return state(node)


def check_moved(node):
    """A REVOKE of a moved grant rolls back, and ends what the grant implied."""
    before, root = state(node), login(node, "root")
    run(root, "BEGIN; REVOKE ALL ON ALL TABLES IN SCHEMA s FROM ann, team; ROLLBACK")
    assert state(node) == before
    run(root, "REVOKE USAGE ON SCHEMA s FROM ann")
    assert outcomes(node, "ann")[0] == "42501"
    run(root, "REVOKE ALL ON ALL TABLES IN SCHEMA s FROM team")
    wait_until(lambda: outcomes(node, "bob") is None, "bob's CONNECT has ended with his last grant")


def check_late_move(node):
    """The entry of a dropped table waits for undo. The move then waits for the table's lock, and so does no harm."""
    root, passes = login(node, "root"), len(entries_left(node))
    run(root, "BEGIN; CALL cairn.undo('s.gone'); COMMIT; BEGIN; LOCK s.gone")
    wait_until(lambda: len(entries_left(node)) >= passes + 2, "two passes have found the entry")
    assert run(login(node, "dan"), "SELECT has_table_privilege('s.gone', 'SELECT')") == [(True,)]
    run(root, "REVOKE SELECT ON s.gone FROM dan; COMMIT")
    wait_until(lambda: outcomes(node, "dan") is None, "his entry has left the policy, and with it his CONNECT")


record_if_asked("grants", fill)
with opened("grants") as (node, before):
    assert before[0]["ann"] == [None, "42501", None, None, "42501", None, None, "42501", "42501"], before
    assert before[0]["bob"][1] is None and before[0]["cy"] is None
    wait_until(lambda: answers(node), "the node answers")
    assert state(node) == before, (state(node), before)
    wait_until(lambda: entries_left(node), "the move has begun")
    node.kill()  # most likely before the entries have left the policy
    node.start()
    wait_until(lambda: answers(node), "the node answers again")
    assert state(node) == before
    check_moved(node)
    check_late_move(node)
    wait_until(lambda: "grants.moving database=reports" in node.log.read_text(),
               "the settings of a database's clients do not stop the move")

    with Cluster(sys.argv[1], 1) as cluster:
        restored, = cluster.nodes
        cairn(restored, "backup", "restore", "--from", node.directory.with_name("backup"))
        assert state(restored) == before
        wait_until(lambda: entries_left(restored)[1:], "the restored grants have moved, and left the policy")
        assert entries_left(restored)[0] == 4 and state(restored) == before
        check_moved(restored)
