#!/usr/bin/python3
"""Writes the upgrade fixture of a binary's cluster version, and has what is shared with the test that opens it.

    tests/upgrade/fixture.py CAIRN

A fixture is the data directories of three nodes (fixtures/version-N.tar.xz) and the answers that the binary gave
before the nodes were killed (fixtures/version-N.json). From version 3 there is also version-N-regions.*, whose nodes
are in three regions, and whose first node is encrypted. Never write the fixture of a released version again.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import itertools
import json
import shutil
import socket
import sys
import tarfile
import time
from pathlib import Path
from typing import Any, Iterator, Sequence

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, Node, wait_until  # noqa: E402
from steps import must_run, run_step  # noqa: E402
from workload import ROUNDS, Workload, all_workloads  # noqa: E402

FIXTURES = Path(__file__).resolve().parent / "fixtures"
# Nodes find one another at the addresses in their catalog, so these are part of every fixture.
ADDRESSES = [f"127.0.16.{number}:11700" for number in (1, 2, 3)]
# Few and small files, as fixtures are committed.
OPTIONS = ["--shards", "1", "--partitions", "2", "--log-segment", "1MiB"]
SPLIT_TABLE = "splitting"
REGIONS = ("eu", "uk", "us")
KEY_FILE = "key"  # beside the data directories
# Fixtures recorded this read of a database's setting, which no longer exists.
REMOVED_READ = '"SHOW cairn.file_typing"'


@contextlib.contextmanager
def fixed_addresses() -> Iterator[None]:
    """Waits until no other test on this machine uses ADDRESSES. The lock is the name of an abstract socket."""
    with socket.socket(socket.AF_UNIX) as lock:
        while True:
            with contextlib.suppress(OSError):
                lock.bind("\0cairn-upgrade-fixture")
                break
            time.sleep(0.5)
        yield


def add_nodes(cluster: Cluster, addresses: Sequence[str | None], in_regions: bool) -> None:
    """Without starting them. The first is encrypted if the cluster's directory has a key file."""
    for address, region in zip(addresses, REGIONS):
        cluster.new_node(address).options += ["--region", region] if in_regions else []
    cluster.nodes[0].options += key_options(cluster)
    for node in cluster.nodes[1:]:
        node.variables["CAIRN_JOIN_UNENCRYPTED"] = "yes"  # a release that lacks the setting ignores the variable


def key_options(cluster: Cluster) -> list[str]:
    key_file = cluster.directory / KEY_FILE
    return ["--encryption-key-file", str(key_file)] if key_file.exists() else []


