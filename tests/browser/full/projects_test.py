#!/usr/bin/python3
"""The console of a cluster with projects, in Chromium. A directory as the second argument gets screenshots."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from pathlib import Path

from cluster import Cluster
from projects import change_projects, create_project


def fill(name, **login):
    marker = f"marker_{name}"
    for words in (["sql", f"CREATE TABLE {marker} AS SELECT 1 AS n"], ["query", "SET", marker, "1"],
                  ["bucket", "create", f"marker-{name}"], ["user", "create-role", marker]):
        subprocess.run([node.binary, *words], check=True, stdout=subprocess.DEVNULL,
                       env=os.environ | login | {"CAIRN_ADDRESS": node.address})


with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    shop, blog, _ = (create_project(node, name) for name in ("shop", "blog", "abandoned"))
    fill("default")
    for project in (shop, blog):
        fill(project.name, CAIRN_USER=project.user, CAIRN_PASSWORD=project.password)
    change_projects(node, "share", name="shop", stored_bytes=1 << 30)
    change_projects(node, "branch", name="pr42", project="shop")
    change_projects(node, "drop", name="abandoned")
    subprocess.run(["node", Path(__file__).parent.parent / "projects.mjs", node.address, shop.user, shop.password,
                    *sys.argv[2:]], check=True)
