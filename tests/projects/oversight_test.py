#!/usr/bin/python3
"""The cluster's administrator sees and stops what runs in any project, and enters one. A project sees only itself."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import botocore.exceptions
import psycopg2
import pymongo
import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from projects import Project, create_project
from psycopg2.extras import LogicalReplicationConnection
from sql_projects import Session, conninfo

ROOT, WATCHER = (Project("default", name, "a-password", "", "") for name in ("root", "watcher"))
FUNCTIONS = ["all_sessions()", "all_statements()", "all_locks()", "all_slots()", "drop_slot('shop', 'feed')"]


def cairn(login, *words, code=0, address=None):
    variables = login if isinstance(login, dict) else {
        "CAIRN_ADDRESS": address or first.address, "CAIRN_USER": login.user, "CAIRN_PASSWORD": login.password}
    done = subprocess.run([cluster.binary, *words], env=os.environ | variables, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    assert done.returncode == code, (words, done)
    return done.stdout if code == 0 else done.stderr


def audited(event):
    lines = audit.read_text().split("\n")[:-1]
    return [record for record in map(json.loads, lines) if record["event"] == event]


def keys_of(project, node):
    return redis.Redis(node.host, node.port, username=project.user, password=project.password)


def sessions_and_locks(pool):
    holder, waiter, neighbour = Session(second, shop), Session(third, shop), Session(second, blog)
    for session, project in (holder, shop), (neighbour, blog):
        session.rows(f"CREATE TABLE t (k text PRIMARY KEY); INSERT INTO t VALUES ('mark_{project.name}')")
        session.rows(f"BEGIN; SELECT k AS mark_{project.name} FROM t FOR UPDATE")
    held, waits, other = (each.connection.get_backend_pid() for each in (holder, waiter, neighbour))
    blocked = pool.submit(waiter.rows, "DELETE FROM t RETURNING k")
    popping = pool.submit(keys_of(blog, third).blpop, "empty")
    documents = pymongo.MongoClient(second.address, username=shop.user, password=shop.password, appname="till")
    documents.app.things.insert_one({})
    wait_until(lambda: root.rows("SELECT project, pid, blocked_by FROM cairn.all_sessions() WHERE blocked_by <> '{}'")
               == [("shop", waits, [held])], "the wait is listed")
    listing = "SELECT DISTINCT project, backend_type FROM cairn.all_sessions()"
    wait_until(lambda: {("default", "client backend"), ("blog", "redis"), ("shop", "mongodb")}
               <= set(root.rows(listing)), "all protocols are listed")
    assert root.value("SELECT count(*) = count(DISTINCT pid) FROM cairn.all_sessions()")
    assert set(root.rows("SELECT project, pid, granted FROM cairn.all_locks() WHERE key::text LIKE '%6d61726b%'")) == {
        ("shop", held, True), ("shop", waits, False), ("blog", other, True)}
    assert "mark_" not in str(root.rows("SELECT query FROM pg_stat_activity WHERE pid <> pg_backend_pid()"))

    locks = json.loads(cairn(ROOT, "locks", "--json"))
    assert {(each.get("project"), each["session"]) for each in locks["locks"]} >= {("shop", held), ("blog", other)}
    assert locks["left_out"] == [] and re.search(rf" {waits}  shop\n    waits for ", cairn(ROOT, "locks"))
    assert re.search(rf"^ *{waits} +app +postgresql +active .* {held} +shop +DELETE", cairn(ROOT, "top"), re.M)
    assert "No transaction holds a lock.\nThis covers only the default project" in cairn(WATCHER, "locks")
    own = cairn(shop, "locks", "--json") + cairn(shop, "top")
    assert str(held) in own and not re.search(rf"{other}|mark_blog|PROJECT|\"project\"", own), own
    assert "mark_" not in cairn(WATCHER, "top")

    cairn(ROOT, "alerts", "long-transaction", "1s")
    wait_until(lambda: "in project shop" in alerts().get("LongTransaction", ""), "the alert names the project")
    Session(first, WATCHER).refuses(f"SELECT pg_terminate_backend({held})", "42501")
    assert not Session(first, blog).value(f"SELECT pg_terminate_backend({held})") and not blocked.done()
    assert root.value(f"SELECT pg_terminate_backend({held}, {PATIENCE_SECONDS * 1000:.0f})")
    assert not root.rows(f"SELECT FROM cairn.all_sessions() WHERE pid = {held}")
    assert blocked.result() == [("mark_shop",)]
    assert wait_until(lambda: root.rows("SELECT pg_cancel_backend(pid) FROM cairn.all_sessions() "
                                        "WHERE query = 'BLPOP' AND state = 'active'"), "BLPOP waits") == [(True,)]
    assert isinstance(popping.exception(), redis.RedisError)
    neighbour.rows("COMMIT")
    ended = wait_until(lambda: audited("session_ended"), "the audit log has it")
    assert [(each["user"], each["project"], each["pid"]) for each in ended] == [("root", "shop", str(held))]
    documents.close()


def statements():
    for node in cluster.nodes:
        Session(node, shop).rows("SELECT generate_series(1, 2) AS counted")
    Session(first, blog).rows("SELECT generate_series(1, 5) AS counted")
    assert root.rows("SELECT project, usename, calls, rows, total_exec_time >= max_exec_time AND max_exec_time > 0 "
                     "FROM cairn.all_statements() WHERE query LIKE '%AS counted' ORDER BY 1") == [
        ("blog", "app", 1, 5, True), ("shop", "app", 3, 6, True)]
    for function in FUNCTIONS:
        Session(first, shop).refuses(f"SELECT cairn.{function}", "42501", "whole cluster")
        Session(first, WATCHER).refuses(f"SELECT cairn.{function}", "42501")


def alerts():
    found = json.loads(first.http("GET", "/api/alerts")[1])
    return {each["labels"]["alertname"]: each["annotations"].get("detail", "") for each in found}


def begin_faults():
    Session(first, shop).rows("CREATE DATABASE till")
    for project, database in (shop, "till"), (blog, "cairn"):
        Session(second, project, database).rows("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    session = Session(second, shop)
    for call in ("create_topic('orders', 1)", "produce('orders', 'k', 'a')", "produce('orders', 'k', 'b')",
                 "commit_offset('billing', 'orders', 0, 0, 1)"):
        session.rows(f"SELECT cairn.{call}")
    session.rows("CREATE TABLE zero AS SELECT 0 AS n")
    session.rows("CREATE TABLE hits (k int PRIMARY KEY)")
    session.rows("CREATE MATERIALIZED VIEW tally WITH (continuous) AS SELECT count(*) FROM hits")
    cairn(shop, "job", "sql", "INSERT INTO zero SELECT 1 / n FROM zero", code=1)
    cairn(ROOT, "alerts", "lag", "1s")


def alerts_and_slots():
    wanted = {"SlotLagging": "in project shop", "ConsumerLagging": 'project="shop"', "JobFailing": "In projects: shop"}
    wait_until(lambda: all(text in alerts().get(name, "") for name, text in wanted.items()), "the alerts name shop")
    series = [rb'consumer_lag_records{group="billing",topic="orders",project="shop"} 1',
              rb'view_lag_seconds{.*tally",project="shop"}']
    wait_until(lambda: all(re.search(each, first.http("GET", "/metrics")[1]) for each in series), "metrics name shop")
    slots = "SELECT project, slot_name, database, active, lost FROM cairn.all_slots() ORDER BY 1"
    assert root.rows(slots) == [("blog", "feed", "cairn", False, False), ("shop", "feed", "till", False, False)]
    assert re.search(r"^feed +shop +till +unused", cairn(ROOT, "top"), re.M)
    for arguments in "'none', 'feed'", "'default', 'feed'", "'default', 'feed~1'", "'shop', repeat('x', 999)":
        root.refuses(f"SELECT cairn.drop_slot({arguments})", "42704")
    root.rows("SELECT cairn.drop_slot('shop', 'feed')")
    Session(third, blog).rows("CREATE PUBLICATION nothing")
    reader = psycopg2.connect(conninfo(third, blog), connection_factory=LogicalReplicationConnection)
    reader.cursor().start_replication("feed", options={"proto_version": "1", "publication_names": "nothing"})
    assert root.rows(slots) == [("blog", "feed", "cairn", True, False)]
    root.refuses("SELECT cairn.drop_slot('blog', 'feed')", "55006")
    assert root.rows("SELECT pg_terminate_backend(pid) FROM cairn.all_sessions() "
                     "WHERE project = 'blog' AND query LIKE 'START_REPLICATION%'") == [(True,)]
    wait_until(lambda: not root.rows(slots)[0][3], "the slot is unused")
    root.rows("SELECT cairn.drop_slot('blog', 'feed')")
    assert root.rows(slots) == []


def environment(text):
    return dict(line.split("=", 1) for line in text.splitlines())


def lists_buckets(variables):
    try:
        return bool(boto3.client("s3", endpoint_url=variables["AWS_ENDPOINT_URL"], region_name="us-east-1",
                                 aws_access_key_id=variables["AWS_ACCESS_KEY_ID"],
                                 aws_secret_access_key=variables["AWS_SECRET_ACCESS_KEY"]).list_buckets())
    except botocore.exceptions.ClientError:
        return False


def is_shut_out(session):
    try:
        session.rows("TABLE zero")
    except psycopg2.Error:
        return True
    return False


def visits():
    for login, text in (shop, "whole cluster"), (WATCHER, "admin"):
        for verb in "enter", "leave":
            assert text in cairn(login, "project", verb, "shop", code=1)
    assert "does not exist" in cairn(ROOT, "project", "enter", "none", code=1)
    assert "has not entered" in cairn(ROOT, "project", "leave", "shop", code=1)
    visit = environment(cairn(ROOT, "project", "enter", "shop"))
    assert environment(cairn(ROOT, "project", "enter", "shop")) == visit, "a visit under way keeps its credentials"
    visitor = Project("shop", visit["PGUSER"], visit["PGPASSWORD"], "", "")
    assert visitor.user == "cairn-operator.root~shop" and lists_buckets(visit)
    inside, owner = Session(third, visitor), Session(third, shop)
    inside.rows("CREATE TABLE repaired AS TABLE zero; CREATE VIEW shown AS TABLE repaired")
    assert keys_of(visitor, second).set("fixed", 1) and keys_of(shop, third).get("fixed") == b"1"
    inside.refuses("SELECT cairn.all_sessions()", "42501")
    for words in ["project", "list"], ["project", "enter", "blog"], ["status"]:
        assert "whole cluster" in cairn(visit, *words, code=1)
    wait_until(lambda: [each for each in audited("ddl") if each["user"] == visitor.user], "its DDL is audited")
    assert {(each["user"], each["project"], each["login"]) for each in audited("project_entered")} == {
        ("root", "shop", visitor.user)}
    assert visitor.password not in audit.read_text()

    owner.rows("""ALTER ROLE "cairn-operator.root" VALID UNTIL '2020-01-01'""")
    wait_until(lambda: not lists_buckets(visit), "the key expires with the password")
    assert "expired" in cairn(visit, "user", "whoami", code=1)
    again = environment(cairn(ROOT, "project", "enter", "shop"))
    assert again["PGPASSWORD"] != visit["PGPASSWORD"] and lists_buckets(again) and not lists_buckets(visit)
    cairn(ROOT, "project", "leave", "shop")
    assert not lists_buckets(again) and "wrong" in cairn(again, "user", "whoami", code=1)
    assert is_shut_out(inside) and owner.rows("TABLE shown") == [(0,)]


def visits_end_with_rights():
    kept = environment(cairn(ROOT, "project", "enter", "shop"))
    root.rows("CREATE ROLE staff SUPERUSER")
    for number, loss in enumerate(["REVOKE staff FROM {}", "ALTER USER {} NOLOGIN", "DROP USER {}",
                                   "ALTER ROLE staff NOSUPERUSER"]):
        deputy = Project("default", f"deputy{number}", "a-password", "", "")
        root.rows(f"CREATE USER {deputy.user} PASSWORD '{deputy.password}' IN ROLE staff")
        visit = environment(cairn(deputy, "project", "enter", "shop"))
        inside = Session(first, Project("shop", visit["PGUSER"], visit["PGPASSWORD"], "", ""))
        assert inside.rows("TABLE zero") and lists_buckets(visit)
        root.rows(loss.format(deputy.user))
        assert not lists_buckets(visit) and "wrong" in cairn(visit, "user", "whoami", code=1), loss
        assert is_shut_out(inside), loss
    assert lists_buckets(kept)


def environment_names_all_nodes():
    nodes = ",".join(node.address for node in (second, first, third))
    copy = environment(cairn(blog, "branch", "create", "copy", "--project", "blog", address=second.address))
    lists = ("REDIS_NODES", "CASSANDRA_NODES", "KAFKA_BOOTSTRAP_SERVERS", "CAIRN_NODES")
    assert all(copy[name] == nodes for name in lists) and copy["CAIRN_ADDRESS"] == second.address, copy
    assert all(f"@{second.address}/" in copy[name] for name in ("DATABASE_URL", "REDIS_URL")), copy
    assert copy["PGHOST"] == copy["CASSANDRA_CONTACT_POINTS"] == second.host
    outer, balancer = f"localhost:{second.port},localhost:{first.port}", f"localhost:{third.port}"
    for wanted in outer, balancer:
        entered = cairn(ROOT, "project", "enter", "copy", address=wanted.split(",")[0])
        assert environment(entered)["REDIS_NODES"] == wanted
    second.stop()
    wait_until(lambda: subprocess.run(["psql", copy["DATABASE_NODES_URL"], "-Xqc", "TABLE t"],
                                      capture_output=True).returncode == 0, "libpq finds another node")
    with pymongo.MongoClient(copy["MONGODB_URI"]) as client:
        assert client.get_default_database().things.count_documents({}) == 0
    assert "user app" in cairn(copy, "user", "whoami")
    chosen = f"localhost:{second.port}"
    assert chosen in cairn(copy | {"CAIRN_ADDRESS": chosen}, "user", "whoami", code=1), "the list no longer applies"


def hot_keys_and_regions():
    def hot_keys():
        for project in shop, blog, ROOT:
            pipeline = keys_of(project, third).pipeline(transaction=False)
            for _ in range(500):
                pipeline.get(f"mark_{project.name}")
            pipeline.execute()
        found = json.loads(cairn(shop, "hot", "--json"))
        assert found["project"] == "shop" and not re.search("mark_(blog|default)", str(found)), found
        return "mark_shop" in str(found) and found

    found = wait_until(hot_keys, "the project's key is hot")
    own = {row[0] for row in Session(first, shop).rows("SELECT id FROM cairn.tables")}
    assert {each["table"] for each in found["keys"] + found["partitions"]} <= own and found["silent_nodes"] == []
    assert re.match(r'Project shop: .* default .*"mark_shop"', cairn(shop, "hot"), re.S)
    assert "mark_blog" in cairn(ROOT, "hot")
    Session(first, shop).rows("CREATE USER clerk PASSWORD 'pen'")
    assert "monitor" in cairn(Project("shop", "clerk~shop", "pen", "", ""), "hot", code=1)
    assert Session(first, shop).rows("SHOW REGIONS") == root.rows("SHOW REGIONS")


def outer_network():
    """The third node is not in it, so its name localhost is no node's address, as a load balancer's is none."""
    entry = f"outer=localhost:{cluster.nodes[-1].port}@10.0.0.0/8"
    return {"CAIRN_CLIENT_NETWORKS": entry} if len(cluster.nodes) < 3 else {}


os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
with tempfile.TemporaryDirectory() as directory:
    audit = Path(directory, "audit")
    cluster = Cluster(sys.argv[1], nodes=3, options=["--audit-log", str(audit)], variables=outer_network)
    with cluster, ThreadPoolExecutor() as pool:
        first, second, third = cluster.nodes
        shop, blog = create_project(first, "shop"), create_project(first, "blog")
        for user, role in (ROOT, "admin"), (WATCHER, "monitor"):
            body = json.dumps({"name": user.user, "password": user.password, "roles": [role]})
            assert first.http("POST", "/api/users/create", body)[0] == 200
            for node in cluster.nodes:
                node.login = (ROOT.user, ROOT.password)
        root = Session(first, ROOT)
        root.rows("GRANT CONNECT ON DATABASE cairn TO watcher")
        try:
            begin_faults()
            sessions_and_locks(pool)
            statements()
            visits()
            visits_end_with_rights()
            hot_keys_and_regions()
            alerts_and_slots()
            environment_names_all_nodes()
        except BaseException:
            for node in cluster.nodes:  # which ends the requests that threads of the pool wait for
                node.kill()
            raise
