"""What the tests of SQL in projects share."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path
from typing import Any

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Node  # noqa: E402
from projects import Project  # noqa: E402

DEFAULT = Project("default", "cairn", "unused", "", "")


def conninfo(node: Node, project: Project, database: str = "cairn") -> str:
    return f"host={node.host} port={node.port} user={project.user} password={project.password} dbname={database}"


class Session:
    def __init__(self, node: Node, project: Project, database: str = "cairn") -> None:
        self.connection = psycopg2.connect(conninfo(node, project, database))
        self.connection.autocommit = True

    def rows(self, statement: str) -> list[Any]:
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def value(self, statement: str) -> Any:
        return self.rows(statement)[0][0]

    def refuses(self, statement: str, sqlstate: str, text: str = "") -> None:
        try:
            self.rows(statement)
        except psycopg2.Error as error:
            assert error.pgcode == sqlstate and text in str(error), (statement, error.pgcode, error)
        else:
            raise AssertionError(f"not refused: {statement}")
