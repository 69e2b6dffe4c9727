"""Reads one file with `cairn load --sql` and with read_csv, read_json or read_parquet."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import subprocess
from dataclasses import dataclass, field

import psycopg2
from sql_client import Sql

TABLE_NUMBERS = itertools.count()


@dataclass
class Table:
    """All values are text, as SQL prints them. A file that was refused has no columns, and `told` has the error."""
    told: str = field(compare=False)
    names: list[str] = field(default_factory=list)
    types: list[str] = field(default_factory=list)
    rows: list[tuple[str | None, ...]] = field(default_factory=list)


class Readers:
    def __init__(self, binary: str, sql: Sql) -> None:
        self.binary, self.sql = binary, sql
        self.type_names = {oid: name for oid, name in sql.rows("SELECT oid::int, typname::text FROM pg_type")}

    def select(self, source: str, told: str = "") -> Table:
        notices: list[str] = []
        self.sql.connection.notices = type("Unlimited", (), {"append": notices.append})()  # a list keeps only 50
        with self.sql.connection.cursor() as cursor:
            as_text = psycopg2.extensions.new_type(tuple(self.type_names), "AS_TEXT", lambda value, _: value)
            psycopg2.extensions.register_type(as_text, cursor)
            try:
                cursor.execute(f"SELECT * FROM {source}")
            except psycopg2.DataError as error:
                return Table(str(error))
            finally:
                self.sql.connection.notices = []
            columns = cursor.description or ()
            return Table(told + "".join(notices), [column.name for column in columns],
                         [self.type_names[column.type_code] for column in columns], sorted(cursor.fetchall(), key=str))

    def load(self, content: bytes, *flags: str, table: str = "") -> Table:
        table = table or f"loaded{next(TABLE_NUMBERS)}"
        result = subprocess.run([self.binary, "load", "-", "--sql", table, "--address", self.sql.node.address, *flags],
                                input=content, capture_output=True)
        assert result.returncode in (0, 1), result
        return self.select(table, result.stdout.decode()) if result.returncode == 0 else Table(result.stderr.decode())

    def both(self, content: str | bytes, kind: str = "csv", options: str = "", flags: str = "") -> tuple[Table, Table]:
        """The two tables, which must be the same."""
        content = content.encode() if isinstance(content, str) else content
        self.sql.put("/typing/file", content)
        read, loaded = self.select(f"read_{kind}('/typing/file'{options})"), self.load(content, *flags.split())
        assert read == loaded, (content, read, loaded)
        return read, loaded
