#!/usr/bin/python3
"""Helm installs and changes the chart under Kubernetes' own controllers, while a client writes. See ../README.md."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
# test-cases: yes
import random
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("kubernetes", "lib")]
from control_plane import CORE, Refused  # noqa: E402

WAIT = ("--wait", "--wait-for-jobs")


def refusal(action, *arguments, kind=Refused):
    try:
        action(*arguments)
    except kind as error:
        return str(error)
    raise AssertionError(f"{arguments} was not refused")


def install(db):
    db.helm(*WAIT)
    db.wait_healthy(3)


def evict(db, name):
    db.api.call("POST", f"{CORE}/pods/{name}/eviction",
                {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})


def first_start(db):
    """The pods and the init job start in a random order, and no name resolves until all of them run."""
    order = random.sample(["db-0", "db-1", "db-2", "db-init"], 4)
    db.kubelet.held, db.kubelet.dns.frozen = set(order), True
    db.helm()
    for name in order:
        db.kubelet.held.remove(name)
        db.wait(lambda: db.has_logged(name, "" if name == "db-init" else "has not joined"), f"{name} runs, and waits")
    assert not db.serving()
    db.kubelet.dns.frozen = False
    db.wait_healthy(3)
    db.wait(lambda: 0 in db.pods("db-init")[-1].exit_codes, "the init job has succeeded")
    assert len({db.status(number)["cluster"] for number in range(3)}) == 1
    zones = {node["address"].split(".")[0]: node["zone"] for node in db.members().values()}
    assert zones == {pod.name: ZONES[pod.spec["nodeName"]] for pod in map(db.pod, range(3))}, zones
    assert len(set(zones.values())) == 3, zones
    assert db.shell("id -u; stat -c %u $CAIRN_DATA").split() == ["10001", "10001"]
    assert "authentication failed" in refusal(db.sql, db.serving()[0], "SELECT 1", "wrong", kind=Exception)
    with db.writing():
        db.helm("--set", "initAgain=true", *WAIT)
        db.wait(lambda: [pod.exit_codes for pod in db.pods("db-init-2")] == [[0]], "a second init job did no harm")


def rolling_update(db):
    """One pod is away at a time, in an update as in evictions, and no write fails."""
    install(db)
    with db.writing():
        db.helm("--set", "settings.clients-max=5000", *WAIT)
        db.wait_healthy(3)
        for number in range(3):
            assert "5000" in db.shell("cairn query CONFIG GET clients-max", number)
        db.kubelet.held = {"db-1"}
        evict(db, "db-1")
        db.pod(1).thread.join()
        assert "disruption budget" in refusal(evict, db, "db-2")
        db.shell("cairn bench --duration 3s --quiet")
        missed = {replica["partition"]: replica["commit"] for replica in db.status()["replicas"]}
        db.kubelet.held = set()
        db.wait(lambda: db.pod(1).ready, "the evicted pod is ready")
        assert all(replica["applied"] >= missed.get(replica["partition"], 0) for replica in db.status(1)["replicas"])
        db.wait_healthy(3)
    assert (db.fewest_ready, db.failed, set(db.members())) == (2, [], {1, 2, 3})


def new_addresses(db):
    """All pods lose power, twice. They return at unused addresses, and then at each other's while DNS is stale."""
    install(db)
    with db.writing():
        for swaps in (False, True):
            old = [db.pod(number) for number in range(3)]
            db.kubelet.held, db.kubelet.dns.frozen = {"db-"}, True
            for pod in old:
                pod.cut_power()
            db.api.run("kubectl", "delete", "pod", "--wait=false", *(pod.name for pod in old))
            for pod in old:
                pod.thread.join()
            if swaps:
                db.kubelet.next_hosts = {pod.name: old[number - 1].host for number, pod in enumerate(old)}
            db.kubelet.held = set()
            symptom = "wants node" if swaps else "no connection in time"
            db.wait(lambda: all(db.pod(number) not in old and db.has_logged(f"db-{number}", symptom)
                                for number in range(3)), "all pods have tried the old addresses")
            db.kubelet.dns.frozen = False
            db.wait_healthy(3)
            assert all(db.pod(number).host is not old[number].host for number in range(3))
            db.wait_for_writes()
    assert set(db.members()) == {1, 2, 3}


