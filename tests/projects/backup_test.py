#!/usr/bin/python3
"""Backups and the archive carry every project, and one project is restored beside the others."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import subprocess
import sys
from pathlib import Path

import boto3
import psycopg2
from botocore.exceptions import ClientError
from cluster import Cluster, wait_until
from projects import Project, change_projects, create_project

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests" / "backup"))
from backup_client import (ENVIRONMENT, Archiver, cairn, command, keys_client, next_second, refused,  # noqa: E402
                           request, sql, time_text)

OPTIONS = ["--free-deleted-after", "1s"]  # the test waits until chunks are freed
SUBSCRIPTION = ("CREATE SUBSCRIPTION inbound CONNECTION 'host=127.0.0.1 port=1 user=u password=p' PUBLICATION a "
                "WITH (connect = false)")


class Client:
    """Of a project, or with None of the default one."""

    def __init__(self, node, project=None):
        self.node = node
        self.user, self.password = (project.user, project.password) if project else (None, None)

    def sql(self, *statements, database="cairn"):
        return sql(self.node, *statements, database=database, user=self.user or "cairn", password=self.password)

    def keys(self, table=None):
        return keys_client(self.node, table, username=self.user, password=self.password)

    def http(self, method, path, body=None, headers=None):
        return request(self.node, method, path, body, self.user and f"{self.user}:{self.password}", headers)

    def fill(self, marker):
        self.keys().set("k", marker)
        self.keys().execute_command("TABLE", "CREATE", "extra", "PARTITIONS", 1)
        self.keys("extra").set("k", marker)
        assert self.http("PUT", "/files")[0] == self.http("PUT", "/files/large", marker * 30000)[0] == 200
        self.sql("CREATE TABLE t (marker text PRIMARY KEY)", f"INSERT INTO t VALUES ('{marker}')",
                 f"""SELECT cairn.insert_document('store', 'c', '{{"_id": "{marker}"}}')""")

    def check(self, marker):
        assert self.keys().get("k") == self.keys("extra").get("k") == marker.encode()
        assert self.sql("TABLE t") == [(marker,)]
        (document,) = self.sql("SELECT * FROM cairn.documents('store', 'c')")
        assert marker in str(document), document
        assert self.http("GET", "/files/large") == (200, marker.encode() * 30000)

    def is_refused(self):
        try:
            self.sql("SELECT 1")
        except psycopg2.OperationalError as error:
            return "authentication failed" in str(error)
        return False


def buckets_of_key(node, project):
    s3 = boto3.client("s3", endpoint_url=f"http://{node.address}", region_name="us-east-1",
                      aws_access_key_id=project.key, aws_secret_access_key=project.secret)
    try:
        return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    except ClientError as error:
        return error.response["Error"]["Code"]


def projects_of(node):
    return {each["name"]: each for each in json.loads(node.http("GET", "/api/projects")[1])["projects"]}


def states_of(node):
    return {name: each["state"] for name, each in projects_of(node).items()}


def await_chunks(node, count):
    wait_until(lambda: node.metric("cairn_file_chunks") == count, f"{count} chunks are stored")


def restore_as(name, new_name, *options):
    done = subprocess.run(command(node, *restore, "--project", name, "--as", new_name, *options),
                          capture_output=True, text=True, env=ENVIRONMENT)
    assert done.returncode == 0, done
    values = dict(line.split("=", 1) for line in done.stdout.splitlines() if line and not line.startswith("#"))
    user, password = re.search(r"//(.*):(.*)@", values["DATABASE_URL"]).groups()
    return Project(new_name, user, password, values["AWS_ACCESS_KEY_ID"], values["AWS_SECRET_ACCESS_KEY"])


def no_route_is_open_to_a_project():
    verbs = re.findall(r'\{"([a-z-]+)", serve_', (ROOT / "src/backup/server/server.c").read_text())
    assert "inventory" in verbs and "open-project" in verbs
    for verb in verbs:
        status, body = Client(node, shop).http("POST", f"/api/backup/{verb}", bytes(16),
                                               {"Content-Type": "application/octet-stream"})
        assert status == 403 and b"project" in body, (verb, status, body)


def other_parts_are_the_default_projects():
    default = Client(node)
    for words in (["--table", "extra", "--as", "again"], ["--database", "cairn", "--as", "again"],
                  ["--bucket", "files", "--as", "again"], ["--collection", "store.c", "--as", "store.again"]):
        cairn(node, *restore, *words)
    assert default.keys("again").get("k") == b"plain" and default.sql("TABLE t", database="again") == [("plain",)]
    assert default.http("GET", "/again/large")[1] == b"plain" * 30000
    assert default.sql("SELECT count(*) FROM cairn.documents('store', 'again')") == [(1,)]
    refused("has no bucket", node, *restore, "--bucket", "~00000001files", "--as", "other")


def a_copy_has_new_credentials():
    refused("already exists", node, *restore, "--project", "shop")
    refused("has no project 'nothing'", node, *restore, "--project", "nothing")
    refused("lower-case", node, *restore, "--project", "shop", "--as", "Shop")
    cairn(node, *restore, "--project", "shop", "--resume", code=2)
    copy = restore_as("shop", "copy", "--via", "nodes")
    client = Client(node, copy)
    client.check("shop")
    assert Client(node, Project("copy", copy.user, shop.password, "", "")).is_refused()
    assert projects_of(node)["copy"]["share"]["weight"] == 3
    assert projects_of(node)["copy"]["limits"]["connections"] == 500
    assert client.sql("SELECT subenabled, subslotname FROM pg_subscription") == [(False, None)]
    client.keys().flushall()
    assert buckets_of_key(node, copy) == buckets_of_key(node, shop) == ["files"]
    assert client.http("PUT", "/files/own", "x" * 100000)[0] == 200
    await_chunks(node, 7)
    assert client.http("DELETE", "/files/own")[0] == 204
    await_chunks(node, 6)
    assert client.http("GET", "/files/large")[1] == b"shop" * 30000, "a shared blob stays for its other owner"
    change_projects(node, "drop", name="copy", purge=True)
    await_chunks(node, 5)
    Client(node, shop).check("shop")


def a_killed_restore_opens_nothing():
    words = command(node, *restore, "--project", "shop", "--as", "half", "--via", "client", "--rate", "64KiB")
    with subprocess.Popen(words, env=ENVIRONMENT) as process:
        wait_until(lambda: projects_of(node).get("half", {}).get("tables"), "it has a table")
        process.kill()
    half = projects_of(node)["half"]
    assert half["state"] == "building" and half["expires_ms"] != 0, half


def each_second_has_the_projects_of_its_time():
    """All this happens while no archiver runs, so the next one sees only the last state."""
    with Archiver(node, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
    Client(node, blog).keys().set("late", "yes")
    Client(node, draft).keys().set("own", "yes")
    before = next_second()
    change_projects(node, "reset", name="draft")
    change_projects(node, "drop", name="blog", purge=True)
    successor = create_project(node, "blog")
    Client(node, successor).keys().set("late", "no")
    create_project(node, "fresh")
    after = next_second()
    with Archiver(node, place) as archiver:
        archiver.wait_for(after)
    refused("has no project 'fresh'", node, *restore, "--project", "fresh", "--as", "x", "--at", time_text(before))
    for name, second, values in (("before", before, [b"blog", b"yes"]), ("after", after, [None, b"no"])):
        assert Client(node, restore_as("blog", name, "--at", time_text(second))).keys().mget("k", "late") == values
    Client(node, restore_as("draft", "redone", "--at", time_text(after))).check("blog")
    return before


def its_own_name_keeps_the_credentials():
    assert Client(node, shop).http("PUT", "/later")[0] == 200
    change_projects(node, "drop", name="shop")
    assert "AWS_" not in cairn(node, *restore, "--project", "shop")
    change_projects(node, "undo", **{"name": "shop", "as": "former"})
    Client(node, shop).check("shop")
    assert buckets_of_key(node, shop) == ["files"]
    assert Client(node, shop).sql("SELECT subslotname FROM pg_subscription") == [("inbound",)]


def a_whole_restore_has_all(second):
    with Cluster(sys.argv[1], 1) as target:
        new = target.nodes[0]
        cairn(new, *restore, "--at", time_text(second))
        states = {"shop": "open", "blog": "open", "old": "dropped", "draft": "open"}
        wait_until(lambda: states_of(new) == states, "the rest is purged")
        Client(new, draft).check("blog")
        assert Client(new, draft).keys().mget("own", "late") == [b"yes", None]
        change_projects(new, "reset", name="draft")
        assert Client(new, draft).keys().mget("own", "late") == [None, b"yes"]
        change_projects(new, "undo", name="old")
        for project in (None, shop, blog, old):
            Client(new, project).check(project.name if project else "plain")
        assert buckets_of_key(new, blog) == ["files"] and projects_of(new)["shop"]["share"]["weight"] == 3
        assert Client(new, create_project(new, "next")).keys().dbsize() == 0
        refused("it has had projects", new, *restore)


with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    node, place = cluster.new_node(), cluster.directory / "backups"
    place.mkdir()
    node.options += ["--backup-places", str(place)]
    node.start()
    node.wait_ready()
    restore = ["backup", "restore", "--from", place]
    shop, blog, old = (create_project(node, name) for name in ("shop", "blog", "old"))
    for each in (shop, None, blog, old):
        Client(node, each).fill(each.name if each else "plain")
    Client(node, shop).sql(SUBSCRIPTION)
    draft = Project.from_answer(change_projects(node, "branch", name="draft", project="blog"))
    change_projects(node, "share", name="shop", weight=3, connections=500)
    change_projects(node, "drop", name="old")
    cairn(node, "backup", "create", "--to", place)
    assert "projects: shop, blog, old (dropped), draft (branch)\n" in cairn(node, "backup", "list", "--from", place)
    no_route_is_open_to_a_project()
    other_parts_are_the_default_projects()
    a_copy_has_new_credentials()
    a_killed_restore_opens_nothing()
    moment = each_second_has_the_projects_of_its_time()
    its_own_name_keeps_the_credentials()
    assert "the archive is whole" in cairn(node, "backup", "verify", "--from", place)
    node.stop()
    a_whole_restore_has_all(moment)
