"""What the tests of logins share: commands, and thin clients that can log in or not."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json
import os
import socket
import ssl
import subprocess
import sys
from pathlib import Path

from cluster import PATIENCE_SECONDS, wait_until
from pymongo import MongoClient

CAIRN = str(Path(sys.argv[1]).resolve())


def password_of(user):
    return f"secret of {user}: é"


def run(*command, stdin="", **variables):
    done = subprocess.run([str(word) for word in command], input=stdin, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, env=os.environ | variables)
    return done.stdout + done.stderr


def expect(text, *command, **options):
    output = run(*command, **options)
    assert text in output, f"{command} printed {output[:500]!r}, without {text!r}"
    return output


class Client:
    """One user at one node. The user None does not log in. `authority` is the path of ca.crt, or None without TLS."""

    def __init__(self, node, user, authority=None, password=None):
        self.node, self.user, self.authority = node, user, authority
        self.password = password or password_of(user)
        self.tls = ssl.create_default_context(cafile=authority) if authority else None

    def cairn(self, *words, stdin=""):
        variables = {"CAIRN_TLS": str(Path(self.authority).parent)} if self.authority else {}
        if self.user:
            variables |= {"CAIRN_USER": self.user, "CAIRN_PASSWORD": self.password}
        return run(CAIRN, words[0], "--address", self.node.address, *words[1:], stdin=stdin, **variables)

    def http(self, method, path, body=None, headers=None, read=True):
        headers = dict(headers or {})
        if self.user:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        if isinstance(body, dict):
            body, headers["Content-Type"] = json.dumps(body), "application/json"
        connection = http.client.HTTPConnection(self.node.host, self.node.port, timeout=PATIENCE_SECONDS)
        connection.sock = self.connect()
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        if not read:
            return response
        answer = response.status, response.read()
        connection.close()
        return answer

    def manage(self, verb, **fields):
        status, body = self.http("POST", f"/api/users/{verb}", fields)
        assert status == 200, (verb, fields, body)
        return json.loads(body)

    def wait_known(self):
        """Users reach other nodes a moment after the one that was asked."""
        wait_until(lambda: self.user.encode() in self.http("GET", "/api/users/self")[1], f"{self.user} is known")
        return self

    def connect(self):
        plain = socket.create_connection((self.node.host, self.node.port), PATIENCE_SECONDS)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.tls.wrap_socket(plain, server_hostname=self.node.host) if self.tls else plain

    def redis(self):
        connection = Redis(self.connect())
        if self.user:
            assert connection.call("AUTH", self.user, self.password) == "OK"
        return connection

    def mongo(self):
        options = {"username": self.user, "password": self.password} if self.user else {}
        if self.authority:
            options |= {"tls": True, "tlsCAFile": self.authority}
        return MongoClient(self.node.address, serverSelectionTimeoutMS=1000 * PATIENCE_SECONDS, **options)

    def psql(self, *statements, database="cairn"):
        security = f"sslmode=verify-full sslrootcert={self.authority}" if self.authority else "sslmode=disable"
        target = f"host={self.node.host} port={self.node.port} user={self.user or 'x'} dbname={database} {security}"
        return run("psql", "-XAtw", "-v", "VERBOSITY=verbose", target, *(f"--command={text}" for text in statements),
                   **({"PGPASSWORD": self.password} if self.user else {}))


class Redis:
    """Errors are returned as text that begins with '-'; a closed connection gives None."""

    def __init__(self, connection):
        self.connection = connection
        self.input = connection.makefile("rb")

    def send(self, *words):
        encoded = [str(word).encode() for word in words]
        self.connection.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded))

    def receive(self):
        line = self.input.readline().decode()[:-2]
        if line[:1] in ("*", "%") and line != "*-1":
            return [self.receive() for _ in range(int(line[1:]) * (2 if line[0] == "%" else 1))]
        if line[:1] == "$" and line != "$-1":
            return self.input.read(int(line[1:]) + 2)[:-2].decode(errors="replace")
        return None if not line else line if line[0] == "-" else line[1:]

    def call(self, *words):
        self.send(*words)
        return self.receive()
