"""What the tests of bulk runs share: sessions that begin runs early, and tables to load."""
# SPDX-License-Identifier: Apache-2.0
import io
import sys
import unittest
from typing import Any, Callable, Iterable

import psycopg2
from cluster import WITHOUT_UNDO, Cluster, wait_until

ROWS = 3000
PLACEMENTS = ["", "WITH (partitions = 3)"]


class Session:
    def __init__(self, node: int = 2) -> None:
        port = BulkCase.cluster.nodes[node].port
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, user="u", dbname="cairn")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        self("SET cairn.bulk_threshold = '64kB'; SET cairn.statement_memory = '1MB'")

    def __call__(self, statement: str) -> Any:
        self.cursor.execute(statement)
        return self.cursor.fetchall() if self.cursor.description else None

    def copy(self, table: str, ids: Any) -> None:
        lines = ids if hasattr(ids, "read") else io.StringIO("".join(line(i) for i in ids))
        self.cursor.copy_expert(f"COPY {table} FROM STDIN", lines)


class Pipe:
    """Data for COPY that stops before its end until `halfway` has returned."""

    def __init__(self, ids: Iterable[int], halfway: Callable[[], object]) -> None:
        self.text, self.halfway = io.StringIO("".join(line(i) for i in ids)), halfway

    def read(self, size: int) -> str:
        data = self.text.read(size)
        if not data:
            self.halfway()
        return data


def line(i: int) -> str:
    return f"{i}\t{-i}\t{i % 7}\t{'x' * (70000 if i == 9 else 40)}\n"


class BulkCase(unittest.TestCase):
    cluster: Cluster
    count = 0
    loaded = 0  # rows, through the second node, where no load fails

    def setUp(self) -> None:
        self.sql = Session()
        self.addCleanup(self.sql.connection.close)

    def table(self, placement: str = "", kind: str = "kind int") -> str:
        BulkCase.count += 1
        name = f"t{BulkCase.count}"
        self.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, name int UNIQUE, {kind}, filler text) {placement}")
        return name

    def expect_rows(self, table: str, ids: Iterable[int], sql: Session | None = None) -> None:
        sql = sql or self.sql
        self.assertEqual(sql(f"SELECT id, name, length(filler) FROM {table} ORDER BY id"),
                         [(i, -i, 70000 if i == 9 else 40) for i in sorted(ids)])
        self.assertEqual(sql(f"SELECT * FROM cairn.check_table('{table}')"), [])

    def expect_loaded(self, rows: int, what: str) -> None:
        BulkCase.loaded += rows
        wait_until(lambda: self.cluster.nodes[1].metric("cairn_bulk_rows_total") == BulkCase.loaded,
                   f"{what} is counted")

    def expect_error(self, code: str, action: Callable[..., object], *arguments: object) -> Any:
        with self.assertRaises(psycopg2.Error) as caught:
            action(*arguments)
        self.assertEqual(caught.exception.pgcode, code, caught.exception)
        return caught.exception


def main() -> None:
    with Cluster(sys.argv.pop(1), nodes=3, options=["--split-keys", "10000", *WITHOUT_UNDO]) as cluster:
        BulkCase.cluster = cluster
        unittest.main()