def found(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.start()
        node.wait_ready()
    cluster.wait_healthy()


def answer_of(node: Node, step: str) -> Any:
    """What a read returns, in the form that the fixture stores: a long answer as its hash."""
    outcome = run_step(node, step)
    text = json.dumps(outcome.output)
    if outcome.failed:
        return {"failed": outcome.status, "why": outcome.output}
    return outcome.output if len(text) <= 1000 else {"sha256": hashlib.sha256(text.encode()).hexdigest()}


def current_reads(reads: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The recorded reads. That of the removed setting now shows that its database opens, and lists no setting."""
    listing = ('"SELECT count(*) FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase '
               'WHERE datname = current_database()"')
    return [read | {"step": read["step"].replace(REMOVED_READ, listing), "answer": "count\n0\n"}
            if REMOVED_READ in read["step"] else read for read in reads]


def partitions_of(node: Node, table_name: str) -> list[dict[str, Any]]:
    status = node.status()
    table_ids = [table["id"] for table in status.get("tables", []) if table["name"] == table_name]
    return [partition for partition in status.get("partitions", []) if partition["table"] in table_ids]


def wait_replicated(cluster: Cluster) -> None:
    """Waits until every replica has applied what is committed now."""
    def replicas() -> list[dict[str, Any]]:
        return [replica for node in cluster.nodes for replica in node.status()["replicas"]]

    goal = {replica["partition"]: replica["commit"] for replica in replicas() if replica["role"] == "leader"}
    wait_until(lambda: all(replica["applied"] >= goal.get(replica["partition"], 0) for replica in replicas()),
               "all replicas have caught up")


def run_round(cluster: Cluster, workloads: list[Workload], round_name: str) -> list[dict[str, Any]]:
    node, reads = cluster.nodes[0], []
    start_ms = str(int(time.time() * 1000))
    for workload in workloads:
        for step in workload.steps("write", round_name):
            must_run(node, step)
    for workload, verb in itertools.product(workloads, ("check", "history", "volumes")):
        for step in workload.steps(verb, round_name):
            step = step.replace("$start", start_ms)
            answer = answer_of(node, step)
            assert not (isinstance(answer, dict) and "failed" in answer), f"{step}: {answer}"
            assert answer not in (None, [], ""), f"{step} reads nothing, and so would prove nothing"
            reads.append({"round": round_name, "verb": verb, "step": step, "answer": answer})
    wait_replicated(cluster)
    return reads


def leave_split_under_way(cluster: Cluster) -> None:
    """Has a split recorded in the catalog while the partition's only replica is down, so that it can't finish."""
    def placed() -> list[dict[str, Any]]:
        return [partition for partition in partitions_of(first, SPLIT_TABLE) if partition["leader_node"] != 0]

    first = cluster.nodes[0]
    must_run(first, f"cairn table create {SPLIT_TABLE} --address $address --partitioning range --replicas 1")
    must_run(first, f"redis {SPLIT_TABLE} MSET apple 1 melon 2 zucchini 3")
    holder = cluster.nodes[wait_until(placed, "the table has a leader")[0]["leader_node"] - 1]
    survivor = next(node for node in cluster.nodes if node is not holder)
    holder.kill()

    def split_is_wanted() -> bool:
        survivor.http("POST", f"/api/partitions/split?table={SPLIT_TABLE}&key=m")
        return "split" in partitions_of(survivor, SPLIT_TABLE)[0]

    wait_until(split_is_wanted, "the catalog has the split")


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Also leaves out RocksDB's own log, which describes the machine."""
    if Path(member.name).name.startswith(("LOG", "ballast")):
        return None
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


def write_fixture(binary: str, in_regions: bool) -> int:
    with fixed_addresses(), Cluster(binary, nodes=0, options=OPTIONS, aged=False) as cluster:
        if in_regions:
            (cluster.directory / KEY_FILE).write_text("0123456789abcdef" * 4)
        add_nodes(cluster, ADDRESSES, in_regions)
        found(cluster)
        version = cluster.nodes[0].status().get("cluster_version", 1)
        name = f"version-{version}-regions" if in_regions else f"version-{version}"
        workloads = [workload for workload in all_workloads()
                     if workload.cluster_version <= version and workload.needs_regions == in_regions]
        written_at = int(time.time())

        for workload in workloads:
            for step in workload.steps("setup"):
                must_run(cluster.nodes[0], step)
        reads = run_round(cluster, workloads, ROUNDS[0])
        for node in cluster.nodes:  # a checkpoint flushes the engine; the first node's is restored by the test
            must_run(node, "until cairn checkpoint --address $address")  # it is refused during a split
        reads += run_round(cluster, workloads, ROUNDS[1])
        leave_split_under_way(cluster)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes[1:]:
            shutil.rmtree(node.directory / "checkpoints")

        # With this preset, xz looks back far enough to find one node's log again in the next.
        with tarfile.TarFile.xzopen(FIXTURES / f"{name}.tar.xz", "w", preset=9) as archive:
            for node in cluster.nodes:
                archive.add(node.directory, node.directory.name, filter=without_owner)
            if in_regions:
                archive.add(cluster.directory / KEY_FILE, KEY_FILE, filter=without_owner)
    lines = ",\n".join(json.dumps(read) for read in reads)
    head = f'{{"cluster_version": {version}, "written_at": {written_at}, "reads": ['
    (FIXTURES / f"{name}.json").write_text(f"{head}\n{lines}\n]}}\n")
    print(f"{name}: {len(reads)} reads of the workloads {', '.join(w.name for w in workloads)}")
    return int(version)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if write_fixture(sys.argv[1], in_regions=False) >= 3:
        write_fixture(sys.argv[1], in_regions=True)
