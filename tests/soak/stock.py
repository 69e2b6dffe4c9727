"""One table that a procedure and a trigger change, and the soak's clients that read it in other ways.

Move number N is always the same, so whoever sees N moves must see exactly the totals that totals_after(N) gives.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import threading
import time
from typing import Any

from clients import Check, Client, Tally, patiently, require, same
from cluster import Node
from protocols import Slot, Sql
from schema_lock import SCHEMA_LOCK

ITEMS = 12_000  # enough for column segments
KINDS = 8
MARKER = "d41f7c09-plain-text-b6e85a32"  # every move writes it
DEFINITIONS = [
    "CREATE TABLE stock (id int PRIMARY KEY, kind int, amount bigint, changes bigint)",
    f"INSERT INTO stock SELECT g, g % {KINDS}, 0, 0 FROM generate_series(0, {ITEMS - 1}) g",
    "CREATE TABLE stock_totals (kind int PRIMARY KEY, amount bigint)",
    "INSERT INTO stock_totals SELECT DISTINCT kind, 0 FROM stock",
    "CREATE TABLE stock_moves (id int PRIMARY KEY, n bigint, marker text)",
    "INSERT INTO stock_moves VALUES (1, 0, '')",
    """CREATE FUNCTION keep_totals() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
           UPDATE stock_totals SET amount = amount + new.amount - old.amount WHERE kind = new.kind;
           RETURN NULL;
       END $$""",
    "CREATE TRIGGER keep_totals AFTER UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION keep_totals()",
    f"""CREATE PROCEDURE move_stock() LANGUAGE plpgsql AS $$ DECLARE number bigint; item int; sign int; BEGIN
            UPDATE stock_moves SET n = n + 1, marker = '{MARKER}' WHERE id = 1 RETURNING n INTO number;
            item := number * 7919 % {ITEMS};
            FOREACH sign IN ARRAY ARRAY[-1, 1] LOOP
                UPDATE stock SET amount = amount + sign * (1 + number % 97), changes = changes + 1 WHERE id = item;
                item := (item + 1 + number % 100) % {ITEMS};
            END LOOP;
        END $$"""]
REPORT = "SELECT kind, sum(amount) AS amount, sum(changes) AS changes, count(*) AS items FROM stock GROUP BY kind"

known_totals = [[0] * KINDS]
known_totals_lock = threading.Lock()


def move(number: int) -> list[tuple[int, int]]:
    """The items that it changes, and by how much."""
    giver, amount = number * 7919 % ITEMS, 1 + number % 97
    return [(giver, -amount), ((giver + 1 + number % 100) % ITEMS, amount)]


def totals_after(moves: int) -> list[int]:
    with known_totals_lock:
        while len(known_totals) <= moves:
            totals = list(known_totals[-1])
            for item, amount in move(len(known_totals)):
                totals[item % KINDS] += amount
            known_totals.append(totals)
        return known_totals[moves]


def moves_in(report: list[tuple[Any, ...]], what: str) -> int:
    """Checks the rows of REPORT, and returns how many moves they show."""
    moves, odd = divmod(int(sum(changes for _, _, changes, _ in report)), 2)
    require(not odd, f"{what} shows half of a move")
    same(sorted((kind, amount, items) for kind, amount, _, items in report),
         [(kind, amount, ITEMS // KINDS) for kind, amount in enumerate(totals_after(moves))],
         f"{what} after {moves} moves")
    return moves


def moves_so_far(sql: Sql) -> int:
    return int(sql("SELECT n FROM stock_moves")[0][0])


class Moves(Client):
    """What the trigger writes commits with the procedure's own changes."""

    def __init__(self) -> None:
        super().__init__("procedures with triggers", Sql, 0.1)
        self.tally = Tally()

    def create(self, sql: Sql) -> None:
        for statement in DEFINITIONS:
            sql(statement)

    def read(self, sql: Sql) -> int:
        (moves, totals), = sql("SELECT n, ARRAY(SELECT amount FROM stock_totals ORDER BY kind) FROM stock_moves")
        same(totals, totals_after(moves), f"the trigger's totals after {moves} moves")
        return int(moves)

    def step(self, sql: Sql) -> None:
        self.tally.add(lambda: sql("CALL move_stock()"))
        self.tally.see(self.read(sql))

    def backup_check(self) -> Check:
        return self.tally.backup_check(self.read)


