#!/usr/bin/python3
"""`cairn project`: the environment file works for every client, and a drop is undone or purged."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from projects import change_projects, create_project

CAIRN = str(Path(sys.argv[1]).resolve())
APPLICATION = [sys.executable, "-B", str(Path(__file__).with_name("application.py"))]


def run(variables, *command, code=0):
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == code, (command, done)
    return done.stdout if code == 0 else done.stderr


def project(variables, *words, code=0):
    return run(variables, CAIRN, "project", *words, code=code)


def environment(text):
    """Docker takes all behind the first '=' as it is, and a shell must read the same."""
    literal = dict(line.split("=", 1) for line in text.splitlines())
    assert set(text.splitlines()) <= set(run({}, "sh", "-c", f"set -a\n{text}\nenv").splitlines())
    return literal


def listed(node):
    return {each["id"]: each for each in json.loads(node.http("GET", "/api/projects")[1])["projects"]}


def logs_in(node, login):
    try:
        return redis.Redis(node.host, node.port, username=login.user, password=login.password).ping()
    except (redis.AuthenticationError, redis.ResponseError):
        return False


def bad_input(admin, shop, node):
    for words, code, text in [
            (["create"], 2, "create NAME"), (["list", "x"], 2, "write:"), (["make", "x"], 2, "has no 'make'"),
            (["create", "x", "--purge"], 2, "does not take"), (["create", "Shop"], 1, "lower-case"),
            (["create", "shop"], 1, "already exists"), (["drop", "default"], 1, "every cluster has"),
            (["drop", "none"], 1, "does not exist"), (["undo", "shop"], 1, "within the retention"),
            (["drop", "shop", "--id", "99"], 1, "with that id"), (["undo", "shop", "--as", "a~b"], 1, "lower-case"),
            (["share", "shop", "--weight", "0"], 1, "from 1 to 100"),
            (["share", "shop", "--memory", "1"], 1, "16 MiB")]:
        assert text in project(admin, *words, code=code), words
    for body in "[]", "{", '{"name": 1}', '{"name": "shop", "purge": "no"}', '{"name": "shop", "prune": true}':
        assert node.http("POST", "/api/projects/drop", body)[0] == 400, body
    for verb in "create", "credentials", "drop", "undo", "share", "drop-share":
        assert "whole cluster" in project(shop, verb, "shop", code=1)
    assert "whole cluster" in project(shop, "list", code=1)


def all_nodes_know_at_once(nodes):
    for node in nodes:
        login = create_project(node, "brief")
        assert all(logs_in(each, login) for each in nodes)
        change_projects(node, "drop", name="brief", purge=True)
        assert not logs_in(nodes[nodes.index(node) - 1], login)


def drop_and_undo(nodes):
    node, admin = nodes[-1], {"CAIRN_ADDRESS": nodes[-1].address}
    text = project(admin, "create", "shop")
    shop = environment(text)
    assert listed(node)[1]["partitions"] == 0
    assert run(shop, *APPLICATION, "first").split() == ["first"] * 7
    run(shop, "psql", "-Xc", "CREATE USER clerk PASSWORD 'pen'", "-c", "SELECT cairn.set_retention('2 days')")
    bad_input(admin, shop, node)
    all_nodes_know_at_once(nodes)

    with ThreadPoolExecutor() as pool:
        sleeper = pool.submit(run, shop, "psql", "-Xc", "SELECT pg_sleep(600)", code=2)
        wait_until(lambda: "pg_sleep" in run(shop, "psql", "-Xc", "TABLE pg_stat_activity"), "the statement runs")
        assert "brings it back until" in project(admin, "drop", "shop")
        assert "the project was dropped" in sleeper.result()
    assert listed(node)[1]["expires_ms"] - listed(node)[1]["created_ms"] > 48 * 3600_000
    assert "dropped, kept until" in project(admin, "list")
    second = environment(project(admin, "create", "shop"))
    assert "authentication failed" in run(shop, "psql", "-Xwc", "SELECT 1", code=2)
    assert "--as" in project(admin, "undo", "shop", code=1)
    project(admin, "undo", "shop", "--as", "old")
    old = environment(text.replace("~shop", "~old"))
    assert run(old, "psql", "-XAtc", "TABLE things") == "first\n"
    renewed = environment(project(admin, "credentials", "old"))
    assert "authentication failed" in run(old, "psql", "-Xwc", "SELECT 1", code=2)
    assert old["AWS_ACCESS_KEY_ID"] not in run(renewed, CAIRN, "user", "list")
    assert "clerk" in run(renewed | {"CAIRN_USER": "clerk~old", "CAIRN_PASSWORD": "pen"}, CAIRN, "user", "whoami")
    assert run(renewed, *APPLICATION).split() == ["first"] * 7

    redis.Redis.from_url(second["REDIS_URL"]).set("thing", "second")
    project(admin, "drop", "old")
    project(admin, "drop", "old", "--purge")
    assert "within the retention" in project(admin, "undo", "old", code=1)
    wait_until(lambda: [each["name"] for each in listed(node).values()] == ["shop"], "the others are purged")
    assert redis.Redis.from_url(second["REDIS_URL"]).get("thing") == b"second"


def with_tls(directory):
    run({}, CAIRN, "cert", "127.0.0.1", "--dir", f"{directory}/certs")
    files, audit = f"{directory}/certs/127.0.0.1", Path(directory, "audit")
    with Cluster(CAIRN, options=["--tls", files, "--audit-log", str(audit), "--undo-retention", "1s"]) as cluster:
        admin = {"CAIRN_ADDRESS": cluster.nodes[0].address, "CAIRN_TLS": os.path.relpath(files)}
        shop = environment(project(admin, "create", "shop"))
        assert run(shop, *APPLICATION, "secure").split() == ["secure"] * 7
        assert "user app" in run(shop, CAIRN, "user", "whoami")
        assert "a node's certificate" in run(admin, CAIRN, "user", "whoami")
        assert "a node's certificate" not in run(shop | {"CAIRN_USER": ""}, "sh", "-c", '"$0" user whoami; :', CAIRN)
        visit = environment(project(admin, "enter", "shop"))
        assert visit["PGUSER"] == "cairn-operator~shop" and run(visit, *APPLICATION).split() == ["secure"] * 7
        assert run(visit, CAIRN, "hot").startswith("Project shop")
        longest = "u" * 63
        run(shop, CAIRN, "sql", f"CREATE USER {longest} SUPERUSER PASSWORD '{shop['CAIRN_PASSWORD']}'")
        assert longest in run(shop | {"CAIRN_USER": f"{longest}~shop"}, CAIRN, "sql", "SELECT current_user")
        project(admin, "drop", "shop")
        wait_until(lambda: not listed(cluster.nodes[0]), "the retention ends")
    objects = [each for line in audit.read_text().splitlines() for each in json.loads(line).get("objects", [])]
    assert [each["action"] for each in objects if each["kind"] == "project"] == ["create", "drop", "purge"]
    assert shop["PGPASSWORD"] not in audit.read_text()


def main():
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    with Cluster(CAIRN, nodes=3) as cluster:
        drop_and_undo(cluster.nodes)
    with tempfile.TemporaryDirectory() as directory:
        with_tls(directory)


if __name__ == "__main__":
    main()
