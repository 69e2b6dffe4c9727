#!/usr/bin/python3
"""A large value stays within every node's memory-limit in each protocol, or is refused first by name."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it measures resident memory
# test-cases: yes
import base64
import contextlib
import io
import os
import re
import socket
import sys
from pathlib import Path

CASES = ["refusals", "rows", "rows_1gib", "protocols", "stored"]
if sys.argv[1] == "--cases":
    print(*CASES, sep="\n")
    sys.exit()

import cassandra.cluster  # noqa: E402
import kafka  # noqa: E402
import psycopg2  # noqa: E402
import pymongo  # noqa: E402
import redis  # noqa: E402
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until  # noqa: E402
from statements import connect, fails, run  # noqa: E402

MIB = 1 << 20
OPTIONS = ["--shards", "2", "--value-max", "512MiB", *PATIENT]  # so that only memory refuses a value
NOISE = base64.b64encode(os.urandom(MIB)).decode()[:MIB]  # longer than the window of compression
TABLE = "CREATE TABLE t (k int PRIMARY KEY, n int, v text)"


def largest_mib(limit_mib):
    return (limit_mib - 64) // 12


def insert(key, mib):
    return f"INSERT INTO t SELECT {key}, 0, repeat('{NOISE}', {mib})"


@contextlib.contextmanager
def started(limits_mib):
    """Gives the cluster, a follower, and a function that checks every node's peak since its last call."""
    def check_peaks(after):
        folders = [Path(f"/proc/{node.process.pid}") for node in cluster.nodes]
        peaks = [int(re.search(r"VmHWM:\s*(\d+)", (folder / "status").read_text())[1]) >> 10 for folder in folders]
        print(f"{after}: at most {peaks} MiB of {limits_mib}", flush=True)
        assert all(peak < limit for peak, limit in zip(peaks, limits_mib)), after
        for folder in folders:
            (folder / "clear_refs").write_text("5")

    with Cluster(sys.argv[1], 0, OPTIONS, aged=False) as cluster:
        for limit in limits_mib:
            node = cluster.new_node()
            node.options += ["--memory-limit", f"{limit}MiB"]
            node.start()
            node.wait_ready()
        cluster.wait_healthy()
        yield cluster, node, check_peaks


def is_refused(session, statement):
    try:
        run(session, statement)
    except psycopg2.Error as error:
        return error.pgcode == "54000" and "memory-limit" in str(error)
    return False


def announce_set(node, mib):
    """The node answers before it has got the value."""
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as wire:
        wire.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (mib * MIB))
        return wire.recv(1000)


def redis_error(call, *arguments):
    try:
        call(*arguments)
    except redis.ResponseError as error:
        return str(error)
    return ""


def refusals():
    """The client's node has room for all of these, but the others have not."""
    with started([256, 256, 1024]) as (_, node, check_peaks):
        session, keys = connect(node.port), redis.Redis(node.host, node.port)
        run(session, TABLE)
        wait_until(lambda: is_refused(session, f"BEGIN; {insert(0, 17)}") | bool(fails(session, "ROLLBACK")),
                   "the node knows the limits of the others")
        assert is_refused(session, insert(0, 200))
        assert b"memory-limit" in announce_set(node, 17)
        halves = keys.pipeline().set("{a}1", NOISE * 8).set("{a}2", NOISE * 9)
        assert "memory-limit" in redis_error(halves.execute)
        assert redis_error(keys.setrange, "k", 17 * MIB, "x")
        assert "memory-limit" in redis_error(keys.hset, "k", "f", NOISE * 3)
        assert "memory-limit" in redis_error(keys.pipeline().rpush("k", NOISE * 3).execute)
        assert "memory-limit" in redis_error(keys.xadd, "k", dict.fromkeys("abc", NOISE))
        script = "return redis.call('lpush', KEYS[1], ARGV[1])"
        assert "memory-limit" in redis_error(keys.eval, script, 1, "k", NOISE * 3)
        assert is_refused(session, f"SELECT cairn.add_to_list('default', 'k', repeat('{NOISE}', 3))")
        assert keys.dbsize() == 0 and run(session, "SELECT count(*) FROM t") == [(0,)]
        check_peaks("the refusals")


