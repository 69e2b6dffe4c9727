"""Kubernetes' own API server, controllers and scheduler, with etcd and Helm, from conda-forge."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import ssl
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from cluster import PATIENCE_SECONDS, wait_until
from conda import conda_environment

CHART = Path(__file__).resolve().parents[2] / "deploy" / "helm" / "cairn"
NAMESPACE, API_PORT = "shop", 6443
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONTROLLERS = ("statefulset,job,endpointslice,disruption,persistentvolume-binder,pvc-protection,root-ca-cert-publisher,"
               "garbagecollector")


def kubernetes_programs() -> Path:
    return conda_environment("kubernetes", "kubernetes-helm=4.2", "kubernetes-server=1.34", "kubernetes-client=1.34",
                             "etcd") / "bin"


class Refused(Exception):
    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"{status}: {text}")
        self.status = status


class ControlPlane(ExitStack):
    """Its ports are fixed, so it must be started inside a Network."""

    def __init__(self, programs: Path, directory: Path, ip: str) -> None:
        super().__init__()
        self.programs, self.directory, self.ip = programs, directory, ip
        self.token = os.urandom(16).hex()
        self.certificates = directory / "api" / ip
        self.variables = {"HOME": str(directory), "KUBECONFIG": str(directory / "kubeconfig")}

    def start(self, cairn: Path) -> None:
        subprocess.run([cairn, "cert", self.ip, "--dir", self.certificates.parent], check=True, capture_output=True)
        authority, certificate, key = (self.certificates / name for name in ("ca.crt", "tls.crt", "tls.key"))
        self.tls = ssl.create_default_context(cafile=authority)
        server = f"https://{self.ip}:{API_PORT}"
        (self.directory / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        (self.directory / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": server, "certificate-authority": str(authority)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
        self.serve("etcd", "--data-dir=etcd")
        self.serve("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={self.ip}",
                   f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", "--token-auth-file=tokens",
                   f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}",
                   f"--service-account-issuer={server}", "--service-cluster-ip-range=198.51.100.0/24",
                   "--authorization-mode=RBAC", "--disable-admission-plugins=TaintNodesByCondition")
        wait_until(self.is_ready, "the API server is ready")
        client = ("--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        self.serve("kube-controller-manager", *client, f"--controllers={CONTROLLERS}", f"--root-ca-file={authority}")
        self.serve("kube-scheduler", *client)
        self.call("POST", "/api/v1/namespaces",
                  {"metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})

    def serve(self, name: str, *arguments: str) -> None:
        with (self.directory / f"{name}.log").open("w") as log:
            process = subprocess.Popen([self.programs / name, *arguments], cwd=self.directory, env=self.variables,
                                       stdout=log, stderr=log)
        self.callback(self.enter_context(process).kill)

    def is_ready(self) -> bool:
        try:
            return bool(self.call("GET", "/readyz") == "ok")
        except (OSError, Refused):
            return False

    def call(self, method: str, path: str, body: object = None) -> Any:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with closing(http.client.HTTPSConnection(self.ip, API_PORT, timeout=PATIENCE_SECONDS, context=self.tls)) as api:
            api.request(method, path, None if body is None else json.dumps(body),
                        {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            response = api.getresponse()
            text = response.read().decode()
        if response.status >= 300:
            raise Refused(response.status, text)
        return json.loads(text) if text.startswith("{") else text

    def run(self, program: str, *arguments: object) -> str:
        """Runs helm or kubectl."""
        done = subprocess.run([self.programs / program, *map(str, arguments)], env=self.variables, text=True,
                              capture_output=True)
        if done.returncode != 0:
            raise Refused(done.returncode, done.stdout + done.stderr)
        return done.stdout
