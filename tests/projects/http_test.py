#!/usr/bin/python3
"""Every HTTP route either serves a project's login within that project, or refuses it by name."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from confluent_kafka.admin import AdminClient, NewTopic
from projects import change_projects, create_project

SOURCE = Path(__file__).resolve().parents[2] / "src"


def connect():
    return http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)


class Tenant:
    """A project, or the default one, with the same names as the others, and its marker beside and in them."""

    def __init__(self, name):
        self.name, self.marker = name, f"marker_{name}"
        project = create_project(node, name) if name != "default" else None
        self.user, self.password = (project.user, project.password) if project else ("root", "a password")
        self.login = {"Authorization": "Basic " + base64.b64encode(f"{self.user}:{self.password}".encode()).decode()}
        self.variables = {"CAIRN_USER": self.user, "CAIRN_PASSWORD": self.password} if project else {}
        assert self.ask("GET", "/api/key?key=k")[0] == 404
        for page in ("tables", "users", "jobs", "locks"):
            assert self.ask("GET", f"/api/{page}")[0] == 200
        assert not any(table["name"].endswith(f"~{name}") for table in node.status()["tables"]), "looking made a table"
        for each in ("orders", self.marker):
            self.cairn("table", "create", each, "--partitions", "1")
            self.cairn("user", "create-role", each)
        self.cairn("query", "MSET", "k", self.marker, self.marker, "1")
        self.cairn("sql", f"CREATE TABLE t (v text PRIMARY KEY); INSERT INTO t VALUES ('{self.marker}')")
        sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": self.user,
                "sasl.password": self.password}
        kafka = AdminClient({"bootstrap.servers": node.address} | (sasl if project else {}))
        kafka.create_topics([NewTopic(self.marker, 1, 1)])[self.marker].result()
        self.cairn("bucket", "create", "results")
        self.cairn("job", "sql", f"SELECT v AS {self.marker} FROM t", "--output", f"/results/{self.marker}")
        assert re.findall(r"marker_\w+", self.cairn("fs", "ls", "/results")) == [self.marker]
        self.holder = psycopg2.connect(host=node.host, port=node.port, user=self.user, password=self.password,
                                       dbname="cairn")
        self.holder.cursor().execute("SELECT FROM t FOR UPDATE")

    def cairn(self, command, *words):
        result = subprocess.run([node.binary, command, "--address", node.address, *words], capture_output=True,
                                text=True, env=os.environ | self.variables)
        assert result.returncode == 0, result
        return result.stdout

    def ask(self, method, target, body=None):
        """All tenants use one connection, as they would behind a proxy."""
        shared.request(method, target, None if body is None else json.dumps(body),
                       self.login | {"Content-Type": "application/json"})
        response = shared.getresponse()
        return response.status, response.read().decode()

    def sql(self, text):
        answer = json.loads(self.ask("POST", "/api/console/sql", {"sql": text})[1])
        assert "error" not in answer, answer
        return answer["results"][-1].get("rows")

    def state(self):
        pages = ("/api/tables", "/api/users", "/api/key?key=k", "/api/jobs", "/webhdfs/v1/results?op=LISTSTATUS")
        return [self.ask("GET", page) for page in pages], self.sql("TABLE t")

    def is_in(self, answer):
        return self.marker in answer or self.marker.encode().hex() in answer


def listed_routes():
    """Maps "METHOD /path" to whether the route is meant for projects."""
    def rows(file, pattern):
        found = re.findall(pattern, (SOURCE / file).read_text())
        assert found, file
        return found

    routes = {f"{method} {path}": "ROUTE_OF_PROJECT" in rest
              for path, method, rest in rows("node/admin/node_http.c", r'\{"(/[^"]+)", "(\w+)",([^}]*)')}
    routes |= {f"POST /api/console/{name}": "ROUTE_OF_PROJECT" in rest
               for name, rest in rows("node/console/console.c", r'\{"(\w+)", console_([^}]*)')}
    routes |= {f"POST /api/backup/{verb}": False for verb in rows("backup/server/server.c", r'\{"([\w-]+)", serve_')}
    routes |= {f"GET /api/console/{page}": False for page in ("history/0", "nodes/1/hot.json")}
    return routes | {f"{method} {path.replace('ID', '1')}": True
                     for method, paths in rows("node/node_jobs.c", r"\* (GET|POST) +(/api/jobs.*)")
                     for path in re.findall(r"/[\w/]+", paths)}


def every_route():
    called = set()

    def call(request, body=None, marked=False, statuses=(200,)):
        status, answer = shop.ask(*request.split(), body)
        assert status in statuses and not any(other.is_in(answer) for other in others), (request, status, answer)
        assert shop.is_in(answer) or not marked, (request, answer)
        assert [other.state() for other in others] == states, request
        called.add(request.split("?")[0])
        return answer

    states = [other.state() for other in others]
    for page in ("key?key=k", "locks", "tables", "users", "jobs", "jobs/1", "sizes", "sizes/metrics"):
        call(f"GET /api/{page}", marked=True)
    call("GET /health")
    call("GET /api/project", marked=True)
    call("GET /api/project/hot")
    assert json.loads(call("GET /api/users/self"))["project"] == "shop"
    call("GET /api/tables?name=orders~blog", statuses=[404])
    call("POST /api/tables", {"name": "more", "partitions": 1})
    call("POST /api/tables", {"name": "frozen", "replication": "multi"}, statuses=[400])
    call("PATCH /api/tables", {"name": "orders", "keys-max": 5})
    call("POST /api/repartition", {"name": "orders", "partitioning": "range"})
    wait_until(lambda: '"range"' in shop.ask("GET", "/api/tables?name=orders")[1], "the table is repartitioned")
    call("DELETE /api/repartition?name=more", statuses=[404])
    call("DELETE /api/tables?name=orders")
    grant = {"name": "orders", "level": "read", "table": "default"}
    for verb, body in (("create", {"name": "ann"}), ("password", {"name": "ann", "password": "a password"}),
                       ("grant", grant), ("revoke", grant), ("drop", {"name": "orders"})):
        call(f"POST /api/users/{verb}", body)
    key = json.loads(call("POST /api/users/key", {"name": "ann"}))
    shared.request("GET", "/api/key?key=k", headers={"Authorization": f"Bearer {key['token']}"})
    assert b"'ann'" in (answer := shared.getresponse().read()), answer  # she has no grant
    call("POST /api/users/drop-key", {"name": "ann", "key": key["key"]})
    call("POST /api/console/sql", {"sql": "INSERT INTO t VALUES ('more'); TABLE t"}, marked=True)
    call("POST /api/console/keys", {"table": "default"}, marked=True)
    call("POST /api/console/value", {"table": "default", "key": b"k".hex(), "type": "string"}, marked=True)
    call("POST /api/console/report", {"name": "sessions"})
    call("POST /api/console/files", {})
    shop.sql(f"SELECT cairn.put_file('/results/note', '{shop.marker}')")
    call("POST /api/console/file", {"bucket": "results", "key": "note"}, marked=True)
    call("POST /api/console/topics", {}, marked=True)
    shop.sql(f"SELECT cairn.produce('{shop.marker}', NULL, v) FROM t")
    call("POST /api/console/records", {"topic": shop.marker}, marked=True)
    assert shop.ask("POST", "/api/console/records", {"topic": blog.marker})[0] == 404
    assert call("POST /api/console/project", {}).count('"_jobs"') == 1
    call("GET /api/jobs/1/logs")
    call("POST /api/jobs/1/cancel", {}, statuses=[409])
    copy = {"type": "topology", "topology": {"name": "copy", "stages": [
        {"name": "in", "stream": "unread"}, {"name": "out", "input": "in", "stream": "unwritten"}]}}
    assert json.loads(call("POST /api/jobs", copy)) == {"id": 2}
    for verb, body in (("pause", {}), ("replace", copy), ("resume", {}), ("cancel", {}), ("forget", {})):
        call(f"POST /api/jobs/1/{verb}", body, statuses=[400, 409])
        call(f"POST /api/jobs/2/{verb}", body)
    call("POST /api/jobs", {"type": "sql", "sql": "INSERT INTO t VALUES ('by a job')"})
    assert "in a project" in call("POST /api/jobs", {"type": "mapreduce"}, statuses=[403])
    wait_until(lambda: ["by a job"] in shop.sql("TABLE t"), "the job has run")
    change_projects(node, "branch", name=blog.marker, project="blog")
    call("POST /api/projects/branch", {"name": shop.marker, "project": "shop"})
    call("POST /api/projects/branch", {"name": "foreign", "project": "blog"}, statuses=[403, 404])
    call("GET /api/projects/branches", marked=True)
    call("POST /api/projects/draft-mask", {"project": "shop"})
    call("POST /api/projects/draft-mask", {"project": "blog"}, statuses=[403, 404])
    shop.sql(f"CREATE TABLE {shop.marker} ()")
    call("POST /api/projects/diff", {"name": shop.marker}, marked=True)
    for verb in ("diff", "reset", "drop-branch"):
        call(f"POST /api/projects/{verb}", {"name": shop.marker})
        assert shop.ask("POST", f"/api/projects/{verb}", {"name": blog.marker})[0] in (403, 404)
    for route, is_for_projects in listed_routes().items():
        assert is_for_projects == (route in called), f"{route} needs an entry"
        if not is_for_projects:
            status, answer = shop.ask(*route.split())
            assert status == 403 and f"{route.split()[1]} concerns the whole cluster" in answer, (route, answer)
    assert [other.state() for other in others] == states


def requests_are_counted_in_their_project():
    for tenant in (shop, *others):
        counted = tenant.sql("SELECT FROM pg_stat_statements WHERE query = 'PATCH /api/tables'")
        assert bool(counted) == (tenant is shop), tenant.name


def the_cluster_tells_tables_apart():
    names = [table["name"] for table in node.status()["tables"]]
    assert len(set(names)) == len(names) and {"orders", "orders~blog", "_sql.1~shop"} <= set(names), names
    assert "orders~blog" in default.cairn("status")
    series = [line.rsplit(" ", 1)[0] for line in default.ask("GET", "/metrics")[1].splitlines() if line[0] != "#"]
    assert len(set(series)) == len(series)
    assert default.ask("POST", "/api/partitions/split?table=orders~blog&key=k")[0] == 200
    wait_until(lambda: json.loads(blog.ask("GET", "/api/tables?name=orders")[1])["partitions"] == 2, "it is split")


def a_drop_ends_streams_and_transfers():
    shop.cairn("table", "alter", "default", "--retention", "1h")
    follower, uploader = connect(), connect()
    follower.request("GET", "/api/tables/default/changes", headers=shop.login)
    stream = follower.getresponse()
    assert stream.status == 200, stream.read()
    uploader.request("PUT", "/results/unfinished", headers=shop.login | {"Content-Length": "10"})
    wait_until(lambda: shop.sql("SELECT FROM pg_stat_activity WHERE query = 'PutObject results'"), "it is listed")
    for tenant in (*others, shop):
        tenant.cairn("query", "SET", tenant.marker, "2")
    assert shop.is_in(next(line for line in stream if line.startswith(b"data:")).decode())
    change_projects(node, "drop", name="shop")
    with contextlib.suppress(ConnectionResetError):
        stream.read()
        assert uploader.sock.recv(1) == b""
    for route in ("GET /api/tables", "GET /api/jobs", "POST /api/console/sql", "POST /api/backup/inventory"):
        assert shop.ask(*route.split())[0] == 401, route


def the_default_table_needs_no_first_write():
    for name, words in (("altered", ["table", "alter", "default", "--retention", "2h"]),
                        ("by_redis", ["query", "TABLE", "ALTER", "default", "RETENTION", "2h"]),
                        ("shown", ["table", "show", "default"])):
        project = create_project(node, name)
        login = os.environ | {"CAIRN_USER": project.user, "CAIRN_PASSWORD": project.password}
        for command in words, ["table", "show", "default"]:
            done = subprocess.run([node.binary, command[0], "--address", node.address, *command[1:]],
                                  capture_output=True, text=True, env=login)
            assert done.returncode == 0, done
        assert bool(re.search(r"retention +2h", done.stdout)) == (name != "shown"), done


def users_of_the_cluster_change_nothing():
    before = blog.state()
    assert default.ask("POST", "/api/users/create",
                       {"name": default.user, "password": default.password, "roles": ["admin"]})[0] == 200
    assert blog.state() == before and blog.ask("GET", "/api/users/cluster-key")[0] == 403


with Cluster(sys.argv[1], options=["--job-programs"], aged=False) as cluster:
    node = cluster.nodes[0]
    shared = connect()
    shop, blog, default = map(Tenant, ("shop", "blog", "default"))
    others = [blog, default]
    every_route()
    requests_are_counted_in_their_project()
    the_cluster_tells_tables_apart()
    a_drop_ends_streams_and_transfers()
    the_default_table_needs_no_first_write()
    users_of_the_cluster_change_nothing()
    node.stop()
