#!/usr/bin/python3
"""Redis commands and transactions on keys of several slots, on three nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import json
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import django.conf
import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until

KEYS = [f"key-{number}" for number in range(40)]


def connect(node=0):
    return redis.Redis(host="127.0.0.1", port=cluster.nodes[node % 3].port, decode_responses=True,
                       socket_timeout=PATIENCE_SECONDS)


class AcrossSlots(unittest.TestCase):
    def setUp(self):
        self.redis = connect()
        self.redis.flushall()
        self.threads = ThreadPoolExecutor(6)
        self.addCleanup(self.threads.shutdown)

    def test_default_pipeline(self):
        pipeline = self.redis.pipeline()
        for key in KEYS:
            pipeline.set(key, key)
        pipeline.hset("hash", "field", 1).incr("key-0").mget("key-1", "key-2")
        *sets, added, failed, values = pipeline.execute(raise_on_error=False)
        self.assertEqual((sets, added, values), ([True] * len(KEYS), 1, ["key-1", "key-2"]))
        self.assertIsInstance(failed, redis.ResponseError)
        self.assertEqual(connect(1).mget(KEYS), KEYS)

    def test_django_set_many(self):
        django.conf.settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache",
                                                           "LOCATION": f"redis://127.0.0.1:{cluster.port}/0"}})
        from django.core.cache import cache
        values = {key: [key] for key in KEYS}
        cache.set_many(values, timeout=1000)
        self.assertEqual(cache.get_many(KEYS), values)
        self.assertGreater(cache.ttl("key-7"), 0)

    def test_commands(self):
        r = self.redis
        members = {str(number) for number in range(3000)}
        r.sadd("a", *members)
        r.expire("a", 1000)
        self.assertTrue(r.rename("a", "b"))
        self.assertTrue(r.copy("b", "c"))
        self.assertEqual((r.exists("a"), r.smembers("b"), r.smembers("c")), (0, members, members))
        self.assertGreater(r.ttl("c"), 0)
        self.assertTrue(r.smove("b", "d", "7"))
        self.assertEqual(r.sdiff("c", "b"), {"7"})
        self.assertEqual(r.sunionstore("a", "b", "d"), 3000)
        self.assertTrue(r.msetnx({"x": "abc", "y": "  "}))
        self.assertFalse(r.msetnx({"z": 1, "y": 2}))
        self.assertEqual((r.bitop("XOR", "z", "x", "y"), r.get("z")), (3, "ABc"))
        self.assertEqual(r.delete("a", "b", "c", "nothing"), 3)

    def test_streams(self):
        r = self.redis
        for stream in ("a", "b"):
            r.xgroup_create(stream, "group", mkstream=True)
            r.xadd(stream, {"from": stream}, id="1-1")
        both = [["a", [("1-1", {"from": "a"})]], ["b", [("1-1", {"from": "b"})]]]
        self.assertEqual(r.xread({"a": 0, "b": 0}), both)
        self.assertEqual(r.xreadgroup("group", "reader", {"a": ">", "b": ">"}), both)
        self.assertEqual(r.xread({"a": "$", "b": "$"}, block=120), [])
        plain = self.threads.submit(connect(1).xread, {"a": "1-1", "b": "1-1"}, block=0)
        grouped = self.threads.submit(connect(1).xreadgroup, "group", "reader", {"a": ">", "b": ">"}, block=0)
        wait_until(lambda: sum(c["flags"] == "b" for c in connect(1).client_list()) == 2, "both are blocked")
        r.xadd("b", {"late": "yes"}, id="2-1")
        self.assertEqual([plain.result(), grouped.result()], [[["b", [("2-1", {"late": "yes"})]]]] * 2)
        self.assertEqual(r.xpending("b", "group")["pending"], 2)

    def exec_after(self, watched, meanwhile):
        with self.redis.pipeline() as pipeline:
            pipeline.watch(*watched)
            meanwhile(connect(1))
            pipeline.multi()
            pipeline.set(watched[0], "mine")
            try:
                return pipeline.execute() == [True]
            except redis.WatchError:
                return False

    def test_watch(self):
        self.redis.mset({"a": 1, "b": 1})
        self.assertTrue(self.exec_after(["a", "b", "absent"], lambda other: other.set("c", 1)))
        self.assertFalse(self.exec_after(["a", "b", "absent"], lambda other: other.set("b", 1)))
        self.assertFalse(self.exec_after(["a", "new"], lambda other: (other.set("new", 1), other.delete("new"))))

    def test_deleting_another_key_does_not_fail_the_watch_of_an_absent_one(self):
        self.redis.set("{slot}other", 1)
        self.assertTrue(self.exec_after(["{slot}new"], lambda other: other.delete("{slot}other")))
        self.assertFalse(self.exec_after(["{slot}2"], lambda other: (other.set("{slot}2", 1), other.delete("{slot}2"))))

    def test_an_id_makes_a_transaction_run_once(self):
        for _ in range(2):
            pipeline = self.redis.pipeline().execute_command("ONCE", "payment", "10m").decrby("a", 5).incrby("b", 5)
            self.assertEqual(pipeline.execute()[1:], [-5, 5])
            self.assertEqual(self.redis.execute_command("ONCE", "count", "10m", "INCR", "c"), 1)
        self.assertEqual(self.redis.mget("a", "b", "c"), ["-5", "5", "1"])
        self.assertIn("executed", str(self.redis.execute_command("OUTCOME", "payment")).lower())

    def test_if_needs_one_slot(self):
        with self.assertRaisesRegex(redis.ResponseError, "CROSSSLOT"):
            self.redis.execute_command("IF", "a", "EXISTS", "THEN", "SET", "b", 1)

    def test_mget_never_sees_half_an_mset(self):
        def write(number):
            client = connect(number)
            for round in range(25):
                client.mset({key: f"{number}.{round}" for key in KEYS[:8]})

        writers = [self.threads.submit(write, number) for number in range(3)]
        while not all(writer.done() for writer in writers):
            self.assertEqual(len(set(self.redis.mget(KEYS[:8]))), 1)
        for writer in writers:
            writer.result()
        wait_until(lambda: b"\ncairn_transaction_two_phase_commits_total 0\n" not in cluster.nodes[0].http(
            "GET", "/metrics")[1], "the commits are counted")

    def test_locks_shows_who_waits(self):
        def locks(*flags):
            return subprocess.run([cluster.binary, "locks", "--address", cluster.nodes[2].address, *flags],
                                  check=True, capture_output=True, text=True).stdout

        script = "redis.call('get', KEYS[1]) for i = 1, 200 do redis.call('get', 'k' .. i) end"
        seen = []

        def contend():
            while not seen:
                connect().eval(script, 1, "\x1b[31mcontended")

        running = [self.threads.submit(contend) for _ in range(2)]
        try:
            text = wait_until(lambda: "waits for" in (shown := locks()) and shown, "one script waits for the other")
        finally:
            seen.append(True)
        self.assertIn("exclusive lock on \\x1b[31mcontended of table default", text)
        for script_runner in running:
            script_runner.result()
        wait_until(lambda: json.loads(locks("--json")) == {"locks": []}, "all locks are released")


with Cluster(sys.argv[1], nodes=3) as cluster:
    assert unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
    for stopping in cluster.nodes:
        stopping.stop()
