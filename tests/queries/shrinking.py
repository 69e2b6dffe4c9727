"""Statements whose parts are marked, so that one which shows a fault can be made shorter.

A marked text is an ordinary string, and marked texts can be put inside each other. `plain` gives the SQL.
"""
# SPDX-License-Identifier: Apache-2.0
import re
from typing import Callable, Iterator

OPEN, NAMED, CLOSE = "\x01", "\x02", "\x03"
# What may stand for a part of each kind. So may any part of the same kind inside it.
SIMPLEST = {"optional": [""], "bool": ["true", "false"], "int": ["1"], "text": ["'a'::text"],
            "caseless": ["'a'::caseless"]}
TRIALS_MAX = 400


def part(kind: str, text: str) -> str:
    return f"{OPEN}{kind}{NAMED}{text}{CLOSE}" if text else ""


def plain(marked: str) -> str:
    return re.sub(f"{OPEN}[^{NAMED}]*{NAMED}|{CLOSE}", "", marked)


def replace_leaves(marked: str, kind: str, replace: Callable[[str], str]) -> str:
    """Replaces the parts of a kind that has no parts inside."""
    return re.sub(f"{OPEN}{kind}{NAMED}([^{CLOSE}]*){CLOSE}", lambda match: replace(match[1]), marked)


def parts(marked: str) -> list[tuple[str, int, int]]:
    """The kind, start and end of each part, the longest first."""
    starts, found = [], []
    for mark in re.finditer(f"{OPEN}([^{NAMED}]*)|{CLOSE}", marked):
        if mark[1]:
            starts.append((mark[1], mark.start()))
        else:
            found.append((*starts.pop(), mark.end()))
    return sorted(found, key=lambda item: item[1] - item[2])


def shorter_forms(marked: str) -> Iterator[tuple[str, str]]:
    """Pairs of a part, and what might take its place."""
    for kind, start, end in parts(marked):
        old = marked[start:end]
        inner = [old[first:last] for its_kind, first, last in parts(old)[1:] if its_kind == kind != "optional"]
        for new in SIMPLEST.get(kind, []) + inner[:4]:
            if len(plain(new)) < len(plain(old)):
                yield old, new


def shrink(marked: str, still_fails: Callable[[str], bool]) -> str:
    """Equal parts change together, as an expression in GROUP BY must stay equal to that among the results."""
    tried: set[tuple[str, str]] = set()
    while len(tried) < TRIALS_MAX:
        change = next((pair for pair in shorter_forms(marked) if pair not in tried), None)
        if change is None:
            break
        tried.add(change)
        if still_fails(candidate := marked.replace(*change)):
            marked = candidate
    return marked
