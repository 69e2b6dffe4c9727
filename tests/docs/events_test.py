#!/usr/bin/python3
"""The page of events has every event that a node logs above the level debug, with its level, and no other."""
# test-build: none
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import re
import sys
from collections import defaultdict
from pathlib import Path

PAGE = Path("docs/reference/events.md")
CALL = re.compile(r'(?<!\w)diag\(\s*((?!enum)[^";]+?),\s*"([^" ]*)')
# Events that are not logged by a call whose format begins with their whole name.
COMPOSED = {
    "src/env/crash.c": ["node.crashed", "node.stack"],
    "src/mesh/mesh_peer.c": ["mesh.refused", "mesh.disconnected", "mesh.unreachable"],
    "src/node/migrate/migrate.c": ["migration.marked", "migration.passed"],
    "src/sql/session/activity/statement_log.c":
        ["sql.failed", "sql.statement", "sql.duration", "sql.plan", "sql.plan_line", "sql.lock_wait", "sql.message"],
}


def logged():
    """The levels of each event. The set is empty if the call does not show them."""
    events = defaultdict(set, {event: set() for names in COMPOSED.values() for event in names})
    for source in Path("src").rglob("*.c*"):
        if source.stem.endswith(("_test", "_fuzz", "_bench")):
            continue
        for level, name in CALL.findall(source.read_text()):
            if level == "DIAG_DEBUG":
                continue
            if re.fullmatch(r"[a-z0-9_]+\.[a-z0-9_]+", name):
                events[name] |= {word.lower() for word in re.findall(r"DIAG_(INFO|WARN|ERROR)", level)}
            else:
                assert str(source) in COMPOSED, f"{source}: add the events of '{name}' to COMPOSED"
    return events


def listed():
    """The row of each event, from its levels on."""
    rows = re.findall(r"^\| (`[^|]*`) \|(.*)", PAGE.read_text(), flags=re.M)
    return {event: rest for names, rest in rows for event in re.findall(r"`([^`]*)`", names)}


def main():
    events, rows = logged(), listed()
    assert len(events) > 100, "the calls were not found"
    faults = [f"{event} is missing" for event in events.keys() - rows.keys()]
    faults += [f"{event} is never logged" for event in rows.keys() - events.keys()]
    faults += [f"{event} lacks the level {level}" for event in events.keys() & rows.keys() for level in events[event]
               if level not in rows[event].split("|")[0] and f"level {level}" not in rows[event]]
    sys.exit("\n".join(f"{PAGE}: {fault}" for fault in sorted(faults)) or None)


main()
