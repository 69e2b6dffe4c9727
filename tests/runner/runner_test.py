#!/usr/bin/python3
"""The tests' own machinery: a test fails when a node dies behind its back, and the runner picks the right tests."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from changes import concerns
from clusters import SharedClusters
from discover import ALONE, CHECK, CI, COMPUTE, FULL, PLAIN, QUICK, REAL_TIME, ROOT, Test, all_tests, select
from history import TIDY, History
from rotation import rotate, rotation_of
from schedule import schedule_for

CAIRN = sys.argv.pop(1)

VICTIM = """
import os, sys, unittest
from cluster import Cluster
with Cluster(sys.argv[1], aged=False) as cluster:
    node = cluster.nodes[0]
    if sys.argv[2] == "killed":
        os.kill(node.process.pid, 9)
        os.waitid(os.P_PID, node.process.pid, os.WEXITED | os.WNOWAIT)
    exec(sys.argv[3])
"""


def fake(name, kind=REAL_TIME, **fields):
    return replace(Test(name, frozenset({FULL}), "release", (), (), ROOT, kind, "unit"), **fields)


def started(schedule):
    return [test.name for test in iter(schedule.take, None)]


class DeadNodes(unittest.TestCase):
    def test_a_dead_node_fails_the_test_however_it_ends(self):
        def outcome(fate, ending):
            return subprocess.run([sys.executable, "-c", VICTIM, CAIRN, fate, ending], capture_output=True, text=True)

        self.assertEqual(outcome("alive", "sys.exit(0)").returncode, 0)
        for ending in "pass", "sys.exit(0)", "node.kill()", "node.kill(); node.start()", "raise KeyError":
            done = outcome("killed", ending)
            self.assertNotEqual(done.returncode, 0, ending)
            self.assertIn("ended by themselves", done.stderr, ending)

    def test_an_exception_in_a_thread_fails_the_test(self):
        for work, code in ("lambda: 1 / 0", 1), ("lambda: 1", 0), ("lambda: sys.exit()", 0):
            script = f"import cluster, sys, threading\nthreading.Thread(target={work}).start()\nsys.exit(0)"
            with tempfile.NamedTemporaryFile("w", suffix=".py") as file:
                print(script, file=file, flush=True)
                done = subprocess.run([sys.executable, file.name], capture_output=True)
            self.assertEqual(done.returncode, code, work)

    def test_a_shared_cluster_is_lent_again_only_if_it_is_whole(self):
        clusters = SharedClusters()
        self.addCleanup(clusters.close)
        cluster = clusters.take(Path(CAIRN), "default")
        self.assertEqual(clusters.give(cluster, passed=True), "")
        self.assertEqual(clusters.stop(wanted=[(Path(CAIRN), "default")]), "")
        self.assertIs(clusters.take(Path(CAIRN), "default"), cluster)
        self.assertEqual([node.settings for node in cluster.nodes], [{}] * 3)
        os.kill(cluster.nodes[1].process.pid, 9)
        cluster.nodes[1].process.wait()
        self.assertIn("ended by themselves", clusters.give(cluster, passed=True))
        self.assertFalse(any(clusters.idle.values()) or cluster.directory.exists())

    def test_a_shared_cluster_ends_once_no_test_wants_it(self):
        clusters = SharedClusters()
        self.addCleanup(clusters.close)
        cluster = clusters.take(Path(CAIRN), "aged")
        clusters.give(cluster, passed=True)
        self.assertEqual(clusters.stop(wanted=[(Path(CAIRN), "default")]), "")
        self.assertFalse(any(node.is_alive for node in cluster.nodes) or cluster.directory.exists())


class Choice(unittest.TestCase):
    def test_no_check_is_in_no_tier_and_none_twice_in_the_full_one(self):
        tests = {test.name: test for test in all_tests()}
        replaced = {name for test in tests.values() for name in test.replaces}
        for name, test in tests.items():
            if test.area == "unit":
                sanitized = tests["asan/" + name.removeprefix("unit/")]
                self.assertNotIn(FULL, test.tiers)
                self.assertTrue(sanitized.tiers and (CI in sanitized.tiers | test.tiers or not test.tiers), name)
            else:
                self.assertTrue(test.tiers or name in replaced, name)
        self.assertEqual({test.preset for test in tests.values() if QUICK in test.tiers}, {"none", "release"})
        self.assertEqual(tests["asan/sql/nextval"].cluster, "aged")

    def test_a_name_needs_no_second_build_unless_it_asks(self):
        tests = [fake("sql/a"), fake("asan/sql/a", preset="asan")]
        self.assertEqual(select(tests, ["sql/"], every_build=False), tests[:1])
        self.assertEqual(select(tests, ["sql/"], every_build=True), tests)
        self.assertEqual(select(tests, ["asan"], every_build=False), tests[1:])

    def test_ci_runs_each_short_test_once(self):
        tests = {test.name: test for test in all_tests()}
        for name, test in tests.items():
            if PLAIN in test.tiers:
                sanitized = tests.get("asan/" + name.removeprefix("unit/"))
                self.assertEqual((CI in test.tiers) + (sanitized is not None and CI in sanitized.tiers), 1, name)
        self.assertIn(CI, tests["tsan/smoke"].tiers)

    def test_the_committed_list_names_only_what_has_passed(self):
        history = History(ROOT)
        for test in rotation_of(ROOT, all_tests()):
            self.assertTrue(history.last_passed(test) and test.rotates, test.name)

    def test_a_change_concerns_the_tests_that_cover_it(self):
        tests = {test.name: test for test in all_tests()}
        raft, storm = "unit/consensus/raft/raft_random_test", "unit/sim/scenario/sql_test"
        fuzzer = "fuzz/wire/networks_fuzz"
        watched = {raft, fuzzer, storm, "faults/operator", "kafka/topics"}
        for path, expected in {"src/consensus/raft/raft.c": watched - {fuzzer}, "src/sql/README.md": set(),
                               "src/wire/networks.c": watched - {raft}, "src/wire/port_test.c": set(),
                               "src/wire/mongo/x.c": {storm, "faults/operator"}, "sim/disturb.c": {storm},
                               "tests/faults/lib.sh": {"faults/operator"},
                               "tests/kafka/topics_test.py": {"kafka/topics"},
                               "src/wire/testdata/networks_corpus/a": {fuzzer}}.items():
            self.assertEqual({name for name in watched if concerns(tests[name], ROOT / path)}, expected, path)

    def test_a_test_waits_for_room(self):
        schedule = schedule_for([fake("a"), fake("alone", ALONE), fake("b", COMPUTE), fake("c"), fake("d")], 8, False)
        for expected in ["a"], ["alone"], ["b", "c"], ["d"]:
            self.assertEqual(started(schedule), expected)
            schedule.running.clear()

    def test_at_most_one_cluster_runs_for_each_core(self):
        tests = [*map(fake, "abc"), *(fake(name, COMPUTE) for name in "xyz")]
        self.assertEqual(started(schedule_for(tests, cores=2, quick=True)), list("abxy"))


class Records(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "tests").mkdir()
        self.committed = self.root / "tests" / "history.tsv"
        self.committed.write_text("old\tfull\t100\t2020-01-01T00:00:00\nrecent\tfull\t1\t2019-01-01T00:00:00\n")

    def fresh_clone(self):
        shutil.rmtree(self.root / "build")
        return History(self.root)

    def test_the_stalest_come_first_and_survive_a_fresh_clone(self):
        tests = [fake("recent"), fake("old"), fake("quick", tiers=frozenset({QUICK, FULL})), fake("never")]
        History(self.root).add("quick", QUICK, 20, "c1")
        History(self.root).add("recent", FULL, 50, "c1")
        clone = self.fresh_clone()
        self.assertEqual([test.name for test in clone.stalest(tests, 1000)], ["never", "old", "recent", "quick"])
        self.assertEqual([test.name for test in clone.stalest(tests, 60)], ["never", "old"])

    def test_tests_of_changed_code_come_before_staler_ones(self):
        tests = {name: fake(name, source=ROOT / f"tests/{name}/a_test.py", folder=name)
                 for name in ("kafka", "faults", "mongo", "cql", "redis")}
        passes = [("kafka", 1, "c1"), ("faults", 3, "c1"), ("mongo", 2, "c1"), ("cql", 4, "lost"), ("redis", 0, "c2")]
        self.committed.write_text("".join("{}\tfull\t1\t202{}-01-01T00:00:00\t{}\n".format(*row) for row in passes))
        self.enterContext(patch("changes.changed_since", {"c1": {ROOT / "src/wire/mongo/x.c"}, "c2": set()}.get))
        self.assertEqual([test.name for test in History(self.root).stalest(list(tests.values()), 1000)],
                         ["mongo", "faults", "cql", "redis", "kafka"])

    def test_a_new_postgresql_has_the_recordings_checked_first(self):
        tests, peer = [fake("recent"), fake("old", recording=CHECK)], self.root / "postgres"
        peer.touch()
        self.enterContext(patch("history.PEER", peer))
        self.assertEqual(History(self.root).stalest(tests, 1000), tests[::-1])
        os.utime(peer, (0, 0))
        self.assertEqual(History(self.root).stalest(tests, 1000), tests)

    def test_runs_side_by_side_keep_each_others_passes(self):
        one, other, before = History(self.root), History(self.root), self.committed.read_text()
        one.add("quick", QUICK, 20, "c1")
        self.assertEqual(self.committed.read_text(), before)
        one.add("a", FULL, 1, "c1")
        other.add(TIDY, QUICK, 1, "c2")
        other.forget_all_but([fake("a"), fake(TIDY)])
        clone = self.fresh_clone()
        self.assertEqual([clone.last_commit(name) for name in ("a", TIDY, "old", "quick")], ["c1", "c2", "", ""])

    def test_passes_push_the_oldest_tests_out_of_the_list_of_ci(self):
        history, listed = History(self.root), [fake(f"listed/{i}") for i in range(6)]
        passed = [fake("new"), fake("slow"), fake("needs_peer", rotates=False), fake("fuzzer", preset="fuzz"),
                  fake("short", tiers=frozenset({CI, FULL}))]
        everything = [*listed, *passed, fake("failed")]
        for test in [*listed, *passed]:
            history.add(test.name, FULL, 1000 if test.name == "slow" else 100, "c1")
        (self.root / "tests" / "rotation.txt").write_text("gone\n" + "".join(f"{test.name}\n" for test in listed))
        self.assertRaisesRegex(SystemExit, "names 'gone'", rotation_of, self.root, everything)
        self.assertEqual(rotate(self.root, everything, passed, history), passed[:1])
        self.assertEqual(rotation_of(self.root, everything), [passed[0], *listed[:5]])


unittest.main()
