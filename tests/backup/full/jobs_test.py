#!/usr/bin/python3
"""A job that was running at the moment of a backup ends in the restored cluster, as the user who submitted it."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from backup_client import ENVIRONMENT, OPTIONS, cairn, command, sql  # noqa: E402

PASSWORD = "a password"
ROOT = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}

with Cluster(sys.argv[1], 1, OPTIONS) as source, Cluster(sys.argv[1], 1, OPTIONS) as target:
    old, new, place = source.nodes[0], target.nodes[0], source.directory / "backups"
    sql(old, "CREATE TABLE done (id int PRIMARY KEY, who text)", "INSERT INTO done VALUES (1, NULL)")
    for name in ("root", "dropped", "worker", "other"):  # so that the restored roles get other ids
        cairn(old, "user", "create", name, "--role", "admin", "--password-stdin", stdin=PASSWORD, **ROOT)
    cairn(old, "user", "drop", "dropped", **ROOT)
    blocker = psycopg2.connect(host=old.host, port=old.port, dbname="cairn", user="root", password=PASSWORD)
    blocker.cursor().execute("SELECT FROM done FOR UPDATE")
    with subprocess.Popen(command(old, "job", "sql", "UPDATE done SET who = current_user"),
                          env=ENVIRONMENT | ROOT | {"CAIRN_USER": "worker"}) as job:
        wait_until(lambda: "running" in cairn(old, "job", "list", **ROOT), "the job runs")
        cairn(old, "backup", "create", "--to", place, **ROOT)
        job.kill()
    cairn(new, "backup", "restore", "--from", place)
    who = wait_until(lambda: sql(new, "SELECT who FROM done", user="root", password=PASSWORD)[0][0], "the job ends")
    assert who == "worker", who
