#!/usr/bin/python3
"""One table of a project is restored into that project, beside tables of the same name in others."""
# SPDX-License-Identifier: Apache-2.0
import sys

from backup_client import Archiver, cairn, keys_client, next_second, refused, sql, time_text
from cluster import Cluster, wait_until
from projects import change_projects, create_project


def keys(project, table=None):
    return keys_client(node, table, **({"username": project.user, "password": project.password} if project else {}))


def query(project, *statements):
    return sql(node, *statements, **({"user": project.user, "password": project.password} if project else {}))


def fill(project):
    marker = project.name if project else "plain"
    keys(project).set("k", marker)
    keys(project).execute_command("TABLE", "CREATE", "sessions", "PARTITIONS", 1)
    keys(project, "sessions").set("k", marker)
    query(project, "CREATE TABLE orders (id serial PRIMARY KEY, marker text UNIQUE)",
          f"INSERT INTO orders (marker) VALUES ('{marker}')",
          "CREATE TABLE placed (id int PRIMARY KEY, marker text) WITH (partitioning = 'hash')",
          f"INSERT INTO placed VALUES (1, '{marker}')")


def restore(*words, project=None):
    return cairn(node, *from_place, "--project", "shop", *words, CAIRN_PROJECT_PASSWORD=(project or shop).password)


def key_value_tables():
    keys(shop, "sessions").set("k", "later")
    refused("is not empty", node, *from_place, "--project", "shop", "--table", "sessions")
    refused("has no project", node, *from_place, "--project", "nothing", "--table", "sessions")
    refused("has no key-value table", node, *from_place, "--project", "shop", "--table", "only_default")
    for via in "client", "nodes":
        restore("--table", "sessions", "--as", via, "--via", via)
        assert keys(shop, via).get("k") == b"shop"
    keys(shop).flushdb()
    restore("--table", "default")
    keys(shop).execute_command("TABLE", "DROP", "sessions")
    restore("--table", "sessions")
    assert keys(shop).get("k") == keys(shop, "sessions").get("k") == b"shop"
    assert keys(None).get("k") == keys(None, "sessions").get("k") == b"plain"
    for other in None, blog:
        assert "client" not in str(keys(other).execute_command("TABLE", "LIST"))


def sql_tables():
    table = ["--database", "cairn", "--table"]
    refused("CAIRN_PROJECT_PASSWORD", node, *from_place, "--project", "shop", *table, "orders")
    refused("authentication failed", node, *from_place, "--project", "shop", *table, "orders", "--as", "x",
            CAIRN_PROJECT_PASSWORD=blog.password)
    query(shop, "DROP TABLE orders", "DELETE FROM placed")
    restore(*table, "orders", "--via", "nodes")
    restore(*table, "placed", "--as", "placed_then")
    assert query(shop, "TABLE orders") == query(shop, "TABLE placed_then") == [(1, "shop")]
    assert query(shop, "SELECT has_table_privilege('clerk', 'orders', 'SELECT'), roles::text FROM pg_policies") == \
        [(True, "{clerk}")]
    assert query(shop, "INSERT INTO orders (marker) VALUES ('next') RETURNING id > 1") == [(True,)]
    for each in None, shop, blog:
        assert not query(each, "SELECT datname FROM pg_database WHERE datname LIKE 'restoring%'")
    for each, marker in (None, "plain"), (blog, "blog"):
        assert query(each, "SELECT marker, to_regclass('placed_then') FROM orders") == [(marker, None)]


def a_second_goes_into_a_new_project_of_that_name():
    with Archiver(node, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
        keys(shop, "sessions").set("k", "archived")
        query(shop, "UPDATE orders SET marker = 'archived' WHERE id > 1")
        second = next_second()
        archiver.wait_for(second)
    at = ["--at", time_text(second)]
    change_projects(node, "drop", name="shop")
    refused("the cluster has no project 'shop'", node, *from_place, "--project", "shop", "--table", "sessions", *at)
    successor = create_project(node, "shop")
    restore("--table", "sessions", *at)
    assert keys(successor, "sessions").get("k") == b"archived"
    query(successor, "CREATE ROLE other", "CREATE ROLE clerk")
    restore("--database", "cairn", "--table", "orders", *at, project=successor)
    assert query(successor, "SELECT marker FROM orders ORDER BY id") == [("shop",), ("archived",)]
    assert query(successor, "SELECT roles::text FROM pg_policies") == [("{clerk}",)]


with Cluster(sys.argv[1], 0) as cluster:
    node, place = cluster.new_node(), cluster.directory / "backups"
    node.options += ["--backup-places", str(cluster.directory)]
    node.start()
    node.wait_ready()
    from_place = ["backup", "restore", "--from", place]
    blog, shop = (create_project(node, name) for name in ("blog", "shop"))
    for owner in None, blog, shop:
        fill(owner)
    keys(None).execute_command("TABLE", "CREATE", "only_default", "PARTITIONS", 1)
    query(shop, "CREATE ROLE clerk", "GRANT SELECT ON orders TO clerk",
          "CREATE POLICY own ON orders TO clerk USING (id > 0)")
    cairn(node, "backup", "create", "--to", place)
    cairn(node, *from_place, "--project", "shop", "--database", "cairn", code=2)
    key_value_tables()
    sql_tables()
    a_second_goes_into_a_new_project_of_that_name()
