#!/usr/bin/python3
"""A job that was running at the moment of a backup ends in the restored cluster, as the user who submitted it.

A continuous view goes on too, with the changes that it had not seen by then.
"""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from backup_client import ENVIRONMENT, cairn, command, sql  # noqa: E402

PASSWORD = "a password"
ROOT = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}

with (Cluster(sys.argv[1], 1) as source, Cluster(sys.argv[1], 1) as empty,
      Cluster(sys.argv[1], 1) as with_roles):
    old, targets, place = source.nodes[0], empty.nodes + with_roles.nodes, source.directory / "backups"
    sql(old, "CREATE TABLE done (id int PRIMARY KEY, who text)", "INSERT INTO done VALUES (1, NULL)")
    for new in targets:
        sql(new, "SELECT 1")  # so that the database's history reaches back before the backup
    sql(with_roles.nodes[0], "CREATE ROLE a", "CREATE ROLE b", "CREATE ROLE c")  # the restored roles get other ids
    sql(old, "CREATE TABLE sales (amount int)",
        "CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT sum(amount) FROM sales")
    for name in ("root", "dropped", "worker", "other"):  # leaves a gap among the ids
        cairn(old, "user", "create", name, "--role", "admin", "--password-stdin", stdin=PASSWORD, **ROOT)
    cairn(old, "user", "drop", "dropped", **ROOT)
    blocker = psycopg2.connect(host=old.host, port=old.port, dbname="cairn", user="root", password=PASSWORD)
    blocker.cursor().execute("SELECT FROM done FOR UPDATE")
    with subprocess.Popen(command(old, "job", "sql", "UPDATE done SET who = current_user"),
                          env=ENVIRONMENT | ROOT | {"CAIRN_USER": "worker"}) as job:
        wait_until(lambda: cairn(old, "job", "list", **ROOT).count("running") == 2, "the job runs")
        sql(old, "INSERT INTO sales VALUES (5)", user="root", password=PASSWORD)
        cairn(old, "backup", "create", "--to", place, **ROOT)
        job.kill()
    login = {"user": "root", "password": PASSWORD}
    for new in targets:
        cairn(new, "backup", "restore", "--from", place)
    for new in targets:
        who = wait_until(lambda: sql(new, "SELECT who FROM done", **login)[0][0], "the job ends")
        assert who == "worker", who
        sql(new, "INSERT INTO sales VALUES (2)", **login)
        wait_until(lambda: sql(new, "TABLE total", **login) == [(7,)], "the view follows")
