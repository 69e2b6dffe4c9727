"""What the tests of the cluster's schedule of backups share."""
# SPDX-License-Identifier: Apache-2.0
import json
from datetime import datetime
from typing import Any

from cluster import Node, wait_until


def state(node: Node) -> dict[str, Any]:
    return dict(node.status().get("backups", {}))


def restorable(node: Node) -> dict[str, Any]:
    return dict(state(node).get("restorable", {}))


def firing_since(node: Node) -> dict[str, float]:
    return {alert["labels"]["alertname"]: datetime.fromisoformat(alert["startsAt"]).timestamp()
            for alert in json.loads(node.http("GET", "/api/alerts")[1])}


def alerts(node: Node) -> set[str]:
    """Those of backups that fire."""
    return {name for name in firing_since(node) if name.startswith(("Backup", "Archive"))}


def wait_archived(node: Node, second: float) -> None:
    def reaches() -> bool:
        return any(span["until_ms"] >= 1000 * second for span in restorable(node).get("spans", []))

    wait_until(reaches, "the archive has that second")


def runner(nodes: list[Node]) -> Node:
    """The node that runs the schedule, once one that is alive does."""
    def find() -> Node | None:
        statuses = [(node, node.status()) for node in nodes if node.is_started]
        return next((node for node, status in statuses
                     if status and status["backups"]["schedule"]["node"] == status["node"]), None)

    found = wait_until(find, "a node runs the schedule")
    assert found is not None
    return found
