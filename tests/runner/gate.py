"""Chooses the gate's tests, so that it ends in time although tests grow slower."""
# SPDX-License-Identifier: Apache-2.0
from discover import CI, QUICK, Test
from history import History

VARIANT_SECONDS_MAX = 30


def short_tests_of_gate(everything: list[Test], history: History) -> list[Test]:
    """Every short test runs in some form. Its slow variants, with sanitizers or on workers, are left to the hunt."""
    tests = [test for test in everything if CI in test.tiers]
    slow = {test for test in tests if test.variant_of and history.seconds(test, QUICK) > VARIANT_SECONDS_MAX}
    plain = {test.variant_of for test in slow if not test.is_distributed}
    return [test for test in everything if test.name in plain or (CI in test.tiers and test not in slow)]
