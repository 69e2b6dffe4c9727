#!/usr/bin/python3
"""All users of a project have one share, whose limits also bind its administrator, its views and its branches."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace

import psycopg2
import redis
from cluster import Cluster, wait_until
from kafka.admin import KafkaAdminClient, NewTopic
from projects import Project, change_projects, create_project

CAIRN = sys.argv[1]
ENDLESS = "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 1000000) b WHERE a + b = 0"
PART = 100_000
OUTSIDE = Project("default", "cairn", "", "", "")
cluster = Cluster(CAIRN)
pool = ThreadPoolExecutor()


def sql(login, text):
    """Rows, or the error with its code."""
    with closing(psycopg2.connect(host="127.0.0.1", port=cluster.port, user=login.user, password=login.password,
                                  dbname="cairn")) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        try:
            cursor.execute(text)
        except psycopg2.Error as error:
            return f"{error.pgcode} {error}"
        return cursor.fetchall() if cursor.description else []


def must(login, *texts):
    for text in texts:
        assert isinstance(answer := sql(login, text), list), (text, answer)


def cairn(login, *words):
    variables = {"CAIRN_USER": login.user, "CAIRN_PASSWORD": login.password} if login.password else {}
    return subprocess.check_output([CAIRN, *words, "--address", cluster.nodes[0].address], text=True,
                                   env=os.environ | variables)


def shown(column):
    return sql(OUTSIDE, f"SELECT {column} FROM cairn.shares() WHERE role = '~shop'")[0][0]


def time_and_memory(shop, other):
    must(shop, "CREATE USER clerk PASSWORD 'pen'", "GRANT CONNECT ON DATABASE cairn TO clerk")
    clerk = replace(shop, user="clerk~shop", password="pen")
    assert sql(other, "SELECT role, weight FROM cairn.shares()") == [("~other", 1)]
    cairn(OUTSIDE, "user", "create-role", "team")
    cairn(OUTSIDE, "user", "share", "team")
    cairn(OUTSIDE, "project", "share", "shop", "--weight", "3", "--long-statements", "1")
    assert "weight 3, 1 long statement" in cairn(OUTSIDE, "project", "list")
    assert sql(clerk, "SELECT role, weight FROM cairn.shares()") == [("~shop", 3)]
    first = pool.submit(sql, clerk, ENDLESS)
    wait_until(lambda: shown("long_statements") == 1, "the statement counts as long")
    assert sql(OUTSIDE, "SELECT long_statements FROM cairn.shares() WHERE role = 'team'") == [(0,)]
    assert 'project "shop" is at its limit of 1 long' in (refusal := sql(shop, ENDLESS)), refusal
    assert "~shop" in cairn(OUTSIDE, "top")
    cairn(OUTSIDE, "project", "share", "shop", "--long-statements", "0")
    must(shop, f"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = '{ENDLESS}'")
    assert "57014" in first.result(), first.result()
    cairn(OUTSIDE, "project", "share", "shop", "--memory", "16MiB")
    large_value = "SELECT length(string_agg(repeat('x', 1000), '')) FROM generate_series(1, 30000)"
    assert "53200" in sql(shop, large_value) and sql(other, large_value) == [(30000000,)]


def store_six_parts(login):
    value = f"repeat('x', {PART})"
    cairn(login, "bucket", "create", "files")
    KafkaAdminClient(bootstrap_servers=cluster.nodes[0].address, security_protocol="SASL_PLAINTEXT",
                     sasl_mechanism="PLAIN", sasl_plain_username=login.user,
                     sasl_plain_password=login.password).create_topics([NewTopic("news", 1, 1)])
    must(login, "CREATE TABLE notes AS SELECT repeat(md5(g::text), 31) FROM generate_series(1, 100) g",
         f"SELECT lo_from_bytea(0, {value}::bytea), cairn.set_key('default', 'k', {value}), "
         f"cairn.insert_document('app', 'c', jsonb_build_object('v', {value})), cairn.put_file('/files/f', {value}), "
         f"cairn.produce('news', 'k', {value})")


def stored_bytes(shop, other):
    keys = redis.Redis("127.0.0.1", cluster.port, username=shop.user, password=shop.password)
    for login in shop, other:
        store_six_parts(login)
    must(shop, "CREATE TABLE small (n int PRIMARY KEY); INSERT INTO small VALUES (1), (2)",
         "CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT count(*) FROM small")
    wait_until(lambda: sql(shop, "TABLE total") == [(2,)], "the view is filled")
    table_count = len(cluster.nodes[0].status()["tables"])
    change_projects(cluster.nodes[0], "share", name="shop", stored_bytes=6 * PART - PART // 4)
    assert 6 * PART <= wait_until(lambda: shown("stored_bytes"), "it is measured") < 6.5 * PART
    assert len(cluster.nodes[0].status()["tables"]) == table_count
    assert 'project "shop" has reached its limit' in sql(shop, "INSERT INTO notes VALUES ('')")
    assert "has reached its limit" in str(pool.submit(keys.set, "small", 1).exception())
    must(other, "INSERT INTO notes VALUES ('')")
    refusals = shown("refusals")
    must(shop, "DELETE FROM small WHERE n = 1")
    wait_until(lambda: shown("refusals") > refusals, "the view's write is refused")
    assert sql(shop, "TABLE total") == [(2,)]
    must(shop, "DROP TABLE notes")
    wait_until(lambda: sql(shop, "TABLE total") == [(1,)], "the view goes on")
    assert keys.set("small", 1)


def branches(shop, other):
    node = cluster.nodes[0]
    change_projects(node, "share", name="shop", stored_bytes=13 * PART, memory_bytes=0)
    node.login = shop.user, shop.password
    fits = Project.from_answer(change_projects(node, "branch", name="fits", project="shop"))
    change_projects(node, "branch", name="second", project="shop")
    assert b"no branch was made" in node.http("POST", "/api/projects/branch", '{"name": "trial", "project": "shop"}')[1]
    node.login = None
    insert = "INSERT INTO small SELECT min(n) - 1 FROM small"
    must(fits, f"CREATE TABLE grown AS SELECT repeat(md5(i::text), 30) FROM generate_series(1, {PART // 200}) i")
    wait_until(lambda: "other branches count too" in sql(fits, insert), "the branches are full together")
    must(shop, insert)
    assert shown("stored_bytes") < 6 * PART, "no branch counts for its parent"
    change_projects(node, "drop-branch", name="second")
    wait_until(lambda: sql(fits, insert) == [], "the dropped branch does not count")
    change_projects(node, "drop-branch", name="fits")
    change_projects(node, "share", name="shop", stored_bytes=4 * PART)
    answer = change_projects(node, "branch", name="trial", project="shop")
    assert "reach their limit" in str(answer["notices"])
    trial = Project.from_answer(answer)
    assert sql(trial, "SELECT role, weight FROM cairn.shares()") == [("~shop", 3)]
    wait_until(lambda: 'branch "trial" has reached its limit' in sql(trial, insert), "the branch is measured")
    change_projects(node, "share", name="trial")
    must(trial, "INSERT INTO small VALUES (3)")
    change_projects(node, "drop", name="shop", purge=True)
    wait_until(lambda: b'"shop"' not in node.http("GET", "/api/projects")[1], "the parent is purged")
    assert sql(trial, "SELECT length(line), (SELECT sum(n) FROM small WHERE n > 1) "
                      "FROM read_text('/files/f')") == [(PART, 5)]


def main():
    with cluster:
        shop, other = (create_project(cluster.nodes[0], name) for name in ("shop", "other"))
        for part in time_and_memory, stored_bytes, branches:
            part(shop, other)


if __name__ == "__main__":
    main()
