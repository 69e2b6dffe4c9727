#!/usr/bin/python3
"""The tests' own machinery: a test fails when a node dies behind its back, and the runner picks the right tests."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

from clusters import SharedClusters
from discover import ALONE, CI, COMPUTE, FULL, QUICK, REAL_TIME, ROOT, Test, all_tests, select
from history import History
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

    def test_a_shared_cluster_is_lent_again_only_if_it_is_whole(self):
        clusters = SharedClusters()
        self.addCleanup(clusters.close)
        cluster = clusters.take(Path(CAIRN), "default")
        self.assertEqual(clusters.give(cluster, passed=True), "")
        self.assertIs(clusters.take(Path(CAIRN), "default"), cluster)
        self.assertEqual([node.settings for node in cluster.nodes], [{}] * 3)
        os.kill(cluster.nodes[1].process.pid, 9)
        cluster.nodes[1].process.wait()
        self.assertIn("ended by themselves", clusters.give(cluster, passed=True))
        self.assertFalse(any(clusters.idle.values()) or cluster.directory.exists())


class Choice(unittest.TestCase):
    def test_no_check_is_in_no_tier_and_none_twice_in_the_full_one(self):
        tests = {test.name: test for test in all_tests()}
        replaced = {name for test in tests.values() for name in test.replaces}
        for name, test in tests.items():
            if test.area == "unit":
                sanitized = tests["asan/" + name.removeprefix("unit/")]
                self.assertNotIn(FULL, test.tiers)
                self.assertTrue(sanitized.tiers and (CI in sanitized.tiers or QUICK not in test.tiers), name)
            else:
                self.assertTrue(test.tiers or name in replaced, name)
        self.assertEqual({test.preset for test in tests.values() if QUICK in test.tiers}, {"none", "release"})
        self.assertEqual(tests["asan/sql/pgbench"].cluster, "aged")

    def test_a_name_needs_no_second_build_unless_it_asks(self):
        tests = [fake("sql/a"), fake("asan/sql/a", preset="asan")]
        self.assertEqual(select(tests, ["sql/"], every_build=False), tests[:1])
        self.assertEqual(select(tests, ["sql/"], every_build=True), tests)
        self.assertEqual(select(tests, ["asan"], every_build=False), tests[1:])

    def test_the_stalest_come_first_and_survive_a_fresh_clone(self):
        tests = [fake(name) for name in ("recent", "old", "never", "quick")]
        with tempfile.TemporaryDirectory() as folder:
            committed = Path(folder, "committed")
            committed.write_text("old\tfull\t100\t2020-01-01T00:00:00\nrecent\tfull\t1\t2019-01-01T00:00:00\n")
            history = History(committed, Path(folder, "local"))
            history.add(tests[0], FULL, 50)
            history.add(tests[3], QUICK, 20)
            History(committed, Path(folder, "local")).commit(tests)
            clone = History(committed, Path(folder, "absent"))
        self.assertEqual([test.name for test in clone.stalest(tests, 1000)], ["never", "quick", "old", "recent"])
        self.assertEqual([test.name for test in clone.stalest(tests, 60)], ["never", "quick", "old"])

    def test_a_test_waits_for_its_build_and_for_room(self):
        tests = [fake("unbuilt", targets=("x",)), fake("alone", ALONE), fake("a"), fake("b", COMPUTE), fake("c")]
        schedule = schedule_for(tests, cores=8, quick=False)
        self.assertEqual(started(schedule), ["a", "b"])
        schedule.running.pop()
        schedule.building = False
        self.assertEqual(started(schedule), [])
        schedule.running.clear()
        self.assertEqual(started(schedule), ["alone"])
        schedule.running.clear()
        schedule.built.add(("release", "x"))
        self.assertEqual(started(schedule), ["unbuilt", "c"])


unittest.main()
