#!/usr/bin/python3
"""Each function asserts the right behaviour for an entry of faults.toml, and must fail with that entry's symptom."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import re
import sys
import time
import tomllib
from pathlib import Path

from cluster import Cluster, wait_until

FAULTS = tomllib.loads(Path(__file__).with_name("faults.toml").read_text())
if sys.argv[1] == "--cases":
    print(*(name for name, fault in FAULTS.items() if "symptom" in fault))
    sys.exit()

from statements import connect, fails, run  # noqa: E402

CAIRN, NAME = sys.argv[1:]


def xmin_ordered_as_stored_number():
    with Cluster(CAIRN) as cluster:
        sql = connect(cluster.port)
        run(sql, "CREATE TABLE t (id int)")
        for number in range(40):
            run(sql, f"INSERT INTO t VALUES ({number})")
        run(sql, "CREATE TABLE texts AS SELECT xmin::text AS version FROM t")
        run(sql, "CREATE TABLE seen AS SELECT version::bigint FROM texts")
        query = "SELECT count(*) FROM seen WHERE version < txid_current()"
        assert fails(sql, query) == "0A000" or run(sql, query) == [(40,)], "committed rows are missing"


def branch_after_drop_shares_nothing():
    """Most rounds lose the race with the drop's compaction. They begin at several distances from the drop."""
    def create(name, query):
        run(sql, f"CREATE DATABASE {name}")
        own = connect(cluster.port, name)
        run(own, f"CREATE TABLE t AS {query}")
        own.close()

    with Cluster(CAIRN, 1, ["--shards", "1", "--undo-retention", "0s"], aged=False) as cluster:
        node, sql = cluster.nodes[0], connect(cluster.port)
        create("shop", "SELECT (SELECT string_agg(md5(n || ' ' || i), '') FROM generate_series(1, 40) i) "
                       "FROM generate_series(1, 4000) n")
        for number in range(30):
            create("dropped", "SELECT generate_series(1, 1000)")
            run(sql, "DROP DATABASE dropped")
            time.sleep(number % 3 * 0.3)
            run(sql, f"CREATE DATABASE branch{number} TEMPLATE shop")
            wait_until(lambda: node.metric("cairn_engine_compactions_running") == 0, "the compactions have ended")
            assert len(list(node.directory.rglob("*.sst.map"))) > number, "a branch has lost its shared table"


try:
    globals()[NAME.replace("-", "_")]()
except AssertionError as error:
    if not re.search(FAULTS[NAME]["symptom"], str(error)):
        raise
    print(f"still there: {error}")
else:
    sys.exit(f"'{NAME}' does not happen: move its test to its area, and delete its entry and what names it")
