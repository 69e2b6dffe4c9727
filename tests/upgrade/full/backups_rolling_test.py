#!/usr/bin/python3
"""While a node of 0.4.0 is left, backups store and send nothing that it does not know. After the upgrade, a client of
0.4.0 brings no false claim back."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import random
import sys
from pathlib import Path
from types import SimpleNamespace

from cluster import Cluster, wait_until

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("backup", "upgrade")]
from backup_client import cairn, keys_client  # noqa: E402
from backup_features import check_features, prepare  # noqa: E402
from released import RELEASE_COMMITS, released_binary  # noqa: E402
from schedule_client import restorable  # noqa: E402

OLD, NEW = released_binary(RELEASE_COMMITS[5]), Path(sys.argv[1]).resolve()


def upgrade(node):
    node.stop()
    node.binary = NEW
    node.start()
    cluster.wait_healthy()


def client(binary, node):
    return SimpleNamespace(binary=binary, address=node.address)


def wait_for_claim(backups):
    wait_until(lambda: all(restorable(node).get("backups") == backups for node in cluster.nodes),
               f"every node claims {backups} backups")


def both_releases_share_a_place(place):
    """Each client goes through a node of the other release, and reads what the other has written."""
    clients = client(NEW, last), client(OLD, first)
    for number, (writer, reader) in enumerate((clients, clients[::-1])):
        keys_client(first).set("k", number)
        cairn(writer, "backup", "create", "--to", place, "--via", "nodes")
        assert "is whole" in cairn(reader, "backup", "verify", "--from", place)
        cairn(reader, "backup", "restore", "--from", place, "--table", "default", "--as", f"shared{number}")
        assert keys_client(first, f"shared{number}").get("k") == str(number).encode()
    wait_for_claim(2)


def an_old_client_keeps_the_claim_true(place):
    old = client(OLD, first)
    keys_client(first).set("k", random.Random(0).randbytes(50_000))
    cairn(old, "backup", "create", "--to", place)
    only_first = max(place.glob("blocks/*"), key=lambda path: path.stat().st_size)
    keys_client(first).set("k", "later")
    cairn(old, "backup", "create", "--to", place)
    only_first.unlink()
    assert "the older backup" in cairn(first, "backup", "verify", "--from", place, code=1)
    wait_for_claim(1)
    cairn(old, "backup", "create", "--to", place)
    cairn(old, "backup", "verify", "--from", place)
    wait_for_claim(2)
    max(place.glob("manifests/*")).write_bytes(b"rotten")
    cairn(old, "backup", "verify", "--from", place, code=1)
    wait_for_claim(0)
    cairn(first, "backup", "verify", "--from", place, code=1)
    wait_for_claim(1)


cluster = Cluster(OLD, 3, aged=False)
cluster.options += ["--backup-places", str(cluster.directory)]
with cluster:
    first, second, last = cluster.nodes
    prepare(last)
    upgrade(first)
    upgrade(second)
    check_features(first, cluster.directory / "mixed", False)
    both_releases_share_a_place(cluster.directory / "shared")
    assert all(node.status()["cluster_version"] == 5 for node in cluster.nodes)
    upgrade(last)
    wait_until(lambda: all(node.status()["cluster_version"] > 5 for node in cluster.nodes), "the version has risen")
    check_features(first, cluster.directory / "upgraded", True)
    an_old_client_keeps_the_claim_true(cluster.directory / "later")
