"""Stands in for the kubelets and the volume provisioner: runs the scheduled pods, and reports their state to the API.

It knows the fields that the chart uses, and nothing about Cairn.
"""
# SPDX-License-Identifier: Apache-2.0
import base64
import os
import threading
import time
import traceback
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Any, Callable, Sequence

from cluster_dns import ClusterDns
from container import Container
from control_plane import CORE, NAMESPACE, ControlPlane, Refused
from network import Host

RESTART_SECONDS = 3


class Pod:
    def __init__(self, kubelet: "Kubelet", manifest: Any, host: Host) -> None:
        self.kubelet, self.api, self.manifest, self.host = kubelet, kubelet.api, manifest, host
        self.name, self.uid, self.spec = manifest["metadata"]["name"], manifest["metadata"]["uid"], manifest["spec"]
        self.log = self.api.directory / f"{self.name}.{len(kubelet.pods)}.log"
        self.log.touch()
        self.deleted = threading.Event()
        self.ready = self.lost_power = False
        self.exit_codes: list[int] = []  # of its main container
        self.containers: list[Container] = []
        self.thread = kubelet.in_thread(self.run)

    def files_of(self, volume: Any) -> dict[str, bytes]:
        if "secret" in volume:
            try:
                secret = self.api.call("GET", f"{CORE}/secrets/{volume['secret']['secretName']}")
            except Refused as refusal:
                if refusal.status == 404 and volume["secret"].get("optional"):
                    return {}
                raise
            return {name: base64.b64decode(text) for name, text in secret["data"].items()}
        files = {}
        for source in () if "emptyDir" in volume else volume["projected"]["sources"]:
            if "configMap" in source:
                files.update(self.api.call("GET", f"{CORE}/configmaps/{source['configMap']['name']}")["data"])
            else:
                made = self.api.call("POST", f"{CORE}/serviceaccounts/{self.spec['serviceAccountName']}/token", {})
                files[source["serviceAccountToken"]["path"]] = made["status"]["token"]
        return {name: text.encode() for name, text in files.items()}

    def mount(self, volume: Any) -> Path:
        """As in Kubernetes, a volume belongs to root and to the pod's fsGroup."""
        claim = volume.get("persistentVolumeClaim")
        name = f"{self.uid}-{volume['name']}"
        if claim:
            name = self.api.call("GET", f"{CORE}/persistentvolumeclaims/{claim['claimName']}")["spec"]["volumeName"]
        folder = self.api.directory / "volumes" / name
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
        folder.chmod(0o2775)
        for file, content in () if claim else self.files_of(volume).items():
            (folder / file).write_bytes(content)
            (folder / file).chmod((volume.get("secret") or volume["projected"])["defaultMode"])
        return folder

    def report(self, phase: str, ready: bool = False) -> None:
        self.ready = ready
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self.api.call("PATCH", f"{CORE}/pods/{self.name}/status", {"status": {
            "phase": phase, "podIP": self.host.ip, "podIPs": [{"ip": self.host.ip}],
            "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]}})

    def supervise(self, container: Container) -> int:
        """One life of a container. Returns its exit code."""
        process = container.start(self.log)
        due = {"startupProbe": 0.0} if "startupProbe" in container.spec else {}
        failures: Counter[str] = Counter()
        while process.poll() is None and not self.deleted.wait(0.1):
            for kind in [kind for kind in due if due[kind] < time.monotonic()]:
                probe = container.spec[kind]
                due[kind] = time.monotonic() + probe["periodSeconds"]
                passed, text = container.probe(probe)
                failures[kind] = 0 if passed else failures[kind] + 1
                failed = failures[kind] >= probe["failureThreshold"]
                if not passed:
                    with self.log.open("a") as log:
                        print(f"{kind} failed: {text.strip()}", file=log)
                assert kind == "readinessProbe" or not failed, f"the {kind} would restart {self.name}"
                if kind == "startupProbe" and passed:
                    due = {"readinessProbe": 0, "livenessProbe": 0}
                elif kind == "readinessProbe" and (failed if self.ready else passed):
                    self.report("Running", passed)
        if self.lost_power:
            container.kill()
        elif process.poll() is None:
            self.ready = False
            container.stop(self.spec["terminationGracePeriodSeconds"])
        return process.wait()

    def run(self) -> None:
        self.host.connect()
        volumes = {volume["name"]: self.mount(volume) for volume in self.spec["volumes"]}
        self.containers = [Container(self.manifest, spec, self.kubelet.root, volumes, self.host, self.api.ip)
                           for spec in self.spec.get("initContainers", []) + self.spec["containers"]]
        self.report("Pending")
        for container in self.containers[:-1]:
            while self.supervise(container) != 0 and not self.deleted.wait(RESTART_SECONDS):
                pass
        self.report("Running")
        while not self.deleted.is_set() and not self.lost_power:
            self.exit_codes.append(code := self.supervise(self.containers[-1]))
            if self.spec["restartPolicy"] == "Never" or (self.spec["restartPolicy"] == "OnFailure" and code == 0):
                self.report("Succeeded" if code == 0 else "Failed")
                break
            self.report("Running")
            self.deleted.wait(RESTART_SECONDS)
        if self.spec["restartPolicy"] == "Always":
            self.deleted.wait()
            with suppress(Refused):
                self.api.call("DELETE", f"{CORE}/pods/{self.name}?gracePeriodSeconds=0")
        self.host.disconnect()
        self.kubelet.free_hosts.append(self.host)

    def cut_power(self) -> None:
        """Its peers hear nothing of it, not even the end of their connections."""
        self.lost_power = True
        self.host.disconnect()
        for container in self.containers:
            container.kill()


class Kubelet:
    def __init__(self, api: ControlPlane, root: Path, hosts: Sequence[Host]) -> None:
        self.api, self.root, self.free_hosts = api, root, list(hosts)
        self.dns = ClusterDns(api)
        self.pods: list[Pod] = []  # all that ever ran
        self.held: set[str] = set()  # pods whose names begin so are not started yet
        self.next_hosts: dict[str, Host] = {}  # by a pod's name; other pods get the host that has been free longest
        self.provisioned: set[str] = set()
        self.failures: list[str] = []
        self.closing = threading.Event()
        for host in hosts:
            host.disconnect()
        self.thread = self.in_thread(self.run)

    def in_thread(self, work: Callable[[], None]) -> threading.Thread:
        def guarded() -> None:
            try:
                work()
            except Exception:
                self.failures.append(traceback.format_exc())

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def add_node(self, name: str, zone: str) -> None:
        labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
        self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels},
                                                "status": {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "99"}}})

    def provision(self, claim: Any) -> None:
        uid = claim["metadata"]["uid"]
        if uid not in self.provisioned:
            self.provisioned.add(uid)
            self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": uid}, "spec": {
                "capacity": claim["spec"]["resources"]["requests"], "accessModes": claim["spec"]["accessModes"],
                "hostPath": {"path": str(self.api.directory / "volumes" / uid)},
                "claimRef": {"namespace": NAMESPACE, "name": claim["metadata"]["name"], "uid": uid}}})

    def reconcile(self, manifest: Any) -> None:
        name = manifest["metadata"]["name"]
        pod = next((pod for pod in self.pods if pod.uid == manifest["metadata"]["uid"]), None)
        if pod is None and "nodeName" in manifest["spec"] and not name.startswith(tuple(self.held)):
            host = self.next_hosts.pop(name, self.free_hosts[0])
            self.free_hosts.remove(host)
            self.pods.append(Pod(self, manifest, host))
        elif pod is not None and "deletionTimestamp" in manifest["metadata"]:
            pod.deleted.set()

    def run(self) -> None:
        while not self.closing.wait(0.5):
            for claim in self.api.call("GET", f"{CORE}/persistentvolumeclaims")["items"]:
                self.provision(claim)
            for manifest in self.api.call("GET", f"{CORE}/pods")["items"]:
                self.reconcile(manifest)
            self.dns.refresh()

    def close(self) -> None:
        self.closing.set()
        self.thread.join()
        for pod in self.pods:
            pod.lost_power = True
            pod.deleted.set()
        for pod in self.pods:
            pod.thread.join()
            pod.cut_power()
