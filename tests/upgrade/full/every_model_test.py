"""The last release stores data of every model, and is upgraded node by node under clients of every protocol.

The clients are those of the soak. They may see errors only while a node restarts.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("upgrade", "soak")]
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until  # noqa: E402
from fixture import answer_of  # noqa: E402
from released import RELEASED_VERSION as VERSION, released_binary  # noqa: E402
from soak import Run  # noqa: E402
from steps import must_run  # noqa: E402
from workload import all_workloads  # noqa: E402

WORKLOADS = [workload for workload in all_workloads()
             if workload.cluster_version <= VERSION and not workload.needs_regions]
ACCOUNTS = 2000


class Upgrade(Run):
    def __init__(self, cluster):
        super().__init__(cluster, ACCOUNTS)
        self.answers = {}
        for workload in WORKLOADS:
            for step in workload.steps("setup"):
                must_run(cluster.nodes[0], step)

    def write_round(self, node, name):
        for workload in WORKLOADS:
            for step in workload.steps("write", name):
                must_run(node, step)
            for step in workload.steps("check", name) + workload.steps("volumes", name):
                answer = self.answers.setdefault(step, answer_of(node, step))
                assert not (isinstance(answer, dict) and "failed" in answer), (step, answer)

    def check_answers(self, node):
        for step, answer in self.answers.items():
            assert (found := answer_of(node, step)) == answer, (step, found, answer)

    def replace_binary(self, node):
        with self.fault():
            process, node.process = node.process, None  # so that the watcher does not take its end for a crash
            process.terminate()
            assert process.wait(PATIENCE_SECONDS) == 0
            node.binary = Path(sys.argv[1]).resolve()
            node.start()
            node.wait_ready()
        self.say(f"{node.address} is upgraded")

    def operate(self, minutes):
        first, second, third = self.members
        self.write_round(first, "released")
        self.replace_binary(first)
        self.check_answers(first)
        self.replace_binary(second)
        self.write_round(third, "mixed")
        self.check_answers(second)
        self.replace_binary(third)
        wait_until(lambda: all(node.status().get("cluster_version", 0) > VERSION for node in self.members),
                   "the cluster version has risen")
        self.write_round(second, "upgraded")
        self.check_answers(third)
        # It has a time without a zone, so docs/operations/upgrade.md asks for this. `cairn check` must find no more.
        must_run(first, "cairn sql --address $address 'REINDEX INDEX CONCURRENTLY flagged_round_idx'")


with Cluster(released_binary(), 3, PATIENT) as cluster:
    upgrade = Upgrade(cluster)
    upgrade.run(0)
    assert not upgrade.failures, upgrade.failures[0]
