"""A Redis client that hides nothing: it neither reconnects nor raises on an error reply."""
# SPDX-License-Identifier: Apache-2.0
import socket
import ssl
from typing import Any

from cluster import PATIENCE_SECONDS, Node
from projects import Project

CLOSED = "the connection is closed"


class Redis:
    """Commands are inline, as in telnet. Replies are text, lists or None; an error begins with '-'."""

    def __init__(self, node: Node, project: Project | None = None, tls: ssl.SSLContext | None = None) -> None:
        plain = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
        self.socket = tls.wrap_socket(plain, server_hostname=node.host) if tls else plain
        self.input = self.socket.makefile("rb")
        if project is not None:
            assert self.call(auth(project)) == "OK"

    def send(self, *commands: str) -> None:
        self.socket.sendall("".join(command + "\r\n" for command in commands).encode())

    def receive(self) -> Any:
        line = self.input.readline().decode("latin1")[:-2]
        if line in ("*-1", "$-1", "_"):
            return None
        if line[:1] in ("*", "%"):
            return [self.receive() for _ in range(int(line[1:]) * (2 if line[0] == "%" else 1))]
        if line[:1] == "$":
            return self.input.read(int(line[1:]) + 2)[:-2].decode("latin1")
        if line[:1] == ":":
            return int(line[1:])
        return line.removeprefix("+") or CLOSED

    def pipeline(self, *commands: str) -> list[Any]:
        self.send(*commands)
        return [self.receive() for _ in commands]

    def call(self, command: str) -> Any:
        return self.pipeline(command)[0]


def auth(project: Project) -> str:
    return f"AUTH {project.user} {project.password}"