class Reports(Client):
    """A report through column segments shows exactly its snapshot."""

    def __init__(self) -> None:
        super().__init__("reports", Sql, 1)
        self.rows_from_cache = 0

    def step(self, sql: Sql) -> None:
        sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        moves = moves_so_far(sql)
        same(moves_in(sql(REPORT), "a report"), moves, "the moves in a report")
        plan = str(sql(f"EXPLAIN ANALYZE {REPORT}"))
        self.rows_from_cache += sum(map(int, re.findall(r"Rows From Cache: (\d+)", plan)))
        sql("COMMIT")

    def backup_check(self) -> Check:
        return self.step

    def check_at_end(self) -> None:
        require(self.rows_from_cache > 0, "no report has read a column segment")


class ContinuousView(Client):
    """It always shows one snapshot, never goes back, and catches up."""

    def __init__(self) -> None:
        super().__init__("continuous views", Sql, 1)
        self.seen = 0

    def create(self, sql: Sql) -> None:
        sql(f"CREATE MATERIALIZED VIEW stock_report WITH (continuous) AS {REPORT}")

    def catch_up(self, sql: Sql, seen: int) -> int:
        wanted = moves_so_far(sql)
        for _ in patiently("the view has caught up"):
            earlier, seen = seen, moves_in(sql("TABLE stock_report"), "the view")
            require(seen >= earlier, f"the view has gone back from {earlier} to {seen} moves")
            if seen >= wanted:
                break
        require(seen <= moves_so_far(sql), "the view is ahead of its table")
        return seen

    def step(self, sql: Sql) -> None:
        self.seen = self.catch_up(sql, self.seen)

    def backup_check(self) -> Check:
        return lambda sql: self.catch_up(sql, 0)


class Replication(Client):
    """A slot gives each move once, whole and in order, on whichever node it is read."""

    def __init__(self, moves: Moves) -> None:
        super().__init__("logical replication", self.follow, 1)
        self.moves = moves
        self.seen = self.position = 0
        self.amounts = [0] * ITEMS

    def prepare(self, node: Node) -> None:
        sql = Sql(node)
        sql("CREATE PUBLICATION soak FOR TABLE stock, stock_moves")
        sql("SELECT pg_create_logical_replication_slot('soak', 'pgoutput')")
        sql.close()

    def follow(self, node: Node) -> Slot:
        return Slot(node, "soak", self.position)

    def step(self, slot: Slot) -> None:
        wanted = self.moves.tally.least
        while self.seen < wanted:
            self.position, rows = slot.next_transaction()
            self.seen += 1
            for item, amount in move(self.seen):
                self.amounts[item] += amount
            expected = [["stock", str(item), str(item % KINDS), str(self.amounts[item])] for item, _ in move(self.seen)]
            same(sorted(row[:4] for row in rows), sorted([*expected, ["stock_moves", "1", str(self.seen), MARKER]]),
                 f"the rows of move {self.seen}")


class Undo(Client):
    """The past is as it was seen, and a table comes back from a wrong UPDATE and from a DROP."""
    timed = False

    def __init__(self) -> None:
        super().__init__("undos", Sql, 15)
        self.tables = 0  # each step has a new one, as statements of a failed step may still run

    def step(self, sql: Sql) -> None:
        with SCHEMA_LOCK:
            self.tables += 1
            table = f"undone_{self.tables}"
            for old, in sql("SELECT tablename FROM pg_tables WHERE tablename LIKE 'undone%'"):
                sql(f"DROP TABLE IF EXISTS {old}")
            sql(f"CREATE TABLE {table} (id int PRIMARY KEY, amount bigint)")
            sql(f"INSERT INTO {table} SELECT id, amount FROM stock WHERE id < 500")
            rows, least = sql(f"TABLE {table} ORDER BY id"), moves_so_far(sql)
            time.sleep(0.1)  # the nodes share one clock
            (moment,), = sql("SELECT clock_timestamp()::text")
            time.sleep(0.1)
            most = moves_so_far(sql)
            sql(f"UPDATE {table} SET amount = NULL")
            sql(f"UPDATE {table} t SET amount = old.amount FROM cairn.past(NULL::{table}, %s) old WHERE old.id = t.id",
                moment)
            sql(f"DROP TABLE {table}")
            sql("CALL cairn.undo(%s)", table)
            same(sql(f"TABLE {table} ORDER BY id"), rows, "the rows that came back")
        sql("SET cairn.as_of = %s", moment)
        moves = moves_in(sql(REPORT), "the past")
        require(least <= moves <= most, f"the past has {moves} moves, not from {least} to {most}")
