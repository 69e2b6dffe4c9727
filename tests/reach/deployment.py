"""A cluster as docs/guides/connect.md sets it up: TLS, users, a project, and perhaps the HAProxy file of deploy/."""
# SPDX-License-Identifier: Apache-2.0
import base64
import re
import socket
import subprocess
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator, Sequence

from cluster import Cluster, free_port, wait_until
from projects import Project, create_project

HAPROXY_FILE = Path(__file__).resolve().parents[2] / "deploy" / "haproxy.cfg"


@dataclass
class Deployment:
    cluster: Cluster
    login: Project
    authority: str
    ports: list[int]  # that clients are given
    node_ports: list[int]  # at which they reach each node
    leader_port: int = 0  # of the balancer, for the project's database

    @property
    def is_balanced(self) -> bool:
        return self.ports != self.node_ports

    @property
    def hosts(self) -> str:
        return ",".join(f"localhost:{port}" for port in self.ports)


def wait_published(cluster: Cluster, count: int) -> None:
    wait_until(lambda: all(len(member.get("client_networks", {})) == count
                           for node in cluster.nodes for member in node.status().get("nodes", [{}])),
               "every node knows the addresses of all")


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def haproxy(deployment: Deployment, listeners: Sequence[int]) -> Iterator[None]:
    """The file gets only what its comments ask for: addresses, a path, a login, and lines for further nodes."""
    text = HAPROXY_FILE.read_text().replace("/etc/haproxy/cairn-ca.crt", deployment.authority)
    login = base64.b64encode(f"{deployment.login.user}:{deployment.login.password}".encode()).decode()
    text = text.replace("# http-check send", "http-check send").replace("LOGIN", login)
    text = text.replace("bind :7432", f"bind 127.0.0.1:{deployment.leader_port}")
    third = text[text.index("listen db3"):]
    for number in range(4, len(listeners) + 1):
        text = re.sub("    server db3 .*\n", f"\\g<0>    server db{number} db{number}:7100\n", text)
        text += third.replace("db3", f"db{number}").replace("7003", str(7000 + number))
    for index, port in enumerate(deployment.ports + deployment.node_ports):
        text = text.replace(f"bind :{7000 + index}", f"bind 127.0.0.1:{port}")
    for index, port in enumerate(listeners):
        text = text.replace(f"db{index + 1}:7100", f"127.0.0.1:{port}")
    assert "bind :" not in text and ":7100" not in text
    path = deployment.cluster.directory / "haproxy.cfg"
    path.write_text(text)
    with path.with_suffix(".log").open("w") as log, \
            subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", path], stdout=log, stderr=log) as process:
        try:
            wait_until(lambda: listens(deployment.node_ports[-1]), "HAProxy listens")
            yield
        finally:
            process.kill()


@contextmanager
def deploy(binary: str | Path, is_balanced: bool, nodes: int = 3, options: Sequence[str] = ()) -> Iterator[Deployment]:
    with Cluster(binary, 0, options, aged=False) as cluster, ExitStack() as stack:
        certificates = cluster.directory / "certs"
        subprocess.run([binary, "cert", "node", "--dir", certificates], check=True, stdout=subprocess.DEVNULL)
        cluster.options += ["--tls", str(certificates / "node")]
        mapped, listeners = ([free_port() for _ in range(nodes)] for _ in range(2))
        for outer, inner in zip(mapped, listeners):
            node = cluster.new_node()
            if is_balanced:
                node.options += ["--proxy-from=127.0.0.1", f"--client-networks=balancer=localhost:{outer}@{inner}"]
            node.start()
            node.wait_ready()
        cluster.wait_healthy()
        subprocess.run([binary, "user", "create", "alice", "--role", "admin", "--password-stdin",
                        "--address", node.address, "--tls", certificates / "node"],
                       input=b"a password", check=True, stdout=subprocess.DEVNULL)
        own = [node.port for node in cluster.nodes]
        deployment = Deployment(cluster, create_project(node, "shop"), str(certificates / "ca.crt"), own, own)
        if is_balanced:
            wait_published(cluster, 1)
            deployment.ports, deployment.node_ports, deployment.leader_port = [free_port()], mapped, free_port()
            stack.enter_context(haproxy(deployment, listeners))
        yield deployment