def lost_volume(db):
    """Each pod loses its volume, as soon as Kubernetes calls the previous one ready."""
    install(db)
    with db.writing():
        for number in range(3):
            old, member = db.pod(number), db.status(number)["node"]
            old.cut_power()
            db.api.run("kubectl", "delete", "--wait=false", f"pvc/data-{old.name}", f"pod/{old.name}")
            db.wait(lambda: db.pod(number) is not old and db.pod(number).ready, f"{old.name} is ready again")
            assert member not in db.members(number)
        db.wait_healthy(3)
    assert set(db.members()) == {4, 5, 6}


def resize(db):
    """Three pods become five, three, not two, and four. The first three never restart, and no write fails."""
    install(db)
    with db.writing():
        db.helm("--set", "replicas=5", *WAIT)
        db.wait_healthy(5)
        db.wait(lambda: all(node["copies"] for node in db.members().values()), "all nodes have replicas")
        db.shell("for n in 1 2 3 4 5 6; do cairn fs cp /usr/bin/bash cairn:/files/$n; done")
        db.helm("--set", "replicas=3", *WAIT)
        db.wait_healthy(3)
        assert db.status()["files"]["degraded"] == 0
        assert "db-shrink" in refusal(db.helm, "--set", "replicas=2")
        assert db.has_logged("db-shrink", "can't be drained")
        assert not any(node["draining"] for node in db.members().values())
        removed = db.pod(3)
        db.helm("--set", "replicas=4")
        db.wait(lambda: db.pod(3) is not removed and db.has_logged("db-3", "empty data directory"),
                "the volume of a removed node is refused")
        db.api.run("kubectl", "delete", "--wait=false", "pvc/data-db-3", "pod/db-3")
        db.wait_healthy(4)
    assert all(len(db.pods(f"db-{number}")) == 1 for number in range(3)) and not db.failed


def single_pod(db):
    """A trial of one pod, which reads no labels, grows to three."""
    db.helm("--set", "zoneLabel=,onePodPerNode=false,replicas=1", *WAIT)
    db.wait_healthy(1)
    with db.writing():
        db.helm("--set", "zoneLabel=,onePodPerNode=false", *WAIT)
        db.wait_healthy(3)


def syncs(db):
    """Every sync renders a first installation. The first precedes the secret, and a later one changes the image."""
    secret = db.api.call("GET", f"{CORE}/secrets/db-tls")
    db.api.call("DELETE", f"{CORE}/secrets/db-tls")
    db.kubelet.held = {"db-init", *(f"db-{number}" for number in range(4))}
    db.sync("--set", "replicas=4")
    db.api.call("POST", f"{CORE}/secrets", {"metadata": {"name": "db-tls"}, "data": secret["data"]})
    db.kubelet.held = set()
    db.wait_healthy(4)
    db.wait(lambda: 0 in db.pods("db-init")[-1].exit_codes, "the init job has succeeded")
    with db.writing():
        db.sync("--set", "replicas=4")
        assert len(db.pods("db-init")) == 1
        db.sync("--set", "image.tag=newer")
        db.wait(lambda: all(db.pod(number).spec["containers"][0]["image"] == "cairn:newer" for number in range(3)),
                "all pods have the new image")
        db.wait_healthy(3)
        db.wait(lambda: [0 in pod.exit_codes for pod in db.pods("db-init")] == [True, True], "a second init job ran")
        assert "yes" in db.shell("cairn query CONFIG GET hold-upgrade")
    assert not db.failed


SCENARIOS = {each.__name__: each for each in (first_start, rolling_update, new_addresses, lost_volume, resize,
                                              single_pod, syncs)}
if sys.argv[1] == "--cases":
    print(*SCENARIOS)
else:
    from release import ZONES, kubernetes  # its packages are not installed yet for --cases

    with kubernetes(Path(sys.argv[1]).resolve()) as release:
        SCENARIOS[sys.argv[2]](release)
