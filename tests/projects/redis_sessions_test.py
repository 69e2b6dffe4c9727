#!/usr/bin/python3
"""Redis connections of projects: logins, the first use, what passes between nodes, and a drop."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import ssl
import subprocess
import sys
import tempfile

from cluster import Cluster, wait_until
from projects import change_projects, create_project
from redis_client import CLOSED, Redis, auth
from statements import connect, run

NUMBERS = itertools.count()


def codes(replies):
    return " ".join(str(reply).split()[0] for reply in replies)


def new_project():
    project = create_project(first, f"p{next(NUMBERS)}")
    wait_until(lambda: Redis(second).call(auth(project)) == "OK", "both nodes know the project")
    return project


def sql_of(project):
    return connect(first.port, user=project.user, password=project.password)


def check_logins():
    assert Redis(first).pipeline("SET k default", auth(shop), "GET k", "SET k shop") == ["OK", "OK", None, "OK"]
    assert Redis(second).pipeline(f"HELLO 3 {auth(shop)} SETNAME n", "GET k", "ACL WHOAMI")[1:] == ["shop", "app"]
    for login in f"AUTH {blog.user} wrong", "AUTH app~absent x", "HELLO 2 AUTH app~absent x":
        for project in None, shop:
            replies = Redis(first, project).pipeline(login, "FLUSHALL", "RESET", "FLUSHALL", auth(shop), "GET k")
            assert codes(replies) == "-WRONGPASS -NOAUTH RESET -NOAUTH OK shop", replies
    assert codes(Redis(first, shop).pipeline("RESET", "GET k", auth(shop), "GET k")) == "RESET -NOAUTH OK shop"
    assert codes(Redis(first, shop).pipeline(auth(blog), "GET k")) == "-ERR -NOAUTH"
    assert codes(Redis(first, shop).pipeline(f"AUTH {shop.user} wrong", "GET k")) == "-WRONGPASS shop"
    assert codes(Redis(first).pipeline("MULTI", auth(shop), "DEL k", "EXEC")) == "OK -ERR -NOAUTH -NOAUTH"
    assert "EXECABORT" in Redis(first).pipeline("WATCH k", auth(shop), "MULTI", "DEL k", "EXEC")[-1]
    assert Redis(first).call("GET k") == "default"


def check_grants():
    project = new_project()
    run(sql_of(project), "CREATE USER guest PASSWORD 'a-long-password'")
    replies = Redis(first).pipeline(f"AUTH guest~{project.name} a-long-password", "GET k", "CLIENT LIST")
    assert codes(replies) == "OK -NOPERM -NOPERM" and "'default'" in replies[1], replies
    client = Redis(first, shop)
    assert "maxclients concerns the whole cluster" in client.call("CONFIG SET slowlog-max-len 1 maxclients 5")
    assert client.call("CONFIG GET dir slowlog-max-len") == ["slowlog-max-len", "128"]
    assert "a project can't have" in client.call("TABLE CREATE m REPLICATION multi")
    assert "a project can't have" in client.call("TABLE SALT default n AS counter")


def check_first_use():
    for *commands, wanted in [("MULTI", "INCR a", "INCR b", "EXEC", "[1, 1]"), ("TABLE USE default", "OK"),
                              ("CLUSTER SLOTS", "0, 16383"), ("CONFIG SET maxmemory 1gb", "OK"),
                              ("SELECT 2", "SET k 1", "FLUSHALL", "GET k", "None"),
                              ("SELECT 2", "EVAL \"redis.call('select', 0) return {redis.call('incr', 1)}\" 0", "[1]")]:
        replies = Redis(second, new_project()).pipeline(*commands)
        assert wanted in str(replies[-1]), (commands, replies)
    project = new_project()
    racers = [Redis(node, project) for node in cluster.nodes * 3]
    for racer in racers:
        racer.send("INCR n")
    assert sorted(racer.receive() for racer in racers) == [1, 2, 3, 4, 5, 6]
    for query in "SELECT cairn.get_key('default', 'k')", "SELECT min(key) FROM cairn.entries('default')":
        assert run(sql_of(new_project()), query) == [(None,)]
    project = new_project()
    run(sql_of(project), "SELECT cairn.set_key('default', 'k', 'from SQL')")
    assert Redis(second, project).call("GET k") == "from SQL"


def check_between_nodes():
    own, *others = listeners = [Redis(second, project) for project in (shop, blog, None)]
    for listener in listeners:
        listener.pipeline("CONFIG SET notify-keyspace-events E$x", "PSUBSCRIBE *")
    client = Redis(first, shop)
    assert client.call("PUBLISH news hello") == 1 and own.receive()[2:] == ["news", "hello"]
    client.call("SET brief 1 PX 1")
    assert {own.receive()[2] for _ in range(2)} == {"__keyevent@0__:set", "__keyevent@0__:expired"}
    run(sql_of(shop), "SELECT cairn.set_key('default', 'deferred', '1')")
    assert own.receive()[2:] == ["__keyevent@0__:set", "deferred"]
    assert all(other.call("PING") == ["pong", ""] for other in others)
    sha = client.call("SCRIPT LOAD 'return 7'")
    assert codes(Redis(second, each).call(f"EVALSHA {sha} 0") for each in (shop, blog, None)) == "7 -NOSCRIPT -NOSCRIPT"


def check_control_of_clients():
    waiter, own = Redis(first, shop), Redis(first, shop)
    number = waiter.call("CLIENT ID")
    waiter.send("BLPOP absent 0")
    wait_until(lambda: "blocked_clients:1" in own.call("INFO clients"), "the client waits")
    for other in Redis(first, blog), Redis(first):
        assert other.pipeline(f"CLIENT UNBLOCK {number}", f"CLIENT KILL ID {number}") == [0, 0]
    assert own.call(f"CLIENT UNBLOCK {number}") == 1 and waiter.receive() is None

    def is_killed():
        assert codes(Redis(second, each).call("SCRIPT KILL") for each in (blog, None)) == "-NOTBUSY -NOTBUSY"
        return Redis(second, shop).call("SCRIPT KILL") == "OK"

    waiter.send("EVAL 'while true do end' 0")
    wait_until(is_killed, "the script is killed")
    assert "SCRIPT KILL" in waiter.receive()
    assert own.call(f"CLIENT KILL ID {number} USER {shop.user}") == 1 and waiter.receive() == CLOSED


def check_drop():
    commands = "PING", "SUBSCRIBE news", "MONITOR", "BLPOP absent 0", "XREAD BLOCK 0 STREAMS absent 0", "MULTI"
    clients = []
    for node, command in itertools.product(cluster.nodes, commands):
        clients.append(Redis(node, shop))
        clients[-1].send(command)
    for node in cluster.nodes:
        wait_until(lambda: "blocked_clients:2" in Redis(node, shop).call("INFO clients"), "the clients wait")
    sha = Redis(first, shop).call("SCRIPT LOAD 'return 8'")
    change_projects(first, "drop", name=shop.name)
    for client in clients:
        client.input.read()  # until it is closed
    assert codes(Redis(second).pipeline(auth(shop), "FLUSHALL")) == "-WRONGPASS -NOAUTH"
    change_projects(first, "undo", name=shop.name)
    assert Redis(first, shop).pipeline("GET k", f"SCRIPT EXISTS {sha}") == ["shop", [0]]


def check_certificates(directory):
    def client_of(path):
        context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
        context.load_cert_chain(f"{directory}/{path}/tls.crt", f"{directory}/{path}/tls.key")
        return Redis(secure.nodes[0], tls=context)

    for words in ["node"], ["--user", "app~shop"], ["--user", "app~absent"]:
        subprocess.run([sys.argv[1], "cert", *words, "--dir", directory], check=True, stdout=subprocess.DEVNULL)
    with Cluster(sys.argv[1], options=["--tls", f"{directory}/node", "--certificate-logins"]) as secure:
        project = create_project(secure.nodes[0], "shop")
        assert codes(client_of("users/app~shop").pipeline("SET k shop", "RESET", "GET k")) == "OK RESET shop"
        assert codes(client_of("users/app~absent").pipeline("GET k", "RESET", "GET k")) == "-NOAUTH RESET -NOAUTH"
        replies = client_of("node").pipeline("GET k", auth(project), "GET k", "RESET", "GET k")
        assert codes(replies) == "None OK shop RESET -NOAUTH", replies


def check_pause(node):
    paused, other = create_project(node, "paused"), create_project(node, "other")
    for pauser in Redis(node), Redis(node, paused):
        assert pauser.call("CLIENT PAUSE 3600000 WRITE") == "OK"
        assert Redis(node, other).call("SET k other") == "OK"
    writer, publisher = Redis(node, paused), Redis(node, paused)
    writer.send("SET k paused")
    publisher.send("PUBLISH news 1")
    wait_until(lambda: "blocked_clients:2" in pauser.call("INFO clients"), "both are held back")
    pauser.call("CLIENT UNPAUSE")
    assert (writer.receive(), publisher.receive()) == ("OK", 0)


with Cluster(sys.argv[1]) as single:
    check_pause(single.nodes[0])
with Cluster(sys.argv[1], 2) as cluster:
    first, second = cluster.nodes
    shop, blog = new_project(), new_project()
    check_logins()
    check_grants()
    check_first_use()
    check_between_nodes()
    check_control_of_clients()
    check_drop()
    connected = Redis(second, blog)
    connected.call("SUBSCRIBE news")
    second.stop()
    assert connected.receive() == CLOSED
with tempfile.TemporaryDirectory() as certificates:
    check_certificates(certificates)
