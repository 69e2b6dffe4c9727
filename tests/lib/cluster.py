#!/usr/bin/python3
"""Real Cairn nodes on loopback for end-to-end tests. The nodes and their directories are removed however a test ends.

In Python:      with Cluster(sys.argv[1], nodes=3) as cluster: … cluster.port …
Anywhere else:  tests/lib/cluster.py [--nodes N] CAIRN COMMAND [ARGUMENT …]
                runs COMMAND with CAIRN_PORT (the last node) and CAIRN_PORTS (all nodes, separated by spaces) set.

Nodes have the settings that users get, except that they are aged: they flush, sweep history and split within seconds,
as others do after hours (see AGED). Benchmarks and the long tests of full/ write enough to age by themselves. A test
that passes other settings says why.

A node that ends without the test having stopped it, killed it or awaited its end fails the test.

Ports come from the range in CAIRN_TEST_PORTS (FIRST-LAST). The default lies below the ports that the kernel gives to
outgoing connections, so that a node finds its port free when it restarts.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import base64
import contextlib
import fnmatch
import http.client
import json
import os
import random
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Sequence, TypeVar

import crashes as _crashes  # noqa: F401
import thread_failures  # noqa: F401

PATIENCE_SECONDS = 180  # for any condition; only a test that is about to fail waits this long
PATIENT = ["--request-timeout", "60s"]  # for long tests, whose requests must outlast a fault or a saturated node
WITHOUT_UNDO = ["--undo-retention", "0s"]  # for tests that wait for history or dropped tables to go
# In the environment, so that a test's own flags win, and binaries of earlier releases ignore the settings they lack.
AGED = {
    "CAIRN_ENGINE_WRITE_BUFFER": "1MiB",
    "CAIRN_ENGINE_FLUSH_INTERVAL": "500ms",
    "CAIRN_SNAPSHOT_HISTORY": "5s",
    "CAIRN_PARTITIONS": "16",  # as if Redis's tables had grown
    "CAIRN_SPLIT_KEYS": "2000",
    "CAIRN_MERGE_AFTER": "10m",  # given, so that a database's parts stay apart and are balanced like any others
    "CAIRN_IDLE_POLL": "0s",  # the tests beside this one need the cores
}
# A sanitizer makes a node several times slower.
SANITIZED = {"CAIRN_REQUEST_TIMEOUT": "60s"}
SANITIZER_BUILDS = ("asan", "tsan")
# Keeps nodes and commands from the keys of the machine that runs the tests.
WITHOUT_AWS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
               "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
LOG_LINES = 12  # of each node, shown when a test fails
OVERLOAD_LINES = 4
CRASH_LOG_LINES = 120  # enough for a sanitizer's report

T = TypeVar("T")
given_ports: set[int] = set()

for inherited in [name for name in os.environ if name.startswith(("AWS_CONTAINER_", "AWS_WEB_", "AWS_PROFILE"))]:
    del os.environ[inherited]
os.environ.update(WITHOUT_AWS)


def wait_until(condition: Callable[[], T], what: str) -> T:
    """Returns the first true result of condition()."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {PATIENCE_SECONDS} s in vain until {what}")
        time.sleep(0.05)
    return result


def is_quick_test() -> bool:
    """Whether the running script is a test, and not one of the long ones."""
    script, tests = Path(sys.argv[0]).resolve(), Path(__file__).resolve().parents[1]
    return tests in script.parents and script.parent.name != "full"


def is_sanitized(binary: str | Path) -> bool:
    return Path(binary).resolve().parent.name in SANITIZER_BUILDS


def by_tier(quick: T, full: T) -> T:
    """Lets a test do less in the quick tier than in the full one."""
    return quick if "CAIRN_TEST_QUICK" in os.environ else full


def is_failure(error: BaseException | None) -> bool:
    return bool(error.code) if isinstance(error, SystemExit) else error is not None


def is_distributed_test() -> bool:
    """The runner repeats SQL's tests on three nodes, with every query sent to workers."""
    return "cairn.distribute=always" in os.environ.get("PGOPTIONS", "")


def free_port() -> int:
    first, last = map(int, os.environ.get("CAIRN_TEST_PORTS", "20000-32000").split("-"))
    for port in random.SystemRandom().sample(range(first, last + 1), last + 1 - first):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in given_ports:
            given_ports.add(port)
            return port
    raise AssertionError(f"no port from {first} to {last} is free")


