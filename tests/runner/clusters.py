"""The shared clusters of a run, which are started when a test first needs one (tests/lib/shared_cluster.py)."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import threading
from collections import defaultdict
from pathlib import Path
from typing import Iterable

from cluster import CRASH_LOG_LINES, LOG_LINES, Cluster
from shared_cluster import kind_of, new_cluster

# Dropped tables keep their partitions for an hour. A cluster with more than these would slow the later tests down.
PARTITIONS_MAX = 100


class SharedClusters:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.idle: dict[tuple[Path, str], list[Cluster]] = defaultdict(list)

    def take(self, binary: Path, kind: str) -> Cluster:
        with self.lock:
            if idle := self.idle[binary.resolve(), kind]:
                return idle.pop()
        cluster = new_cluster(binary, kind)
        cluster.start()
        return cluster

    def give(self, cluster: Cluster, passed: bool) -> str:
        """Keeps the cluster for the next test if all is well. Else ends it, and returns text for the test's log."""
        dead = [node.address for node in cluster.nodes if not node.is_alive]
        if passed and not dead and len(cluster.nodes[0].status().get("replicas", [])) > PARTITIONS_MAX:
            problems = stop_in_order(cluster)
            discard(cluster)
            return problems
        if passed and not dead:
            with self.lock:
                self.idle[cluster.binary, kind_of(cluster)].append(cluster)
            return ""
        logs = cluster.ends_of_logs(CRASH_LOG_LINES if dead else LOG_LINES)
        discard(cluster)
        return logs + (f"FAILED: these nodes of the shared cluster ended by themselves: {dead}\n" if dead else "")

    def stop(self, wanted: Iterable[tuple[Path, str]] = ()) -> str:
        """Ends the idle clusters, but for those of these binaries and kinds. Returns what went wrong.

        With the partitions that its tests have left, an idle cluster takes up to a tenth of a core."""
        kept = {(binary.resolve(), kind) for binary, kind in wanted}
        with self.lock:
            unwanted = [cluster for key in set(self.idle) - kept for cluster in self.idle.pop(key)]
        try:
            return "".join(map(stop_in_order, unwanted))
        finally:
            for cluster in unwanted:
                discard(cluster)

    def close(self) -> None:
        for idle in self.idle.values():
            while idle:
                discard(idle.pop())


def stop_in_order(cluster: Cluster) -> str:
    """This is when a sanitizer looks for leaks. Returns what went wrong."""
    try:
        for node in cluster.nodes:
            node.stop()
    except (AssertionError, subprocess.TimeoutExpired) as error:
        return f"{cluster.ends_of_logs(CRASH_LOG_LINES)}FAILED: {error}\n"
    return ""


def discard(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.kill()
        node.crashes.clear()  # the caller has reported them
    cluster.close(failed=False)
