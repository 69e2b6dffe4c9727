"""A name server for the pods. It answers from the endpoints that Kubernetes publishes, and can be made stale."""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct
import threading
from typing import Any

from control_plane import NAMESPACE, ControlPlane

HEADER_BYTES, TYPE_A, ANSWER, NO_SUCH_NAME, NAME_OF_QUESTION = 12, b"\0\1", 0x8580, 3, 0xC00C


class ClusterDns:
    def __init__(self, api: ControlPlane) -> None:
        self.api = api
        self.frozen = False
        self.names: dict[str, str] = {}
        self.services: dict[str, list[str]] = {}  # the addresses that kube-proxy would choose from
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((api.ip, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def refresh(self) -> None:
        ready: dict[str, list[Any]] = {}
        for part in self.api.call("GET", f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices")["items"]:
            ready.setdefault(part["metadata"]["labels"]["kubernetes.io/service-name"], []).extend(
                endpoint for endpoint in part["endpoints"] or () if endpoint["conditions"]["ready"])
        self.services = {service: [each["addresses"][0] for each in ready[service]] for service in ready}
        if not self.frozen:
            self.names = {f"{each['hostname']}.{service}.{NAMESPACE}.svc.cluster.local": each["addresses"][0]
                          for service in ready for each in ready[service] if "hostname" in each}

    def answer(self, query: bytes) -> bytes:
        at, labels = HEADER_BYTES, []
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        ip, record = self.names.get(".".join(labels)), b""
        if ip and query[at + 1:at + 3] == TYPE_A:
            record = struct.pack("!HHHIH", NAME_OF_QUESTION, 1, 1, 0, 4) + socket.inet_aton(ip)
        header = struct.pack("!5H", ANSWER if ip else ANSWER | NO_SUCH_NAME, 1, bool(record), 0, 0)
        return query[:2] + header + query[HEADER_BYTES:at + 5] + record

    def serve(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(512)
            self.socket.sendto(self.answer(query), sender)
