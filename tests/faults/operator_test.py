#!/usr/bin/python3
"""What operators do to real nodes: quick restarts, swapped addresses, old disks, wiped directories, few descriptors."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import resource
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
import unittest

from cluster import PATIENCE_SECONDS, Cluster, Node, free_port, wait_until

CAIRN = sys.argv.pop(1)
FULL = b"max number of clients reached"


def ask(node: Node, *words: str | bytes) -> bytes:
    """Returns the first line of the reply."""
    arguments = [word.encode() if isinstance(word, str) else word for word in words]
    with socket.create_connection(("127.0.0.1", node.port), timeout=PATIENCE_SECONDS) as connection:
        connection.sendall(b"*%d\r\n" % len(arguments) + b"".join(b"$%d\r\n%s\r\n" % (len(a), a) for a in arguments))
        return connection.makefile("rb").readline().strip()


def cairn(node: Node, *words: str) -> str:
    command = [CAIRN, *words, "--address", node.address]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout.decode()


class FewDescriptors(Node):
    limit = 0

    def command(self) -> list[str]:
        return ["prlimit", f"--nofile=32:{self.limit}", *super().command()]


class OperatorTest(unittest.TestCase):
    def test_a_restart_ends_no_lock_early(self) -> None:
        with Cluster(CAIRN) as cluster:
            node = cluster.nodes[0]
            began = time.monotonic()
            self.assertEqual(ask(node, "SET", "lock", "a", "NX", "PX", "60000"), b"+OK")
            node.kill()
            node.start()
            node.wait_ready()
            left_ms = int(ask(node, "PTTL", "lock")[1:])
            self.assertGreaterEqual(left_ms, 60000 - (time.monotonic() - began) * 1000 - 20)

    def test_swapped_addresses(self) -> None:
        with Cluster(CAIRN, nodes=3) as cluster:
            self.assertEqual(ask(cluster.nodes[0], "SET", "k", "v"), b"+OK")
            places = [(node.port, node.address) for node in cluster.nodes]
            for node in cluster.nodes:
                node.kill()
            for i, node in enumerate(cluster.nodes):
                node.port, node.address = places[(i + 1) % 3]
                node.options = cluster.options + ["--join", places[i][1]]
                node.start()
            cluster.wait_healthy()
            self.assertEqual(ask(cluster.nodes[2], "EXISTS", "k"), b":1")
            wait_until(lambda: "Healthy." in cairn(cluster.nodes[0], "status"), "the catalog has the new addresses")

    def test_a_node_put_back_to_an_older_disk_catches_up(self) -> None:
        def applied(node: Node) -> dict[int, int]:
            return {replica["partition"]: replica["applied"] for replica in node.status().get("replicas", [])}

        # One log and few replicas, so that the node soon has every entry that the first one has.
        with Cluster(CAIRN, nodes=3, options=["--shards", "1", "--partitions", "1"]) as cluster:
            first, node = cluster.nodes[0], cluster.nodes[2]
            assert node.process is not None
            node.process.send_signal(signal.SIGSTOP)
            os.waitpid(node.process.pid, os.WUNTRACED)
            shutil.copytree(node.directory, cluster.directory / "snapshot")
            node.process.send_signal(signal.SIGCONT)
            for i in range(50):
                self.assertEqual(ask(first, "SET", f"k{i}", "v"), b"+OK")
            wait_until(lambda: applied(node) == applied(first), "the node has all entries")
            node.kill()
            shutil.rmtree(node.directory)
            (cluster.directory / "snapshot").rename(node.directory)
            node.start()
            wait_until(lambda: applied(node) == applied(first), "the node has all entries again")

    def test_a_node_that_has_not_joined_is_not_healthy(self) -> None:
        with Cluster(CAIRN, nodes=0) as cluster:
            node = cluster.new_node()
            node.options += ["--join", f"127.0.0.1:{free_port()}"]
            node.start()
            wait_until(node.status, "the node answers")
            self.assertIn("this node is in no cluster yet", cairn(node, "status"))

    def test_another_cluster_at_a_members_address_is_reported(self) -> None:
        with Cluster(CAIRN, nodes=3) as cluster:
            wiped, peer = cluster.nodes[0], cluster.nodes[1]
            wiped.kill()
            shutil.rmtree(wiped.directory)
            wiped.start()
            wait_until(lambda: f"another cluster answers at {wiped.address}" in cairn(peer, "status"), "a peer says so")
            wait_until(lambda: "take this address for their node 1" in cairn(wiped, "status"), "the node says so")
            wait_until(lambda: "OtherCluster on node 1" in cairn(wiped, "alerts"), "the node raises the alert")

    def start_with_descriptors(self, cluster: Cluster, limit: int, *options: str) -> Node:
        node = FewDescriptors(cluster.binary, cluster.directory / f"node-{limit}", options)
        node.limit = limit
        cluster.nodes.append(node)
        node.start()
        return node

    def test_a_node_names_a_limit_on_open_files_that_is_too_low(self) -> None:
        with Cluster(CAIRN, nodes=0) as cluster:
            node = self.start_with_descriptors(cluster, 64, "--shards", "2")
            wait_until(lambda: not node.is_alive or "is ready" in node.log.read_text(), "it has started or refused")
            self.assertIn("the limit on open files is 64", node.log.read_text())
            self.assertEqual(node.wait_for_end(), 1)

    def test_many_shards_serve_clients_under_the_usual_limit_on_open_files(self) -> None:
        with Cluster(CAIRN, nodes=0) as cluster:
            node = self.start_with_descriptors(cluster, 1024, "--shards", "112", "--partitions", "1")
            node.wait_ready()
            self.assertEqual(ask(node, "SET", "a", "1"), b"+OK")

    def test_a_node_that_is_full_of_http_clients_is_not_down(self) -> None:
        with Cluster(CAIRN) as cluster, contextlib.ExitStack() as stack:
            first = cluster.nodes[0]
            node = self.start_with_descriptors(cluster, 200, "--shards", "1", "--join", first.address)
            node.wait_ready()
            cluster.wait_healthy()
            for _ in range(30):
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_SECONDS))
                connection.sendall(b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
                connection.recv(1000)
            printed = cairn(first, "status")
            self.assertIn("node 2 is running, but can't be asked: max number of HTTP connections reached", printed)
            self.assertNotRegex(printed, "not answer|no answer|electing|no majority")

    def test_idle_clients_give_their_descriptors_to_the_stores(self) -> None:
        def connect(request: bytes = b"PING\r\n") -> tuple[socket.socket, bytes]:
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_SECONDS))
            connection.sendall(request)
            return connection, connection.recv(100)

        with Cluster(CAIRN, nodes=0) as cluster, contextlib.ExitStack() as stack:
            node = self.start_with_descriptors(cluster, 200, "--shards", "1", "--engine-write-buffer", "1MiB")
            node.wait_ready()
            writer, _ = connect()
            idle = [connect() for _ in range(100)]
            self.assertEqual({reply for _, reply in idle}, {b"+PONG\r\n", b"-ERR %s\r\n" % FULL})
            admitted = [connection for connection, reply in idle if reply == b"+PONG\r\n"]
            # As if gigabytes of the engine's files had taken the rest.
            assert node.process is not None
            limit = len(os.listdir(f"/proc/{node.process.pid}/fd")) + 4
            resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
            self.assertIn(b"short of file descriptors", admitted[-1].recv(200))
            for i in range(300):
                writer.sendall(b"SET k%d %s\r\n" % (i, os.urandom(10000).hex().encode()))
                self.assertEqual(writer.recv(100), b"+OK\r\n")
            wait_until(lambda: node.status()["stores"][0]["engine"]["disk_bytes"], "the engine has made a file")
            self.assertEqual(connect()[1], b"-ERR %s\r\n" % FULL)
            self.assertIn("too many clients", cairn(node, "sql", "SELECT 1"))
            cql_options = b"\4\0\0\7\5\0\0\0\0"
            self.assertEqual(connect(cql_options)[1], b"\x84\0\0\7\0\0\0\0\x23\0\0\x10\1\0\x1d" + FULL)
            mongo_header = struct.pack("<4i", 100, 7, 0, 2013)
            reply = connect(mongo_header)[1]
            self.assertEqual(struct.unpack("<5ibi", reply[:25]), (len(reply), 0, 7, 2013, 0, 0, len(reply) - 21))
            self.assertIn(FULL, reply)

    def test_transactions_that_delete_run_on_a_full_disk(self) -> None:
        with Cluster(CAIRN) as cluster:
            node = cluster.nodes[0]
            if shutil.disk_usage(node.directory).free > 2**39:
                self.skipTest("the largest --disk-reserve does not make this disk count as full")
            self.assertEqual(ask(node, "MSET", "a", "1", "b", "2", "c", "3"), b"+OK")
            for table in ("kept", "dropped"):
                cairn(node, "sql", f"CREATE TABLE {table} (id int PRIMARY KEY, name text UNIQUE)")
                self.assertEqual(cairn(node, "sql", f"INSERT INTO {table} VALUES (1, 'a'), (2, 'b')"), "INSERT 0 2\n")
            # The database splits, so that the table lies in another partition than its definition.
            partitions = len(node.status()["partitions"])
            cairn(node, "sql", "INSERT INTO kept SELECT i, i FROM generate_series(10, 3000) i")
            wait_until(lambda: len(node.status()["partitions"]) > partitions, "the database splits")
            node.stop()
            node.options += ["--disk-reserve", "1TiB"]
            node.start()
            wait_until(lambda: "is full" in cairn(node, "status"), "the disk counts as full")
            wait_until(lambda: b"the disk is full" in ask(node, "MSET", "a", "4", "b", "5"), "writes are refused")
            self.assertEqual(ask(node, "DEL", "a", "b", "c"), b":3")
            self.assertIn("the disk is full", cairn(node, "sql", "INSERT INTO kept VALUES (3, 'c')"))
            self.assertEqual(cairn(node, "sql", "DELETE FROM kept WHERE id = 1"), "DELETE 1\n")
            self.assertEqual(cairn(node, "sql", "DROP TABLE dropped"), "DROP TABLE\n")
            self.assertIn("the disk is full", cairn(node, "sql", "CREATE TABLE added (id int)"))

    def test_users_text_is_escaped(self) -> None:
        with Cluster(CAIRN, options=["--zone", "a\x1b[2J\nb"]) as cluster:
            node = cluster.nodes[0]
            options = ["partitioning", "directory", "tenant", "until:\x1b"]
            self.assertEqual(ask(node, "TABLE", "CREATE", "t", *options), b"+OK")
            self.assertEqual(ask(node, "TABLE", "CREATE", "h", "hash-of", "until:\x1b"), b"+OK")
            self.assertEqual(ask(node, "TABLE", "ASSIGN", "t", b"\x07\xff", b"\x07\xfe"), b"+OK")
            for command in (["status"], ["node", "list"], ["table", "list"], ["table", "show", "h"],
                            ["table", "tenants", "t"]):
                self.assertRegex(cairn(node, *command), r"\A[^\x00-\x09\x0b-\x1f]+\Z")
            self.assertIn(r"a\x1b[2J\x0ab", cairn(node, "status"))
            self.assertIn(r"\x07\xfe", cairn(node, "table", "tenants", "t"))
            tenants = json.loads(node.http("GET", "/api/tenants?name=t")[1])["tenants"]
            self.assertEqual([tenant["tenant_hex"] for tenant in tenants], ["07fe", "07ff"])


if __name__ == "__main__":
    unittest.main()
