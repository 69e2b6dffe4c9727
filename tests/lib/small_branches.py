"""A small project with SQL, Redis, Kafka and S3, for the tests and benchmarks that branch it often."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
from contextlib import closing
from typing import Callable

from cluster import Node
from projects import Project, change_projects
from statements import connect, run


def fill_small_project(node: Node, project: Project) -> None:
    login = {"CAIRN_USER": project.user, "CAIRN_PASSWORD": project.password}
    subprocess.run([node.binary, "bucket", "create", "files", "--address", node.address], check=True,
                   capture_output=True, env=os.environ | login)
    with closing(connect(node.port, user=project.user, password=project.password)) as sql:
        run(sql, "CREATE TABLE t (id int PRIMARY KEY, v text); CREATE INDEX ON t (v);"
                 "INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, 1000) i")
        run(sql, "SELECT cairn.create_topic('events'), cairn.produce('events', 'k', 1), "
                 "cairn.set_key('default', 'k', 1), cairn.put_file('/files/f', 1)")


def read_branch(node: Node, branch: Project) -> None:
    with closing(connect(node.port, user=branch.user, password=branch.password)) as sql:
        found = run(sql, "SELECT (SELECT count(*) FROM t), cairn.get_key('default', 'k'), "
                         "(SELECT _value FROM read_topic('events') AS t (_value text)), "
                         "(SELECT line FROM read_text('/files/f'))")
        assert found == [(1000, "1", "1", "1")], found


def make_and_drop(node: Node, parent: Project, name: str, use: Callable[[Node, Project], None] | None = None) -> None:
    branch = Project.from_answer(change_projects(node, "branch", name=name, project=parent.name))
    if use:
        use(node, branch)
    change_projects(node, "drop-branch", name=name)
