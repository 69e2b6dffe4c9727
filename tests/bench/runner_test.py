#!/usr/bin/python3
"""The benchmark runner, with fake systems: turns, ratios, CPU time, failures, the page, and finding benchmarks."""
# test-build: none
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import io
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "bench"), str(ROOT / "bench" / "lib")]
from figures import MILLISECONDS, SECONDS, Pair, Sample, Work  # noqa: E402
from page import table_names  # noqa: E402
from processes import cpu_seconds  # noqa: E402
from rounds import PAGE, Failed, Run, Stopwatch, System, geometric_mean  # noqa: E402
from run import PYTHON_PATH, all_benchmarks  # noqa: E402
from servers import generator_sample, output  # noqa: E402

CAIRN, PEER, THIRD = map(System, ("Cairn", "Peer", "Third"))
TEXT = """# A page
<!-- table bench/runner_test -->
old
<!-- end -->
between
<!-- table bench/runner_test, other -->
kept
<!-- end -->
"""
# For each line of input, its child starts a grandchild that uses 0.1 s of CPU time and ends, like a backend.
SERVER = """
import os, sys, time
if os.fork() == 0:
    for _ in sys.stdin:
        if os.fork() == 0:
            while time.process_time() < 0.1:
                pass
            os._exit(0)
        os.wait()
        print(flush=True)
else:
    os.wait()
"""


def scripted(**samples):
    """A measure that gives each system's samples in order."""
    remaining = {name: iter(each) for name, each in samples.items()}

    def measure(system):
        sample = next(remaining[system.name])
        if isinstance(sample, Exception):
            raise sample
        return sample if isinstance(sample, Sample) else Sample(sample)

    return measure


