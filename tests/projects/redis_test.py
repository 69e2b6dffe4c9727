#!/usr/bin/python3
"""Every Redis command works in a project, and neither shows another project's markers nor changes what that one has."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from projects import create_project
from redis_client import Redis

KEYS = "string number hash list set zset places stream new".split()
FILL = ["DEL " + " ".join(KEYS), "SET string MARK", "SET number 1", "HSET hash f MARK", "RPUSH list MARK",
        "SADD set MARK", "ZADD zset 0 MARK", "GEOADD places 1 1 MARK", "XADD stream 1 f MARK",
        "XGROUP CREATE stream g 0", "XREADGROUP GROUP g MARK STREAMS stream >"]


def sha_of(script):
    return hashlib.sha1(script.encode()).hexdigest()


def is_error(reply):
    return isinstance(reply, str) and reply.startswith("-")


def read_uses(text):
    """Yields the name of a command, what to send, and the text that the last reply must have."""
    for line in text.splitlines():
        if line and not line.startswith("#"):
            line, _, wanted = line.partition(" => ")
            *before, line = line.split("; ")
            names, _, arguments = line.partition(": ")
            for name in names.split(", "):
                yield name.replace(" ", "|"), [*before, f"{name} {arguments}"], wanted


class Tenant:
    def __init__(self, name):
        self.project = create_project(node, name) if name != "default" else None
        self.mark = f"mark_of_{name}"
        self.client = self.connect()
        self.words = {"MARK": self.mark, "SLOT": str(self.client.call(f"CLUSTER KEYSLOT {self.mark}")),
                      "SHA": sha_of("return redis.call('get', 'string')")}

    def connect(self):
        return Redis(node, self.project)

    def expand(self, text):
        for word, value in self.words.items():
            text = text.replace(word, value)
        return text

    def do(self, *commands):
        replies = self.client.pipeline(*map(self.expand, commands))
        assert not any(map(is_error, replies)), (commands, replies)
        return replies

    def create_tables(self):
        self.do("TABLE CREATE MARK PARTITIONS 1", "TABLE CREATE ordered PARTITIONING range RETENTION 1h")
        self.words["BEGINNING"] = self.do("TABLE USE ordered", "CHANGES $")[1][0]

    def leave_marks(self):
        self.do("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1000 notify-keyspace-events KEA",
                "TABLE USE ordered", "SET MARK 1", "SELECT 1", "SET string MARK", "SELECT 0", *FILL, "SET MARK 1",
                "LOCK lock 3600000 VALUE MARK", "CLIENT SETNAME MARK", "SCRIPT LOAD 'return \"MARK\"'")
        self.client.call(f"EVAL 'return {{err = \"{self.mark} x\"}}' 0")  # its code appears in INFO
        self.words["DUMP"] = '"' + "".join(f"\\x{ord(c):02x}" for c in self.client.call("DUMP string")) + '"'
        self.subscriber, self.monitor = self.connect(), self.connect()
        self.subscriber.pipeline("PSUBSCRIBE *", "SSUBSCRIBE news", f"SUBSCRIBE {self.mark}", f"SSUBSCRIBE {self.mark}")
        self.monitor.call("MONITOR")

    def state(self):
        return [sorted(self.client.call("KEYS *")), *self.do(
            *(f"{command} {key}" for key in KEYS for command in ("dump", "pttl")), "TABLE LIST", "TABLE SHOW ordered",
            "CONFIG GET *", "SELECT 1", "GET string", "SELECT 0", "INFO errorstats keyspace", "FUNCTION LIST",
            "SCRIPT EXISTS " + sha_of(f'return "{self.mark}"'))]

    def heard(self):
        """What its subscriber and its monitor have received."""
        self.do("PUBLISH news the_end")
        text = ""
        for listener in self.subscriber, self.monitor:
            while "the_end" not in (message := str(listener.receive())):
                assert "closed" not in message
                text += message
        return text

    def use(self, commands, wanted):
        reply = self.connect().pipeline(*map(self.expand, commands))[-1]
        assert self.expand(wanted) in str(reply) if wanted else not is_error(reply), (self.mark, commands, reply)
        assert "mark_of" not in str(reply).replace(self.mark, ""), (self.mark, commands, reply)


def walk(actor, others):
    before = [other.state() for other in others]
    for name, commands, wanted in read_uses(TEXT):
        actor.use(commands, wanted)
        if "write" in actor.client.call(f"COMMAND INFO {name}")[0][2]:
            actor.do("MULTI", *FILL, "EXEC")
    for other, state in zip(others, before):
        assert other.state() == state, (other.mark, state, other.state())
        assert actor.mark not in other.heard()
        assert "SETNAME" in str(other.do("SLOWLOG GET -1"))


def count_partitions():
    return len(node.status()["partitions"])


TEXT = Path(__file__).with_name("redis_commands.txt").read_text()
with Cluster(sys.argv[1], aged=False) as cluster:  # so that no split changes the number of partitions
    node = cluster.nodes[0]
    at_first = count_partitions()
    default, shop, blog = tenants = [Tenant(name) for name in ("default", "shop", "blog")]
    names = set(shop.client.call("COMMAND LIST"))
    containers = {name.partition("|")[0] for name in names if "|" in name} - {"command"}
    unmatched = (names - containers) ^ {name for name, _, _ in read_uses(TEXT)}
    assert not unmatched, f"redis_commands.txt and the server differ in {unmatched}"

    for _, commands, wanted in read_uses(TEXT.partition("# Tables.")[0]):
        shop.use(commands, wanted)
    assert count_partitions() == at_first
    shop.do("SELECT 1", "SELECT 0", "GET string")
    wait_until(lambda: count_partitions() == at_first + 2, "each database has one partition")

    for tenant in tenants:
        tenant.create_tables()
        tenant.leave_marks()
    walk(shop, [default, blog])
    assert shop.do("SELECT 1", "DBSIZE")[1] == 0
    walk(default, [blog])
