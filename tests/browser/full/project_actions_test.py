#!/usr/bin/python3
"""The console's buttons for projects, and who may use them. A directory as the second argument gets screenshots."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster
from projects import change_projects, create_project

PASSWORD = "a-password"

with Cluster(sys.argv[1], nodes=2, options=["--undo-retention", "1h"], aged=False) as cluster:
    node = cluster.nodes[1]
    shop = create_project(node, "shop")
    change_projects(node, "share", name="shop", stored_bytes=1 << 30, connections=50, spill_bytes=1 << 30)
    node.login = (shop.user, shop.password)
    assert node.http("PUT", "/texts")[0] == 200
    holder = psycopg2.connect(host=node.host, port=node.port, user=shop.user, password=shop.password, dbname="cairn")
    holder.autocommit = True
    run = holder.cursor().execute
    run("CREATE TABLE marker_shop AS SELECT 1 AS n")
    run(f"CREATE USER clerk PASSWORD '{PASSWORD}'")
    run("SELECT cairn.put_file('/texts/note', 'of shop')")
    run("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    change_projects(node, "branch", name="pr42", project="shop")
    run('BEGIN; SELECT n AS "<img src=x onerror=window.injected=1>" FROM marker_shop FOR UPDATE')
    idle = [psycopg2.connect(host=each.host, port=each.port, user=shop.user, password=shop.password, dbname="cairn")
            for each in cluster.nodes for _ in range(20)]
    node.login = None
    for name, role in ("root", "admin"), ("watcher", "monitor"):
        body = json.dumps({"name": name, "password": PASSWORD, "roles": [role]})
        assert node.http("POST", "/api/users/create", body)[0] == 200
        node.login = ("root", PASSWORD)
    given = {"binary": str(node.binary), "address": node.address, "password": PASSWORD, "shopPassword": shop.password,
             "holder": holder.get_backend_pid(), "screenshots": "".join(sys.argv[2:])}
    subprocess.run(["node", Path(__file__).parent.parent / "project_actions.mjs", json.dumps(given)], check=True)
