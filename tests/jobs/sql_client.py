"""A client that runs SQL and stores files, for the tests of SQL over files."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
from typing import Any
from urllib.parse import quote

import psycopg2
from cluster import PATIENCE_SECONDS, Node


class Sql:
    def __init__(self, node: Node, user: str = "cairn", password: str = "") -> None:
        self.node = node
        self.connection = psycopg2.connect(host="127.0.0.1", port=node.port, user=user, password=password,
                                           dbname="cairn")
        self.connection.autocommit = True

    def rows(self, statement: str) -> list[tuple[Any, ...]]:
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall()) if cursor.description else []

    def one(self, statement: str) -> Any:
        return self.rows(statement)[0][0]

    def told(self, statement: str, expected: list[tuple[Any, ...]]) -> str:
        """Checks the rows of a statement, and returns its notices."""
        self.connection.notices.clear()
        found = self.rows(statement)
        assert found == expected, (statement, found)
        return "".join(self.connection.notices)

    def columns(self, source: str) -> list[str]:
        with self.connection.cursor() as cursor:
            cursor.execute(f"SELECT * FROM {source} LIMIT 0")
            return [f"{column.name} {self.one(f'SELECT {column.type_code}::regtype::text')}"
                    for column in cursor.description or ()]

    def fails(self, statement: str, code: str, message: str) -> None:
        try:
            self.rows(statement)
        except psycopg2.Error as error:
            assert error.pgcode == code and message in str(error), (statement, error.pgcode, str(error))
        else:
            raise AssertionError(f"{statement} did not fail")

    def request(self, method: str, target: str, body: bytes = b"") -> bytes:
        connection = http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=PATIENCE_SECONDS)
        connection.request(method, f"/webhdfs/v1{target}", body)
        response = connection.getresponse()
        answer = response.read()
        connection.close()
        assert response.status < 300, (target, answer)
        return answer

    def put(self, path: str, content: str | bytes) -> None:
        body = content.encode() if isinstance(content, str) else content
        self.request("PUT", f"{quote(path)}?op=CREATE&overwrite=true&data=true", body)

    def get(self, path: str) -> bytes:
        return self.request("GET", f"{quote(path)}?op=OPEN&data=true")

    def names(self, path: str) -> list[str]:
        answer = json.loads(self.request("GET", f"{quote(path)}?op=LISTSTATUS"))
        return [entry["pathSuffix"] for entry in answer["FileStatuses"]["FileStatus"]]
