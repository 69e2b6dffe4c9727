#!/usr/bin/python3
"""Each kind of object in a place is damaged or lost. The status then claims only backups and seconds that restore, and
claims all again once the damage is mended."""
# SPDX-License-Identifier: Apache-2.0
import calendar
import itertools
import random
import subprocess
import sys
import time

from backup_client import (ENVIRONMENT, Archiver, cairn, command, keys_client, next_second, put_file, refused, request,
                           time_text)
from cluster import Cluster, by_tier, wait_until
from schedule_client import restorable, state, wait_archived

PICTURE = random.Random("picture").randbytes(100_000)
copies = (f"copy{number}" for number in itertools.count())
cases = itertools.count(2)  # of which the quick tier takes some


def value_of(step):
    return random.Random(step).randbytes(20_000)


def ms_of(name):
    return 1000 * calendar.timegm(time.strptime(name[:15], "%Y%m%dT%H%M%S")) + int(name[16:19])


def backups():
    return sorted(path.name for path in place.glob("manifests/*Z"))


def verify(*name, code=0):
    return cairn(node, "backup", "verify", *name, "--from", place, code=code)


def claim():
    """The backups and the spans of seconds, on which the status, its text and the metrics agree."""
    said = restorable(node)
    names = [name for name in backups() if said["oldest_backup_ms"] <= ms_of(name) <= said["newest_backup_ms"]]
    spans = [(span["from_ms"] // 1000, span["until_ms"] // 1000) for span in said["spans"]]
    assert len(names) == said["backups"], said
    text = cairn(node, "backup", "schedule", "show")
    assert all(f"from {time_text(first)} to {time_text(last)}" in text for first, last in spans), text
    assert text.count("any second") == len(spans) and ("can restore nothing" in text) == (not names), text
    if names:
        until = max([ms_of(names[-1]) / 1000] + [last for _, last in spans])
        assert abs(node.metric("cairn_restorable_until_timestamp_seconds") - until) < 1e-4
        assert abs(node.metric("cairn_restorable_from_timestamp_seconds") - ms_of(names[0]) / 1000) < 1e-4
        assert state(node)["last_ms"] >= ms_of(names[-1])
    else:
        assert "\ncairn_restorable_until" not in request(node, "GET", "/metrics")[1].decode()
    return names, spans


def restored(*which):
    """The value, or None if the restore fails."""
    copy = next(copies)
    words = "backup", "restore", *which, "--from", place, "--table", "notes", "--as", copy
    if subprocess.run(command(node, *words), env=ENVIRONMENT, capture_output=True).returncode != 0:
        return None
    return keys_client(node, copy).get("k")


def check_edges(spans):
    for second in {second for span in spans for second in span}:
        value = restored("--at", time_text(second))
        assert value is not None, f"{time_text(second)} is claimed, and can't be restored"
        assert second not in steps or value == value_of(steps.index(second))


def write_step():
    """A new table begins a new segment. Returns the first second that has the step's value."""
    cairn(node, "table", "create", f"step{len(steps)}", "--partitions", "1")
    wait_archived(node, next_second())
    keys_client(node, "notes").set("k", value_of(len(steps)))
    if len(steps) == 2:
        put_file(node, "/files/picture", PICTURE)
    steps.append(next_second())
    wait_archived(node, steps[-1])


def create():
    before = set(place.glob("blocks/*"))
    cairn(node, "backup", "create", "--to", place)
    return [path for path in set(place.glob("blocks/*")) - before if 20_000 < path.stat().st_size < 30_000]


def segment_with(second):
    """Its versions, its list of tables, and its other blocks by size."""
    begins = max(path.name[:20] for path in place.glob("archive/2*") if ms_of(path.name) < 1000 * second)
    tables, *blocks = sorted(place.glob(f"changes/{begins}-*"), key=lambda path: path.stat().st_mtime_ns)
    return list(place.glob(f"archive/{begins}*")), tables, sorted(blocks, key=lambda path: path.stat().st_size)


def damage(paths, content, names, lost, kept, name=(), code=1):
    """Of the seconds `lost` none may be claimed, and of `kept` all must be. Content None removes the objects."""
    if next(cases) % by_tier(4, 1) != 0:
        return
    saved = {path: path.read_bytes() for path in paths}
    assert saved
    for path in paths:
        path.unlink() if content is None else path.write_bytes(content)
    said = verify(*name, code=code)
    claimed, spans = claim()
    seconds = {second for first, last in spans for second in range(first, last + 1)}
    assert claimed == names and not seconds & set(lost) and seconds >= set(kept), (paths, said, claimed, spans, steps)
    check_edges(spans)
    for path, old in saved.items():
        path.write_bytes(old)
    verify()
    assert claim() == whole, "the claim must grow again"


def each_kind_of_object():
    first, middle, newest = everything = whole[0]
    (begin, end), = whole[1]
    after_middle, after_newest = (ms_of(name) // 1000 + 1 for name in (middle, newest))
    segment, tables, blocks = segment_with(steps[1])
    for paths, content in (segment, None), (segment, b"rotten"), (blocks[-1:], None), (blocks[-1:], b"rotten"):
        damage(paths, content, everything, [steps[1], after_middle - 1], [begin, steps[0], after_middle, end])
    damage([tables], b"rotten", everything, [steps[1]], [begin, steps[0], steps[2], end])
    picture = segment_with(steps[2])[2][-1]
    assert picture.stat().st_size > len(PICTURE)
    damage([picture], None, everything, [steps[2], after_newest - 1], [steps[1], after_newest, end])
    for content in None, b"rotten":
        damage(segment_with(end)[0], content, everything, [end], [begin, steps[2]])
        damage(segment_with(begin)[0], content, everything, [begin, steps[0]], [after_middle, end])

    for paths, content in (of_newest, None), (of_newest, b"rotten"), ([place / "manifests" / newest], b"rotten"):
        damage(paths, content, [first, middle], [after_newest, end], [begin, after_newest - 1])
    damage([place / "manifests" / newest], None, [first, middle], [], [begin, end])
    damage(of_middle, b"rotten", [newest], [begin, after_newest - 1], [after_newest, end], name=[middle])
    damage(list(place.glob("blocks/" + "[0-9a-f]" * 64)), b"rotten", [], range(begin, end + 1), [])
    damage(list(place.glob("manifests/*Z")), None, [], range(begin, end + 1), [])


def a_client_that_brings_no_findings():
    """The requests of 0.4.0's `verify`. Its `create` sends what today's does."""
    def text(content):
        return bytes([len(content) + 1]) + content.encode() + b"\0"

    def report(outcome, cause):
        body = bytes(16) + text(str(place)) + bytes([0, outcome, 1, 0]) + (text(cause) if cause else b"\0")
        headers = {"Content-Type": "application/octet-stream"}
        assert request(node, "POST", "/api/backup/record-check", body, headers=headers)[0] == 200

    for outcome, left in (1, (whole[0], [])), (2, ([], [])):
        report(outcome, "rotten")
        assert claim() == left
        report(0, None)
        assert claim() == left
        verify()
        assert claim() == whole


def a_new_backup_ends_a_hole():
    segment_with(steps[3])[2][-1].write_bytes(b"rotten")
    verify(code=1)
    before = claim()[1]
    with Archiver(node, place):
        wait_until(lambda: state(node)["archive"]["until_ms"] > 1000 * time.time() - 2000, "the archive goes on")
        assert claim()[1] == before and restored("--at", time_text(steps[3])) is None
        for _ in range(2):
            create()
            wait_archived(node, next_second())
        names, spans = claim()
    assert len(names) == 5 and spans[0] == before[0] and spans[1][0] == ms_of(names[3]) // 1000 + 1, spans
    check_edges(spans)


def a_gap_of_one_table():
    with Archiver(node, place):
        wait_until(backups, "the archive has a backup")
        wait_archived(node, before := next_second())
        next_second()
        cairn(node, "table", "create", "quick", "--replication", "primary:async", "--partitions", "1")
        wait_archived(node, within := next_second())
        verify()
        assert len(restorable(node)["spans"]) == 1 and restorable(node)["unarchived_tables"] == ["quick"]
        cairn(node, "table", "drop", "quick", "--yes")
        wait_archived(node, next_second() + 2)
    refused("was not archived", node, "backup", "restore", "--from", place, "--at", time_text(within))
    verify()
    (_, last), (first, _) = claim()[1]
    assert before <= last < within < first
    for second in last, first:  # a whole restore gets as far as the tables that the cluster has
        refused("is not empty", node, "backup", "restore", "--from", place, "--at", time_text(second))


with Cluster(sys.argv[1], 1, aged=False) as cluster:
    node, place, steps = cluster.nodes[0], cluster.directory / "place", []
    cairn(node, "table", "create", "notes", "--partitions", "1")
    cairn(node, "bucket", "create", "files")
    keys_client(node, "notes").set("k", "first")
    a_gap_of_one_table()
    cairn(node, "backup", "end-archive")
    place = cluster.directory / "other"
    with Archiver(node, place):
        wait_until(lambda: restorable(node)["place"] == str(place) and restorable(node)["spans"], "the archive runs")
        write_step()
        write_step()
        of_middle = create()
        write_step()
        of_newest = create()
        write_step()
    verify()
    whole = claim()
    each_kind_of_object()
    a_client_that_brings_no_findings()
    a_new_backup_ends_a_hole()
