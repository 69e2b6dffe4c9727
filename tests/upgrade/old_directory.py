"""The data directory of one node of an early release, for a test whose objects are in no workload.

    full/NAME_test.py CAIRN           starts CAIRN on the directory in testdata/NAME.tar.xz
    full/NAME_test.py --record OLD    has the binary OLD write that archive. It is never written again

The node's clock goes on from when the directory was written, as dropped tables and resume tokens expire. So the test
builds faults_preload.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import struct
import sys
import tarfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator

from cluster import Cluster, Node
from fixture import OPTIONS, without_owner

TESTDATA = Path(__file__).resolve().with_name("testdata")
NOTES = "notes.json"


def record_if_asked(name: str, fill: Callable[[Node], Any]) -> None:
    """Then ends the program. What `fill` returns is kept as JSON, and so is a folder `backup` that it makes."""
    if sys.argv[1] != "--record":
        return
    with Cluster(sys.argv[2], 1, OPTIONS, aged=False) as cluster:
        node, = cluster.nodes
        notes = fill(node)
        node.stop()
        (cluster.directory / NOTES).write_text(json.dumps({"written_at": int(time.time()), "notes": notes}))
        with tarfile.open(TESTDATA / f"{name}.tar.xz", "x:xz") as archive:
            for path in node.directory, cluster.directory / NOTES, *cluster.directory.glob("backup"):
                archive.add(path, path.name, filter=without_owner)
    sys.exit(0)


@contextlib.contextmanager
def opened(name: str) -> Iterator[tuple[Node, Any]]:
    """Gives the node, which is started but may not answer yet, and what `fill` has returned."""
    with Cluster(sys.argv[1], 0, OPTIONS, aged=False) as cluster:
        with tarfile.open(TESTDATA / f"{name}.tar.xz") as archive:
            archive.extractall(cluster.directory)
        recorded = json.loads((cluster.directory / NOTES).read_text())
        faults = cluster.directory / "faults"
        faults.write_bytes(struct.pack("qq", 0, recorded["written_at"] + 2 - int(time.time())).ljust(64, b"\0"))
        node = cluster.new_node()
        node.variables = {"LD_PRELOAD": str(cluster.binary.with_name("faults_preload.so")), "FAULTS_FILE": str(faults)}
        node.start()
        yield node, recorded["notes"]
