"""The chart, installed as the manual says into a Kubernetes of six nodes in three zones, and a client that writes."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import random
import signal
import subprocess
import tempfile
import threading
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, Callable, Iterator

import psycopg2

from cluster import PATIENCE_SECONDS, wait_until
from container import make_root
from control_plane import CHART, NAMESPACE, ControlPlane, kubernetes_programs
from kubelet import Kubelet, Pod
from network import Network, skip_unless_possible

SERVICE, DOMAIN = f"db.{NAMESPACE}.svc.cluster.local", f"db-nodes.{NAMESPACE}.svc.cluster.local"
USER, PASSWORD = "alice", "correct $horse 'battery'"
# No control group limits these pods, so the settings do. Moves are not spread over a minute.
VALUES = "image.repository=cairn,settings.shards=2,settings.memory=256MiB,settings.move-spread=0s"
ZONES = {f"machine-{number}": f"zone-{number % 3}" for number in range(6)}
FILE = "/usr/bin/bash"  # any that is large enough to be stored in chunks
LOG_LINES = 20


class Release:
    def __init__(self, binary: Path, api: ControlPlane, kubelet: Kubelet) -> None:
        self.api, self.kubelet, self.certificates = api, kubelet, api.directory / "certs"
        self.acknowledged: list[int] = []
        self.failed: list[int] = []  # these may have been applied
        self.fewest_ready = 0  # pods behind the service, since the writer began
        self.began = time.monotonic()
        subprocess.run([binary, "cert", f"db,{SERVICE},*.{DOMAIN}", "--dir", self.certificates], check=True)
        api.run("kubectl", "create", "secret", "generic", "db-tls", f"--from-file={self.certificates}/db")
        api.run("kubectl", "create", "secret", "generic", "db-admin", f"--from-literal=username={USER}",
                f"--from-literal=password={PASSWORD}")

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:4.0f} s: {text}", flush=True)

    def wait(self, condition: Callable[[], object], what: str) -> None:
        def paced() -> object:
            time.sleep(0.3)
            assert not self.kubelet.failures
            return condition()

        wait_until(paced, what)
        self.say(what)

    def helm(self, *options: str) -> None:
        self.api.run("helm", "upgrade", "--install", "db", CHART, "--set", VALUES, *options)
        self.say(" ".join(["helm has ended", *options]))

    def sync(self, *options: str) -> None:
        """As Argo CD does: it renders a first installation, runs its pre-upgrade hooks, and applies the rest."""
        file = self.api.directory / "rendered.yaml"
        file.write_text(self.api.run("helm", "template", "db", CHART, "-n", NAMESPACE, "--set", VALUES, *options))
        lines = self.api.run("kubectl", "create", "--dry-run=client", "-f", file, "-o", r'jsonpath={@}{"\n"}')
        objects = [json.loads(line) for line in lines.splitlines()]

        def note(each: Any, name: str) -> str:
            return str(each["metadata"].get("annotations", {}).get(name, ""))

        def kubectl(verb: str, items: list[Any], *more: str) -> None:
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
            self.api.run("kubectl", verb, "-f", file, *more)

        hooks = [each for each in objects if "pre-upgrade" in note(each, "helm.sh/hook")]
        for hook in sorted(hooks, key=lambda each: int(note(each, "helm.sh/hook-weight") or 0)):
            kubectl("apply", [hook])
            if hook["kind"] == "Job":
                kubectl("wait", [hook], "--for=condition=Complete", f"--timeout={PATIENCE_SECONDS}s")
        kubectl("delete", hooks)
        kubectl("apply", [each for each in objects if not note(each, "helm.sh/hook")])
        self.say(" ".join(["the sync has ended", *options]))

    def pods(self, prefix: str) -> list[Pod]:
        return [pod for pod in self.kubelet.pods if pod.name.startswith(prefix)]

    def pod(self, number: int) -> Pod:
        return self.pods(f"db-{number}")[-1]

    def has_logged(self, prefix: str, text: str) -> bool:
        return any(text in pod.log.read_text() for pod in self.pods(prefix)[-1:])

    def shell(self, command: str, number: int = 0) -> str:
        """As `kubectl exec` would."""
        succeeded, printed = self.pod(number).containers[-1].execute(["sh", "-ec", command], PATIENCE_SECONDS)
        assert succeeded, f"{command}: {printed}"
        return printed

    def status(self, number: int = 0) -> Any:
        return json.loads(self.shell("cairn status --json", number))

    def members(self, number: int = 0) -> dict[int, Any]:
        return {node["id"]: node for node in self.status(number)["nodes"] if node["state"] != "removed"}

    def serving(self) -> list[str]:
        return self.kubelet.dns.services.get("db", [])

    def wait_healthy(self, count: int) -> None:
        self.wait(lambda: len(self.serving()) == sum(pod.ready for pod in self.kubelet.pods) == count,
                  f"{count} pods are ready")
        self.wait(lambda: "Healthy." in self.shell("cairn status || true"), "the cluster is healthy")
        assert len(self.members()) == count

    def sql(self, ip: str, statement: str, password: str = PASSWORD) -> list[int]:
        with closing(psycopg2.connect(host=SERVICE, hostaddr=ip, port=7000, dbname="cairn", user=USER,
                                      password=password, sslmode="verify-full", connect_timeout=10, keepalives_idle=2,
                                      keepalives_interval=1, tcp_user_timeout=5000,
                                      sslrootcert=self.certificates / "ca.crt")) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statement)
            return [row[0] for row in cursor] if cursor.description else []

    def write(self, ending: threading.Event) -> None:
        """Each row goes through a new connection to a pod behind the service."""
        for number in itertools.takewhile(lambda _: not ending.wait(0.05), itertools.count()):
            serving = self.serving()
            self.fewest_ready = min(self.fewest_ready, len(serving))
            try:
                if serving:
                    self.sql(random.choice(serving), f"INSERT INTO written VALUES ({number})")
                    self.acknowledged.append(number)
            except psycopg2.Error as error:
                self.failed.append(number)
                self.say(f"a write failed: {str(error).splitlines()[0]}")

    def wait_for_writes(self) -> None:
        wanted = len(self.acknowledged) + 20
        self.wait(lambda: len(self.acknowledged) >= wanted, "writes are acknowledged")

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Afterwards, every pod must have all acknowledged rows, and a file that was stored before."""
        self.sql(self.serving()[0], "CREATE TABLE written (number int PRIMARY KEY)")
        self.shell(f"cairn bucket create files; cairn fs cp {FILE} cairn:/files/kept")
        self.fewest_ready, ending = len(self.serving()), threading.Event()
        writer = self.kubelet.in_thread(lambda: self.write(ending))
        try:
            self.wait_for_writes()
            yield
            self.wait_for_writes()
        finally:
            ending.set()
            writer.join()
        assert self.serving()
        for ip in self.serving():
            found = self.sql(ip, "SELECT number FROM written ORDER BY number")
            assert [number for number in found if number not in self.failed] == self.acknowledged
        self.shell(f"cairn fs cat /files/kept | cmp - {FILE}; cairn check")
        self.say(f"all {len(self.acknowledged)} acknowledged writes are there; {len(self.failed)} writes had failed")


