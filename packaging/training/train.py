#!/usr/bin/python3
"""Runs work of every protocol on an instrumented build, whose nodes then write the profile that guides the compiler.

The work is none of the benchmarks', so that these measure what other applications gain too. What matters is which
branches are taken, and not how fast, so each part does a fixed amount of work. A part that fails ends the training.

Usage: train.py CAIRN
"""
# SPDX-License-Identifier: Apache-2.0
import random
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / "tests" / folder) for folder in ("lib", "soak")]
import pymongo  # noqa: E402
from clients import create_data, short_clients  # type: ignore[import]  # noqa: E402
from cluster import Cluster, Node  # noqa: E402
from postgres import BIN  # noqa: E402

ANY = "__rand_int__"  # redis-benchmark puts a random number in its place
RATE_LIMIT = ("local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end "
              "return {n, redis.call('TTL', KEYS[1])}")
REDIS_COMMANDS = [
    ["SET", f"page:{ANY}", "<p>" * 40], ["SET", f"session:{ANY}", ANY, "EX", "900"], ["GET", f"page:{ANY}"],
    ["MGET", f"page:{ANY}", f"session:{ANY}"], ["INCRBY", f"views:{ANY}", "3"], ["DEL", f"views:{ANY}"],
    ["HSET", f"member:{ANY}", "name", ANY, "seen", ANY], ["HGETALL", f"member:{ANY}"],
    ["RPUSH", "mail", ANY], ["LRANGE", "mail", "0", "19"], ["LPOP", "mail"],
    ["SADD", "online", ANY], ["SPOP", "online"], ["XADD", "clicks", "*", "page", ANY],
    ["ZINCRBY", "karma", "2", ANY], ["ZREVRANGE", "karma", "0", "9", "WITHSCORES"],
    ["EVAL", RATE_LIMIT, "1", f"rate:{ANY}", "60"], ["PUBLISH", "news", ANY]]


def run(*command: object, node: Node, given: bytes = b"") -> None:
    done = subprocess.run(list(map(str, command)), input=given, cwd=node.directory.parent, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE)
    assert done.returncode == 0, f"{command}: {done.stderr.decode()}"


def url_of(node: Node) -> str:
    return f"postgresql://cairn@{node.address}/cairn"


def psql(node: Node, script: str) -> None:
    run(BIN / "psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", HERE / "sql" / script, url_of(node), node=node)


def sql(nodes: list[Node]) -> None:
    psql(nodes[0], "schema.sql")
    scripts = [f"--file={HERE / 'sql' / name}.sql" for name in ("reply", "vote", "browse")]
    for node in nodes:
        for mode, clients, each in (("prepared", 12, 500), ("simple", 4, 400), ("extended", 1, 600)):
            run(BIN / "pgbench", "-n", "-M", mode, "-c", clients, "-t", each, *scripts, url_of(node), node=node)
    for node in nodes * 2:  # the first scans of a table read rows, and later ones its column segments
        psql(node, "reports.sql")
    psql(nodes[-1], "chores.sql")


def keys(nodes: list[Node]) -> None:
    for node in nodes:
        for clients, depth, count in ((20, 1, 2000), (4, 10, 4000)):
            for command in REDIS_COMMANDS:
                run("redis-benchmark", "-p", node.port, "-c", clients, "-P", depth, "-n", count, "-r", 30000, *command,
                    node=node)


def documents(nodes: list[Node]) -> None:
    for node in nodes:
        with pymongo.MongoClient(node.host, node.port, directConnection=True) as client:
            notes = client.forum[f"notes{node.port}"]
            notes.create_index("author")
            notes.insert_many({"_id": n, "author": n % 499, "text": f"note {n}", "tags": [n % 7, n % 11],
                               "stats": {"reads": n % 100}} for n in range(10000))
            for n in range(500):
                notes.insert_one({"author": n, "text": "new"})
                notes.update_one({"_id": n * 17}, {"$inc": {"stats.reads": 1}, "$push": {"tags": n}}, upsert=True)
                notes.find_one({"_id": n * 19})
                list(notes.find({"author": n, "stats.reads": {"$gt": 9}}, {"text": 1}).sort("text").limit(5))
            list(notes.aggregate([{"$unwind": "$tags"}, {"$group": {"_id": "$tags", "n": {"$sum": "$stats.reads"}}},
                                  {"$sort": {"n": -1}}]))
            notes.delete_many({"tags": 3})


def topics(nodes: list[Node]) -> None:
    lines = b"".join(b"%d:%s\n" % (n, random.randbytes(60).hex().encode()) for n in range(50000))
    run(nodes[0].binary, "topic", "create", "events", "--partitions", 3, "--address", nodes[0].address, node=nodes[0])
    for node in nodes:
        for batch in (20, 5000):
            run("kcat", "-P", "-b", node.address, "-t", "events", "-K:", "-X", f"batch.num.messages={batch}", node=node,
                given=lines)
    run("kcat", "-b", nodes[-1].address, "-G", "readers", "-X", "auto.offset.reset=earliest", "-e", "events",
        node=nodes[-1])


def other_protocols(nodes: list[Node]) -> None:
    """The soak's clients add CQL, DynamoDB, HTTP, S3, WebHDFS, and transactions in each."""
    accounts = 2000
    create_data(nodes[0], accounts)
    for client in short_clients(accounts):
        client.prepare(nodes[0])
        for node in nodes:
            with closing(client.connect(node)) as connection:
                for _ in range(40):
                    client.step(connection)


def main() -> None:
    with Cluster(sys.argv[1], 3) as cluster:
        for part in (sql, keys, documents, topics, other_protocols):
            began = time.monotonic()
            part(cluster.nodes)
            print(f"trained {part.__name__} in {time.monotonic() - began:.0f} s", flush=True)
        for node in cluster.nodes:
            node.stop()  # a node that is killed writes no profile


if __name__ == "__main__":
    main()
