"""The long tests that CI runs, which tests/rotation.txt lists.

A test enters the list only by passing in `./dev test --stalest`, on the build that CI gives it. So CI never meets a
test first, and a failure there is news. The tests that have been listed longest make room.
"""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from discover import ALONE, FULL, Test
from history import History

HEADER = "# The long tests that CI runs, newest first. `./dev test --stalest` rewrites this list.\n"
TOTAL_SECONDS = 600  # five minutes, as they run two at a time
TEST_SECONDS_MAX = 120
PRESETS_OF_CI = ("none", "release", "mutations", "asan", "tsan")


def names_in(path: Path) -> list[str]:
    return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]


def rotation_of(root: Path, tests: list[Test]) -> list[Test]:
    path, long_tests = root / "tests" / "rotation.txt", {test.name: test for test in tests if test.is_long}
    for name in set(names_in(path)) - set(long_tests):
        sys.exit(f"{path} names '{name}', but there is no such long test: delete that line")
    return [long_tests[name] for name in names_in(path)]


def suits_ci(test: Test, history: History) -> bool:
    return (test.is_long and test.rotates and test.preset in PRESETS_OF_CI and test.kind != ALONE
            and history.seconds(test, FULL) <= TEST_SECONDS_MAX)


def rotate(root: Path, tests: list[Test], passed: list[Test], history: History) -> list[Test]:
    """Puts the tests that have just passed in front, keeps as many as fit, and returns the new ones among those."""
    path, by_name = root / "tests" / "rotation.txt", {test.name: test for test in tests}
    listed = [by_name[name] for name in names_in(path) if name in by_name]
    kept, room = [], float(TOTAL_SECONDS)
    for test in dict.fromkeys([*passed, *listed]):
        seconds = max(history.seconds(test, FULL), 1)
        if suits_ci(test, history) and seconds <= room:
            kept.append(test)
            room -= seconds
    path.write_text(HEADER + "".join(f"{test.name}\n" for test in kept))
    return [test for test in kept if test not in listed]
