#!/usr/bin/python3
"""Runs the scripts of newer_sql/, which use the SQL of PostgreSQL 16 and 17, against recorded answers.

The lines that begin with `-->` are a statement's answer: its sorted notices and rows and then its tag, or its SQLSTATE.
They are what PostgreSQL 17 answers, up to the line `-- Cairn differs`. The lines after the first of a COPY FROM are
its data.
"""
# SPDX-License-Identifier: Apache-2.0
import io
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until
from scripts import statements


def answer(connection, statement):
    connection.notices.clear()
    with connection.cursor() as cursor:
        try:
            if statement.startswith("COPY"):
                command, _, data = statement.partition("\n")
                stream = io.StringIO(data and data + "\n")
                cursor.copy_expert(command, stream)
                lines = sorted(stream.getvalue().splitlines()) * (not data) + [f"COPY {cursor.rowcount}"]
            else:
                cursor.execute(statement)
                rows = ["|".join(map(str, row)) for row in cursor.fetchall()] if cursor.description else []
                lines = [" ".join(row.split()) for row in sorted(rows)]
                lines += [cursor.statusmessage] * bool(re.match("MERGE|UPDATE", cursor.statusmessage))
        except psycopg2.Error as error:
            assert error.pgcode, f"{statement}: {error}"
            return [f"error {error.pgcode}"]
    return sorted(notice.split(":", 1)[1].strip() for notice in connection.notices) + lines


def connect(port, schema):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    connection.autocommit = True
    as_text = psycopg2.extensions.new_type(tuple(psycopg2.extensions.string_types), "TEXT", lambda text, _: text)
    psycopg2.extensions.register_type(as_text, connection)
    connection.cursor().execute(f"CREATE SCHEMA IF NOT EXISTS {schema}; SET search_path = {schema}; SET timezone = UTC")
    return connection


def count_differences(script, port):
    connection, count = connect(port, script.stem), 0
    for text, recorded in re.findall(r"(?s)(.*?)((?:^--> [^\n]*\n)+|\Z)", script.read_text(), re.MULTILINE):
        silent = statements(text)
        for number, statement in enumerate(silent, 1):
            wanted = [line[4:] for line in recorded.splitlines()] if number == len(silent) else []
            if (got := answer(connection, statement)) != wanted:
                print(f"{script.name}: {statement}\n  got:    {got}\n  wanted: {wanted}")
                count += 1
    return count


def merge_beside(port, change):
    """What a MERGE returns if it had to wait for a transaction that makes the change."""
    holder, merger = connect(port, "beside"), connect(port, "beside")
    answer(holder, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, k int, v int); "
                   "INSERT INTO t VALUES (1, 1, 0), (2, 2, 0)")
    assert answer(holder, f"BEGIN; {change}; SELECT 1") == ["1"]
    with ThreadPoolExecutor() as pool:
        merge = pool.submit(answer, merger, """
            MERGE INTO t USING (VALUES (1), (3)) s (n) ON k = n WHEN MATCHED THEN UPDATE SET v = v + 1
            WHEN NOT MATCHED THEN INSERT VALUES (10 + n, n, 0) WHEN NOT MATCHED BY SOURCE AND v = 0 THEN DELETE
            RETURNING left(merge_action(), 1), id, v""")
        watcher, question = connect(port, "beside"), f"SELECT unnest(pg_blocking_pids({merger.get_backend_pid()}))"
        wait_until(lambda: answer(watcher, question), "the MERGE waits")
        answer(holder, "COMMIT")
        return " ".join(merge.result()[:-1])


def check_concurrent_merges(port):
    """In the last two cases PostgreSQL 17 inserts a row that no source row asks for, or deletes one that matches."""
    for change, wanted in [("UPDATE t SET v = 5 WHERE id = 1", "D|2|0 I|13|0 U|1|6"),
                           ("UPDATE t SET v = 5 WHERE id = 2", "I|13|0 U|1|1"),
                           ("UPDATE t SET k = 7 WHERE id = 1", "D|1|0 D|2|0 I|11|0 I|13|0"),
                           ("DELETE FROM t WHERE id = 1", "D|2|0 I|11|0 I|13|0"),
                           ("DELETE FROM t WHERE id = 2", "I|13|0 U|1|1"),
                           ("UPDATE t SET k = 3 WHERE id = 2", "U|1|1 U|2|1")]:
        assert (got := merge_beside(port, change)) == wanted, (change, got)


if __name__ == "__main__":
    with Cluster(sys.argv[1], 3) as cluster:
        scripts = sorted(Path(__file__).with_name("newer_sql").glob("*.sql"))
        assert scripts and not sum(count_differences(script, cluster.port) for script in scripts)
        check_concurrent_merges(cluster.port)
