#!/usr/bin/python3
"""Planted failures meet the gate and the hunt: which get a second try, and what is recorded."""
# SPDX-License-Identifier: Apache-2.0
# test-crashes: yes
import contextlib
import io
import os
import random
import sys
import tempfile
import unittest
from collections import Counter
from dataclasses import replace
from itertools import islice
from pathlib import Path
from unittest.mock import patch

import hunt
from discover import BINARY, CI, COMPUTE, FULL, PLAIN, QUICK, REAL_TIME, ROOT, Test, all_tests
from execution import Runner
from gate import short_tests_of_gate
from history import REPEATED, History
from schedule import schedule_for

BUILD = Path(sys.argv.pop(1)).resolve().parent
# Counts its runs in a file, and does something else than pass in some of them.
PLANTED = """
import os, signal, subprocess, sys
from cluster import Cluster, wait_until
with open(sys.argv[2], "a") as runs:
    runs.write("x")
if str(os.path.getsize(sys.argv[2])) in sys.argv[3].split():
    exec(sys.argv[4])
"""
TIME_OUT = "raise AssertionError('waited in vain')"
NODE_CRASH = f"""with Cluster(sys.argv[1]) as cluster:
    cluster.nodes[0].process.send_signal(signal.SIGSEGV)
    wait_until(lambda: not cluster.nodes[0].is_alive, 'it has ended')
    {TIME_OUT}"""
COMMAND_CRASH = "assert subprocess.run(['sh', '-c', 'kill -SEGV $$'], capture_output=True).returncode == 0"
SEES_PAUSE = """with Cluster(sys.argv[1]) as cluster:
    os.waitid(os.P_PID, cluster.nodes[0].process.pid, os.WSTOPPED)
    cluster.wait_healthy()"""


class Planted(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "tests").mkdir()
        self.history = History(self.root)
        self.enterContext(patch("execution.LOGS", self.root / "logs"))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def planted(self, name, fault=TIME_OUT, in_runs="1", **fields):
        command = (sys.executable, "-c", PLANTED, BINARY, str(self.root / name), in_runs, fault)
        return replace(Test(name, frozenset({PLAIN, CI}), "release", (), command, self.root, REAL_TIME, "unit"),
                       **fields)

    def runs(self, name):
        return (self.root / name).stat().st_size

    def run_once(self, tests, findings=None):
        with patch.dict(os.environ):
            runner = Runner(self.history, BUILD, 1, findings)
            schedule = schedule_for(tests, 1, quick=False)
            runner.run_all(hunt.HuntSchedule(schedule) if findings else schedule)
        return runner


class Gate(Planted):
    def gate(self, *tests):
        runner = self.run_once(tests)
        runner.give_second_tries(tests)
        return runner

    def test_a_time_out_is_forgiven_after_two_passes_and_named(self):
        runner = self.gate(self.planted("slow"), self.planted("good", in_runs=""))
        self.assertEqual((runner.failed, self.runs("slow"), self.runs("good")), ([], 3, 1))
        self.assertRegex(runner.summary(), r"second try: slow passed.*slow.first.log\n2 passed, 0 failed$")
        self.assertIn("waited in vain", (self.root / "logs" / "slow.first.log").read_text())

    def test_one_pass_or_a_skip_is_not_enough(self):
        skips = "sys.exit(1 if os.path.getsize(sys.argv[2]) == 1 else 77)"
        runner = self.gate(self.planted("a", in_runs="1 2"), self.planted("b", in_runs="1 3"),
                           self.planted("c", skips, "1 2 3"))
        self.assertEqual((runner.failed, runner.passed), (["a", "b", "c"], []))

    def test_four_flaky_tests_fail_the_gate(self):
        self.assertEqual(self.gate(*map(self.planted, "abcd")).failed, list("abcd"))

    def test_a_fault_that_shows_once_fails_the_gate(self):
        for test in (self.planted("node", NODE_CRASH), self.planted("command", COMMAND_CRASH),
                     self.planted("unnoticed", COMMAND_CRASH.replace("== 0", "!= 0")),
                     self.planted("itself", "os.abort()"), self.planted("deterministic", kind=COMPUTE),
                     self.planted("sanitizer", "sys.exit('WARNING: ThreadSanitizer: data race')"),
                     self.planted("checker", "sys.exit('RESULT fail the checks of the load failed')"),
                     self.planted("peer", final="it compares with a peer")):
            runner = self.gate(test)
            self.assertEqual((runner.failed, self.runs(test.name)), ([test.name], 1))
            self.assertIn(f"no second try for {test.name}", runner.summary())

    def test_a_slow_variant_is_left_out_and_its_test_still_runs(self):
        def forms():
            return {test.name for test in short_tests_of_gate(tests, self.history) if test.name.endswith("sql/types")}

        tests = all_tests()
        self.assertEqual(forms(), {"asan/sql/types", "distributed/sql/types"})
        self.history.add("distributed/sql/types", QUICK, 31, "c1")
        self.assertEqual(forms(), {"asan/sql/types"})
        self.history.add("asan/sql/types", QUICK, 31, "c1")
        self.assertEqual(forms(), {"sql/types"})

    def test_a_test_that_computes_is_recorded_without_its_waits(self):
        waits = "import time; time.sleep(2)"
        self.gate(computes := self.planted("a", waits, kind=COMPUTE), real := self.planted("b", waits))
        self.assertLess(self.history.seconds(computes, FULL), 2)
        self.assertGreater(self.history.seconds(real, FULL), 2)

    def test_tests_with_a_peer_or_a_model_are_recognised(self):
        final = {test.name for test in all_tests() if test.final}
        self.assertLess({"asan/sql/statements", "redis/compare", "dynamo/comparison", "mongo/random_queries"}, final)
        self.assertNotIn("users/logins", final)


