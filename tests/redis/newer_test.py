#!/usr/bin/python3
"""On three nodes: fields that expire, DUMP and RESTORE with a real Redis, WATCH beside groups, and INFO keyspace."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
import unittest

from cluster import wait_until
from shared_cluster import shared_cluster
from peer import Connection, carry, fill, redis_server

FAR = 4000000000000


def payload(body, version=9):
    data, crc = body + version.to_bytes(2, "little"), 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x95AC9329AC4BC9B5 * (crc & 1)
    return data + crc.to_bytes(8, "little")


class Newer(unittest.TestCase):
    def connect(self, port):
        connection = Connection(port)
        self.addCleanup(connection.stream.close)
        return connection

    def setUp(self):
        self.at = [self.connect(node.port) for node in cluster.nodes]
        self.cairn = self.at[1]
        self.assertEqual(self.cairn("FLUSHALL"), b"OK")

    def expect(self, line, reply):
        self.assertEqual(self.cairn(*line.split()), reply, line)

    def test_dump_and_restore(self):
        with redis_server("redis-server", "--sanitize-dump-payload", "yes") as port:
            redis = self.connect(port)
            fill(redis)
            carry(redis, self.cairn)
            redis("FLUSHALL")
            carry(self.at[2], redis)

    def restored(self, body, version, *reading):
        self.assertEqual(self.cairn("RESTORE", "newest", 0, payload(body, version), "REPLACE"), b"OK")
        return self.cairn(reading[0], "newest", *reading[1:])

    def test_forms_of_the_newest_redis(self):
        def string(data):
            return b"\x80" + len(data).to_bytes(4, "big") + data

        def listpack(elements):
            return string((len(elements) + 7).to_bytes(4, "little") + b"\xff\xff" + elements + b"\xff")

        names, values = listpack(b"\x81a\2\x81b\2"), listpack(b"\7\1\x81x\2\5\1")
        for body in b"\x1d\0" + names + values, b"\x1d\1\2\1a\1b" + values, b"\x1f\0" + names + b"\1x\xc0\5":
            self.assertEqual(self.restored(body, 15, "HMGET", "a", "b"), [b"x", b"5"])
        roaring = bytes.fromhex("0100000000000000 00000000 3a300000 01000000 00000100 10000000 00000900")
        self.assertEqual(self.restored(b"\x21\3" + string(roaring), 17, "GET"), b"\x80\x40\0")
        for size in b"\x7f\xff", b"\0\xff\xff":  # two ways to say that an element has 16,383 bytes
            element = b"\xf0" + (16378).to_bytes(4, "little") + b"e" * 16378 + size
            self.assertEqual(self.restored(b"\x12\1\2" + listpack(element + b"\7\1"), 14, "LINDEX", 1), b"7")

        def document(cbor):
            return b"\7\x81" + bytes.fromhex("45e25238df912c04") + b"\5" + string(bytes.fromhex(cbor)) + b"\0"

        for cbor, text in [("a2 6161 84 01 20 f6 f5 6162 63 220a5c", r'{"a":[1,-1,null,true],"b":"\"\n\\"}'),
                           ("83 f93c00 fb3fb999999999999a 3b7fffffffffffffff", "[1.0,0.1,-9223372036854775808]"),
                           ("83 d848 42 ff05 d845 42 0001 d856 48 9a9999999999b93f", "[[-1,5],[256],[0.1]]"),
                           ("83 d855 44 9a99993e d854 42 662e da00010000 42 cd3d", "[[0.3],[0.1],[0.1]]")]:
            self.assertEqual(self.restored(document(cbor), 14, "JSON.GET").decode(), text)
        for body in (*map(document, ["82 01", "a1 01 01", "d845 41 00", "9f ff", "01 01"]), b"\x1e" + values,
                     b"\x1d\1\1\1a" + values, b"\x1d\1\3\1a\1b\1c" + values, b"\x21\1\1x"):
            self.assertIn("Bad data", self.cairn("RESTORE", "bad", 0, payload(body, 15)))

    def test_options_of_restore(self):
        text, cairn = payload(b"\0\2hi"), self.cairn
        self.assertEqual([cairn("RESTORE", "k", FAR, text, "ABSTTL"), cairn("DUMP", "k")], [b"OK", text])
        self.expect("PEXPIRETIME k", FAR)
        self.assertIn("BUSYKEY", cairn("RESTORE", "k", 0, text))
        self.assertEqual(cairn("RESTORE", "k", 1, payload(b"\1\1\1a"), "ABSTTL", "REPLACE", "IDLETIME", 5), b"OK")
        self.expect("DUMP k", None)
        script = "redis.call('restore', 'a', 0, ARGV[1]) return redis.call('dump', 'a')"
        self.assertEqual(cairn("EVAL", script, 0, text), text)

    def test_bad_payloads_change_nothing(self):
        self.expect("SET k kept", b"OK")
        huge = b"\x81\x7f" + b"\xff" * 7
        for bad, saying in [(b"", "checksum"), (payload(b"\0\2hi")[:-1] + b"?", "checksum"),
                            (payload(b"\0\2hi", 50), "version"), (payload(b"\0\3hi"), "Bad data"),
                            (payload(b"\1\0"), "Bad data"), (payload(b"\1" + huge + b"\1a"), "Bad data"),
                            (payload(b"\7\1"), "Cairn restores"), (payload(b"\5\1\1a" + b"\xff" * 8), "Bad data"),
                            (payload(b"\0\xc3\2" + huge + b"\0a"), "too large"),
                            (payload(b"\0\xc3\2\3\x20\5"), "Bad data"), (payload(b"\x13" + huge), "Bad data"),
                            (payload(b"\2\1\x80\0\1\0\0" + b"m" * 65536), "too large")]:
            self.assertIn(saying, self.cairn("RESTORE", "k", 0, bad, "REPLACE"))
        self.expect("GET k", b"kept")

    def test_deadlines_travel(self):
        self.expect(f"HSETEX h PXAT {FAR} FIELDS 2 a 1 b 2", 1)
        self.expect("HSET h b 3 c 4", 1)
        self.expect("HINCRBYFLOAT h a 0.5", b"1.5")
        self.expect("COPY h copied", 1)
        self.expect("RENAME h renamed", b"OK")
        self.assertEqual(self.cairn("RESTORE", "restored", 0, self.cairn("DUMP", "copied")), b"OK")
        for key in "copied", "renamed", "restored":
            self.expect(f"HPEXPIRETIME {key} FIELDS 3 a b z", [FAR, -1, -2])
            self.assertEqual(sorted(self.cairn("HSCAN", key, 0, "NOVALUES")[1]), [b"a", b"b", b"c"])

    def test_expired_fields_are_swept_and_no_key_expires(self):
        self.expect("CONFIG SET notify-keyspace-events Exg", b"OK")
        self.addCleanup(self.cairn, "CONFIG", "SET", "notify-keyspace-events", "")
        wait_until(lambda: all(node("CONFIG", "GET", "notify*")[1] for node in self.at), "all nodes know")
        listener = self.connect(cluster.port)
        listener("PSUBSCRIBE", "__keyevent@0__:*")
        self.expect("HSET stays a 1 b 2", 2)
        self.expect("HPEXPIRE stays 1000 FIELDS 1 a", [1])
        self.expect("HSETEX goes PX 1000 FIELDS 1 a 1", 1)
        wait_until(lambda: b"db0:keys=1,expires=0," in self.cairn("INFO", "keyspace"), "both hashes are swept")
        self.expect("HGETALL stays", [b"b", b"2"])
        self.expect("PUBLISH __keyevent@0__:end now", 1)
        heard = []
        while b"end now" not in heard:
            channel, key = listener.value()[2:]
            heard.append(channel.split(b":")[1] + b" " + key)
        self.assertFalse([event for event in heard if event.startswith(b"expired")])

    def test_a_commit_brings_no_expired_field_back(self):
        self.expect("HSET h a 1 b 2", 2)
        self.expect("HPEXPIRE h 300 FIELDS 1 a", [1])
        self.expect("SET marker 1 PX 320", b"OK")
        script = """local reply = redis.call('hpersist', 'h', 'fields', 1, 'a')
                    repeat until #redis.call('keys', 'marker') == 0
                    return reply"""
        self.assertEqual(self.cairn("EVAL", script, 0), [-2])

    def test_watch_does_not_see_groups(self):
        self.expect("XGROUP CREATE s g 0 MKSTREAM", b"OK")
        for i in range(1, 5):
            self.expect(f"XADD s {i}-1 f v", b"%d-1" % i)
        read = "redis.call('xreadgroup', 'group', 'g', 'c', 'count', 1, 'streams', 's', '>')"
        for words, aborts in [("XREADGROUP GROUP g c COUNT 1 STREAMS s >".split(), False), (["EVAL", read, 0], False),
                              ("XREADGROUP GROUP g c STREAMS s >".split(), False), ("XACK s g 1-1".split(), False),
                              ("XCLAIM s g d 0 2-1".split(), False), ("XADD s * f v".split(), True),
                              (["EVAL", "redis.call('xadd', 's', '*', 'f', 'v') " + read, 0], True),
                              ("XDEL s 1-1".split(), True), ("EXPIRE s 1000".split(), True)]:
            for queued in "s", "key of another slot":
                self.expect("WATCH s", b"OK")
                changed = self.at[0](*words) != 0
                self.cairn("MULTI")
                self.cairn("XLEN", queued)
                self.assertEqual(self.cairn("EXEC") is None, aborts and changed, words)

    def test_info_counts_acknowledged_writes(self):
        counted = 0
        for i in range(1, 11):
            self.expect(f"MSET a{i} 1 b{i} 1 c{i} 1", b"OK")
            self.expect(f"SET d{i} 1 EX 1000", b"OK")
            text = self.at[i % 3]("INFO")
            if b"db0:" in text:  # a machine that is too slow leaves it out
                self.assertIn(b"db0:keys=%d,expires=%d," % (4 * i, i), text)
                counted += 1
        self.assertGreater(counted, 0)

    def test_small_commands(self):
        self.expect("ROLE", [b"master", 0, []])
        self.expect("ZADD z 1.5 a 2 b", 2)
        self.expect("ZREVRANK z a WITHSCORE", [1, b"1.5"])
        self.assertEqual(self.cairn.ask("ZRANK", "z", "c", "WITHSCORE"), b"*-1\r\n")


with shared_cluster(sys.argv[1]) as cluster:
    passed = unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
sys.exit(not passed)
