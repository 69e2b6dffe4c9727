"""What can happen to the migration of a fixture from before cluster version 6. Each trial takes its unstarted nodes."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import json
import subprocess
import time

from opened import Reads, check_reads, check_split, start_all, wait_for_newest_version
from cluster import PATIENCE_SECONDS, Cluster, Node, wait_until
from steps import must_run


def contents(node: Node) -> dict[str, str]:
    return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else "directory"
            for path in node.directory.rglob("*")}


def assert_unchanged(node: Node, before: dict[str, str]) -> None:
    changed = sorted({path for path, _ in before.items() ^ contents(node).items()})
    assert not changed, changed


def await_reason(node: Node, text: str) -> None:
    def says_it() -> bool:
        assert node.is_alive, f"the node at {node.address} has ended"
        with contextlib.suppress(OSError):
            code, body = node.http("GET", "/health")
            return code == 503 and text in json.loads(body)["reason"]
        return False

    wait_until(says_it, f"/health of {node.address} says: {text}")


def assert_refused(node: Node, options: list[str], text: str) -> None:
    before, own_options = contents(node), node.options
    node.options = own_options + options
    node.start()
    assert node.wait_for_end() == 1
    node.options = own_options
    assert text in node.log.read_text().splitlines()[-1], node.log.read_text()
    assert_unchanged(node, before)


def check_whole(cluster: Cluster, reads: Reads) -> None:
    start_all(cluster)
    check_reads(cluster.nodes[2], reads)
    check_split(cluster.nodes[2])
    for node in cluster.nodes:
        wait_for_newest_version(node)


def refused(cluster: Cluster, reads: Reads) -> None:
    """Nodes that are refused or wait change nothing, whatever they are asked."""
    first, second, third = cluster.nodes
    assert_refused(first, ["--hold-upgrade"], "Upgrade to 0.5.0 first")
    assert_refused(first, ["--lost-members", "2,3"], "run 'cairn recover' first")
    assert_refused(first, ["--lost-members", "1"], "'1' is not the id of another member")
    before = contents(first), contents(second)
    first.start()
    await_reason(first, "waits for node 2 (no answer), node 3 (no answer):")
    shown = subprocess.run([first.binary, "upgrade", "--address", first.address], capture_output=True, text=True)
    assert shown.returncode == 1 and "waits for node 2" in shown.stderr and not shown.stdout, shown
    second.start()
    for node in first, second:
        await_reason(node, "waits for node 3 (no answer):")
    assert_refused(third, ["--hold-upgrade"], "Nothing was changed")
    for route in "checkpoints", "upgrade/finish", "nodes/decommission?id=3", "partitions/split?id=2":
        assert first.http("POST", f"/api/{route}")[0] >= 400, route
    assert first.http("GET", "/metrics")[0] == 200 and not first.status()["health"]["ready"]
    first.stop()
    second.kill()
    assert_unchanged(first, before[0])
    assert_unchanged(second, before[1])


def kill_all_at(cluster: Cluster, event: str) -> None:
    def count() -> int:
        return sum(node.log.read_text().count(f" migration.{event} ") for node in cluster.nodes if node.log.exists())

    before, deadline = count(), time.monotonic() + PATIENCE_SECONDS
    for node in cluster.nodes:
        node.start()
    while count() == before:
        assert time.monotonic() < deadline, f"no node has logged migration.{event}"
        time.sleep(0.001)
    for node in cluster.nodes:
        node.kill()


def killed(cluster: Cluster, reads: Reads) -> None:
    """All nodes are killed as soon as the first has taken a step. The simulator tries the moments in between."""
    for event in "marked", "passed":
        kill_all_at(cluster, event)
    if not any(" migration.done " in node.log.read_text() for node in cluster.nodes):
        kill_all_at(cluster, "done")
    check_whole(cluster, reads)


def lost(cluster: Cluster, reads: Reads) -> None:
    """One node's word is enough to go on without a member. If that comes back after all, it catches up."""
    first, second, _ = cluster.nodes
    second.options += ["--lost-members", "3"]
    for node in first, second:
        node.start()
    for node in first, second:
        node.wait_ready()
    check_reads(first, reads)
    must_run(second, "redis default SET without-third written")
    assert first.status()["cluster_version"] == 6
    check_whole(cluster, reads)
    assert must_run(cluster.nodes[2], "redis default GET without-third") == "written"


TRIALS = {"refused": refused, "killed": killed, "lost": lost}
