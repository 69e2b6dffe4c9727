"""The stated differences between the last release and this one, as edits to that release's tests (differences.toml).

Most scripts end at their first failed check, so a list of tests that may fail would hide all that follows that check.
A difference therefore edits the one expectation that no longer holds, and the whole script must then pass.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Iterator, Sequence

LIST = Path(__file__).resolve().parent / "differences.toml"
LINES_MAX = 12  # of the text that one difference replaces
# A run can't be relied on to show these differences, so their edits are made from the first run on.
HANGS, AT_TIMES = "(it hangs)", "(at times)"


@dataclass(frozen=True)
class Difference:
    reason: str
    tests: list[str]
    fails: str  # what the output of each of these tests has without the edit, or HANGS or AT_TIMES
    file: str
    old: str
    new: str


def read_differences(path: Path = LIST) -> list[Difference]:
    listed = tomllib.loads(path.read_text())
    assert set(listed) <= {"difference"}, f"{path}: each entry must begin with [[difference]]"
    differences = [Difference(**entry) for entry in listed.get("difference", [])]
    for each in differences:
        assert each.reason.strip() and each.fails.strip() and each.tests, f"a field is empty: {each}"
        assert len(each.old.splitlines()) <= LINES_MAX, f"this replaces more than {LINES_MAX} lines: {each}"
    return differences


@contextlib.contextmanager
def edited(tree: Path, differences: Sequence[Difference]) -> Iterator[None]:
    originals = {each.file: (tree / each.file).read_bytes() for each in differences}
    try:
        for each in differences:
            content, old = (tree / each.file).read_bytes(), each.old.encode()
            assert content.count(old) == 1, f"{each.file} has this text {content.count(old)} times: {each.old!r}"
            (tree / each.file).write_bytes(content.replace(old, each.new.encode()))
        yield
    finally:
        for file, content in originals.items():
            (tree / file).write_bytes(content)


def problem_of(tree: Path, differences: Sequence[Difference], run: Callable[[], str | None]) -> str | None:
    """Runs one test until it has shown each of its differences, and has then passed with all their edits.

    `run` returns the test's output if it fails. One run may show several differences."""
    shown = [each for each in differences if each.fails in (HANGS, AT_TIMES)]
    while True:
        with edited(tree, shown):
            output = run()
        awaited = [each for each in differences if each not in shown]
        reasons = "".join(f"\n    {each.file}: {each.reason}" for each in awaited)
        if output is None:
            return f"it passes without these edits, so remove them from {LIST.name}:{reasons}" if awaited else None
        found = [each for each in awaited if each.fails in output]
        if not found:
            others = f"; these listed ones have not shown:{reasons}" if awaited else ""
            return f"it fails, and {LIST.name} states no reason for that{others}\n{output}"
        shown += found
