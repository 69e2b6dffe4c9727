#!/usr/bin/python3
"""Blocking pops, scripts, pub/sub, caches and statistics on three nodes."""
# SPDX-License-Identifier: Apache-2.0
import socket
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import redis
from cluster import PATIENCE_SECONDS, Cluster, wait_until


def connect(node, **options):
    return redis.Redis(port=cluster.nodes[node % 3].port, host="127.0.0.1", decode_responses=True,
                       socket_timeout=PATIENCE_SECONDS, **options)


def next_message(listener):
    return wait_until(lambda: listener.get_message(ignore_subscribe_messages=True, timeout=1), "a message comes")


def run_if_known(node, sha):
    try:
        return node.evalsha(sha, 0)
    except redis.exceptions.NoScriptError:
        return None


class ThreeNodes(unittest.TestCase):
    """A node waits only a second for what it asks of the others, so whatever needs their answers is tried again."""

    def setUp(self):
        self.at = [connect(node) for node in range(3)]
        self.at[0].flushall()
        self.threads = ThreadPoolExecutor(12)
        self.addCleanup(self.threads.shutdown)

    def subscribe(self, node, *channels):
        listener = self.at[node].pubsub()
        self.addCleanup(listener.close)
        listener.psubscribe(*channels)
        for _ in channels:
            self.assertEqual(listener.get_message(timeout=PATIENCE_SECONDS)["type"], "psubscribe")
        return listener

    def wait_blocked(self, count):
        wait_until(lambda: sum(c["flags"] == "b" for node in self.at for c in node.client_list()) == count,
                   f"{count} clients are blocked")

    def test_a_pop_waits_for_keys_in_several_slots(self):
        waiting = self.threads.submit(self.at[0].blpop, ["a", "b", "c"])
        self.wait_blocked(1)
        self.at[1].rpush("c", "x" * 1000)
        self.assertEqual(waiting.result(), ("c", "x" * 1000))
        waiting = self.threads.submit(self.at[1].brpoplpush, "a", "b")
        self.wait_blocked(1)
        self.at[2].rpush("a", "moved")
        self.assertEqual((waiting.result(), self.at[0].lrange("b", 0, -1)), ("moved", ["moved"]))
        self.assertIsNone(self.at[0].bzpopmin(["y", "z"], 0.01))

    def test_scripts_on_one_key_never_conflict(self):
        sha = self.at[0].script_load("local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) "
                                     "redis.call('rpush', 'undeclared', n) return n")
        results = self.threads.map(lambda i: self.at[i % 3].evalsha(sha, 1, "hot"), range(120))
        self.assertEqual(sorted(results), list(range(1, 121)))
        self.assertEqual(self.at[1].lrange("undeclared", 0, -1), [str(n) for n in range(1, 121)])

    def test_pipelined_scripts_do_not_fail_for_each_other(self):
        count = "redis.call('set', 'copy', redis.call('incr', KEYS[1])) return redis.call('get', 'copy')"
        pipeline = self.at[0].pipeline(transaction=False)
        for between in ("redis.call('incr', KEYS[1]) return string.rep('x', 2^30)",
                        "redis.call('incr', KEYS[1]) error('too late')",
                        "return {#redis.call('keys', '*'), redis.call('dbsize')}",
                        "redis.call('set', string.rep('k', 70000), 1)"):
            pipeline.eval(count, 1, "n").eval(between, 1, "n")
        pipeline.evalsha("0" * 40, 1, "n").eval(count, 1, "n").incr("n").eval(count, 1, "n")
        replies = pipeline.execute(raise_on_error=False)
        errors = [str(reply) for reply in replies if isinstance(reply, Exception)]
        self.assertEqual([reply for reply in replies if not isinstance(reply, Exception)],
                         ["1", "2", "4", [2, 2], "5", "6", 7, "8"], errors)
        for error, expected in zip(errors, ["more memory", "too late", "key", "No matching script"], strict=True):
            self.assertIn(expected, error)

    def test_a_key_that_cannot_be_locked_spares_the_other_scripts_of_a_pipeline(self):
        pipeline = self.at[0].pipeline(transaction=False)
        for key in "n", "n", "k" * 65536, "n":
            pipeline.eval("return redis.call('incr', KEYS[1])", 1, key)
        first, second, refused, last = pipeline.execute(raise_on_error=False)
        self.assertEqual((first, second, last), (1, 2, 3))
        self.assertIn("longer than", str(refused))

    def test_pipelines_of_scripts_on_one_key_from_all_nodes(self):
        def run(node):
            pipeline = self.at[node % 3].pipeline(transaction=False)
            for n in range(200):
                pipeline.eval("redis.call('set', ARGV[1], 1) return redis.call('incr', KEYS[1])", 1, "hot", n % 7)
            return pipeline.execute()

        results = list(self.threads.map(run, range(4)))
        self.assertEqual(results, [sorted(result) for result in results])
        self.assertEqual(sorted(sum(results, [])), list(range(1, 801)))

    def test_concurrent_msets_are_atomic(self):
        def run(client):
            node = self.at[client % 2]
            for n in range(10):
                value = f"{client}.{n}"
                node.mset({key: value for key in ("a", "b", "c", f"own{client}")})
                *shared, own = node.mget("a", "b", "c", f"own{client}")
                self.assertEqual((len(set(shared)), own), (1, value))

        self.at[0].rpush("a", "replaced")
        self.at[0].set("b", "replaced", ex=1000)
        list(self.threads.map(run, range(8)))
        self.assertEqual(self.at[2].ttl("b"), -1)

    def test_levels_of_reads_leave_mset_atomic(self):
        def write(setting):
            client = connect(0)  # one thread keeps to one connection
            client.execute_command(*setting)
            for n in range(40):
                client.mset({key: f"{setting[0]}{n}" for key in keys})
            client.close()

        keys = [f"key{i}" for i in range(8)]
        writers = [self.threads.submit(write, setting) for setting in (["READONLY"], ["CONSISTENCY", "eventual"])]
        while not all(writer.done() for writer in writers):
            self.assertEqual(len(set(self.at[1].mget(keys))), 1)
        for writer in writers:
            writer.result()

    def test_pipelines_run_in_order(self):
        def write(kinds):
            for n in range(1, 6):
                pipeline = self.at[0].pipeline(transaction=False)
                for i, key in enumerate(keys):
                    pipeline.execute_command(*{"s": ("SET", key, n), "i": ("INCR", key),
                                               "x": ("SET", key, n, "GET")}[kinds[i % len(kinds)]])
                pipeline.execute()

        keys = [f"key{i}" for i in range(36)]
        for kinds in ("s", "i", "six"):  # one MSET, one transaction, and one by one
            self.at[0].delete(*keys)
            writer = self.threads.submit(write, kinds)
            while not writer.done():
                seen = [int(value or 0) for value in self.at[1].mget(keys)]
                self.assertEqual(seen, sorted(seen, reverse=True))
                pipeline = self.at[2].pipeline(transaction=False)
                for key in reversed(keys):
                    pipeline.get(key)
                seen = [int(value or 0) for value in pipeline.execute()]
                self.assertEqual(seen, sorted(seen))
            writer.result()
            self.assertEqual(self.at[1].mget(keys), ["5"] * len(keys))

    def test_pipelined_commands_do_not_fail_for_each_other(self):
        self.at[0].set("text", "a")
        self.at[0].execute_command("LOCK", "held", 60000)
        for odd in (("INCR", "text"), ("DEL", "held")):
            pipeline = self.at[1].pipeline(transaction=False)
            for i in range(40):
                pipeline.execute_command(*(odd if i == 20 else ("INCR", f"{odd[0]}{i % 20}")))
            replies = pipeline.execute(raise_on_error=False)
            self.assertEqual(replies[:20] + replies[21:], [1] * 20 + [2] * 19)

    def test_pipelined_reads_of_any_size(self):
        values = {f"key{i}": str(i) * (400_000 if i % 3 == 0 else 1) for i in range(12)}
        self.at[0].mset(values)
        pipeline = self.at[1].pipeline(transaction=False)
        for key in values:
            pipeline.get(key).hget(key, "field").get(key + "absent")
        replies = pipeline.execute(raise_on_error=False)
        self.assertEqual((replies[0::3], replies[2::3]), (list(values.values()), [None] * len(values)))
        self.assertTrue(all("WRONGTYPE" in str(reply) for reply in replies[1::3]))

    def test_xreadgroup_without_a_transaction_returns_all_entries(self):
        self.at[0].eval("for i = 1, 4200 do redis.call('xadd', KEYS[1], i, 'f', 'v') end", 1, "x")
        self.at[0].xgroup_create("x", "g", 0)
        for start in (">", "0"):
            reply = self.at[1].execute_command("IF", "{x}y", "ABSENT", "THEN", "XREADGROUP", "GROUP", "g", "c",
                                               "STREAMS", "x", start)
            self.assertEqual(len(reply[0][1]), 4200)
        self.assertEqual(self.at[2].xpending("x", "g")["pending"], 4200)

    def test_a_pause_that_other_nodes_would_ignore_is_refused(self):
        for is_of_all in (False, True):
            self.assertRaisesRegex(redis.ResponseError, "several nodes", self.at[0].client_pause, 1000, all=is_of_all)

    def test_a_script_that_only_reads_publishes_nothing(self):
        self.assertRaisesRegex(redis.ResponseError, "read-only", self.at[0].execute_command, "EVAL_RO",
                               "redis.call('publish', 'news', 1)", 0)

    def test_a_script_is_known_to_all_nodes(self):
        sha = self.at[0].eval("return redis.sha1hex(ARGV[1])", 0, "return 7")
        self.at[0].eval("return 7", 0)
        wait_until(lambda: self.at[1].script_exists(sha) == [True], "another node finds it")
        self.assertEqual(wait_until(lambda: run_if_known(self.at[2], sha), "a third node runs it"), 7)
        self.at[1].script_flush()
        wait_until(lambda: not any(node.script_exists(sha)[0] for node in self.at), "all nodes have forgotten it")
        self.assertRaises(redis.exceptions.NoScriptError, self.at[2].evalsha, sha, 0)

    def test_a_script_in_a_transaction(self):
        replies = self.at[0].pipeline().set("a", 1).eval("return redis.call('incr', 'a')", 0).lpush("b", 1).execute()
        self.assertEqual(replies, [True, 2, 1])

    def test_a_runaway_script_has_no_effect(self):
        endless = [
            "while true do pcall(function() while true do end end) end",
            "local function spin() while true do end end xpcall(spin, spin)",
            "string.find(string.rep('a', 5000), string.rep('a*', 50) .. 'b')",
            "local s, t = string.rep('a', 2e7), {} for i = 1, 4000 do t[i] = s end while true do table.sort(t) end",
        ]
        greedy = {
            "local s = 'x' while true do s = s .. s end": "more memory",
            "local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)": "more memory|longer than",
            "local function f() return 1 + f() end f()": "stack overflow",
            "local function f() string.gsub('a', '.', f) end f()": "stack overflow",
        }

        def run(node, script, error):
            with self.assertRaisesRegex(redis.ResponseError, error):
                self.at[node % 3].eval(f"redis.call('set', 'effect{node}', 1) {script}", 0)

        list(self.threads.map(run, range(len(endless)), endless, ["longer than"] * len(endless)))
        for node, (script, error) in enumerate(greedy.items()):  # one at a time, or they could run out of time first
            run(node, script, error)
        self.assertEqual(self.at[0].keys(), [])
        self.assertRaisesRegex(redis.ResponseError, "bytecode", self.at[0].eval, b"\x1bLua", 0)
        self.assertIn("bytecode", self.at[0].eval("return select(2, loadstring(string.dump(function() end)))", 0))

    def test_extreme_arguments_of_lua_functions(self):
        for bounds in "0, 2147483647", "-2147483648, 2147483647", "1, 8001":
            self.assertRaisesRegex(redis.ResponseError, "too many results", self.at[0].eval,
                                   f"return unpack({{}}, {bounds})", 0)
        sparse = "{" + ", ".join(f"[{2 ** power}] = 1" for power in range(30)) + "}"
        for call in "table.insert(t, 1, 1)", "table.remove(t, 1)", "table.foreachi(t, math.randomseed)":
            self.assertRaisesRegex(redis.ResponseError, "too long", self.at[0].eval, f"local t = {sparse} {call}", 0)
        ordinary = ("local t = {3, 1, 2, 9} table.remove(t) table.sort(t) table.insert(t, 1, 0) "
                    "return {select(2, xpcall(error, function() return 'handled' end)), unpack(t, 2)}")
        self.assertEqual(self.at[0].eval(ordinary, 0), ["handled", 1, 2, 3])

    def test_messages_cross_nodes_in_order(self):
        listeners = [self.subscribe(node, "news.*") for node in range(3)]
        for n in range(20):
            self.at[1].publish("news.today", n)
        for listener in listeners:
            self.assertEqual([int(next_message(listener)["data"]) for _ in range(20)], list(range(20)))
        wait_until(lambda: self.at[2].eval("return redis.call('publish', 'news.late', 'x')", 0) == 3, "all count")
        self.assertEqual([next_message(listener)["channel"] for listener in listeners], ["news.late"] * 3)
        wait_until(lambda: self.at[1].publish("news.today", 20) == 3, "all count")

    def test_a_subscriber_that_never_reads_is_disconnected(self):
        with socket.create_connection(("127.0.0.1", cluster.port)) as idle:
            idle.sendall(b"SUBSCRIBE flood\r\n")
            wait_until(lambda: self.at[1].pubsub_numsub("flood") == [("flood", 1)], "it has subscribed")
            wait_until(lambda: self.at[0].publish("flood", "x" * (4 << 20)) == 0, "it is disconnected")

    def test_expiry_is_notified(self):
        self.at[0].config_set("notify-keyspace-events", "Ex")
        self.addCleanup(self.at[0].config_set, "notify-keyspace-events", "")
        wait_until(lambda: all(n.config_get("notify*")["notify-keyspace-events"] for n in self.at), "all nodes know")
        listener = self.subscribe(1, "__keyevent@0__:expired")
        self.at[2].set("brief", 1, px=1)
        self.assertEqual(next_message(listener)["data"], "brief")

    def test_a_cache_evicts(self):
        cache = connect(0, db=1)
        cache.execute_command("TABLE", "ALTER", "db1", "KEYS-MAX", 1000, "EVICTION", "volatile-ttl")
        filling = cache.pipeline(transaction=False).set("kept", 1)
        for n in range(1500):
            filling.set(f"key{n}", n, ex=1000 if n < 750 else 100000)
        filling.execute()
        wait_until(lambda: cache.dbsize() <= 1010, "the cache is within its limit")
        self.assertGreater(cache.dbsize(), 900)
        self.assertGreater(cache.exists(*[f"key{n}" for n in range(750, 1500)]), 700)
        self.assertTrue(cache.exists("kept"))

        cache.config_set("maxmemory-policy", "allkeys-lru")
        cache.config_set("maxmemory", "1mb")
        for n in range(40):  # in one burst, which a single sample does not measure
            filling.set(f"large{n}", "x" * 60000)
        filling.execute()
        wait_until(lambda: len(cache.keys("large*")) <= 24, "about a megabyte is left")

    def test_statistics(self):
        node = self.at[1]
        node.config_resetstat()
        node.set("a", "text")
        node.mget("a", "b", "c")
        self.assertRaises(redis.ResponseError, node.lpush, "a", 1)
        info = node.info("all")
        self.assertEqual((info["keyspace_hits"], info["keyspace_misses"]), (1, 2))
        self.assertEqual((info["cmdstat_set"]["calls"], info["cmdstat_lpush"]["failed_calls"]), (1, 1))
        self.assertEqual(info["errorstat_WRONGTYPE"], "count=1")
        node.config_set("slowlog-log-slower-than", 0)
        node.set("slow", "x" * 500)
        node.config_set("slowlog-log-slower-than", 10000)
        self.assertIn("SET slow xxx", str(node.slowlog_get()))
        self.assertGreater(node.memory_usage("slow"), 500)
        with self.at[0].monitor() as monitor:
            wait_until(lambda: self.at[2].get("watched") or monitor.connection.can_read(timeout=1), "it is shown")
            self.assertEqual(monitor.next_command()["command"], "GET watched")

    def test_the_lock_of_redis_py(self):
        lock = self.at[0].lock("resource", timeout=1000)
        self.assertTrue(lock.acquire())
        self.assertFalse(self.at[1].lock("resource").acquire(blocking=False))
        self.assertTrue(lock.extend(10))
        lock.release()
        self.assertTrue(self.at[2].lock("resource").acquire(blocking=False))


# Two shards on any machine, so that clients meet on different ones.
with Cluster(sys.argv[1], nodes=3, options=("--shards", "2")) as cluster:
    assert unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
    for stopping in cluster.nodes:
        stopping.stop()
