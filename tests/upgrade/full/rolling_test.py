"""Three nodes of the last release are upgraded one by one under a checked load, and no acknowledged write is lost."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
# test-build: release faults_load
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cluster import PATIENCE_SECONDS, Cluster, wait_until  # noqa: E402
from fixture import answer_of  # noqa: E402
from released import RELEASED_VERSION, released_binary  # noqa: E402
from steps import must_run, run_step  # noqa: E402
from workload import all_workloads  # noqa: E402


class Load:
    """tests/faults/load.c: when it ends, it checks linearizability and that every acknowledged write is there."""

    def __init__(self, program, cluster):
        addresses = ",".join(node.address for node in cluster.nodes)
        self.process = subprocess.Popen([program, "--address", addresses, "--think-ms", "2"], stdout=subprocess.PIPE,
                                        text=True)
        self.read_until("ready")

    def read_until(self, word):
        for line in self.process.stdout:
            if line.startswith(word):
                return line
            print(line, end="")
        raise AssertionError("the load has ended by itself")

    def writes_since_last_call(self):
        self.process.send_signal(signal.SIGUSR1)
        return int(dict(word.split("=", 1) for word in self.read_until("window").split() if "=" in word)["writes"])

    def wait_for_writes(self, wanted=300):
        self.writes_since_last_call()
        counts = []
        wait_until(lambda: counts.append(self.writes_since_last_call()) or sum(counts) >= wanted, "writes go on")

    def finish(self):
        self.process.terminate()
        print(self.process.communicate(timeout=4 * PATIENCE_SECONDS)[0], end="")
        assert self.process.returncode == 0, "the checks of the load failed"


def restart(cluster, load, node, binary, orderly=True):
    node.stop() if orderly else node.kill()
    node.binary = binary
    node.start()
    cluster.wait_healthy()
    load.wait_for_writes()


def versions(cluster):
    return {node.status()["cluster_version"] for node in cluster.nodes}


def check_new_features_wait(cluster, node, version):
    """If a newer workload got past a missing check, replicas of the older binary would stop at what it logged."""
    wrong = {}
    for workload in all_workloads():
        if workload.cluster_version == version + 1:
            steps = workload.steps("setup") + workload.steps("write")
            outcomes = [run_step(node, step) for step in steps if not step.startswith(("until ", "as "))]
            if workload.refusal == "none":
                is_right = not any(outcome.failed for outcome in outcomes)
            else:
                is_right = any(workload.refusal in f"{outcome.status} {outcome.output}" for outcome in outcomes)
            if not is_right:
                wrong[workload.name] = outcomes
    assert not wrong, wrong
    cluster.wait_healthy()


def write_released_workloads(writer, reader, version):
    """What a new node writes into a mixed cluster, an old one reads alike. Returns the answers by their steps."""
    answers = {}
    workloads = [each for each in all_workloads() if each.cluster_version <= version and not each.needs_regions]
    for workload in workloads:  # some use what another sets up
        for step in workload.steps("setup"):
            must_run(writer, step)
    for workload in workloads:
        for step in workload.steps("write"):
            must_run(writer, step)
        answers |= {step: answer_of(writer, step) for step in workload.steps("check") + workload.steps("volumes")}
    assert not any(isinstance(answer, dict) and "failed" in answer for answer in answers.values()), answers
    check_answers(reader, answers)
    return answers


def check_answers(node, answers):
    for step, answer in answers.items():
        assert (now := answer_of(node, step)) == answer, (step, answer, now)


def check_refused(node, reason):
    done = subprocess.run(node.command(), capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 1 and reason in done.stderr, done.stderr


def upgrade(cluster, load, old, new, version):
    first, second, third = cluster.nodes
    load.wait_for_writes()
    restart(cluster, load, first, new)
    restart(cluster, load, second, new, orderly=False)
    must_run(first, "cairn table create mixed --address $address --partitions 2 --retention 1h")
    must_run(third, "redis mixed SET key value")
    answers = write_released_workloads(first, third, version)
    check_new_features_wait(cluster, first, version)
    # Newer workloads that run in their old formats may have added roles.
    answers |= {step: answer_of(third, step) for step in answers if step.startswith("cairn user list")}

    # Until the version rises a node can go back, and the older binary reads all that the newer one has written.
    restart(cluster, load, first, old)
    restart(cluster, load, third, new)
    time.sleep(2)  # a wrong rise would take a moment; a slow machine can only hide one
    assert versions(cluster) == {version}
    check_answers(first, answers)

    restart(cluster, load, first, new)
    wait_until(lambda: min(versions(cluster)) > version, "the cluster version has risen")
    load.wait_for_writes()

    third.stop()
    third.binary = old
    check_refused(third, "newer cairn")
    third.binary = new
    third.start()
    newcomer = cluster.new_node()
    check_refused(newcomer, "the cluster is at cluster version")
    cluster.wait_healthy()
    load.wait_for_writes()
    assert must_run(third, "redis mixed GET key") == "value"
    check_answers(third, answers)


def main():
    old, new = released_binary(), Path(sys.argv[1]).resolve()
    with Cluster(old, nodes=3) as cluster:
        load = Load(new.with_name("faults_load"), cluster)
        try:
            upgrade(cluster, load, old, new, RELEASED_VERSION)
            load.finish()
        finally:
            load.process.kill()


main()