class Rounds(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.page = self.directory / "page.md"
        self.page.write_text(TEXT)
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.warned = self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.used = {"Cairn": 0, "Peer": 0, "outside": 0}
        self.enterContext(patch("rounds.other_programs", lambda: self.used["outside"]))

    def new_run(self, rounds=3, write=False, variant=""):
        return Run(argparse.Namespace(rounds=rounds, write=write, cairn=Path("/bin/true")), variant, self.directory,
                   self.page)

    def saved(self):
        path, = self.directory.glob("*.json")
        return json.loads(path.read_text())

    def test_each_round_begins_with_the_next_system(self):
        order, run = [], self.new_run(rounds=4)
        run.compare(Work("w"), [CAIRN, PEER, THIRD], lambda system: order.append(system.name[0]) or Sample(1))
        self.assertEqual("".join(order), "CPT" "PTC" "TCP" "CPT")
        self.assertEqual("".join(run.turns("CP")), "CP" "PC" "CP" "PC")

    def test_ratio_is_the_median_of_the_rounds_and_not_that_of_the_medians(self):
        run = self.new_run()
        run.compare(Work("w"), [CAIRN, PEER], scripted(Cairn=[100, 200, 900], Peer=[50, 400, 300]))
        row, = run.rows(Work("w"))
        self.assertEqual((row.figure, row.their_figure, row.ratio, row.spread), (200, 300, 2, (0.5, 3)))

    def test_higher_is_better_for_times_and_for_cpu(self):
        run, work = self.new_run(rounds=1), Work("w", SECONDS)
        run.compare(work, [PEER, CAIRN], scripted(Cairn=[Sample(2, cpu_us=30)], Peer=[Sample(8, cpu_us=15)]))
        row, = run.rows(work)
        self.assertEqual((row.ratio, row.cpu_us, row.cpu_ratio), (4, [30, 15], 0.5))
        self.assertIsNone(row.spread, "one round has none")

    def disturbed_round(self, run, disturbers, **options):
        """Each of these uses 100 s of CPU time during one turn of the peer, which is slow then."""
        def measure(system):
            if system.name == "Peer" and disturbers:
                self.used[disturbers.pop()] += 100
                return Sample(1, 10, operations=10**6)
            return Sample(50, 10, operations=10**6)

        systems = [System("Cairn", (), lambda: ["Cairn"]), System("Peer", (), lambda: ["Peer"])]
        with patch("rounds.cpu_seconds", lambda pids: self.used[pids[0]]), patch("disturbance.QUIET_SECONDS", 0):
            run.take_turns(Work("w"), systems, measure, **options)

    def test_disturbed_turn_is_repeated_and_deferred_work_is_charged(self):
        run = self.new_run()
        self.disturbed_round(run, ["Cairn", "outside"])
        row, = run.rows(Work("w"))
        self.assertEqual((row.ratio, row.cpu_us), (1, [110, 10]))
        self.assertIn("Cairn deferred 100 s", run.caption())

    def test_disturbed_turn_is_never_published(self):
        for disturbers, repeatable in (["Cairn"] * 100, True), (["Cairn"], False):
            with self.assertRaisesRegex(SystemExit, "disturbed"), self.new_run(write=True) as run:
                self.disturbed_round(run, disturbers, repeatable=repeatable)
            self.assertEqual(self.page.read_text(), TEXT)

    def test_table(self):
        run = self.new_run()
        run.compare(Work("Rate", pairs=(Pair("Cairn", "Peer", 1), Pair("Cairn", "Absent"))), [CAIRN, PEER, THIRD],
                    scripted(Cairn=[Sample(1000 * n, 20, {"p99": n}, {"peak": n}) for n in (1, 2, 3)],
                             Peer=[Sample(4000, 50)] * 3, Third=[7] * 3))
        run.compare(Work("Wait", MILLISECONDS, 2, limit=5), [CAIRN, PEER], scripted(Cairn=[6] * 3, Peer=[12] * 3))
        self.assertEqual(run.tables(with_targets=True)["bench/runner_test"].splitlines(), [
            "| Work | Cairn | Compared with | Ratio | Spread | Target | CPU µs for each | CPU ratio | Also |",
            "| --- | --- | --- | --- | --- | --- | --- | --- | --- |",
            "| Rate | 2,000/s | Peer: 4,000/s | **0.50** | 0.25 to 0.75 | 1 | 20 / 50 | 2.50 | p99: 2; peak: 3 |",
            "| Rate | Third: 7/s | | | | | | | |",
            "| Wait | **6 ms** | Peer: 12 ms | 2.00 | 2.00 to 2.00 | 2; below 5 ms | | | |"])

    def test_works_are_combined_round_by_round(self):
        run = self.new_run(rounds=2)
        run.compare(Work("a"), [CAIRN, PEER], scripted(Cairn=[8, 1], Peer=[1, 1]))
        run.compare(Work("b"), [CAIRN, PEER], scripted(Cairn=[2, 1], Peer=[1, 4]))
        run.combine(Work("mean"), [Work("a"), Work("b")], geometric_mean)
        self.assertEqual(run.rows(Work("mean"))[0].spread, (0.5, 4))

    def test_results_are_saved_and_only_measured_tables_are_written(self):
        with self.new_run(write=True) as run:
            run.compare(Work(r"w \1"), [CAIRN, PEER], scripted(Cairn=[2, 4, 6], Peer=[1, 1, 1]))
            run.record(Work("x", table="not on the page"), "Cairn", Sample(1))
        saved = self.saved()
        self.assertEqual([sample["figure"] for sample in saved["works"][0]["rounds"]["Cairn"]], [2, 4, 6])
        self.assertEqual((saved["failure"], saved["works"][0]["ratios"][0]["ratio"]), (None, 4))
        self.assertTrue(saved["machine"]["cores"] and saved["commit"] and "runner_test" in saved["command"])
        self.assertIn(f"at commit {saved['commit']}", run.caption())
        table = run.tables(with_targets=False)["bench/runner_test"]
        self.assertEqual(self.page.read_text(), TEXT.replace("old\n", f"{table}\n{run.caption()}"))
        self.assertIn("no line <!-- table bench/runner_test, not on the page -->", self.warned.getvalue())

    def test_targets_are_printed_and_saved_but_not_written_to_the_page(self):
        with self.new_run(rounds=1, write=True) as run:
            run.compare(Work("Wait", MILLISECONDS, 3, limit=5), [CAIRN, PEER], scripted(Cairn=[6], Peer=[12]))
        report, = self.directory.glob("bench-*.md")
        for text in self.printed.getvalue(), report.read_text():
            self.assertIn("| Wait | **6 ms** | Peer: 12 ms | **2.00** | 3; below 5 ms |\n", text)
        self.assertIn("| Work | Cairn | Compared with | Ratio |\n| --- | --- | --- | --- |\n"
                      "| Wait | 6 ms | Peer: 12 ms | 2.00 |\n", self.page.read_text())

    def test_page_stays_without_write_and_for_another_set_up(self):
        for options in ({}, {"write": True, "variant": "one node"}):
            with self.new_run(**options) as run:
                run.record(Work("w"), "Cairn", Sample(1))
            self.assertEqual(self.page.read_text(), TEXT)

    def test_round_with_errors_fails_the_run(self):
        with self.assertRaisesRegex(SystemExit, "3 requests failed"), self.new_run(write=True) as run:
            run.compare(Work("w"), [CAIRN, PEER], scripted(Cairn=[1, Failed("3 requests failed")], Peer=[1, 1]))
        self.assertEqual((self.saved()["failure"], self.page.read_text()), ("3 requests failed", TEXT))
        self.assertIn("do not count", self.printed.getvalue())

    def test_any_exception_and_an_empty_run_fail_too(self):
        with self.assertRaises(OSError), self.new_run(write=True) as run:
            run.compare(Work("w"), [CAIRN], scripted(Cairn=[1, OSError()]))
        with self.assertRaisesRegex(SystemExit, "nothing was measured"), self.new_run(write=True):
            pass
        self.assertEqual(self.page.read_text(), TEXT)

    def test_errors_of_tools_are_failures(self):
        self.assertRaisesRegex(Failed, "ended with 1", output, "false")
        self.assertRaisesRegex(Failed, "is not installed", output, self.directory / "peer")
        self.assertRaisesRegex(Failed, "TIMEOUT", generator_sample, Stopwatch(CAIRN),
                               {"errors": 1, "first_error": "TIMEOUT"})
        self.assertRaisesRegex(Failed, "no operation", Stopwatch(CAIRN).sample, 0, 0)

    def test_cpu_time_includes_descendants_that_have_ended(self):
        def request():
            print(file=server.stdin, flush=True)
            server.stdout.readline()

        with subprocess.Popen([sys.executable, "-S", "-c", SERVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as server:
            request()  # which must not count
            with Stopwatch(System("Peer", (), lambda: [server.pid])) as watch:
                request()
                request()
        self.assertAlmostEqual(watch.rate(2).cpu_us, 100_000, delta=30_000)
        self.assertRaisesRegex(ProcessLookupError, "has ended", cpu_seconds, [server.pid])


def bench(*words):
    return subprocess.run([sys.executable, "-B", ROOT / "bench/run.py", *words], text=True, capture_output=True)


class Finding(unittest.TestCase):
    def test_every_benchmark_is_listed_under_a_name_of_its_own(self):
        listed = [line.split(maxsplit=1) for line in bench("--list").stdout.splitlines()]
        files = sorted(re.sub(r"_bench\.\w+$", "", str(path.relative_to(ROOT / "bench")))
                       for path in (ROOT / "bench").rglob("*_bench.*") if path.suffix != ".pyc")
        self.assertEqual(sorted(name for name, _ in listed), files)
        names = [*{name.split("/")[0] for name in files}, *(name.split("/")[1] for name in files)]
        self.assertEqual(len(names), len(set(names)))

    def test_every_benchmark_with_rounds_imports_and_has_its_options(self):
        script = ("import runpy, sys\nfor path in sys.argv[1:]:\n"
                  "    sys.argv, sys.path[0] = [path, '--help'], path.rpartition('/')[0]\n"
                  "    try: runpy.run_path(path, run_name='__main__')\n"
                  "    except SystemExit as end: assert end.code == 0, path\n")
        benchmarks = [each for each in all_benchmarks() if each.has_rounds]
        helps = subprocess.check_output([sys.executable, "-B", "-c", script, *(each.path for each in benchmarks)],
                                        text=True, env=os.environ | {"PYTHONPATH": PYTHON_PATH})
        self.assertEqual(re.findall(r"usage: \./dev bench (\S+)", helps), [each.name for each in benchmarks])
        self.assertGreater(len(benchmarks), 30)

    def test_every_table_of_the_page_has_its_benchmark(self):
        names = table_names(PAGE)
        self.assertEqual(len(set(names)), len(re.findall(r"^<!-- table ", PAGE.read_text(), re.MULTILINE)))
        self.assertLess({name.partition(",")[0] for name in names},
                        {each.name for each in all_benchmarks() if each.has_rounds})

    def test_needs_are_those_of_the_benchmark(self):
        self.assertEqual(bench("--needs", "sysbench").stdout,
                         "package postgresql-15\npackage sysbench\ntarget cairn\n")
        self.assertEqual(bench("--needs", "--cairn", "other", "sql/pgbench").stdout, "package postgresql-15\n")
        for words in ([], ["--quick"], ["--full"], ["--only", "cairn,etcd"]):
            self.assertIn("package etcd-server etcd\n", bench("--needs", *words).stdout)
        for each in all_benchmarks():
            each.directive("packages")  # which refuses unknown lines

    def test_mistakes_are_errors(self):
        for words, message in ((["nothing"], "no benchmark or subject 'nothing'"),
                               (["sql", "--seconds", "1"], "name one benchmark"),
                               (["grow", "--write"], "writes no table"),
                               (["tpcc", "--cairn", "/no/cairn"], "/no/cairn does not exist"),
                               (["tpch", "--cairn", "/bin/true"], "needs arguments"),
                               (["--cairn", "/bin/true", "--only", "mysql"], "'mysql' is not one of")):
            done = bench(*words)
            self.assertNotEqual(done.returncode, 0, words)
            self.assertIn(message, done.stderr)


unittest.main(argv=sys.argv[:1])
