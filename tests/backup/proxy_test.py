#!/usr/bin/python3
"""Backups reach S3 through a proxy and never past it, at the SDKs' endpoint, and by a bucket's host name."""
# SPDX-License-Identifier: Apache-2.0
import base64
import select
import socket
import socketserver
import sys
import threading

from backup_client import ENVIRONMENT, cairn, keys_client, next_second, refused
from cluster import Cluster, by_tier, free_port
from mock_aws import Identities, Store, make_certificate
from schedule_client import wait_archived

HOST = "127.1"  # Cairn takes it for a name, and the resolver reads it as 127.0.0.1 without asking anybody
LOGIN = "Proxy-Authorization: Basic " + base64.b64encode(b"me:p@ss").decode()
for name in [name for name in ENVIRONMENT if name.lower().endswith("_proxy")]:
    del ENVIRONMENT[name]


class Relay(socketserver.StreamRequestHandler):
    """Opens a tunnel, or forwards one request. Whatever the host, it connects to loopback."""
    server: "Proxy"

    def handle(self):
        head = []
        while line := self.rfile.readline().decode().strip():
            head.append(line)
        method, target, version = head[0].split()
        self.server.asked.append((method, target))
        if LOGIN not in head:
            self.wfile.write(b"HTTP/1.1 407 No\r\nContent-Length: 2\r\nConnection: close\r\n\r\nno")
            return
        address, _, path = target.removeprefix("http://").partition("/")
        with socket.create_connection(("127.0.0.1", int(address.split(":")[1]))) as service:
            if method == "CONNECT":
                self.wfile.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
                self.tunnel(service)
                return
            assert target.startswith("http://")
            headers = [line for line in head[1:] if line != LOGIN] + ["Connection: close", "Via: proxy"]
            length = sum(int(line.split()[1]) for line in headers if line.startswith("Content-Length"))
            service.sendall("\r\n".join([f"{method} /{path} {version}", *headers, "", ""]).encode()
                            + self.rfile.read(length))
            with service.makefile("rb") as answer:
                self.wfile.write(answer.read().replace(b"\r\n", b"\r\nConnection: close\r\n", 1))

    def tunnel(self, service):
        self.server.ports.add(service.getsockname()[1])
        other = {service: self.connection, self.connection: service}
        try:
            while data := (source := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[source].sendall(data)
        except ConnectionError:
            pass


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = allow_reuse_address = True
    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", free_port()), Relay)
        self.asked, self.ports = [], set()
        self.url = f"http://me:p%40ss@127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


def watch(store):
    def note(request):
        assert "Proxy-Authorization" not in request.headers
        is_by_proxy = "Via" in request.headers or request.client_address[1] in proxy.ports
        routes.add("proxy" if is_by_proxy else "direct")

    store.interfere = note


def endpoint(store, host=HOST):
    return store.service.url.replace("127.0.0.1", host)


def routes_of_backup(url, place="s3://vault/shop", **variables):
    routes.clear()
    proxy.asked.clear()
    proxy.ports.clear()
    cairn(node, "backup", "create", "--to", place, "--s3-endpoint", url, "--keep", "1", **(keys | variables))
    assert "is whole" in cairn(node, "backup", "verify", "--from", place, "--s3-endpoint", url, **(keys | variables))
    return routes


def proxies_are_used():
    assert routes_of_backup(endpoint(secure), HTTPS_PROXY=proxy.url) == {"proxy"}
    assert set(proxy.asked) == {("CONNECT", f"{HOST}:{secure.service.server_port}")}
    assert routes_of_backup(endpoint(plain), http_proxy=proxy.url.removeprefix("http://")) == {"proxy"}
    for other in "27.1", "example.com,10.0.0.0/8", f"{HOST}:1":
        assert routes_of_backup(endpoint(secure), HTTPS_PROXY=proxy.url, NO_PROXY=other) == {"proxy"}, other


def exceptions_never_reach_the_proxy():
    for url, variables in ((endpoint(plain), {"HTTPS_PROXY": proxy.url}),
                           (plain.service.url, {"HTTP_PROXY": proxy.url}),
                           (secure.service.url, {"HTTPS_PROXY": proxy.url}),
                           *((endpoint(plain), {"HTTP_PROXY": proxy.url, "no_proxy": listed})
                             for listed in ("*", f"example.com, {HOST}", ".1", f"{HOST}:{plain.service.server_port}"))):
        assert routes_of_backup(url, **variables) == {"direct"} and not proxy.asked, variables


def only_sts_is_asked_through_the_proxy():
    for source, is_by_proxy in ("web", True), ("instance", False):
        variables = {name: value.replace("127.0.0.1", HOST) for name, value in identities.variables[source].items()}
        proxy.asked.clear()
        cairn(node, "backup", "list", "--from", "s3://vault/shop", "--s3-endpoint", plain.service.url,
              HTTP_PROXY=proxy.url, **variables)
        assert source in plain.signers() and bool(proxy.asked) == is_by_proxy, (source, proxy.asked)


def a_proxy_that_fails_is_not_bypassed():
    for store, name in (plain, "HTTP_PROXY"), (secure, "HTTPS_PROXY"):
        for url in "socks5://127.0.0.1:1", proxy.url.replace("me:", "you:"), f"http://127.0.0.1:{free_port()}":
            routes.clear()
            cairn(node, "backup", "list", "--from", "s3://vault/shop", "--s3-endpoint", endpoint(store), code=1,
                  **(keys | {name: url}))
            assert not routes, url
            if by_tier(store is secure, False):  # each failure to connect takes seconds of attempts
                break


def the_variable_of_s3_goes_first():
    cairn(node, "backup", "create", "--to", "s3://vault/both", AWS_ENDPOINT_URL=plain.service.url,
          AWS_ENDPOINT_URL_S3=secure.service.url, **keys)
    assert secure.names("vault/both/") and not plain.names("vault/both/")


def a_tunnel_checks_the_name():
    said = cairn(node, "backup", "list", "--from", "s3://vault/shop", "--s3-endpoint", endpoint(secure, "127.0.1"),
                 HTTPS_PROXY=proxy.url, code=1, **keys)
    assert "through the proxy" in said and "p%40ss" not in said, said
    assert "certificate" in said, said


def the_host_names_the_bucket():
    secure.bucket_of_host = {f"{HOST}:{secure.service.server_port}": "127"}
    assert routes_of_backup(by_host, "s3://127/shop") == {"direct"}
    assert routes_of_backup(by_host, "s3://127/shop", HTTPS_PROXY=proxy.url) == {"proxy"}
    assert len(secure.names("127/shop/manifests/")) == 1 and not secure.names("127/127/")
    refused("is not of the form", node, "backup", "list", "--from", "s3://127", "--s3-endpoint",
            endpoint(secure, "127.{bucket}"), **keys)
    routes.clear()
    cairn(node, "backup", "schedule", "set", "--to", "s3://127/own", "--s3-endpoint", by_host, "--every", "1h",
          "--archive")
    wait_archived(node, next_second())
    assert routes == {"proxy"} and secure.names("127/own/manifests/")


with Cluster(sys.argv[1], 0) as cluster:
    identities, certificate = Identities(cluster.directory), make_certificate(cluster.directory)
    plain, secure, proxy = Store(identities), Store(identities, certificate), Proxy()
    keys = identities.issue("test").variables() | {"SSL_CERT_FILE": str(certificate)}
    routes: set[str] = set()
    watch(plain)
    watch(secure)
    by_host = endpoint(secure, "{bucket}.1")
    node = cluster.new_node()
    node.options += ["--backup-places", f"{by_host}/127/own"]
    node.variables |= keys | {"https_proxy": proxy.url, "no_proxy": "example.com"}
    node.start()
    node.wait_ready()
    keys_client(node).set("key", "value")
    proxies_are_used()
    exceptions_never_reach_the_proxy()
    only_sts_is_asked_through_the_proxy()
    a_proxy_that_fails_is_not_bypassed()
    the_variable_of_s3_goes_first()
    a_tunnel_checks_the_name()
    the_host_names_the_bucket()
