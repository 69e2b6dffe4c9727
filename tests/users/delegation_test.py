#!/usr/bin/python3
"""What event triggers, MAINTAIN and grants to predefined roles allow, and what they do not: in a project, and in the
default one."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from projects import create_project  # noqa: E402
from statements import connect, fails, run  # noqa: E402

PASSWORD = "a long password"
WHO = "RAISE NOTICE '%', current_user"


def told(session, statement):
    session.notices.clear()
    run(session, statement)
    return {notice.split()[1] for notice in session.notices}


def hook(body):
    return f"CREATE OR REPLACE FUNCTION hook() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN {body}; END $$"


def check_predefined_roles(root, bob):
    run(root, "CREATE SCHEMA q; CREATE TABLE q.early (); GRANT USAGE ON SCHEMA q TO pg_monitor;"
              "GRANT SELECT ON ALL TABLES IN SCHEMA q TO pg_read_all_stats;"
              "ALTER DEFAULT PRIVILEGES IN SCHEMA q GRANT SELECT ON TABLES TO pg_monitor; CREATE TABLE q.late ()")
    assert fails(bob, "TABLE q.early") == "42501"
    run(root, "GRANT pg_monitor TO bob")
    run(bob, "TABLE q.early; TABLE q.late")
    assert run(bob, "SELECT pg_has_role('pg_monitor', 'USAGE'), pg_has_role('pg_read_all_data', 'USAGE'),"
                    "has_table_privilege('pg_monitor', 'q.late', 'SELECT')") == [(True, False, True)]
    run(root, "REVOKE ALL ON q.late FROM pg_monitor")
    assert fails(bob, "TABLE q.late") == fails(bob, "DELETE FROM q.early") == "42501"
    assert fails(root, "GRANT SELECT ON q.late TO pg_monitor WITH GRANT OPTION") == "0A000"
    assert fails(root, "CREATE POLICY p ON q.late TO pg_monitor USING (true)") == "0A000"


def check_maintain(ann, bob):
    run(ann, f"CREATE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN {WHO}; RETURN n; END $$;"
             "CREATE TABLE t AS SELECT 1 n; CREATE INDEX i ON t (f(n));"
             "CREATE MATERIALIZED VIEW m AS SELECT f(n) FROM t;"
             "GRANT INSERT, MAINTAIN ON t TO bob; GRANT MAINTAIN ON m TO bob")
    assert "bob=am/" in run(bob, "SELECT relacl::text FROM pg_class WHERE relname = 't'")[0][0]
    run(ann, "REVOKE INSERT ON t FROM bob")
    work = ["REINDEX TABLE t", "REINDEX INDEX CONCURRENTLY i", "REFRESH MATERIALIZED VIEW m"]
    assert [told(bob, each) for each in work] == [{"ann"}] * 3
    assert not told(bob, "ANALYZE t; CLUSTER t USING i; LOCK t IN SHARE MODE"), bob.notices
    assert {fails(bob, each) for each in ["TABLE t", "COPY t TO STDOUT", "DROP INDEX i", "TRUNCATE t"]} == {"42501"}
    run(ann, "REVOKE ALL ON t, m FROM bob")
    assert {fails(bob, each) for each in work} == {"42501"}


def check_event_triggers(root, ann, bob, administrator):
    create, ddl = "CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION hook()", "CREATE TABLE x (); DROP TABLE x"
    assert not told(root, ddl)  # another project's does not fire
    run(root, hook(WHO))
    assert fails(ann, create) == fails(ann, "COMMENT ON DATABASE cairn IS 'mine'") == "42501"
    run(root, create)
    assert told(bob, ddl) == {"bob"}
    for each in "DROP EVENT TRIGGER e", "ALTER EVENT TRIGGER e DISABLE", "SET session_replication_role = replica":
        assert fails(bob, each) == "42501", each
    run(root, "ALTER FUNCTION hook OWNER TO ann")
    assert told(bob, ddl) == told(root, ddl) == {"ann"}
    # An administrator of the database can replace the function, and must gain nothing outside it.
    run(root, "ALTER FUNCTION hook OWNER TO CURRENT_USER")
    subprocess.run([sys.argv[1], "user", "grant", "ann", "admin", "--database", "cairn", "--address",
                    cluster.nodes[0].address], env=os.environ | administrator, check=True, stdout=subprocess.DEVNULL)
    for body in ("ALTER ROLE ann SUPERUSER", "GRANT pg_read_all_data TO ann",
                 "PERFORM cairn.set_key('default', 'k', '')"):
        run(ann, hook(body))
        assert fails(root, ddl) == "42501", body
    run(ann, hook(WHO))
    assert told(bob, ddl) == {"bob"}


def check(name, password, suffix):
    root = connect(cluster.port, user=name, password=password)
    for user in "ann", "bob":
        run(root, f"CREATE USER {user} PASSWORD '{PASSWORD}'; GRANT CREATE ON SCHEMA public TO {user}")
    ann, bob = (connect(cluster.port, user=user + suffix, password=PASSWORD) for user in ("ann", "bob"))
    check_predefined_roles(root, bob)
    check_maintain(ann, bob)
    check_event_triggers(root, ann, bob, {"CAIRN_USER": name, "CAIRN_PASSWORD": password})


with Cluster(sys.argv[1], 1, ["--shards", "1"]) as cluster:
    shop = create_project(cluster.nodes[0], "shop")
    check(shop.user, shop.password, "~shop")
    run(connect(cluster.port), f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
    check("root", PASSWORD, "")
