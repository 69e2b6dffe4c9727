#!/usr/bin/python3
"""SQL's background work serves a project among many: jobs start at once, and large tables get their segments."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from sql_projects import Session  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from projects import change_projects, create_project  # noqa: E402

PROJECTS = 80  # each is then polled every 18 to 24 seconds
PROMPT_S = 8


def check_jobs(node, projects):
    def ask(project, method, body=None):
        node.login = (project.user, project.password)
        status, answer = node.http(method, "/api/jobs", body)
        node.login = None
        assert status < 300, answer

    for project in projects:
        ask(project, "GET")  # makes the table of jobs, so the node begins to poll it
    with_job, with_view = (Session(node, project) for project in projects[-2:])
    with_view.rows("CREATE TABLE one (k int PRIMARY KEY); INSERT INTO one VALUES (1)")
    began = time.monotonic()
    ask(projects[-2], "POST", json.dumps({"type": "sql", "sql": "CREATE TABLE made (k int)"}))
    with_view.rows("CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT count(*) FROM one")
    wait_until(lambda: with_job.value("SELECT to_regclass('made')") and with_view.rows("TABLE total") == [(1,)],
               "both jobs to run")
    assert time.monotonic() - began < PROMPT_S
    assert with_view.value("SELECT to_regclass('made')") is None


def check_segments(node, projects):
    """The tables have the same names and oids, and their files share a directory."""
    def check_sum(number):
        session = Session(node, projects[number])
        assert session.value("SET cairn.cache_tables = always; SELECT sum(v) FROM large") == 120000 * number

    for number, project in enumerate(projects):
        before = node.metric("cairn_column_files_bytes")
        session = Session(node, project)
        session.rows("CREATE TABLE large (k int PRIMARY KEY, v int, t text)")
        session.rows(f"INSERT INTO large SELECT i, {number}, md5(i::text) FROM generate_series(1, 120000) i")
        wait_until(lambda: time.sleep(1) or node.metric("cairn_column_files_bytes") > before, "files of segments")
    node.stop()
    node.start()
    node.wait_ready()
    check_sum(0)
    check_sum(1)
    change_projects(node, "drop", name=projects[0].name, purge=True)
    check_sum(1)


def main():
    with Cluster(sys.argv[1], options=["--shards", "2"], aged=False) as cluster:
        node = cluster.nodes[0]
        projects = [create_project(node, f"team{number}") for number in range(PROJECTS)]
        check_jobs(node, projects)
        check_segments(node, projects[:2])


if __name__ == "__main__":
    main()
