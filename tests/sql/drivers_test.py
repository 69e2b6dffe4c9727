#!/usr/bin/python3
"""Real drivers and ORMs against three nodes: psycopg 2 and 3, SQLAlchemy, Django, node-postgres and JDBC."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-cluster: default
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from shared_cluster import shared_cluster  # noqa: E402

DRIVERS = Path(__file__).with_name("drivers")
COMMANDS = {
    "psycopg": [sys.executable, "-B", str(DRIVERS / "with_psycopg.py")],
    "sqlalchemy": [sys.executable, "-B", str(DRIVERS / "with_sqlalchemy.py")],
    "django": [sys.executable, "-B", str(DRIVERS / "with_django.py")],
    "node": ["node", str(DRIVERS / "with_node.mjs")],
    "jdbc": ["java", "-cp", "/usr/share/java/postgresql.jar", str(DRIVERS / "WithJdbc.java")],
}

failed = []
with shared_cluster(sys.argv[1]) as cluster:
    for turn, name in enumerate(sys.argv[2:] or COMMANDS):
        address = {"PGHOST": "127.0.0.1", "PGPORT": str(cluster.nodes[turn % 3].port), "PGUSER": "cairn",
                   "PGDATABASE": "cairn"}
        if subprocess.run(COMMANDS[name], env=os.environ | address).returncode != 0:
            failed.append(name)
sys.exit(f"failed: {', '.join(failed)}" if failed else 0)
