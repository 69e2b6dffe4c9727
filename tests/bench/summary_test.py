#!/usr/bin/python3
"""The README's table of ratios, and their chart, show what the benchmarks page has."""
# test-build: none
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import shutil
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

BENCH = Path(__file__).resolve().parents[2] / "bench"
sys.path[:0] = [str(BENCH), str(BENCH / "lib")]
from chart import FASTER, LONGEST_BAR, MIDDLE, SLOWER, Bar, svg  # noqa: E402
from page import table_names  # noqa: E402
from summary import CHART, PAGE, README, Headline, result_of, write  # noqa: E402

TEXT = """<!-- table a/b -->
| Work | Cairn | Compared with | Ratio | Spread |
| --- | --- | --- | --- | --- |
| Read | 12/s | Peer: 1/s | 12 | 11 to 13 |
| Write | 2/s | Peer: 1/s | 2.00 | |

`./dev bench a/b` at commit 0123abcd, with 2 cores.
<!-- end -->
"""


class Summary(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def result(self, rows, table="a/b", text=TEXT):
        page = self.directory / "page.md"
        page.write_text(text)
        bar, spread, build = result_of(Headline("w", "Peer", table, rows), page)
        return bar.ratio, spread, build

    def test_readme_and_chart_are_current(self):
        readme, chart = Path(shutil.copy(README, self.directory)), self.directory / "chart.svg"
        self.assertEqual(table_names(readme), ["summary"])
        write(PAGE, readme, chart)
        for written, committed in (readme, README), (chart, CHART):
            self.assertTrue(written.read_text() == committed.read_text(), f"run bench/summary.py for {committed.name}")

    def test_one_row_has_its_spread_and_several_rows_a_range(self):
        self.assertEqual(self.result("Read"), ("12", "11 to 13", "0123abcd"))
        self.assertEqual(self.result(".* Peer:"), ("2.00 to 12", "", "0123abcd"))

    def test_figure_without_a_source_is_an_error(self):
        self.assertRaisesRegex(ValueError, "has no line", self.result, "Read", table="a/c")
        self.assertRaisesRegex(ValueError, "has no row", self.result, "Delete")
        self.assertRaisesRegex(ValueError, "no release", self.result, "Read", text=TEXT.replace("at commit", ""))

    def test_loss_is_as_long_as_a_win_by_the_same_factor(self):
        picture = ElementTree.fromstring(svg([Bar("a < b", "Peer", "0.01"), Bar("c", "Peer", "10 to 100")]))
        bars = [(int(part.get("d").partition("H")[2]) - MIDDLE, part.get("stroke"))
                for part in picture if part.get("stroke") in (FASTER, SLOWER)]
        self.assertEqual(bars, [(-LONGEST_BAR, SLOWER), (LONGEST_BAR // 2, FASTER), (LONGEST_BAR, FASTER)])


unittest.main(argv=sys.argv[:1])
