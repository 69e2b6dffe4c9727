#!/usr/bin/python3
"""Stored bytes count for an object's owner, and without an owner for each share that has a way to write to it."""
# SPDX-License-Identifier: Apache-2.0
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of

PART = 100_000
ROWS = "SELECT repeat(md5(g::text), 31) FROM generate_series(1, 100) g"
TABLE = "CREATE TABLE t_@ (v text);"
FILL = f"INSERT INTO t_@ {ROWS}"


def definer(body, returns="void"):
    return (f"CREATE FUNCTION f_@() RETURNS {returns} SECURITY DEFINER LANGUAGE plpgsql AS $$ BEGIN {body}; END $$;"
            "REVOKE ALL ON FUNCTION f_@ FROM PUBLIC; GRANT EXECUTE ON FUNCTION f_@ TO @;")


# For each user, who is @: what the administrator runs, what the user runs, and how many parts count for its share.
CASES = {
    "large": (TABLE + "GRANT INSERT ON t_@ TO @", f"SELECT lo_from_bytea(0, repeat('x', {4 * PART})::bytea)", 4),
    "sparse": (TABLE + "GRANT INSERT ON t_@ TO @", "SELECT lo_put(lo_create(0), 1000000000, 'x')", 0),
    "caller": (TABLE + definer(FILL), "SELECT f_@()", 1),
    "nested": (TABLE + f"CREATE PROCEDURE p() LANGUAGE sql AS $$ {FILL} $$;" + definer("CALL p()"), "SELECT f_@()", 1),
    "reader": (TABLE + FILL + ";" + definer("PERFORM FROM t_@"), "SELECT f_@()", 0),
    "firing": (TABLE + definer(FILL + "; RETURN NULL", "trigger") + "CREATE TABLE events (n int);"
               "CREATE TRIGGER log AFTER INSERT ON events EXECUTE FUNCTION f_@(); GRANT INSERT ON events TO @",
               "INSERT INTO events VALUES (1)", 1),
    "viewer": ("CREATE TABLE base (v text); CREATE VIEW t_@ AS TABLE base; GRANT INSERT ON t_@ TO @", FILL, 1),
    "columns": (TABLE + "GRANT INSERT (v) ON t_@ TO @", FILL, 1),
    "parent": ("CREATE TABLE t_@ (v text) PARTITION BY LIST (v); CREATE TABLE rest PARTITION OF t_@ DEFAULT;"
               "GRANT INSERT ON t_@ TO @", FILL, 1),
    "setter": (TABLE + "CREATE ROLE hat; ALTER ROLE @ NOINHERIT; GRANT hat TO @; GRANT INSERT ON t_@ TO hat",
               "SET ROLE hat;" + FILL, 1),
    "modest": (TABLE + "ALTER TABLE t_@ OWNER TO @", FILL + "; REVOKE ALL ON t_@ FROM @", 1),
    "landlord": ("", "", 1),
    "guest": (TABLE + "ALTER TABLE t_@ OWNER TO landlord; GRANT INSERT ON t_@ TO @; ALTER ROLE landlord NOLOGIN",
              FILL, 0),
}


def main():
    with Cluster(CAIRN) as cluster:
        node = cluster.nodes[0]
        Client(node, None).manage("create", name="root", password=password_of("root"), roles=["admin"])
        root = Client(node, "root").wait_known()
        for name, (setup, action, _) in CASES.items():
            root.manage("create", name=name, password=password_of(name))
            output = root.psql(f"GRANT CONNECT ON DATABASE cairn TO {name}", setup.replace("@", name))
            output += Client(node, name).psql(action.replace("@", name))
            assert "error" not in output.lower(), (name, output)
        for name in CASES:
            root.manage("share", name=name, stored_bytes=3 * PART)
        query = f"SELECT role, round(stored_bytes / {PART}.0) FROM cairn.shares() WHERE stored_bytes IS NOT NULL"
        wait_until(lambda: len(root.psql(query).split()) == len(CASES), "all shares are measured")
        counted = set(root.psql(query).split())
        assert counted == {f"{name}|{case[2]}" for name, case in CASES.items()}, counted
        assert "53400" in Client(node, "large").psql("SELECT lo_from_bytea(0, 'x')")


if __name__ == "__main__":
    main()