@contextmanager
def kubernetes(binary: Path) -> Iterator[Release]:
    """The secrets exist, and the chart is not installed yet."""
    skip_unless_possible()
    programs = kubernetes_programs()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-kubernetes-")))
        network = stack.enter_context(Network(hosts=12, delay_us=1000))
        api = stack.enter_context(ControlPlane(programs, directory, network.own.ip))
        failures: list[str] = []
        try:
            api.start(binary)
            make_root(directory / "root", binary, api.ip)
            kubelet = stack.enter_context(closing(Kubelet(api, directory / "root", network.hosts)))
            failures = kubelet.failures
            for name, zone in ZONES.items():
                kubelet.add_node(name, zone)
            yield Release(binary, api, kubelet)
            assert not failures
            for pod in kubelet.pods:
                if pod.spec["restartPolicy"] == "Always" and "was removed" not in pod.log.read_text():
                    allowed = [-signal.SIGKILL] if pod.lost_power else [0] if pod.deleted.is_set() else []
                    assert pod.exit_codes == allowed, f"{pod.name} ended with {pod.exit_codes}"
        except BaseException:
            for log in sorted(directory.glob("*.log"), reverse=True):
                print(f"== the end of {log.name}", *log.read_text(errors="replace").splitlines()[-LOG_LINES:], sep="\n")
            print(*failures, flush=True)
            raise
