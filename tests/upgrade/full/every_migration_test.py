"""Every fixture from before cluster version 6 goes through every trial of migration.py, and meets the last release."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
# test-retry: no, it compares with recorded answers
# test-cases: yes
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from fixture import FIXTURES  # noqa: E402
from migration import TRIALS, assert_refused, await_reason, check_whole  # noqa: E402
from opened import check_reads, start_all, unpacked, version_of  # noqa: E402
from cluster import wait_until  # noqa: E402
from released import released_binary  # noqa: E402
from steps import must_run  # noqa: E402


def restart(node, binary):
    if node.is_started:
        node.stop()
    node.binary = binary
    node.start()


def hold_with_release(cluster):
    """0.5.0 runs the fixture, and holds it at its version, as the Helm chart does. Returns that binary."""
    release = released_binary()
    for node in cluster.nodes:
        node.binary = release
        node.variables["CAIRN_HOLD_UPGRADE"] = "yes"
    start_all(cluster)
    for node in cluster.nodes:
        wait_until(lambda: all(member["supports_cluster_version"] == 6 for member in node.status()["nodes"]),
                   "all nodes have announced their binary")
        del node.variables["CAIRN_HOLD_UPGRADE"]
    return release


def held(cluster, reads):
    """The first new node is refused. Doing what it says leads to a rolling upgrade."""
    release, first = hold_with_release(cluster), cluster.nodes[0]
    first.stop()
    first.binary = cluster.binary
    assert_refused(first, [], "Go back to the earlier binary, run 'cairn upgrade finish'")
    restart(first, release)
    cluster.wait_healthy()
    must_run(first, "until cairn upgrade finish --address $address")
    for node in cluster.nodes:
        wait_until(lambda: node.status()["cluster_version"] == 6, "the version has risen")
    for node in cluster.nodes:
        restart(node, cluster.binary)
        cluster.wait_healthy()
    check_whole(cluster, reads)


def beside_release(cluster, reads):
    """0.5.0 is neither a lost member nor a peer below version 6. From version 6 on it is a peer, and a way back."""
    release = released_binary()
    first, second, third = cluster.nodes
    restart(third, release)
    wait_until(third.status, "the release answers")
    first.variables["CAIRN_LOST_MEMBERS"] = "3"  # the release would refuse the flag
    first.start()
    await_reason(first, "node 2 (no answer), node 3 (earlier release):")
    third.kill()
    second.start()
    wait_until(lambda: " migration.marked " in first.log.read_text(), "the first node is marked")
    second.kill()
    first.kill()
    if " migration.done " not in first.log.read_text():
        first.binary = release
        first.start()
        assert first.wait_for_end() == 1 and "use the newer cairn" in first.log.read_text()
    restart(first, cluster.binary)
    second.start()
    first.wait_ready()
    start_all(cluster)
    # The release still has the setting that this binary has removed.
    check_reads(third, [read for read in reads if "pg_db_role_setting JOIN" not in read["step"]])
    assert third.status()["cluster_version"] == 6
    restart(first, release)
    cluster.wait_healthy()
    for node in first, third:
        restart(node, cluster.binary)
    check_whole(cluster, reads)


if sys.argv[1] == "--cases":
    names = sorted(path.stem for path in FIXTURES.glob("*.json") if version_of(path.stem) < 6)
    print(*[f"{trial}-{name}" for name in names for trial in TRIALS], "held-version-5", "beside-version-5")
else:
    trial, name = sys.argv[2].split("-", 1)
    with unpacked(sys.argv[1], name) as opened:
        (TRIALS | {"held": held, "beside": beside_release})[trial](*opened)