class Hunt(Planted):
    def test_a_failure_is_recorded_with_its_seed_and_not_tried_again(self):
        seeded = self.planted("seeded", "sys.exit('VIOLATION in ' + sys.argv[5])", seed_arguments=("SEED",))
        repeats = [hunt.with_pauses(self.planted("flaky", in_runs="2"), seed) for seed in (7, 8, 9)]
        findings = hunt.Findings(self.root, self.history, "c1")
        self.run_once([hunt.with_seed(seeded, 42), *repeats], findings)
        self.assertEqual([line.split("\t")[1:] for line in findings.path.read_text().splitlines()[1:]],
                         [["c1", "./dev test seeded --seed 42", "VIOLATION in 42", "open"],
                          ["c1", "./dev test flaky --pauses 8", "AssertionError: waited in vain", "open"]])
        self.assertEqual((self.runs("seeded"), self.runs("flaky"), len(list(findings.logs.iterdir()))), (1, 2, 2))
        self.assertFalse(self.history.passes)

    def test_nodes_are_paused_and_go_on(self):
        self.assertEqual(self.run_once([hunt.with_pauses(self.planted("paused", SEES_PAUSE), 1)]).failed, [])

    def test_a_long_test_is_followed_by_half_as_much_other_work(self):
        tests = [*map(self.planted, "AB"), *(self.planted("s", seed=seed) for seed in range(5))]
        schedule, order = hunt.HuntSchedule(schedule_for(tests, 1, quick=False)), ""
        while test := schedule.take():
            schedule.end(test, 100 if test.seed is None else 40, failed=False)
            order += test.name
        self.assertEqual(order, "AssBsss")

    def test_every_storm_gets_a_fresh_seed_before_any_gets_two(self):
        tests = all_tests()
        storms = {test.name for test in tests if test.is_storm and test.preset == "release"}
        self.assertLess({f"unit/sim/scenario/{name}_test" for name in
                         ("relation_locks", "kafka", "continuous", "backup_storms", "standby")}, storms)
        runs = list(islice(hunt.fresh_seeds(tests, random.Random(1)), 3 * len(storms)))
        self.assertEqual({test.name for test in [test for test in runs if test.is_storm][:len(storms)]}, storms)
        self.assertGreater(sum(test.name == "sim/any_seed" for test in runs), len(storms))

    def test_a_storm_gets_its_seed_in_the_environment(self):
        storm = self.planted("storm", "sys.exit(os.environ.get('CAIRN_TEST_SEED') != '42')", is_storm=True)
        self.assertEqual(self.run_once([hunt.with_seed(storm, 42)]).failed, [])

    def test_the_plan_has_every_kind_of_work_and_repeats_a_change_once(self):
        long = frozenset({FULL})
        tests = [self.planted("changed", source=ROOT / "a"), self.planted("unchanged", source=ROOT / "b"),
                 self.planted("seeded", seed_arguments=("SEED",)), self.planted("long", tiers=long),
                 self.planted(hunt.SOAK, tiers=long)]
        self.enterContext(patch("hunt.changed_since", lambda commit: set() if commit == "c1" else {ROOT / "a"}))
        first = hunt.plan(tests, self.history, 3600, 1)
        self.assertEqual(Counter(test.name for test in first if test.seed is None),
                         {"changed": 20, "long": 1, hunt.SOAK: 1})
        findings = hunt.Findings(self.root, self.history, "c1")
        for test in first:
            findings.add(test, True, self.root)
        self.assertEqual(self.history.last_commit("changed", REPEATED), "c1")
        second = hunt.plan(tests, self.history, 3600, 1)
        self.assertNotIn("changed", [test.name for test in second])
        self.assertNotEqual({test.seed for test in first}, {test.seed for test in second})


unittest.main()
