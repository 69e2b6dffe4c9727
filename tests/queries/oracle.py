"""Asks PostgreSQL or Cairn, in a form in which their answers can be compared."""
# SPDX-License-Identifier: Apache-2.0
import io
from dataclasses import dataclass, field
from typing import Any

import psycopg2
from recording import opens_session, recorded, recorded_whole

FLOAT_TYPES = (700, 701)


@opens_session
def connect(port: int) -> Any:
    """A connection that commits each statement, and gives every value as the server's own text."""
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    text = psycopg2.extensions.new_type(tuple(psycopg2.extensions.string_types), "TEXT", lambda value, _: value)
    psycopg2.extensions.register_type(text, connection)
    return connection


@dataclass
class Answer:
    sqlstate: str | None = None
    tag: str | None = None
    columns: list[tuple[str, int]] = field(default_factory=list)
    rows: list[tuple[str | None, ...]] = field(default_factory=list)
    message: str = field(default="", compare=False)
    detail: str | None = field(default=None, compare=False)


@recorded
def ask(connection: Any, sql: str, ordered: bool = True) -> Answer:
    """Floats are cut to 12 digits: a sum depends on the order of its terms.

    The lines of a COPY FROM STDIN follow it in a comment, as in `COPY t FROM STDIN (FORMAT csv) -- 1,a 2,b`.
    """
    with connection.cursor() as cursor:
        try:
            if sql.startswith("COPY ") and " -- " in sql:
                cursor.copy_expert(sql, io.StringIO("\n".join(sql.split(" -- ")[1].split())))
                return Answer(tag=f"COPY {cursor.rowcount}")
            cursor.execute(sql)
        except psycopg2.Error as error:
            if error.pgcode is None:
                raise AssertionError(f"the connection was lost in: {sql}") from error
            return Answer(sqlstate=error.pgcode, message=error.diag.message_primary, detail=error.diag.message_detail)
        columns = [(column.name, column.type_code) for column in cursor.description or []]
        rows = [tuple(f"{float(value) + 0:.12g}" if value is not None and type_oid in FLOAT_TYPES else value
                      for value, (_, type_oid) in zip(row, columns))
                for row in (cursor.fetchall() if columns else [])]
        return Answer(None, cursor.statusmessage, columns, rows if ordered else sorted(rows, key=repr))


@recorded_whole
def read(connection: Any, sql: str) -> list[tuple[str | None, ...]]:
    """The rows of a query, for a test that looks into PostgreSQL's: `ask` records long answers only as a hash."""
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def report(sql: str, expected: Answer, got: Answer) -> None:
    print(f"{sql}\n  PostgreSQL: {str(expected)[:700]}\n  Cairn:      {str(got)[:700]}")
