"""SQL through psycopg2, to Cairn or to PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
from contextlib import closing
from typing import Any

import psycopg2
from cluster import Node, wait_until

ONE_SHARD = ["--shards", "1"]  # for tests that call wait_for_metrics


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


def wait_for_metrics(node: Node) -> None:
    """Until the metrics of a node with one shard hold all that has happened so far. The shard reports once a second.

    An error marks a report as new. The first new one may have been under way already, so this waits for two."""
    with closing(connect(node.port)) as connection:
        for _ in range(2):
            errors = node.metric("cairn_sql_errors_total")
            assert fails(connection, "no statement") == "42601"
            wait_until(lambda: node.metric("cairn_sql_errors_total") > errors, "the metrics count the error")
