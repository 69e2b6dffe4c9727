"""Three nodes of etcd and of Redis or Valkey, and the programs that load them."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from typing import Iterator, Sequence

from cluster import free_port, wait_until
from rounds import RESULTS, System
from servers import output, scratch, server

HERE = Path(__file__).resolve().parent


@cache
def built(name: str) -> Path:
    """probe, or a Go program of this folder."""
    program = RESULTS / name
    RESULTS.mkdir(parents=True, exist_ok=True)
    if name == "probe":
        output("gcc", "-std=gnu23", "-O2", "-pthread", HERE / "probe.c", "-o", program)
    else:
        paths = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": str(RESULTS / "go")}
        output("go", "build", "-o", program, HERE / name / "main.go", env=os.environ | paths)
    return program


class Members:
    """Three servers, each of which can be ended and started again. They are named by their ports for clients."""

    def __init__(self, name: str, stack: ExitStack) -> None:
        self.stack, self.directory = stack, stack.enter_context(scratch())
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.ports = [free_port() for _ in range(3)]
        self.system = System(name, self.ports, lambda: [process.pid for process in self.processes.values()])

    def launch(self, port: int, command: Sequence[object]) -> None:
        self.processes[port] = self.stack.enter_context(server(command))

    def kill(self, port: int) -> None:
        process = self.processes.pop(port)
        process.kill()
        process.wait()


def etcd_command(name: str, directory: Path, port: int, peers: dict[str, int]) -> list[object]:
    client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peers[name]}"
    return ["etcd", "--name", name, "--data-dir", directory, "--logger", "zap", "--log-level", "error",
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", ",".join(f"{each}=http://127.0.0.1:{at}" for each, at in peers.items())]


class Etcd(Members):
    def __init__(self, stack: ExitStack, settings: Sequence[str] = ()) -> None:
        super().__init__("etcd", stack)
        self.settings, self.peers = settings, {f"m{port}": free_port() for port in self.ports}
        self.version = "etcd " + output("etcd", "--version").split()[2]
        for port in self.ports:
            self.start(port)
        self.leader()

    def start(self, port: int) -> None:
        self.launch(port, [*etcd_command(f"m{port}", self.directory / str(port), port, self.peers), *self.settings])

    def leader(self) -> int:
        """Waits for one."""
        def leading() -> int:
            status = output("etcdctl", "--endpoints", self.system.addresses, "--command-timeout=2s", "endpoint",
                            "status", may_fail=True)
            rows = (line.split(", ") for line in status.splitlines())
            return next((int(row[0].split(":")[1]) for row in rows if row[4] == "true"), 0)

        return wait_until(leading, "etcd has a leader")

    def restart(self) -> None:
        for process in self.processes.values():
            process.terminate()
            process.wait()
        for port in self.ports:
            self.start(port)
        self.leader()


def redis_command(program: str | Path, directory: Path, port: int) -> list[object]:
    directory.mkdir(exist_ok=True)
    return [program, "--port", port, "--bind", "127.0.0.1", "--dir", directory, "--save", "", "--appendonly", "yes",
            "--appendfsync", "always"]


class Redis(Members):
    """A primary and two replicas. Clients use the primary."""

    def __init__(self, stack: ExitStack, name: str, program: str | Path, settings: Sequence[str] = ()) -> None:
        super().__init__(name, stack)
        self.program, self.settings, self.primary = program, settings, self.ports[0]
        self.system.ports = [self.primary]
        self.version = f"{name} " + output(program, "--version").split(" v=")[1].split()[0]
        for port in self.ports:
            self.start(port)
        self.await_replicas()

    def start(self, port: int) -> None:
        follows = [] if port == self.primary else ["--replicaof", "127.0.0.1", self.primary]
        self.launch(port, [*redis_command(self.program, self.directory / str(port), port), *self.settings, *follows])

    def await_replicas(self) -> None:
        def online() -> int:
            return output("redis-cli", "-p", self.primary, "INFO", "replication", may_fail=True).count("state=online")

        wait_until(lambda: online() == 2, f"{self.system.name} has two replicas")


@contextmanager
def valkey(program: Path) -> Iterator[Redis]:
    with ExitStack() as stack:
        yield Redis(stack, "Valkey", program)
