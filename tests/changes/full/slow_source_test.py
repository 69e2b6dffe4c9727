#!/usr/bin/python3
"""A source that takes long over a slot is probed meanwhile, and must not mind."""
# SPDX-License-Identifier: Apache-2.0
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from postgres import Postgres  # noqa: E402
from statements import connect, run  # noqa: E402

TABLE = "CREATE TABLE t (a int PRIMARY KEY)"


def commit_late(port, holder):
    """A probe follows ten seconds of silence."""
    source = connect(port)
    waited = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND now() - backend_start > '12 s'"
    wait_until(lambda: run(source, waited), "the source has been silent")
    run(holder, "COMMIT")


with Cluster(sys.argv[1]) as cluster, Postgres(["fsync=off", "wal_level=logical"]) as postgres:
    source, target, holder = connect(postgres.port), connect(cluster.port), connect(postgres.port)
    run(source, TABLE + "; CREATE PUBLICATION p FOR ALL TABLES")
    run(target, TABLE)
    run(holder, "BEGIN; INSERT INTO t VALUES (1)")
    late = threading.Thread(target=commit_late, args=(postgres.port, holder))
    late.start()
    run(target, f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={postgres.port} user=cairn' PUBLICATION p")
    late.join()
    run(source, "INSERT INTO t VALUES (2)")
    wait_until(lambda: run(target, "TABLE t") == [(1,), (2,)], "both rows are there")
    run(target, "DROP SUBSCRIPTION s")
