#!/usr/bin/python3
"""The chart of the benchmarks page shows the README's current ratios."""
# test-build: none
# SPDX-License-Identifier: Apache-2.0
import sys
import unittest
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench"))
from chart import CHART, FASTER, HEAD, LONGEST_BAR, MIDDLE, README, SLOWER, bars_of, svg  # noqa: E402


def drawn(readme):
    return svg(list(bars_of(readme)))


class Chart(unittest.TestCase):
    def test_chart_is_current(self):
        self.assertTrue(CHART.read_text() == drawn(README.read_text()), "the chart is out of date: run bench/chart.py")

    def test_loss_is_as_long_as_a_win_by_the_same_factor(self):
        picture = ElementTree.fromstring(drawn(HEAD + "| a < b | Peer | 0.01 |\n| c | Peer | 10 to 100 |\n"))
        bars = [(int(part.get("d").partition("H")[2]) - MIDDLE, part.get("stroke"))
                for part in picture if part.get("stroke") in (FASTER, SLOWER)]
        self.assertEqual(bars, [(-LONGEST_BAR, SLOWER), (LONGEST_BAR // 2, FASTER), (LONGEST_BAR, FASTER)])

    def test_table_that_cannot_be_drawn_is_an_error(self):
        self.assertRaisesRegex(ValueError, "has no table", drawn, "")
        self.assertRaisesRegex(ValueError, "one ratio or one range", drawn, HEAD + "| a | b; c | 1; 2 |\n")


unittest.main(argv=sys.argv[:1])