class Node:
    def __init__(self, binary: Path, directory: Path, options: Sequence[str], address: str | None = None) -> None:
        self.binary = binary
        self.directory = directory
        self.options = list(options)
        self.address = address or f"127.0.0.1:{free_port()}"
        self.host, port = self.address.split(":")
        self.port = int(port)
        self.log = directory.with_suffix(".log")
        self.variables: dict[str, str] = {}  # added to its environment
        self.settings: dict[str, str] = {}  # the same, from its cluster
        self.login: tuple[str, str] | None = None  # the user and the password of requests to it
        self.process: subprocess.Popen[bytes] | None = None
        self.crashes: list[int] = []  # the exit codes of its processes that ended unasked

    @property
    def is_started(self) -> bool:
        return self.process is not None

    @property
    def is_alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def command(self) -> list[str]:
        return [str(self.binary), "serve", "--listen", self.address, "--data", str(self.directory), *self.options]

    def start(self) -> None:
        """Returns at once; see wait_ready."""
        assert self.process is None, f"the node at {self.address} was neither stopped nor killed"
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=os.environ | self.settings | self.variables)

    def stop(self) -> None:
        """Stops the node in order. A sanitizer's report makes its exit code, and so this call, fail."""
        assert self.process is not None and self.is_alive, f"the node at {self.address} is not running"
        self.process.terminate()
        code = self.wait_for_end()
        assert code == 0, f"the node at {self.address} ended with {code}"

    def kill(self) -> None:
        if self.process is not None:
            was_alive = self.is_alive
            self.process.kill()
            code = self.wait_for_end()
            if not was_alive or code != -signal.SIGKILL:
                self.crashes.append(code)

    def wait_for_end(self) -> int:
        """For a node that the test expects to end. Returns its exit code."""
        assert self.process is not None
        code = self.process.wait(PATIENCE_SECONDS)
        self.process = None
        return code

    def tls(self) -> ssl.SSLContext:
        """For a client that presents this node's own certificate."""
        files = Path(self.options[self.options.index("--tls") + 1])
        context = ssl.create_default_context(cafile=files / "ca.crt")
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
        return context

    def login_header(self) -> dict[str, str]:
        if self.login is None:
            return {}
        return {"Authorization": "Basic " + base64.b64encode(":".join(self.login).encode()).decode()}

    def http(self, method: str, path: str, body: str | None = None,
             more_headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE_SECONDS)
        if "--tls" in self.options:
            connection = http.client.HTTPSConnection(self.host, self.port, timeout=PATIENCE_SECONDS, context=self.tls())
        try:
            headers = {"Content-Type": "application/json"} if body else {}
            connection.request(method, path, body, headers | self.login_header() | (more_headers or {}))
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def status(self) -> dict[str, Any]:
        """The node's /status.json; empty while it does not answer."""
        assert self.is_alive, f"the node at {self.address} is not running"
        try:
            code, body = self.http("GET", "/status.json")
        except (OSError, http.client.HTTPException):
            return {}
        return dict(json.loads(body)) if code == 200 else {}

    def metrics(self, *names: str) -> list[float]:
        """The sum of each metric over its labels."""
        def total(name: str) -> float:
            values = [float(line.split()[-1]) for line in lines if line.startswith((name + " ", name + "{"))]
            assert values, f"there is no metric {name}"
            return sum(values)

        lines = self.http("GET", "/metrics")[1].decode().splitlines()
        return list(map(total, names))

    def metric(self, name: str) -> float:
        return self.metrics(name)[0]

    def resident_mib(self) -> float:
        """0 while it does not run."""
        process = self.process
        try:
            pages = int(Path(f"/proc/{process.pid}/statm").read_text().split()[1]) if process else 0
        except OSError:
            return 0
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20

    def disk_mib(self, pattern: str = "*") -> float:
        """Of the files in its directory whose names match. One with several names counts once."""
        sizes = {}
        for folder, _, names in os.walk(self.directory):
            for name in fnmatch.filter(names, pattern):
                with contextlib.suppress(FileNotFoundError):
                    facts = Path(folder, name).stat()
                    sizes[facts.st_ino] = facts.st_size
        return sum(sizes.values()) / 2**20

    def found_cluster(self) -> None:
        """For a first node that does not found one by itself. Earlier releases have done so by now."""
        wait_until(self.status, f"the node at {self.address} answers")
        code, body = self.http("POST", "/api/init")
        assert code == 200 or b"in a cluster already" in body, body

    def wait_ready(self) -> None:
        wait_until(lambda: self.status().get("health", {}).get("ready"), f"the node at {self.address} is ready")


