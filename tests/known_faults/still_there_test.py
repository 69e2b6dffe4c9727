#!/usr/bin/python3
"""Each function asserts the right behaviour for an entry of faults.toml, and must fail with that entry's symptom."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import re
import sys
import tomllib
from pathlib import Path

from cluster import Cluster

FAULTS = tomllib.loads(Path(__file__).with_name("faults.toml").read_text())
if sys.argv[1] == "--cases":
    print(*(name for name, fault in FAULTS.items() if "symptom" in fault))
    sys.exit()

from statements import connect, fails, run  # noqa: E402

CAIRN, NAME = sys.argv[1:]


def xmin_ordered_as_stored_text():
    with Cluster(CAIRN) as cluster:
        sql = connect(cluster.port)
        run(sql, "CREATE TABLE t (id int)")
        for number in range(40):
            run(sql, f"INSERT INTO t VALUES ({number})")
        run(sql, "CREATE TABLE seen AS SELECT xmin::text AS version FROM t")
        query = "SELECT count(*) FROM seen WHERE version::xid8 < pg_snapshot_xmin(pg_current_snapshot())"
        assert fails(sql, query) == "0A000" or run(sql, query) == [(40,)], "committed rows are missing"


try:
    globals()[NAME.replace("-", "_")]()
except AssertionError as error:
    if not re.search(FAULTS[NAME]["symptom"], str(error)):
        raise
    print(f"still there: {error}")
else:
    sys.exit(f"'{NAME}' does not happen: move its test to its area, and delete its entry and what names it")
