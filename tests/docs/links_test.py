#!/usr/bin/python3
"""Every link in a Markdown file, and every page of the manual that a source file names, exists."""
# test-build: none
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import re
import sys
from pathlib import Path

SOURCE_FOLDERS = ("src", "sim", "tests", "bench", "docs", "packaging")
SOURCE_SUFFIXES = {".c", ".h", ".cc", ".sh", ".py", ".md", ".conf", ".service"}


def prose(page):
    return re.sub(r"^```.*?^```", "", page.read_text(), flags=re.M | re.S)


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), flags=re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken_links(page):
    for link in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        if "://" in link:
            continue
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield link


def missing_pages(source):
    names = re.findall(r"(?<![\w/.])docs/[\w/-]+\.md", source.read_text(errors="replace"))
    return [name for name in names if not Path(name).exists()]


def main():
    files = [*Path().glob("*.md"), Path("dev")]
    for folder in SOURCE_FOLDERS:
        files += [path for path in Path(folder).rglob("*")
                  if path.suffix in SOURCE_SUFFIXES and "node_modules" not in path.parts]
    problems = [f"{path}: {name}" for path in files for name in missing_pages(path)]
    problems += [f"{path}: {link}" for path in files if path.suffix == ".md" for link in broken_links(path)]
    if problems:
        sys.exit("These do not exist:\n" + "\n".join(problems))


main()
