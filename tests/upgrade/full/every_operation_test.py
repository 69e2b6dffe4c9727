"""Every kind of stored object (workloads/) is taken through every operation (operations.py), in a cluster with users.

Afterwards a whole dump and every read must be as before, and each kind must still work, except as its workload lists.

    every_operation_test.py CAIRN OPERATION [WORKLOAD …]

Naming workloads is quicker while you write one. Also name those that set up what they or the operation use.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
# test-cases: yes
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from workload import OPERATIONS, all_workloads  # noqa: E402


def main(binary, operation, names):
    import operations  # not at the top: --cases is asked before the packages are installed
    from cluster import PATIENT, Cluster
    from fixture import OPTIONS
    from released import released_binary
    from trial import Trial, found_with_users

    is_upgrade = operation == "upgrade"
    first_binary = released_binary() if is_upgrade else binary
    # With the fixtures' few stores and partitions, and no busy polling, five nodes with all workloads fit on two cores.
    with Cluster(first_binary, 0, [*OPTIONS, *PATIENT, "--idle-poll", "0s"]) as cluster:
        found_with_users(cluster)
        trial = Trial(operation, [each for each in all_workloads(has_users=True) if each.name in names or not names])
        if is_upgrade:
            operations.upgrade(trial, cluster, binary)
        else:
            getattr(operations, operation.replace("-", "_"))(trial, cluster)
        trial.judge()


if sys.argv[1] == "--cases":
    print(*OPERATIONS)
else:
    main(Path(sys.argv[1]).resolve(), sys.argv[2], sys.argv[3:])
