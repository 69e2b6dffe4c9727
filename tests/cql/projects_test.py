"""A cluster with projects asks for a login even without users, in a way that the Node.js driver answers with none."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster
from projects import create_project

with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    shop = create_project(node, "shop")
    subprocess.run(["node", Path(__file__).with_name("projects.mjs"), node.address, shop.user, shop.password],
                   check=True, timeout=PATIENCE_SECONDS)
