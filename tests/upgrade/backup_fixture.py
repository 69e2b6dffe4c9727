#!/usr/bin/python3
"""Writes the backup fixture of a binary's cluster version.

    tests/upgrade/backup_fixture.py CAIRN

It is a backup of every workload in three regions (fixtures/backups/version-N.tar.xz) and the answers that its
source gave (fixtures/backups/version-N.json). From version 3 there is also an encrypted archive,
version-N-archive.*. Never write the fixture of a released version again.
"""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import tarfile
import time
from typing import Any

from fixture import FIXTURES, OPTIONS, add_nodes, found, run_round, without_owner
from cluster import Cluster, wait_until
from steps import must_run, run_step
from workload import Workload, all_workloads

BACKUPS = FIXTURES / "backups"
ARCHIVED = ("bulk", "cql", "dynamo", "files", "mongo", "partition_by", "projects", "sql", "value_types")
KEY = "--key-file backup/key"


def set_up(cluster: Cluster, workloads: list[Workload]) -> None:
    for workload in workloads:
        for step in workload.steps("setup"):
            must_run(cluster.nodes[0], step)


def save(cluster: Cluster, name: str, reads: list[dict[str, Any]]) -> None:
    with tarfile.open(BACKUPS / f"{name}.tar.xz", "w:xz") as archive:
        archive.add(cluster.directory / "backup", "backup", filter=without_owner)
    lines = ",\n".join(json.dumps(read) for read in reads if read["verb"] != "history")
    (BACKUPS / f"{name}.json").write_text(f"[\n{lines}\n]\n")
    print(f"wrote {name}")


def write_backup(binary: str) -> int:
    with Cluster(binary, nodes=0, options=OPTIONS, aged=False) as cluster:
        add_nodes(cluster, [None] * 3, in_regions=True)
        found(cluster)
        version = int(cluster.nodes[0].status()["cluster_version"])
        set_up(cluster, all_workloads())
        create = "cairn backup create --address $address --to backup --keep 1"
        must_run(cluster.nodes[0], create)  # so that the saved one has layers
        reads = run_round(cluster, all_workloads(), "saved")
        must_run(cluster.nodes[0], create)
        save(cluster, f"version-{version}", reads)
    return version


def write_archive(binary: str, version: int) -> None:
    """Its backup is made before the round, so all that is read comes from the changes."""
    with Cluster(binary, nodes=3, options=OPTIONS, aged=False) as cluster:
        node, workloads = cluster.nodes[0], [workload for workload in all_workloads() if workload.name in ARCHIVED]

        def wait_archived() -> None:
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            wait_until(lambda: run_step(node, f"cairn backup list --from backup {KEY}").output.partition(" to ")[2]
                       .strip() > now, "the archive has this second")

        set_up(cluster, workloads)
        (cluster.directory / "backup").mkdir()
        (cluster.directory / "backup" / "key").write_text("0123456789abcdef" * 4)
        command = [str(cluster.binary), "backup", "archive", "--address", node.address, "--to", "backup", *KEY.split()]
        with subprocess.Popen(command, cwd=cluster.directory) as archiver:
            try:
                wait_archived()
                reads = run_round(cluster, workloads, "saved")
                wait_archived()
            finally:
                archiver.kill()
        save(cluster, f"version-{version}-archive", reads)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    BACKUPS.mkdir(exist_ok=True)
    if (written := write_backup(sys.argv[1])) >= 3:
        write_archive(sys.argv[1], written)
