#!/usr/bin/python3
"""A test tolerates or avoids a fault only by naming an entry of known_faults/faults.toml, and each entry has a test.

The manual lists the same faults. With --rewrite, this updates that list.
"""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: none
# test-kind: compute
import re
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FAULTS = tomllib.loads((ROOT / "tests/known_faults/faults.toml").read_text())
NAMED = re.compile(r"(?:[Kk]nown fault|\tknown): ([a-z0-9-]+)")
EXPLAINED = re.compile(r"[Kk]nown fault: |[Ee]xpected error: \S")
CODE = r"""["'](40001|40003|57P03)["']"""
TOLERATES = re.compile(rf"(^(?!.*\bfor\b).*\bin [(\[{{]|assertIn\().*{CODE}|^\s*(while|if|elif) .*{CODE}|\bor\b.*{CODE}"
                       rf"|^\s*\w+ = .*== {CODE}|--max-tries"
                       r"|(except |suppress\().*(SerializationFailure|TransactionRollbackError|CompletionUnknown)")
LINES_ABOVE = 5  # in which the comment may stand


def complaints(name, text):
    lines = text.splitlines()
    for number, line in enumerate(lines):
        for fault in set(NAMED.findall(line)) - set(FAULTS):
            yield f"{name}:{number + 1}: faults.toml has no entry '{fault}'"
        if name.endswith(".txt") and line.startswith("failing ") and not NAMED.search(line):
            yield f"{name}:{number + 1}: add 'Known fault: NAME'"
        if name.endswith((".py", ".sh", ".mjs")) and TOLERATES.search(line):
            if not any(map(EXPLAINED.search, lines[max(number - LINES_ABOVE, 0):number + 1])):
                yield f"{name}:{number + 1}: this tolerates an error; add 'known fault: NAME' or 'expected error: WHY'"


for planted in ('assert got in (None, "40001")', "except errors.SerializationFailure:", "# known fault: no-such-one",
                'while code == "40003":', 'self.assertIn(got, ([], "57P03"))'):
    assert list(complaints("planted.py", planted)), planted
assert not list(complaints("planted.py", 'assert got == "40001"'))

listed = subprocess.check_output(["git", "grep", "--untracked", "-Il", "", "--", "tests", "sim"], cwd=ROOT, text=True)
texts = {name: (ROOT / name).read_text(errors="replace") for name in listed.splitlines()
         if ROOT / name != Path(__file__).resolve()}
found = [complaint for name, text in texts.items() for complaint in complaints(name, text)]
for name, fault in FAULTS.items():
    if set(fault) not in ({"fault", "symptom"}, {"fault", "shown_by"}):
        found.append(f"faults.toml: '{name}' needs `fault`, and either `symptom` or `shown_by`")
    elif "shown_by" in fault and name not in NAMED.findall(texts.get(fault["shown_by"], "")):
        found.append(f"faults.toml: {fault['shown_by']} does not name '{name}'")
page = ROOT / "docs/reference/differences.md"
before, _, after = re.split(r"(?<=<!-- faults -->\n)(.*)(?=<!-- end -->)", page.read_text(), maxsplit=1, flags=re.S)
wanted = before + "".join(f"- {fault['fault']}\n" for fault in FAULTS.values()) + after
if "--rewrite" in sys.argv:
    page.write_text(wanted)
elif page.read_text() != wanted:
    found.append(f"{page.name} differs from faults.toml: run tests/lint/known_faults_test.py --rewrite")
sys.exit("\n".join(found) or 0)
