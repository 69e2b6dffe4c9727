#!/usr/bin/python3
"""Runs the scripts of statements/ on three nodes and on PostgreSQL, and compares rows, types, tags and SQLSTATEs.

A statement ends with a semicolon at the end of a line, outside $$. Outside transactions each goes to the next node, so
every script also shows that no node works with an old schema; a script that begins with `-- one session` stays on one.
After the line `-- accepted`, each statement must succeed on Cairn, whatever PostgreSQL does. After the line
`-- refused`, which comes last, Cairn must answer each statement with 0A000. Further arguments choose scripts by name.
"""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from recording import RecordedPostgres, recorded  # noqa: E402
from scripts import statements  # noqa: E402
from statements import connect  # noqa: E402


def outcome(connection, statement):
    with connection.cursor() as cursor:
        try:
            cursor.execute(statement)
        except psycopg2.Error as error:
            assert error.pgcode, f"{statement}: {error}"
            constraint = error.diag.constraint_name
            return ("error", error.pgcode, constraint, connection.info.transaction_status), str(error).strip()
        columns = [(column.name, column.type_code) for column in cursor.description or ()]
        rows = [tuple(bytes(value) if isinstance(value, memoryview) else value for value in row)
                for row in (cursor.fetchall() if cursor.description is not None else ())]
        return (cursor.statusmessage, columns, repr(rows), connection.info.transaction_status), ""


@recorded
def outcome_without_message(connection, statement):
    return outcome(connection, statement)[0]


def differences(script, ports, postgres_port):
    text, _, refused = script.read_text().partition("-- refused\n")
    text, _, accepted = text.partition("-- accepted\n")
    sessions = [connect(port) for port in ports[:1 if text.startswith("-- one session") else None]]
    oracle = connect(postgres_port)
    turn = 0
    for statement in [f"CREATE SCHEMA {script.stem}"] + statements(text):
        if sessions[turn].info.transaction_status == psycopg2.extensions.TRANSACTION_STATUS_IDLE:
            turn = (turn + 1) % len(sessions)
        (got, message), wanted = outcome(sessions[turn], statement), outcome_without_message(oracle, statement)
        if got != wanted:
            yield f"{script.name}: {statement}\n  Cairn:      {got} {message}\n  PostgreSQL: {wanted}"
        if statement == f"CREATE SCHEMA {script.stem}":
            for connection in [*sessions, oracle]:
                assert outcome_without_message(connection, f"SET search_path = {script.stem}")[0] == "SET"
    for statement in statements(accepted):
        got, message = outcome(sessions[0], statement)
        if got[0] == "error":
            yield f"{script.name}: {statement}\n  was not accepted: {got} {message}"
    for statement in statements(refused):
        got, message = outcome(sessions[0], statement)
        if got[:2] != ("error", "0A000"):
            yield f"{script.name}: {statement}\n  was not refused: {got} {message}"


def main():
    scripts = sorted(Path(__file__).with_name("statements").glob("*.sql"))
    scripts = [script for script in scripts if script.stem in sys.argv[2:] or len(sys.argv) == 2]
    failed = False
    with Cluster(sys.argv[1], 3) as cluster, RecordedPostgres() as postgres:
        for script in scripts:
            for difference in differences(script, [node.port for node in cluster.nodes], postgres.port):
                print(difference, flush=True)
                failed = True
        for node in cluster.nodes:
            node.stop()
    sys.exit(failed)


main()
