#!/usr/bin/python3
"""In Chromium, a restored cluster's reminders are shown and dismissed, and a damaged backup is not claimed."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

from cluster import Cluster

sys.path.append(str(Path(__file__).parents[2] / "backup"))
from backup_client import cairn, sql  # noqa: E402
from schedule_client import state  # noqa: E402

with Cluster(sys.argv[1], 1) as source, Cluster(sys.argv[1], 1) as target:
    old, node, place = source.nodes[0], target.nodes[0], target.directory / "place"
    sql(old, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    cairn(old, "backup", "create", "--to", source.directory / "place")
    cairn(node, "backup", "restore", "--from", source.directory / "place")
    cairn(node, "backup", "create", "--to", place)
    max(place.glob("manifests/*")).write_bytes(b"rotten")
    cairn(node, "backup", "verify", "--from", place, code=1)
    subprocess.run(["node", Path(__file__).parents[1] / "reminders.mjs", f"http://{node.address}/"], check=True)
    assert "unrestored" not in state(node)
