"""SQL through psycopg2, to Cairn or to PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
from typing import Any

import psycopg2
from recording import opens_session

ONE_SHARD = ["--shards", "1"]  # so that all sessions of a node share their caches and commits


@opens_session
def connect(port: int, database: str = "cairn", user: str = "cairn", **options: Any) -> Any:
    connection = psycopg2.connect(host="127.0.0.1", port=port, user=user, dbname=database, **options)
    connection.autocommit = True
    return connection


def run(connection: Any, statement: str) -> Any:
    """The rows of the statement; None if it is no query."""
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def fails(connection: Any, statement: str) -> str | None:
    """The SQLSTATE of the statement's error; None if it succeeds."""
    try:
        run(connection, statement)
    except psycopg2.Error as error:
        return str(error.pgcode)
    return None
