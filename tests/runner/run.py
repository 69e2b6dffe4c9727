"""Chooses tests, installs and builds what they need, and runs them, the longest first.

The last line of the output counts the results.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import math
import os
import signal
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import hunt  # noqa: E402
from background import start_in_background  # noqa: E402
from discover import (CI, FULL, PLAIN, QUICK, RECORDING, ROOT, WRITE, Test, all_tests, select,  # noqa: E402
                      with_packaged_build)
from execution import Runner, head_commit, passed_mark  # noqa: E402
from gate import short_tests_of_gate  # noqa: E402
from history import History  # noqa: E402
from rotation import rotate, rotation_of  # noqa: E402
from schedule import schedule_for  # noqa: E402


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev test", description="Without arguments, runs the quick tier.",
                                     allow_abbrev=False)
    parser.add_argument("names", nargs="*", metavar="NAME", help="an area, or part of a test's name, of any tier")
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--quick", action="store_true", help="with NAME: less work, and no long test or sanitizer")
    tier.add_argument("--ci", action="store_true", help="the gate: short tests, sanitizers, linters, some long ones")
    tier.add_argument("--full", action="store_true", help="run the long suites too")
    tier.add_argument("--stalest", type=float, metavar="MINUTES",
                      help="the hunt: fresh seeds, the stalest long tests, and changed tests under pauses")
    tier.add_argument("--record", action="store_true", help="record PostgreSQL's answers to all tests, or to NAME")
    tier.add_argument("--seed", type=int, help="with NAME: replay a seed of the hunt")
    tier.add_argument("--pauses", type=int, metavar="SEED", help="with NAME: pause its nodes, as the hunt does")
    parser.add_argument("--cores", type=int, default=len(os.sched_getaffinity(0)), metavar="N",
                        help="run as many tests at a time as suit N cores")
    parser.add_argument("--background", action="store_true", help="with --stalest: test the last commit, and return")
    parser.add_argument("--record-in", type=Path, default=ROOT, metavar="TREE", help=argparse.SUPPRESS)
    parser.add_argument("--resume", action="store_true", help="leave out the tests that passed when they last ran")
    parser.add_argument("--list", action="store_true", help="list the tests instead of running them")
    parser.add_argument("--prebuilt", type=Path, metavar="DIR", help="use the programs in DIR; build nothing")
    arguments = parser.parse_args()
    if arguments.stalest is not None and not arguments.stalest > 0:
        parser.error("--stalest takes a number of minutes above 0")
    if arguments.background and (arguments.stalest is None or arguments.list):
        parser.error("--background goes with --stalest, and not with --list")
    if arguments.cores < 1:
        parser.error("--cores takes a number above 0")
    if (arguments.seed, arguments.pauses) != (None, None) and not arguments.names:
        parser.error("--seed and --pauses need the name of a test")
    return arguments


def tier_of(arguments: argparse.Namespace) -> str | None:
    """None if tests are only named: they then run whatever their tier, with the full tier's work."""
    if arguments.full or arguments.stalest is not None:
        return FULL
    if arguments.ci:
        return CI
    if not arguments.names and not arguments.record:
        return QUICK
    return PLAIN if arguments.quick else None


def choose(arguments: argparse.Namespace, everything: list[Test], history: History) -> list[Test]:
    """The tests in their order."""
    tier, hunts = tier_of(arguments), arguments.stalest is not None
    tests = [test for test in everything if tier is None or hunts or tier in test.tiers]
    if tier == CI:  # a named variant runs however slow it was, which renews its record
        tests = (tests if arguments.names else short_tests_of_gate(everything, history)) + rotation_of(ROOT, everything)
    if arguments.record:
        tests = [replace(test, recording=WRITE) for test in tests if test.recording]
    elif tier is None and not any(name.startswith(RECORDING) for name in arguments.names):
        tests = [test for test in tests if not test.recording]  # the named tests meet a live PostgreSQL anyway
    if arguments.names:
        tests = select(tests, arguments.names, every_build=tier is not None)
    tests = [replace(test, quick=tier in (QUICK, PLAIN, CI) and not test.is_long) for test in tests]
    if arguments.resume:
        earlier = {test for test in tests if passed_mark(test).exists()}
        tests = [test for test in tests if test not in earlier]
        if earlier and not arguments.list:
            print(f"left out: {len(earlier)} tests that passed when they last ran")
    if hunts:
        if arguments.prebuilt:  # which stands for one build
            tests = [test for test in tests if test.preset == "release"
                     and all((arguments.prebuilt / target).exists() for target in test.targets)]
        return hunt.plan(tests, history, 60 * arguments.stalest, schedule_for([], arguments.cores, False).total_slots)
    if arguments.seed is not None:
        for test in tests:
            if not test.takes_seed:
                sys.exit(f"{test.name} takes no seed")
        return [hunt.with_seed(test, arguments.seed) for test in tests]
    if arguments.pauses is not None:
        return [hunt.with_pauses(test, arguments.pauses) for test in tests]
    if arguments.full:
        tests = [with_packaged_build(test) for test in tests]
    # The borrowers of one kind of shared cluster run together, so that no cluster idles beside other tests.
    return sorted(tests, key=lambda test: (not test.cluster, (test.cluster, test.preset) if test.cluster else (),
                                           -history.seconds(test, QUICK if test.quick else FULL)))


def main() -> int:
    arguments, everything = parse_arguments(), all_tests()
    history, tier = History(arguments.record_in), tier_of(arguments)
    tests = choose(arguments, everything, history)
    if arguments.background:
        start_in_background(head_commit(), [word for word in sys.argv[1:] if word != "--background"])
        return 0
    if arguments.list:
        for test in tests:
            first_tier = next((name for name in (QUICK, CI, PLAIN, FULL) if name in test.tiers), "named")
            print(f"{test.label:60}{first_tier:7}{test.preset:11}{history.last_passed(test)}".rstrip())
        passes = [history.last_passed(test) for test in tests if test.is_long]
        if sys.stdout.isatty():
            print("\nThe columns are the test, its first tier, its build, and its last pass with the full tier's work.")
            print(f"{len(tests)} tests; {sum(map(bool, passes))} of the {len(passes)} long ones have passed.")
        return 0

    if tests and subprocess.run(["./dev", "deps", *sorted({test.folder for test in tests})], cwd=ROOT).returncode != 0:
        sys.exit("the packages that these tests need could not be installed")
    findings = hunt.Findings(arguments.record_in, history, head_commit()) if arguments.stalest else None
    runner = Runner(history, arguments.prebuilt.resolve() if arguments.prebuilt else None, arguments.cores, findings)
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, signal.default_int_handler)
    for test in tests:
        passed_mark(test).unlink(missing_ok=True)
    try:
        schedule = schedule_for(runner.build(tests), arguments.cores, quick=tier in (QUICK, PLAIN, CI))
        runner.run_all(hunt.HuntSchedule(schedule) if findings else schedule, 60 * (arguments.stalest or math.inf))
        if tier == CI:
            runner.give_second_tries(tests)
    except KeyboardInterrupt:
        print("\ninterrupted: add --resume to go on from here")
        return 130
    finally:
        if findings:
            passed = [test for test in runner.passed if test.label == test.name]
            print(f"newly listed for CI: {len(rotate(arguments.record_in, everything, passed, history))} tests")
            print(f"open in tests/failures.tsv: {findings.open_count()} failures")
        if tier == FULL and arguments.record_in == ROOT:  # another tree may have newer tests
            history.forget_all_but(everything)
    print(runner.summary())
    return 1 if runner.failed else 0


if __name__ == "__main__":
    sys.exit(main())
