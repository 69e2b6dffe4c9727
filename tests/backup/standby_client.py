"""What the tests of a standby share."""
# SPDX-License-Identifier: Apache-2.0
import time
from typing import Any

from cluster import Node, wait_until


def standby(node: Node) -> dict[str, Any]:
    return dict(node.status().get("standby", {}))


def wait_applied(*nodes: Node) -> None:
    """Until each node of the standby knows that it has all that the primary has acknowledged so far."""
    moment_ms = 1000 * time.time()
    for node in nodes:
        wait_until(lambda: standby(node).get("applied_ms", 0) > moment_ms, "the standby has caught up")
