#!/usr/bin/python3
"""Scripts, SORT, geo and keyspace notifications answer as a real redis-server does."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import json
import random
import shlex
import subprocess
import sys
import unittest

from cluster import Cluster
from peer import Connection, redis_server

SCRIPTS = r"""
return {1, 2.9, 'a', true, false, 'after'}
return {1, nil, 3}
return {ok = 'fine'}
return {err = 'MINE broken'}
return redis.error_reply('plain')
return redis.status_reply('so')
return {{double = 1.5}, {big_number = '123'}, {map = {a = 1}}, {set = {a = true}}}
return {KEYS[1], ARGV[1], #KEYS, #ARGV}
redis.call('set', KEYS[1], 2^53) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 0.1) return redis.call('get', KEYS[1])
return redis.call('incr', KEYS[1])
return redis.pcall('incr', KEYS[1])
return {pcall(redis.call, 'incr', KEYS[1])}
redis.call('set', 'before', 1) error('on purpose')
return redis.call('get', 'before')
return redis.call('get')
return redis.call('nothing')
return redis.call('get', {})
return redis.call('multi')
return {redis.call('get', 'absent') == false, redis.call('lpop', 'absent', 2) == false}
redis.call('hset', 'h', 'a', 1) redis.setresp(3) return {redis.call('hgetall', 'h').map.a, redis.call('get', 'absent')}
redis.call('zadd', 'z', 1.5, 'a') redis.setresp(3) return tostring(redis.call('zscore', 'z', 'a').double)
return redis.call('keys', 'befo*')
return redis.sha1hex('')
return undefined
leak = 1
redis.call = nil
rawset(_G, 'leak', 1)
return cjson.encode({1, 'two', {three = 3.5}})
return cjson.decode('{"a":[1,2,{"b":"\\u00e9"}]}').a[3].b
return cjson.decode('[1,')
return {bit.band(12, 10), bit.tohex(255), bit.lshift(1, 31)}
return cmsgpack.pack(1, -1, 200, -200, 70000, -2^31, 2^40, 0.5, 0.1, 'x', string.rep('y', 40), {1, 2}, {a = true}, {})
return {cmsgpack.unpack(cmsgpack.pack(-129, 2^32, 'text', {1, {2}}))}
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), 1)}
return struct.pack('>HIb<i3dc2s!4bi', 1, 2, -3, -4, 0.5, 'abc', 'de', 1, 2)
return {struct.unpack('>Hbc0s', '\0\5\2abcd\0')}
return {struct.size('!bhd'), struct.size('i3x')}
return {string.gsub('one two', '(%w+) (%w+)', '%2 %1 %0 %%')}
return {string.gsub('abc', '%w', {a = 'x', b = false}), string.gsub('abc', '', '-', 2)}
return {string.find('f(a(b)c)d', '%b()'), string.find('THE (quick) fox', '%f[%a]%a+%f[%A]', 2)}
local t = {} for k, v in string.gmatch('a=1, b=2', '(%w+)=(%w+)') do t[#t + 1] = k .. v end return t
"""

SORTS = """
RPUSH l 3 1 2 10
MSET w_1 30 w_2 20 w_3 10 name_1 one name_3 three
HSET h_1 f b
HSET h_2 f a
SORT l BY w_*
SORT l BY w_* DESC LIMIT 1 2 GET # GET name_* GET h_*->f
SORT l BY name_*
SORT l BY nosort DESC GET #
SORT l ALPHA STORE out
LRANGE out 0 -1
SORT l GET name_* STORE out
LRANGE out 0 -1
SORT nothing STORE out
EXISTS out
SORT w_1 BY w_*
"""

PLACES = """
GEOADD sicily 13.361389 38.115556 Palermo 15.087269 37.502669 Catania
GEOADD sicily 200 0 nowhere
GEOPOS sicily Palermo nowhere
GEOHASH sicily Palermo Catania nowhere
GEODIST sicily Palermo Catania km
GEODIST sicily Palermo nowhere
GEORADIUS sicily 15 37 200 km WITHDIST WITHHASH WITHCOORD ASC
GEORADIUSBYMEMBER sicily Palermo 200 km COUNT 1 DESC
GEOSEARCH sicily FROMMEMBER nowhere BYRADIUS 1 m
GEOSEARCH sicily FROMLONLAT 15 37 BYBOX 400 400 parsec
GEOSEARCHSTORE near sicily FROMLONLAT 15 37 BYBOX 200 200 km
ZRANGE near 0 -1 WITHSCORES
"""

WRITES = """
SET k 1 EX 100
INCR k
PERSIST k
RENAME k r
DEL r absent
MSET a 1
RPUSH q x y
LMOVE q p LEFT RIGHT
LPOP q
SADD s a
SADD s a
ZADD z 1 a
ZADD z 2 a
HSET h f v
HDEL h f
EVAL "redis.call('append', 'e', 'x') redis.call('append', 'e', 'y')" 0
MULTI
SET m 1
LPUSH n 1
EXEC
XADD x MAXLEN 2 1-1 f v
XADD x MAXLEN 2 1-2 f v
XADD x MAXLEN 2 1-3 f v
XADD x MINID 1-3 1-4 f v
XGROUP CREATE x g 0
XREADGROUP GROUP g first COUNT 1 STREAMS x >
XREADGROUP GROUP g first STREAMS x 0
XREADGROUP GROUP g second STREAMS x 0
XREADGROUP GROUP g third BLOCK 5000 STREAMS x >
XREADGROUP GROUP g third BLOCK 10 STREAMS x >
XCLAIM x g fourth 0 1-3
XAUTOCLAIM x g fifth 0 0
XTRIM x MAXLEN 9
XTRIM x MAXLEN 1
XGROUP DELCONSUMER x g nobody
XGROUP DELCONSUMER x g fifth
XGROUP DELCONSUMER x g second
XGROUP DESTROY x g
XGROUP DESTROY x g
SETBIT bits 3 0
SETBIT bits 3 0
SETBIT bits 3 1
SETBIT bits 3 1
SETBIT bits 30 0
BITFIELD bits SET u4 0 1 INCRBY u8 8 0 GET u8 800
BITFIELD bits SET u4 0 17
BITFIELD bits OVERFLOW FAIL INCRBY u4 0 99
BITFIELD bits OVERFLOW SAT INCRBY u4 0 99
BITFIELD bits OVERFLOW SAT INCRBY u4 0 99
BITFIELD bits SET u8 80 0
BITFIELD bits
SETBIT p 0 0
ZADD z 2 a
ZADD z XX 3 absent
ZADD z GT 1 a
ZINCRBY z 0 a
ZREMRANGEBYSCORE z 7 8
SREM s absent
SMOVE s s a
PFADD counted a
PFADD counted a
LREM p 0 absent
LINSERT p BEFORE absent x
LTRIM p 0 -1
SETRANGE e 0 ""
APPEND e ""
HSET same f v
HSET same f v
HSETNX same f w
PERSIST e
SADD twice a
SUNIONSTORE twice twice
DEL twice twice
SET moved 1 EX 9000
MOVE moved 1
MOVE moved 1
PUBLISH __keyevent@0__:end end
"""


class Compare(unittest.TestCase):
    def setUp(self):
        self.redis, self.cairn = self.connect()
        self.same("FLUSHALL")

    def connect(self):
        pair = Connection(redis_port), Connection(cluster.port)
        for connection in pair:
            self.addCleanup(connection.stream.close)
        return pair

    def same(self, *words):
        with self.subTest(words):
            self.assertEqual(self.redis.ask(*words), self.cairn.ask(*words))

    def same_lines(self, lines):
        for line in lines.strip().splitlines():
            self.same(*shlex.split(line))

    def test_scripts(self):
        for protocol in 2, 3:
            self.redis.ask("HELLO", protocol)
            self.cairn.ask("HELLO", protocol)
            for script in SCRIPTS.strip().splitlines():
                self.same("EVAL", script, 1, "key", "argument")
        self.same("EVAL", "return +", 0)
        self.same("EVAL_RO", "return redis.call('del', 'a')", 0)
        self.same("EVAL", "#!lua flags=no-writes\nreturn redis.call('del', 'a')", 0)

    def test_scripts_list_their_own_writes(self):
        writes = ("redis.call('set', 'new', 1) redis.call('del', 'a1') redis.call('rename', 'a2', 'a22') "
                  "redis.call('incr', 'a3') redis.call('rpush', 'alist', 1) redis.call('set', 'gone', 1) "
                  "redis.call('del', 'gone', 'never') ")
        scan = ("local all, cursor = {}, '0' repeat local page = redis.call('scan', cursor, 'count', 2, unpack(ARGV)) "
                "cursor = page[1] for _, key in ipairs(page[2]) do all[#all + 1] = key end until cursor == '0' ")
        keys = "local all = redis.call('keys', ARGV[1]) "
        for listing, arguments in [(keys, ["*"]), (keys, ["a*"]), (scan, []), (scan, ["match", "a*"]),
                                   (scan, ["type", "list"]), ("local all = {redis.call('dbsize')} ", [])]:
            self.same_lines("FLUSHALL\nMSET a1 1 a2 2 a3 3 a4 4 b 5")
            self.same("EVAL", writes + listing + "table.sort(all) return all", 0, *arguments)
        self.same_lines("MULTI\nSET queued 1\nEVAL \"return redis.call('keys', 'q*')\" 0\nEXEC")

    def test_scripts_scan_the_same_entries_again(self):
        """The stream is too long to come with its head, so the scans overlap the page that is kept of it."""
        chance = random.Random(3)
        script = ("local all = {} for i, words in ipairs(cjson.decode(ARGV[1])) do "
                  "all[i] = redis.call(unpack(words)) end return all")
        self.same("EVAL", "for id = 2, 1000, 2 do redis.call('xadd', 's', id .. '-0', 'f', id) end", 0)
        for first in range(10, 1000, 100):
            calls = []
            for _ in range(60):
                low = first + chance.randrange(90)
                high, count = chance.choice(["+", low + chance.randrange(50)]), chance.randrange(1, 30)
                calls.append(["xrange", "s", low, high, "count", count])
                calls.append(chance.choice([["xrevrange", "s", high, low, "count", count], ["xdel", "s", low],
                                            ["xtrim", "s", "minid", low // 2]]))
            self.same("EVAL", script, 2, "s", "s", json.dumps(calls))

    def test_random_patterns(self):
        chance = random.Random(1)
        items = "a b . %a %d [ab] [^a] [a-c1] []] %% ( ) () * + - ? ^ $ %1 %bab %f[a] [ %".split()
        script = ("local function try(...) local r = {pcall(...)} return r[1] and r or 'error' end "
                  "return {try(string.find, ARGV[1], ARGV[2], ARGV[3]), try(string.gsub, ARGV[1], ARGV[2], '<%1>')}")
        for _ in range(1500):
            text = "".join(chance.choices("aab1c]", k=chance.randrange(8)))
            pattern = "".join(chance.choices(items, k=chance.randrange(6)))
            self.same("EVAL", script, 0, text, pattern, chance.randrange(-3, 9))

    def test_sort(self):
        self.same_lines(SORTS)

    def test_geo(self):
        self.same_lines(PLACES)
        chance = random.Random(2)

        def point():
            return chance.uniform(-180, 180), chance.uniform(-70, 70)

        self.same("GEOADD", "world", *[word for name in range(2000) for word in (*point(), name)])
        for _ in range(60):
            sizes = [10 ** chance.uniform(2, 3.3) for _ in range(2)]
            shape = chance.choice([("BYRADIUS", sizes[0]), ("BYBOX", *sizes)])
            self.same("GEOSEARCH", "world", "FROMLONLAT", *point(), *shape, "km", "ASC", "WITHDIST")

    def fill(self, key, count):
        for first in range(1, count, 1000):
            self.same("EVAL", "for i = ARGV[1], ARGV[1] + 999 do redis.call('xadd', KEYS[1], i .. '-0', 'f', i) end",
                      1, key, first)

    def test_xadd_trims_any_number_of_entries(self):
        for lines in ("XADD x MAXLEN 3 99999-1 f v", "MULTI\nXADD x MINID 8998 99999-1 f v\nEXEC",
                      "EVAL \"return redis.call('xadd', 'x', 'maxlen', 3, '99999-1', 'f', 'v')\" 0"):
            self.fill("x", 9000)
            self.same_lines(lines + "\nXLEN x\nXRANGE x - + COUNT 5\nDEL x")

    def test_long_trims_make_one_event(self):
        listeners = self.connect()
        for listener in listeners:
            listener.ask("SUBSCRIBE", "__keyevent@0__:xtrim")
        for lines in "XTRIM x MAXLEN 3", "MULTI\nXTRIM x MINID 4990\nEXEC":
            self.fill("x", 5000)
            self.same("CONFIG", "SET", "notify-keyspace-events", "Et")
            self.same_lines(lines + "\nXLEN x\nDEL x\nPUBLISH __keyevent@0__:xtrim end")
            self.same("CONFIG", "SET", "notify-keyspace-events", "")
            self.assertEqual(*[[listener.read(), listener.read()] for listener in listeners])

    def test_watched_keys_may_be_in_other_databases(self):
        watching = "SELECT 3\nSET a 1\nWATCH a\nSELECT 4\nWATCH b\nSELECT 3\nWATCH c\n"
        for change in "PING", "SET a 2", "SET b 2", "SELECT 4\nSET b 2", "SET c 2", "SELECT 4\nSET c 2":
            for queued in "PING", "INCR done":
                for database in 0, 4:
                    self.same_lines(f"{watching}{change}\nSELECT {database}\nMULTI\n{queued}\nEXEC\nGET done")
        self.same_lines("SELECT 3\nWATCH a\nSELECT 0\nMULTI\nINCR done\nEXEC\nFLUSHALL")

    def test_the_slow_log_shortens_commands(self):
        for client in self.connect():
            client("CONFIG", "SET", "slowlog-log-slower-than", 0)
            client("SET", "long", "v" * 200)
            client("DEL", "long", *"abcdefghijklmnopqrstuvwxyzABCDEFGH")
            client("CONFIG", "SET", "slowlog-log-slower-than", 10000)
            logged = {entry[3][0]: entry[3][-1] for entry in reversed(client("SLOWLOG", "GET", 4))}
            self.assertEqual((logged[b"SET"], logged[b"DEL"]),
                             (b"v" * 128 + b"... (72 more bytes)", b"... (5 more arguments)"))

    def test_info_counts_up_to_its_own_moment(self):
        def errors(client):
            return int(client("INFO", "stats").split(b"total_error_replies:")[1].split()[0])

        for client in self.connect():
            before = errors(client)
            client("NOTHING")
            self.assertEqual(errors(client), before + 1)
            self.assertEqual(client("INFO", "clients").count(b"connected_clients:"), 1)

    def test_keys_change_their_database(self):
        self.same_lines("""RPUSH l a b
                           PEXPIREAT l 4000000000000
                           SET s here
                           COPY s s DB 7
                           SET s newer
                           COPY s s DB 7
                           MOVE s 7
                           COPY s t DB 7 REPLACE
                           MOVE absent 7
                           MOVE l 0
                           MULTI
                           MOVE l 7
                           EXISTS l
                           EXEC
                           SELECT 7
                           MGET s t
                           PEXPIRETIME l
                           EVAL "return redis.call('move', 'l', 0)" 0
                           SELECT 0
                           LRANGE l 0 -1""")

    def test_xreadgroup_returns_any_number_of_entries(self):
        self.fill("x", 9000)
        self.fill("y", 1000)
        self.same_lines("""XGROUP CREATE x g 0
                           XGROUP CREATE y g 0
                           XREADGROUP GROUP g c COUNT 8500 STREAMS y x > >
                           XDEL x 4096-0
                           XREADGROUP GROUP g c BLOCK 0 STREAMS x y 0 0
                           XREADGROUP GROUP g c COUNT 5000 STREAMS y x > 10
                           XREADGROUP GROUP g c STREAMS x absent 0 0
                           XPENDING x g
                           XGROUP CREATE x all 0
                           XREADGROUP GROUP all c STREAMS x >
                           XREADGROUP GROUP all c STREAMS x >""")

    def test_scores_and_saturation(self):
        """Redis too gives 0 for the score -0 of a small set. Saturation agrees wherever Redis does not overflow."""
        self.same_lines("ZADD z -0 a\nZSCORE z a\nBITFIELD b OVERFLOW SAT SET i8 0 -999999999999 GET i8 0")

    def test_keyspace_notifications(self):
        self.same("CONFIG", "SET", "notify-keyspace-events", "EAn")
        self.addCleanup(self.same, "CONFIG", "SET", "notify-keyspace-events", "")
        listeners = self.connect()
        for listener in listeners:
            listener.ask("PSUBSCRIBE", "__keyevent@*")
        self.same_lines(WRITES)
        heard = [list(iter(lambda: (m := listener.read()) and b":end" not in m and m, False)) for listener in listeners]
        self.assertEqual(*heard)


if "v=7.0." not in subprocess.check_output(["redis-server", "--version"], text=True):
    print("SKIP: Cairn prints numbers and errors as Redis 7.0 does, and another version is installed")
    sys.exit(77)
with Cluster(sys.argv[1]) as cluster, redis_server() as redis_port:
    passed = unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
    cluster.nodes[0].stop()
sys.exit(not passed)
