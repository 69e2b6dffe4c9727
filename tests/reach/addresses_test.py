#!/usr/bin/python3
"""Each network is told its own addresses; PROXY headers; Sentinel's replies; cancels and MongoDB behind a balancer."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import re
import select
import socket
import struct
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import bson
import confluent_kafka
import psycopg2
import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, free_port, wait_until
from deployment import wait_published
from projects import create_project

PROXY, OFFICE = "127.0.0.5", "127.0.1.7"
V1, V2 = b"PROXY TCP4 192.0.2.1 192.0.2.2 1234 7000\r\n", b"\r\n\r\n\0\r\nQUIT\n"


def connect(port, source="127.0.0.1"):
    return socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS, (source, 0))


def receive(client, size):
    data = b""
    while len(data) < size:
        part = client.recv(size - len(data))
        assert part, "the connection was closed"
        data += part
    return data


def ask_redis(client, command, header=b""):
    with client, contextlib.suppress(ConnectionResetError):
        client.sendall(header + command.encode() + b"\r\nQUIT\r\n")
        return client.makefile().read()
    return ""


def ask_mongo(client, **command):
    body = bson.encode(command | {"$db": "shop"})
    client.sendall(struct.pack("<5IB", 21 + len(body), 1, 0, 2013, 0, 0) + body)
    return bson.decode(receive(client, int.from_bytes(receive(client, 4), "little") - 4)[17:])


def ask_cql(client, opcode, body):
    client.sendall(struct.pack(">BBHBI", 4, 0, 0, opcode, len(body)) + body)
    return receive(client, int.from_bytes(receive(client, 9)[5:], "big"))


def log_in_sql(client, header):
    body = b"\0\3\0\0user\0app\0database\0cairn\0\0"
    client.sendall(header + struct.pack(">I", 4 + len(body)) + body)
    read_sql(client)


def read_sql(client):
    messages = {}
    while b"Z" not in messages:
        kind, size = struct.unpack(">cI", receive(client, 5))
        messages[kind] = receive(client, size - 4)
    return messages


def bad_settings_are_named():
    for flag, words in [("client-networks=a=db:1", "neither"), ("client-networks=A=db:1@2", "lowercase"),
                        ("client-networks=a=0.0.0.0:1@2", "to connect to"), ("client-networks=a=db:1@70000", "65535"),
                        ("client-networks=a=db:1@2,a=db:2@3", "the name 'a'"), ("proxy-from=10.0.0.0/33", "/33")]:
        done = subprocess.run([sys.argv[1], "serve", "--listen=127.0.0.1:0", f"--data={cluster.directory}/unused",
                               f"--{flag}"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 2 and words in done.stderr, (flag, done.stderr)


def is_told(host, ports, *origin):
    addresses = {f"{host}:{port}" for port in ports}
    listed = set(re.findall(r"(\S+)@", ask_redis(connect(*origin), "CLUSTER NODES")))
    assert listed and listed <= addresses, listed
    master = ask_redis(connect(*origin), "SENTINEL get-master-addr-by-name mymaster").split()
    assert f"{master[2]}:{master[4]}" in addresses, master
    with connect(*origin) as client:
        hello = ask_mongo(client, hello=1)
        assert set(hello["hosts"]) == addresses and hello["me"] == f"{host}:{ports[-1]}", hello
    with connect(*origin) as client:
        ask_cql(client, 1, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0")
        query = b"SELECT native_address, native_port FROM system.peers_v2"
        rows = [struct.pack(">I4BII", 4, 127, 0, 0, 1, 4, port) for port in ports[:-1]]
        wait_until(lambda: all(row in ask_cql(client, 7, struct.pack(">I", len(query)) + query + b"\0\1\0")
                               for row in rows), "CQL lists the peers")


def each_network_has_its_addresses():
    own = [node.port for node in cluster.nodes]
    is_told("127.0.0.1", own, last.port)
    is_told("127.0.0.1", outside, outside[-1], OFFICE)  # the port wins
    is_told("localhost", office, last.port, OFFICE)  # nothing listens there, so nodes can only resolve the name
    for ports in (own, outside):
        client = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{ports[-1]}"})
        wait_until(lambda: {broker.port for broker in client.list_topics().brokers.values()} == set(ports),
                   "Kafka lists the brokers")
    moved = wait_until(lambda: [found for port in outside for found in re.findall(
        r"MOVED \d+ 127.0.0.1:(\d+)", ask_redis(connect(port), "CLIENT CAPA redirect\r\nGET k"))], "a node redirects")
    assert set(map(int, moved)) <= set(outside), moved


def only_listed_proxies_name_clients():
    six = socket.inet_pton(socket.AF_INET6, "2001:db8::1")
    for header, address in [(V1, "192.0.2.1:1234"), (b"PROXY TCP6 2001:db8::1 ::1 5 6\r\n", "[2001:db8::1]:5"),
                            (V2 + b"\x21\x11\0\x10\xc0\0\2\1\xc0\0\2\2\0\7\0\6\4\0\1x", "192.0.2.1:7"),
                            (V2 + b"\x21\x21\0\x24" + six + bytes(16) + b"\0\5\0\6", "[2001:db8::1]:5"),
                            (V2 + b"\x20\0\0\0", PROXY), (b"PROXY UNKNOWN\r\n", PROXY)]:
        assert f" addr={address}" in ask_redis(connect(last.port, PROXY), "CLIENT INFO", header), header
        assert ask_redis(connect(last.port), "PING", header) == "", header
    wait_until(lambda: "is not in --proxy-from" in last.log.read_text(), "the refusal is logged")
    for header in (V1.replace(b"1234", b"65536"), V1.replace(b"TCP4", b"TCP6"), b"PROXY " + b"x" * 200,
                   V2 + b"\x21\x11\0\2ab", V2 + b"\x31\x11\0\0", V2 + b"\x21\x11\xff\xff"):
        assert ask_redis(connect(last.port, PROXY), "PING", header) == "", header
    twice = V1.replace(b"192.0.2.1", PROXY.encode()) + V1
    assert f" addr={PROXY}:1234" in ask_redis(connect(last.port, PROXY), "CLIENT INFO", twice)
    from_office = V1.replace(b"192.0.2.1", OFFICE.encode())
    assert "localhost" in ask_redis(connect(last.port, PROXY), "SENTINEL masters", from_office)
    for node in cluster.nodes * 4:  # some sessions move to the shard that leads their database
        with connect(node.port, PROXY) as client:
            log_in_sql(client, V1)
            query = b"SELECT client_addr FROM pg_stat_activity WHERE pid = pg_backend_pid()\0"
            client.sendall(b"Q" + struct.pack(">I", 4 + len(query)) + query)
            assert b"192.0.2.1" in read_sql(client)[b"D"]


def sentinel_describes_the_nodes():
    sentinel = redis.Sentinel([("127.0.0.1", outside[-1])], min_other_sentinels=2)
    assert sentinel.master_for("mymaster").set("k", "v")
    wait_until(lambda: sorted(port for _, port in [sentinel.discover_master("mymaster"),
                                                   *sentinel.discover_slaves("mymaster")]) == sorted(outside),
               "each node is the master or a replica")
    assert [each["port"] for each in sentinel.sentinels[0].sentinel_sentinels("mymaster")] == outside[:-1]
    assert ask_redis(connect(last.port), "SENTINEL get-master-addr-by-name other").startswith("*-1")
    assert ask_redis(connect(last.port), "SENTINEL ckquorum mymaster").startswith("+OK 3 usable Sentinels")
    assert [module[b"name"] for module in sentinel.master_for("mymaster").module_list()] == [b"ReJSON"]
    assert "No such master" in ask_redis(connect(last.port), "SENTINEL replicas other")


def balanced_connections_end_their_work():
    ids = set()
    for node in cluster.nodes * 2:
        with connect(node.port) as client:
            hello = ask_mongo(client, hello=1, loadBalanced=True)
            assert hello["isWritablePrimary"] and "hosts" not in hello, hello
            ids.add(hello["serviceId"])
    assert len(ids) == 3, ids
    session = {"lsid": {"id": uuid.uuid4()}, "txnNumber": bson.Int64(1), "autocommit": False}
    with connect(last.port) as other:
        assert "serviceId" not in ask_mongo(other, hello=1)
        assert "loadBalanced=true" in ask_mongo(other, getMore=bson.Int64(7), collection="items")["errmsg"]
        assert ask_mongo(other, insert="items", documents=[{}])["n"] == 1
        with connect(last.port) as client:
            ask_mongo(client, hello=1, loadBalanced=True)
            assert ask_mongo(client, find="items", startTransaction=True, **session)["ok"]
        # Each use would keep it from expiring.
        wait_until(lambda: ask_mongo(other, find="items", **session).get("codeName") == "NoSuchTransaction",
                   "the transaction has ended with its connection")


def relay_one_session(listener, from_server):
    with listener.accept()[0] as client, connect(last.port) as server:
        while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
            if source is server:
                from_server.extend(data)
            (client if source is server else server).sendall(data)


def cancel_arrives_at_another_node(**login):
    """libpq does not tell a session's key, so a relay reads it."""
    def cancel():
        with connect(cluster.nodes[0].port) as client:
            client.sendall(struct.pack(">II", 16, 80877102) + from_server.partition(b"K\0\0\0\x0c")[2][:8])
            assert client.recv(1) == b""

    from_server, pool = bytearray(), ThreadPoolExecutor(2)
    with socket.create_server(("127.0.0.1", free_port())) as listener:
        pool.submit(relay_one_session, listener, from_server)
        session = psycopg2.connect(host="127.0.0.1", port=listener.getsockname()[1], dbname="cairn", **login)
    session.autocommit = True
    sleep = pool.submit(session.cursor().execute, "SELECT pg_sleep(1000)")
    wait_until(lambda: sleep.done() or cancel(), "the statement is cancelled")
    assert sleep.exception().pgcode == "57014", sleep.exception()
    session.close()


# As a replica set, the nodes tell MongoDB's drivers their addresses.
with Cluster(sys.argv[1], 0, [*PATIENT, "--mongo-replica-set=rs0", f"--proxy-from={PROXY},::1"]) as cluster:
    outside, office = ([free_port() for _ in range(3)] for _ in range(2))
    for port, unused in zip(outside, office):
        last = cluster.new_node()
        last.options += [f"--client-networks=office=localhost:{unused}@127.0.1.0/24,outside=127.0.0.1:{port}@{port}"]
        last.start()
        last.wait_ready()
    cluster.wait_healthy()
    wait_published(cluster, 2)
    bad_settings_are_named()
    each_network_has_its_addresses()
    only_listed_proxies_name_clients()
    sentinel_describes_the_nodes()
    balanced_connections_end_their_work()
    cancel_arrives_at_another_node(user="app")
    project = create_project(last, "shop")
    cancel_arrives_at_another_node(user=project.user, password=project.password)
