"""Scripts of SQL statements, and their comparison with PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
import io
import re
import subprocess
from typing import Any, Sequence

import psycopg2
from postgres import BIN
from recording import recorded

ERROR_FIELDS = ("sqlstate", "message_primary", "message_detail", "message_hint", "statement_position", "context",
                "internal_query", "internal_position", "schema_name", "table_name", "column_name", "datatype_name",
                "constraint_name")


def statements(text: str) -> list[str]:
    """A statement ends with a semicolon at the end of a line, outside $$."""
    lines = [line for line in text.splitlines() if not line.startswith("--")]
    found = re.findall(r"((?:\$\$.*?\$\$|.)*?);\n", "\n".join(lines + [""]), re.DOTALL)
    return [statement.strip() for statement in found if statement.strip()]


@recorded
def answer(connection: Any, statement: str, fields: Sequence[str]) -> dict[str, Any]:
    """The lines after the first of a COPY are its data."""
    with connection.cursor() as cursor:
        try:
            if statement.startswith("COPY"):
                command, _, data = statement.partition("\n")
                cursor.copy_expert(command, io.StringIO(data + "\n"))
            else:
                cursor.execute(statement)
        except psycopg2.Error as error:
            assert error.pgcode, f"{statement[:200]}: {error}"
            return {field: value for field in fields if (value := getattr(error.diag, field)) is not None}
        rows = [tuple(bytes(value) if isinstance(value, memoryview) else value for value in row)
                for row in (cursor.fetchall() if cursor.description else ())]
        return {"tag": cursor.statusmessage} | ({"rows": rows} if cursor.description else {})


def compare(cairn: Any, postgres: Any, script: str, fields: Sequence[str] = ERROR_FIELDS) -> int:
    """Prints each statement whose rows or error differ, and returns their number."""
    count = 0
    for statement in statements(script):
        got, wanted = answer(cairn, statement, fields), answer(postgres, statement, fields)
        if got != wanted:
            count += 1
            print(statement[:200])
        for key in got | wanted:
            if got.get(key) != wanted.get(key):
                print(f"  {key}: {got.get(key)!r}, not {wanted.get(key)!r}")
    return count


def dump_and_restore(source_port: int, source: str, target_port: int, target: str) -> None:
    """Copies a database into a new one, with PostgreSQL's programs."""
    def program(name: str, port: int, *arguments: str, data: bytes = b"") -> bytes:
        command = [str(BIN / name), "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", *arguments]
        return subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout

    program("createdb", target_port, "--maintenance-db=cairn", target)
    program("pg_restore", target_port, "-d", target, data=program("pg_dump", source_port, "-Fc", source))
