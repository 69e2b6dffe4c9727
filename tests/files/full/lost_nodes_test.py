#!/usr/bin/python3
"""Six nodes and a 4+2 bucket: two are killed, the bytes read back, and redundancy returns on their replacements.
Then a disk rots, and a node is decommissioned while it holds the only replica of some data."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from file_clients import MIB, cairn, content, request, s3_client, volume_bytes, wait_for_chunks  # noqa: E402

CODED = {f"object-{size}": content(size) for size in (10, 65537, MIB, 4 * MIB, 4 * MIB + 1, 21 * MIB)}
SINGLE = {f"object-{seed}": content(100000, seed) for seed in range(40)}
CODED_FRAGMENTS = 6 * (1 + 1 + 1 + 2 + 6)


def write(node, bucket, objects):
    s3 = s3_client(node)
    for key, data in objects.items():
        s3.put_object(Bucket=bucket, Key=key, Body=data)


def check(node, bucket, objects):
    s3 = s3_client(node)
    for key, data in objects.items():
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == data, key


def add_node(cluster):
    node = cluster.new_node()
    node.start()
    node.wait_ready()
    return node


def wait_for_five_replicas(node, partitions):
    def has_five(partition):
        return sum(replica["role"] == "voter" for replica in partition["replicas"]) >= 5

    wait_until(lambda: sum(map(has_five, node.status().get("partitions", []))) >= partitions, "five replicas exist")


with Cluster(sys.argv[1], nodes=6, options=["--replace-after", "15s"]) as cluster:
    first = cluster.nodes[0]
    cairn(first, "bucket", "create", "coded", "--erasure", "4+2")
    write(first, "coded", CODED)
    wait_for_chunks(first, "all fragments are stored", fragments=CODED_FRAGMENTS)
    wait_for_five_replicas(first, 2)  # the catalog has them, and the bucket has asked for them for the table of files
    cairn(first, "table", "alter", "default", "--replicas", "5")  # or new nodes might never become ready
    wait_for_five_replicas(first, len(first.status()["partitions"]))
    cluster.wait_healthy()
    size = sum(map(len, CODED.values()))
    assert 1.5 * size <= sum(map(volume_bytes, cluster.nodes)) < 1.6 * size

    for node in cluster.nodes[1:3]:
        node.kill()
    check(first, "coded", CODED)
    status, _, answer = request(first, "PUT", "/coded/more", content(MIB))
    assert status == 503 and b"needs 5 nodes" in answer, answer
    wait_until(lambda: b"lack some of their redundancy" in cairn(first, "status"), "cairn status says so")

    replacements = [add_node(cluster), add_node(cluster)]
    wait_until(lambda: all(volume_bytes(node) >= size / 4 for node in replacements), "the replacements are filled")
    wait_for_chunks(first, "redundancy is back", fragments=CODED_FRAGMENTS)
    check(replacements[0], "coded", CODED)

    for volume in replacements[0].directory.glob("volumes/*.volume"):
        with volume.open("r+b") as file:
            for offset in range(5000, volume.stat().st_size - 8, 10000):
                file.seek(offset)
                file.write(b"rottenxx")
    check(replacements[0], "coded", CODED)
    # Every fragment of that node was hit, but for the one of the chunk that has a single byte.
    wait_until(lambda: first.status()["files"]["damaged"] >= CODED_FRAGMENTS / 6 - 1, "all the damage is found")
    wait_for_chunks(first, "the damage is repaired", fragments=CODED_FRAGMENTS)

    cairn(first, "bucket", "create", "single", "--replicas", "1")
    write(first, "single", SINGLE)
    add_node(cluster)
    leaving = max(cluster.nodes[3:8], key=volume_bytes)
    cairn(first, "node", "decommission", leaving.status()["node"], "--no-wait")
    leaving.wait_for_end()
    check(first, "single", SINGLE)
    wait_for_chunks(first, "all is in place", fragments=CODED_FRAGMENTS + len(SINGLE))
    check(first, "coded", CODED)
