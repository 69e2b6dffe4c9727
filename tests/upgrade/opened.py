"""What the tests that open a fixture share."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import tarfile
import time
from typing import Any, Iterator

from fixture import (ADDRESSES, FIXTURES, OPTIONS, SPLIT_TABLE, add_nodes, answer_of, current_reads, fixed_addresses,
                     partitions_of)
from cluster import Cluster, Node, wait_until
from steps import must_run

HISTORY_SECONDS = 399 * 24 * 3600  # just under the longest retention that a table can have

Reads = list[dict[str, Any]]


def version_of(name: str) -> int:
    return int(name.split("-")[1])


@contextlib.contextmanager
def unpacked(binary: str, name: str) -> Iterator[tuple[Cluster, Reads]]:
    """The fixture's nodes, not yet started, and its reads."""
    fixture = json.loads((FIXTURES / f"{name}.json").read_text())
    reads = current_reads(fixture["reads"])
    if time.time() > fixture["written_at"] + HISTORY_SECONDS:
        print("SKIP the fixture's history, which is older than any retention")
        reads = [read for read in reads if read["verb"] != "history"]
    with fixed_addresses(), Cluster(binary, nodes=0, options=OPTIONS) as cluster:
        with tarfile.open(FIXTURES / f"{name}.tar.xz") as archive:
            archive.extractall(cluster.directory)
        add_nodes(cluster, ADDRESSES, in_regions=name.endswith("regions"))
        yield cluster, reads


def check_reads(node: Node, reads: Reads) -> None:
    answers = [(read, answer_of(node, read["step"])) for read in reads]
    wrong = [f"{read['step']}\n  was: {read['answer']}\n  now: {now}" for read, now in answers if now != read["answer"]]
    assert not wrong, f"{len(wrong)} of {len(reads)} reads at {node.address} differ:\n" + "\n".join(wrong[:10])


def check_split(node: Node) -> None:
    wait_until(lambda: len(partitions_of(node, SPLIT_TABLE)) == 2, "the split that was under way has finished")
    assert must_run(node, f"redis {SPLIT_TABLE} MGET apple melon zucchini") == ["1", "2", "3"]


def start_all(cluster: Cluster) -> None:
    for node in cluster.nodes:
        if not node.is_started:
            node.start()
    cluster.wait_healthy()


def wait_for_newest_version(node: Node) -> None:
    def risen() -> bool:
        status = node.status()
        own = next(member for member in status["nodes"] if member["self"])
        return bool(status["cluster_version"] == own["supports_cluster_version"] > 6)

    wait_until(risen, "the cluster version has risen")
