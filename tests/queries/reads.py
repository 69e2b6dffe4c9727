"""Counts the rows that a statement's scans read, in PostgreSQL and in Cairn, to find plans that read far too many."""
# SPDX-License-Identifier: Apache-2.0
import json
from typing import Any

from oracle import ask

Rows = list[tuple[str | None, ...]]
RATIO_MAX = 20
ROWS_IGNORED = 500  # reading so few costs less than the round trips of a better plan


def rows_read(plan: dict[str, Any]) -> int:
    """PostgreSQL gives the average of each run, and so may round a scan's rows down to 0. A run counts as a row."""
    own = 0
    if "Alias" in plan and "Scan" in plan["Node Type"] and ("Relation Name" in plan or "Rows Read" in plan):
        each = plan["Actual Rows"] + sum(plan.get(f"Rows Removed by {why}", 0) for why in ("Filter", "Index Recheck"))
        own = plan.get("Rows Read", max(each, 1) * plan["Actual Loops"])
    return own + sum(rows_read(child) for child in plan.get("Plans", []))


def count_reads(connection: Any, sql: str) -> int | None:
    """None if the statement fails. Its changes are undone."""
    answer = ask(connection, f"BEGIN; EXPLAIN (ANALYZE, FORMAT JSON) {sql}")
    ask(connection, "ROLLBACK")
    return None if answer.sqlstate else rows_read(json.loads(answer.rows[0][0] or "")[0]["Plan"])


def run(connection: Any, sql: str) -> Rows:
    answer = ask(connection, sql)
    assert answer.sqlstate is None, (sql[:1000], answer)
    return answer.rows


def count_table_reads(cairn: Any, *statements: str) -> tuple[int, Rows]:
    """Also counts what no plan shows: the reads of functions, cursors and foreign keys. Returns all rows too."""
    def total() -> int:
        return int(run(cairn, """SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables) +
                                        (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes)""")[0][0] or 0)

    before = total()
    rows = [row for sql in statements for row in run(cairn, sql)]
    return total() - before, rows


def reads_too_much(postgres: Any, cairn: Any, sql: str) -> bool | None:
    """Prints the statement if it does. None if it fails. Workers do not count rows, so turn cairn.distribute off."""
    theirs = count_reads(postgres, sql)
    ours = count_reads(cairn, sql) if theirs is not None else None
    if theirs is None or ours is None:
        return None
    if ours <= max(RATIO_MAX * theirs, ROWS_IGNORED):
        return False
    print(f"-- Cairn read {ours} rows, and PostgreSQL {theirs}\n{sql};", flush=True)
    return True
