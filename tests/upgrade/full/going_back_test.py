"""All nodes are upgraded with the version held, write, and go back to the last release with everything whole.

    models    every workload, on encrypted nodes
    backup    the release restores a backup of every workload, which the new binary has written meanwhile
    load      under the soak's clients of every protocol; at the end the upgrade is made again, and finished
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
# test-cases: yes
import json
import os
import signal
import sys
import tempfile
from contextlib import nullcontext
from pathlib import Path

if sys.argv[1] == "--cases":
    print("models backup load")
    sys.exit()

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("upgrade", "soak")]
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until  # noqa: E402
from fixture import answer_of  # noqa: E402
from released import RELEASED_VERSION as VERSION, released_binary  # noqa: E402
from soak import Run  # noqa: E402
from steps import must_run, run_step  # noqa: E402
from workload import all_workloads  # noqa: E402

OLD, NEW = released_binary(), Path(sys.argv[1]).resolve()
WORKLOADS = [each for each in all_workloads() if not each.needs_regions]
RELEASED_WORKLOADS = [each for each in WORKLOADS if each.cluster_version <= VERSION]
DATA_CENTER = 'cql "SELECT data_center FROM system.local"'
SCAN = 'cairn sql --address $address --csv "SET cairn.cache_tables = always; SELECT sum(n), max(note) FROM scanned"'
ACCOUNTS = 2000


def upgrade_state(node):
    return json.loads(must_run(node, "cairn upgrade --json --address $address"))


class Binaries:
    def __init__(self, cluster, fault=nullcontext):
        self.cluster, self.fault = cluster, fault

    def replace(self, node, binary, orderly=True):
        with self.fault():
            process, node.process = node.process, None  # so that the soak's watcher does not take its end for a crash
            process.send_signal(signal.SIGTERM if orderly else signal.SIGKILL)
            assert process.wait(PATIENCE_SECONDS) == (0 if orderly else -signal.SIGKILL)
            node.binary = binary
            node.start()
            self.cluster.wait_healthy()
        print(f"{node.address} runs {binary}", flush=True)

    def check_held(self):
        first = self.cluster.nodes[0]
        wait_until(lambda: not upgrade_state(first)["waiting_for"], "all nodes have announced the new binary")
        assert f"{VERSION}, held until 'cairn upgrade finish'; all nodes are ready" in must_run(
            first, "cairn status --address $address")

    def upgrade(self):
        first, second, third = self.cluster.nodes
        self.replace(first, NEW)
        refusal = run_step(first, "cairn upgrade finish --address $address")
        assert refusal.failed and "upgraded and running, or removed: 2 3" in refusal.output, refusal
        self.replace(second, NEW)
        third.variables["CAIRN_HOLD_UPGRADE"] = "yes"  # one node is enough, even the last
        self.replace(third, NEW)
        del third.variables["CAIRN_HOLD_UPGRADE"]
        self.check_held()

    def go_back(self):
        """A node that is killed leaves the release its log to apply, and one that stops leaves its files."""
        first, second, third = self.cluster.nodes
        self.check_held()
        self.replace(second, OLD, orderly=False)
        self.replace(first, OLD)
        self.replace(third, OLD, orderly=False)


# ---- every model ----

def set_up(node):
    for workload in RELEASED_WORKLOADS:
        for step in workload.steps("setup"):
            must_run(node, step)


def write_round(node, name, answers):
    for workload in RELEASED_WORKLOADS:
        for step in workload.steps("write", name):
            must_run(node, step)
        for step in workload.steps("check", name) + workload.steps("volumes", name):
            answer = answers.setdefault(step, answer_of(node, step))
            assert not (isinstance(answer, dict) and "failed" in answer), (step, answer)
    print(f"the round '{name}' is written", flush=True)


def check_answers(node, answers):
    wrong = [(step, found, answer) for step, answer in answers.items() if (found := answer_of(node, step)) != answer]
    assert not wrong, wrong
    print(f"{len(answers)} answers are right", flush=True)


def write_column_segments(node, answers):
    must_run(node, "cairn sql --address $address \"CREATE TABLE scanned AS SELECT n, md5(n::text) AS note "
                   "FROM generate_series(1, 30000) n\"")
    wait_until(lambda: must_run(node, SCAN) and any(node.directory.glob("columns/*/*")), "segments are in files")
    answers[SCAN] = answer_of(node, SCAN)


def try_newer_features(node, answers):
    """Whatever of them is not refused has to be stored in the formats of the release."""
    for workload in WORKLOADS:
        for step in workload.steps("setup") + workload.steps("write") if workload.cluster_version > VERSION else ():
            if not step.startswith(("until ", "as ")):
                run_step(node, step)
    answers |= {step: answer_of(node, step) for step in answers if step.startswith("cairn user list")}  # new roles


def models(cluster):
    first, second, third = cluster.nodes
    binaries = Binaries(cluster)
    answers = {DATA_CENTER: answer_of(first, DATA_CENTER)}
    assert "north" in str(answers[DATA_CENTER])
    set_up(first)
    write_round(first, "released", answers)

    binaries.upgrade()
    write_round(second, "held", answers)
    write_column_segments(first, answers)
    try_newer_features(third, answers)

    binaries.go_back()
    write_round(third, "back", answers)
    check_answers(first, answers)
    # It has a time without a zone, so docs/operations/upgrade.md asks for this. `cairn check` must find no more.
    must_run(first, "cairn sql --address $address 'REINDEX INDEX CONCURRENTLY flagged_round_idx'")
    must_run(first, "cairn check --address $address")


def backup(cluster):
    first, place, answers = cluster.nodes[0], cluster.directory / "backups", {}
    Binaries(cluster).upgrade()
    set_up(first)
    write_round(first, "held", answers)
    must_run(first, f"cairn backup create --address $address --to {place}")
    for node in cluster.nodes:
        node.kill()
    with Cluster(OLD, 3, PATIENT) as target:
        must_run(target.nodes[0], f"cairn backup restore --address $address --from {place}")
        check_answers(target.nodes[0], answers)


# ---- under load ----

class Load(Run):
    def operate(self, minutes):
        binaries = Binaries(self.cluster, self.fault)
        binaries.upgrade()
        binaries.go_back()
        self.check()
        for node in self.members:  # the hold is in the catalog, so it has outlasted the variable and the release
            binaries.replace(node, NEW)
        binaries.check_held()
        must_run(self.members[1], "cairn upgrade finish --address $address")
        assert upgrade_state(self.members[1]) == {"cluster_version": VERSION + 1, "newest_version": VERSION + 1,
                                                  "upgrade_held": False, "waiting_for": []}


if sys.argv[2] == "models":
    with tempfile.NamedTemporaryFile("w") as key:
        print(os.urandom(32).hex(), file=key, flush=True)
        with Cluster(OLD, 3, [*PATIENT, "--region", "north", "--encryption-key-file", key.name]) as cluster:
            models(cluster)
elif sys.argv[2] == "backup":
    with Cluster(OLD, 3, PATIENT) as cluster:
        backup(cluster)
else:
    with Cluster(OLD, 3, PATIENT) as cluster:
        load = Load(cluster, ACCOUNTS)
        load.run(0)
        assert not load.failures, load.failures[0]
