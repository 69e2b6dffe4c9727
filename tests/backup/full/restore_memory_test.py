#!/usr/bin/python3
"""The memory of a restore with --at does not grow with the keys that have changed."""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import ENVIRONMENT, Archiver, cairn, command, keys_client, next_second, time_text  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from schedule_client import restorable, wait_archived  # noqa: E402

FEW, MANY, BATCH = 100_000, 400_000, 5000
LITTLE, PLENTY = "4MiB", "256MiB"


def peak_mib(*words):
    """wait4 would count the memory of this process too."""
    process, peak = subprocess.Popen(command(node, *words), env=ENVIRONMENT), 0
    while process.poll() is None:
        found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())
        peak = int(found[1]) // 1024 if found else peak
        time.sleep(0.01)
    assert process.returncode == 0
    return peak


def archived():
    wait_archived(node, second := next_second())
    return second


def write_and_delete(first, end):
    """One key of each batch stays, so the sort is all that grows."""
    client = keys_client(node, "many")
    batches = [[f"{{k}}{number:050}" for number in range(at, at + BATCH)] for at in range(first, end, BATCH)]
    for keys in batches:
        client.mset(dict.fromkeys(keys, "v"))
    archived()
    for keys in batches:
        client.delete(*keys[1:])
    return archived()


with Cluster(sys.argv[1], 1, aged=False) as cluster:
    node, place, peaks = cluster.nodes[0], cluster.directory / "place", {}
    cairn(node, "table", "create", "many", "--partitions", "1")
    with Archiver(node, place):
        wait_until(lambda: restorable(node).get("spans"), "the archive has a backup")
        seconds = {FEW: write_and_delete(0, FEW), MANY: write_and_delete(FEW, MANY)}
    for count, second in seconds.items():
        for memory in LITTLE, PLENTY:
            copy = f"copy_{memory}_{count}"
            peaks[memory, count] = peak_mib("backup", "restore", "--from", place, "--at", time_text(second), "--table",
                                            "many", "--as", copy, "--sort-memory", memory)
            assert keys_client(node, copy).dbsize() == count // BATCH
    print("peak MiB:", peaks)
    growth = {memory: peaks[memory, MANY] - peaks[memory, FEW] for memory in (LITTLE, PLENTY)}
    assert growth[PLENTY] > 50 and growth[LITTLE] < growth[PLENTY] / 5, peaks
