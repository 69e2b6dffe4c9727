"""Decides which failed tests CI runs again.

A test that waits for real clocks can fail because the machine was slow for a moment. That must not keep a good change
out. But a crash or a wrong answer is a fault however seldom it shows, so a second try must never hide one.
"""
# SPDX-License-Identifier: Apache-2.0
import re

from discover import COMPUTE, Test

TESTS_MAX = 3  # more failures than these are no accident
PASSES_NEEDED = 2

FINAL = {
    "a sanitizer has reported": re.compile(r"(Address|Leak|Thread|UndefinedBehavior)Sanitizer|: runtime error: "),
    "a process has crashed": re.compile(r"^CRASH: |ended by (itself|themselves)|node\.(crashed|stack) "
                                        r"|the node at \S+ ended with|assertion failed|failed with exception: "
                                        r"|Segmentation fault|core dumped|\d Aborted |exit code 13[2-69]\b", re.M),
    "a checker has given its verdict": re.compile(r"VIOLATION|the checks of the load failed|copies differ"),
}


def why_final(test: Test, log: str) -> str | None:
    """None if the test may run again."""
    if test.kind == COMPUTE or test.cluster == "node":
        return "it is deterministic"
    return next((reason for reason, pattern in FINAL.items() if pattern.search(log)), test.final)
