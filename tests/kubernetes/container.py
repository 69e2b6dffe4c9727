"""Runs a container of a pod with bubblewrap: as process 1, as the pod's user, with its mounts and a read-only root.

The image is this machine's /usr, with the binary where the tarball has it, and the Containerfile's settings.
"""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Sequence

from control_plane import API_PORT
from network import Host

CONTAINERFILE = Path(__file__).resolve().parents[2] / "packaging" / "Containerfile"
IMAGE = dict(re.findall(r"^([A-Z]+) (.*)", CONTAINERFILE.read_text(), re.MULTILINE))


def make_root(root: Path, binary: Path, name_server: str) -> None:
    for folder in ("opt/cairn/bin", "etc", "usr", "proc", "dev", IMAGE["WORKDIR"][1:]):
        (root / folder).mkdir(parents=True)
    for folder in ("bin", "lib", "lib64"):
        (root / folder).symlink_to(f"usr/{folder}")
    shutil.copy(binary, root / "opt/cairn/bin/cairn")
    (root / "etc/resolv.conf").write_text(f"nameserver {name_server}\noptions ndots:5\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")


class Container:
    def __init__(self, pod: Any, spec: Any, root: Path, volumes: dict[str, Path], host: Host, api_ip: str) -> None:
        self.spec, self.host = spec, host
        self.process: subprocess.Popen[bytes] | None = None
        self.variables = dict(pair.split("=") for pair in IMAGE["ENV"].split())
        self.variables |= {"KUBERNETES_SERVICE_HOST": api_ip, "KUBERNETES_SERVICE_PORT": str(API_PORT)}
        for variable in spec.get("env", ()):
            if "valueFrom" in variable:
                part, field = variable["valueFrom"]["fieldRef"]["fieldPath"].split(".")
                self.variables[variable["name"]] = pod[part][field]
            else:
                self.variables[variable["name"]] = self.expand(variable.get("value", ""))
        self.sandbox = ["bwrap", "--ro-bind", str(root), "/", "--ro-bind", "/usr", "/usr", "--proc", "/proc", "--dev",
                        "/dev", "--unshare-pid", "--as-pid-1", "--chdir", IMAGE["WORKDIR"]]
        for mount in spec["volumeMounts"]:
            (root / mount["mountPath"][1:]).mkdir(parents=True, exist_ok=True)
            self.sandbox += ["--ro-bind" if mount.get("readOnly") else "--bind", str(volumes[mount["name"]]),
                             mount["mountPath"]]
        user = pod["spec"]["securityContext"]
        self.sandbox += ["setpriv", f"--reuid={user['runAsUser']}", f"--regid={user['runAsGroup']}",
                         f"--groups={user['fsGroup']}", "--inh-caps=-all", "--bounding-set=-all", "--no-new-privs"]

    def expand(self, text: str) -> str:
        """As Kubernetes does: $(NAME) if that is defined, and $$."""
        return re.sub(r"\$\$|\$\((\w+)\)", lambda m: str(self.variables.get(m[1], m[0])) if m[1] else "$", text)

    def spawn(self, command: Sequence[str], output: Any) -> subprocess.Popen[bytes]:
        with self.host.entered():
            return subprocess.Popen([*self.sandbox, *command], env=self.variables, stdin=subprocess.DEVNULL,
                                    stdout=output, stderr=subprocess.STDOUT, start_new_session=True)

    def start(self, log: Path) -> subprocess.Popen[bytes]:
        command = self.spec.get("command", json.loads(IMAGE["ENTRYPOINT"])) + self.spec.get("args", [])
        with log.open("ab") as output:
            self.process = self.spawn(list(map(self.expand, command)), output)
        return self.process

    def execute(self, command: Sequence[str], seconds: float) -> tuple[bool, str]:
        with self.spawn(command, subprocess.PIPE) as process:
            try:
                printed = process.communicate(timeout=seconds)[0].decode()
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                return False, "timed out"
        return process.returncode == 0, printed

    def probe(self, probe: Any) -> tuple[bool, str]:
        if "exec" in probe:
            return self.execute(probe["exec"]["command"], probe["timeoutSeconds"])
        get, tls = probe["httpGet"], ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        assert get["scheme"] == "HTTPS"
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        port = next(port["containerPort"] for port in self.spec["ports"] if port["name"] == get["port"])
        connection = http.client.HTTPSConnection(self.host.ip, port, timeout=probe["timeoutSeconds"], context=tls)
        try:
            with closing(connection):
                connection.request("GET", get["path"])
                response = connection.getresponse()
                return response.status < 400, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return False, str(error)

    def stop(self, grace_seconds: float) -> None:
        assert self.process is not None
        if "lifecycle" in self.spec:
            assert self.execute(self.spec["lifecycle"]["preStop"]["exec"]["command"], grace_seconds)[0]
        for pid in subprocess.run(["pgrep", "-P", str(self.process.pid)], capture_output=True).stdout.split():
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal.Signals[IMAGE["STOPSIGNAL"]])
        self.process.wait(grace_seconds)

    def kill(self) -> None:
        if self.process is not None and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