def rows(limit_mib=256, count=8):
    """Other rows are in the caches before the first large one comes."""
    with started([limit_mib] * 3) as (cluster, node, check_peaks):
        session, mib = connect(node.port), largest_mib(limit_mib)
        run(session, "CREATE TABLE small (k int PRIMARY KEY, v text)")
        run(session, "INSERT INTO small SELECT k, repeat(md5(k::text), 50) "
                     f"FROM generate_series(1, {limit_mib * 200}) k")
        for _ in range(3):
            run(session, "SELECT count(DISTINCT left(v, 2)) FROM small")
        run(session, TABLE)
        assert is_refused(session, insert(0, mib + 1))
        for key in range(count):
            run(session, insert(key, mib))
        check_peaks("INSERT")
        run(session, "UPDATE t SET n = 1")
        check_peaks("UPDATE")
        cluster.nodes[1].kill()
        run(session, "UPDATE t SET n = 1")
        cluster.nodes[1].start()
        cluster.wait_healthy()
        check_peaks("a follower catches up")
        run(session, "BEGIN; UPDATE t SET n = 2 WHERE k < 2; SAVEPOINT s; UPDATE t SET v = '' WHERE k = 0")
        run(session, "ROLLBACK TO s")
        assert run(session, "SELECT n, v FROM t WHERE k = 0") == [(2, NOISE * mib)]
        run(session, "COMMIT")
        check_peaks("a transaction that reads its own rows")
        assert run(session, "SELECT sum(n), sum(length(v)), count(DISTINCT md5(v)) FROM t") == [
            (count + 2, count * mib * MIB, 1)]
        check_peaks("a scan")
        pool = [connect(node.port) for _ in range(14)]
        for idle in pool:
            assert run(idle, "SELECT v FROM t WHERE k = 2") == [(NOISE * mib,)]
        check_peaks("a SELECT by each session of a pool")
        run(session, "DELETE FROM t")
        text = NOISE * min(mib, 63)  # the protocol's limit
        run(session, f"INSERT INTO t VALUES (1, 0, '{text}')")
        check_peaks("a literal")
        session.cursor().copy_expert("COPY t FROM STDIN", io.StringIO(f"2\t0\t{text}\n3\t0\t{text}\n"))
        check_peaks("COPY")


def rows_1gib():
    rows(1024, 4)


def protocols():
    """Each gets the largest value that it accepts."""
    with started([256] * 3) as (_, node, check_peaks):
        keys, value = redis.Redis(node.host, node.port), (NOISE * 16).encode()
        for key in range(8):
            keys.set(key, value)
        assert all(keys.get(key) == value for key in range(8))
        check_peaks("Redis's strings")
        for field in range(120):  # until the engine compacts them
            keys.hset("hash", field, NOISE * 2)
        assert keys.hget("hash", 7).decode() == NOISE * 2
        check_peaks("Redis's hashes")

        value = value[:-1000]
        with pymongo.MongoClient(node.host, node.port, directConnection=True) as client:
            for key in range(6):
                client.db.large.insert_one({"_id": key, "v": value})
            client.db.large.update_many({}, {"$set": {"n": 1}})
            assert [(found["n"], found["v"] == value) for found in client.db.large.find()] == [(1, True)] * 6
        check_peaks("MongoDB")

        with cassandra.cluster.Cluster([node.host], port=node.port, compression=False) as driver:
            cql = driver.connect()
            cql.default_timeout = PATIENCE_SECONDS
            cql.execute("CREATE KEYSPACE s WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            cql.execute("CREATE TABLE s.t (k int PRIMARY KEY, n int, v blob)")
            for key in range(6):
                cql.execute(cql.prepare("INSERT INTO s.t (k, v) VALUES (?, ?)"), (key, value))
            cql.execute("UPDATE s.t SET n = 1 WHERE k = 1")
            assert [row.v == value for row in cql.execute("SELECT v FROM s.t")] == [True] * 6
        check_peaks("CQL")

        options = {"bootstrap_servers": node.address, "api_version": (2, 0)}
        topic = kafka.admin.NewTopic("large", 1, 3, topic_configs={"max.message.bytes": str(32 * MIB)})
        kafka.KafkaAdminClient(**options).create_topics([topic])
        producer = kafka.KafkaProducer(acks="all", max_request_size=32 * MIB, buffer_memory=64 * MIB, **options)
        refused = producer.send("large", value + NOISE.encode())
        producer.flush()
        assert isinstance(refused.exception, kafka.errors.MessageSizeTooLargeError)
        for _ in range(4):
            producer.send("large", value).get(PATIENCE_SECONDS)
        consumer = kafka.KafkaConsumer("large", auto_offset_reset="earliest", **options)
        assert all(next(consumer).value == value for _ in range(4))
        check_peaks("Kafka")


def stored():
    """Values outlast the limit that had room for them. The row is also larger than client-memory."""
    with started([4096]) as (_, node, _):
        session, keys = connect(node.port), redis.Redis(node.host, node.port)
        run(session, TABLE)
        run(session, insert(1, 81))
        keys.set("string", NOISE * 81)
        keys.hset("hash", "field", NOISE * 20)
        node.stop()
        node.options += ["--memory-limit", "1GiB", "--value-max", "16MiB", "--client-memory", "64MiB"]
        node.start()
        node.wait_ready()
        session, keys = connect(node.port), redis.Redis(node.host, node.port)
        for _ in range(2):
            assert run(session, "SELECT v FROM t WHERE k = 1") == [(NOISE * 81,)]
            assert run(session, "SELECT * FROM t") == [(1, 0, NOISE * 81)]
            assert keys.get("string").decode() == NOISE * 81
            assert keys.hget("hash", "field").decode() == NOISE * 20
        assert is_refused(session, "UPDATE t SET n = 1")
        run(session, "UPDATE t SET v = ''")
        assert keys.delete("string", "hash") == 2


globals()[sys.argv[2]]()