class Cluster:
    def __init__(self, binary: str | Path, nodes: int = 1, options: Sequence[str] = (), aged: bool = True,
                 variables: Callable[[], dict[str, str]] = dict) -> None:
        self.binary = Path(binary).resolve()
        self.options = list(options)
        self.aged = aged and is_quick_test()
        self.variables = variables  # called for each new node
        self.initial_nodes = 3 if nodes == 1 and is_distributed_test() else nodes
        self.directory = Path(tempfile.mkdtemp(prefix="cairn-test-"))
        self.nodes: list[Node] = []

    @property
    def port(self) -> int:
        """For clients. An aged cluster gives that of its last initial node, which follows where the founder leads."""
        return self.nodes[max(self.initial_nodes - 1, 0) if self.aged else 0].port

    def new_node(self, address: str | None = None) -> Node:
        """Adds a node without starting it. The first founds the cluster, and the others join it."""
        join = ["--join", self.nodes[0].address] if self.nodes else []
        directory = self.directory / f"node-{len(self.nodes) + 1}"
        self.nodes.append(Node(self.binary, directory, self.options + join, address))
        self.nodes[-1].settings = (AGED if self.aged else {}) | (SANITIZED if is_sanitized(self.binary) else {})
        self.nodes[-1].variables = self.variables()
        return self.nodes[-1]

    def wait_healthy(self) -> None:
        """Waits until every running node sees a leader and all wanted replicas for every partition."""
        def healthy(node: Node) -> bool:
            status = node.status()
            health = status.get("health", {})
            problems = ("leaderless", "under_replicated", "replicas_stopped", "catching_up")
            knows_all = len(status.get("nodes", [])) >= len(running)
            return bool(health.get("ready")) and knows_all and not any(health[name] for name in problems)

        running = [node for node in self.nodes if node.is_started]
        try:
            wait_until(lambda: all(healthy(node) for node in running), "the cluster is healthy")
        except AssertionError as error:
            error.add_note("\n".join(f"{node.address}: {node.status().get('health')}" for node in running))
            raise

    def start(self) -> None:
        try:
            for _ in range(self.initial_nodes):
                node = self.new_node()
                node.start()
                node.wait_ready()
            self.wait_healthy()
        except BaseException:
            self.close(failed=True)
            raise

    def close(self, failed: bool) -> None:
        """Raises if a node has crashed, whatever else has happened: a test may leave by sys.exit(0)."""
        for node in self.nodes:
            node.kill()
        crashes = {node.address: node.crashes for node in self.nodes if node.crashes}
        ends = self.ends_of_logs(CRASH_LOG_LINES if crashes else LOG_LINES) if failed or crashes else ""
        shutil.rmtree(self.directory)
        print(ends, end="", file=sys.stderr)  # last, as printing fails if the reader has gone
        assert not crashes, f"these nodes ended by themselves, with these exit codes: {crashes}"

    def ends_of_logs(self, count: int) -> str:
        lines = []
        for log in sorted(self.directory.glob("*.log")):
            lines += [f"== the end of {log.name}", *log.read_text(errors="replace").splitlines()[-count:]]
        return "".join(line + "\n" for line in [*lines, *self.signs_of_overload()])

    def signs_of_overload(self) -> list[str]:
        """A node that waits for a core loses its leases. Rivals may then take the locks of its transactions."""
        text = "".join(log.read_text(errors="replace") for log in self.directory.glob("*.log"))
        events = sorted(line for line in text.splitlines() if " store.lost " in line or " loop.stall " in line)
        return ["== the last stalls and lost leases; unless the test caused them, the machine was overloaded",
                *events[-OVERLOAD_LINES:]] if events else []

    def __enter__(self) -> "Cluster":
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        self.start()
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        self.close(failed=is_failure(error))


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs a command against a cluster that is started for it.")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("cairn")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()
    with Cluster(arguments.cairn, arguments.nodes) as cluster:
        ports = {"CAIRN_PORT": str(cluster.port), "CAIRN_PORTS": " ".join(str(node.port) for node in cluster.nodes)}
        code = subprocess.run(arguments.command, env=os.environ | ports).returncode
        if code != 0:
            sys.exit(code)


if __name__ == "__main__":
    main()
