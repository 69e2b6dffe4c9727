"""Every planted bug that a test expects exists, and some test expects every planted bug.

The tests of planted bugs are long, so without this a deleted or renamed bug would be noticed only days later.
"""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: none
# test-kind: compute
import re
import sys
from pathlib import Path

NAME = r"[a-z0-9]+(?:_[a-z0-9]+)+"
NOT_BUGS = {"by_price"}  # other names in the unit tests that plant bugs


def read(*patterns):
    return {path: path.read_text() for pattern in patterns for path in sorted(Path().glob(pattern))}


sources = read("src/**/*.[ch]", "src/**/*.cc", "sim/**/*.[ch]")
unit_tests = {path: text for path, text in sources.items() if re.search(r"_test(_util)?$", path.stem)}
product = "".join(text for path, text in sources.items() if path not in unit_tests)
planted = set(re.findall(f'"({NAME})"', " ".join(re.findall(r"MUTATION\([^)]*\)", product))))
other_words = set(re.findall(NAME, product)) - planted | NOT_BUGS

expected = {}
for path, text in unit_tests.items():
    # These tests keep their bugs in tables of many shapes, so every string counts that looks like a name and is not one
    # of the product's other words.
    if re.search("mutation_set|CAIRN_MUTATIONS", text):
        expected |= {name: path for name in re.findall(f'"({NAME})"', text) if name not in other_words}
for path, text in read("tests/*/planted_bugs.txt").items():
    expected |= dict.fromkeys(re.findall(r"^\w+", text, re.MULTILINE), path)
for path, text in read("tests/*/*.sh", "tests/*/full/*.sh", "tests/*/*.py", "tests/*/full/*.py").items():
    expected |= dict.fromkeys(re.findall(rf"(?:CAIRN_PLANTED_BUG|--mutation)\W+({NAME})", text), path)

problems = [f"{path} expects the planted bug '{name}', which does not exist (if it is no bug, see NOT_BUGS)"
            for name, path in expected.items() if name not in planted]
problems += [f"no test expects the planted bug '{name}'" for name in sorted(planted - set(expected))]
print(*problems, f"{len(planted)} planted bugs", sep="\n")
sys.exit(1 if problems or not planted else 0)
