"""Cassandra's rule for timestamps, in its plainest form: keep every write, and decide when reading."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import operator
import random
from typing import Any, Callable, Optional

TABLE = ("CREATE TABLE {} (p int, a int, b int, s int STATIC, v int, w int, e set<int>, m map<int, int>, "
         "l list<int>, u pair, PRIMARY KEY (p, a, b)) WITH CLUSTERING ORDER BY (a DESC, b ASC)")
SELECT = "SELECT p, a, b, s, writetime(s), v, writetime(v), w, writetime(w), e, m, l, u FROM {}"
PARTITIONS, VALUES = range(2), range(3)
ROWS = list(itertools.product(reversed(VALUES), VALUES))
NEVER = -2**63
OPERATORS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}

Row = Optional[tuple[int, int]]  # None is the static row
Column = tuple[int, Row, str]
Write = tuple[int, bool, int, int]  # timestamp, is a deletion, TTL, value: the greatest wins


class Model:
    def __init__(self, seed: int, table: str) -> None:
        self.dice, self.table = random.Random(seed), table
        self.writes: dict[Column, dict[Any, list[Write]]] = {}
        self.column_deletions: dict[Column, int] = {}
        self.row_deletions: list[tuple[int, Callable[[Row], bool], int]] = []
        self.appended = self.step = 0

    def write(self, column: Column, key: Any, timestamp: int, value: Optional[int], ttl: int = 0) -> None:
        write = (timestamp, True, 0, 0) if value is None else (timestamp, False, ttl, value)
        self.writes.setdefault(column, {}).setdefault(key, []).append(write)

    def delete_column(self, column: Column, timestamp: int) -> None:
        self.column_deletions[column] = max(timestamp, self.column_deletions.get(column, NEVER))

    def live(self, column: Column) -> dict[Any, Write]:
        deleted = max([self.column_deletions.get(column, NEVER),
                       *(at for p, holds, at in self.row_deletions if p == column[0] and holds(column[1]))])
        winners = {key: max(writes) for key, writes in sorted(self.writes.get(column, {}).items())}
        return {key: write for key, write in winners.items() if write[0] > deleted and not write[1]}

    def cell(self, column: Column) -> tuple[Optional[int], Optional[int]]:
        write = self.live(column).get(0)
        return (write[3], write[0]) if write else (None, None)

    def rows(self, p: int) -> list[tuple[Any, ...]]:
        static = self.cell((p, None, "s"))
        found: list[tuple[Any, ...]] = []
        for row in ROWS:
            if not any(self.live((p, row, name)) for name in ("marker", *"vwemlu")):
                continue
            e, m, items, u = ({key: write[3] for key, write in self.live((p, row, name)).items()} for name in "emlu")
            found.append((p, *row, *static, *self.cell((p, row, "v")), *self.cell((p, row, "w")), set(e) or None,
                          m or None, list(items.values()) or None, (u.get("x"), u.get("y")) if u else None))
        return found or ([(p, None, None, *static, *[None] * 8)] if static[0] is not None else [])

    def assignment(self, p: int, row: Row, at: int, ttl: int) -> str:
        name, key, value = self.dice.choice("vwemlu"), self.dice.choice(VALUES), self.dice.choice([*VALUES, None])
        column, text, whole = (p, row, name), "null" if value is None else str(value), self.dice.random() < 0.25
        if name in "vw":
            self.write(column, 0, at, value, ttl)
            return f"{name} = {text}"
        if whole:
            self.delete_column(column, at - 1)
        if whole and value is None:
            return f"{name} = null"
        if name == "l":
            self.appended += 1
            front = not whole and value is None
            self.write(column, -self.appended if front else self.appended, at, key, ttl)
            return f"l = [{key}]" if whole else f"l = [{key}] + l" if front else f"l = l + [{key}]"
        if name == "u":
            field = self.dice.choice("xy")
            self.write(column, field, at, value, ttl)
            return f"u = {{{field}: {text}}}" if whole else f"u.{field} = {text}"
        self.write(column, key, at, value if name == "m" or value is None else 0, ttl)
        if name == "m":
            return f"m = {{{key}: {text}}}" if whole else f"m[{key}] = {text}"
        return f"e = {{{key}}}" if whole else f"e = e {'-' if value is None else '+'} {{{key}}}"

    def deleted_range(self) -> tuple[str, Callable[[Row], bool]]:
        (a, b), other = self.dice.choice(ROWS), self.dice.choice(ROWS)
        word, low, high = (self.dice.choice(words) for words in (list(OPERATORS), (">", ">="), ("<", "<=")))
        choices: list[tuple[str, Callable[[tuple[int, int]], bool]]] = [
            (f"a = {a}", lambda row: row[0] == a), (f"a {word} {a}", lambda row: OPERATORS[word](row[0], a)),
            (f"a = {a} AND b {word} {b}", lambda row: row[0] == a and OPERATORS[word](row[1], b)),
            (f"(a, b) {low} {(a, b)} AND (a, b) {high} {other}",
             lambda row: OPERATORS[low](row, (a, b)) and OPERATORS[high](row, other))]
        where, holds = self.dice.choice(choices)
        return f" AND {where}", lambda row: row is not None and holds(row)

    def statement(self, at: int, using: str) -> str:
        """Applies a random statement to the model. `using` is its clause for the timestamp, or empty."""
        p, row, kind = self.dice.choice(PARTITIONS), self.dice.choice(ROWS), self.dice.random()
        # A later request has a longer TTL, so the order of expiries does not depend on when a second ends.
        ttl, value = self.dice.choice([0, 0, 0, 50000 + self.step, 90000 + self.step]), self.dice.choice(VALUES)
        with_ttl = f"{using} AND TTL {ttl}" if using else f"USING TTL {ttl}"
        in_row = f" AND a = {row[0]} AND b = {row[1]}"
        if kind < 0.55:
            return f"UPDATE {self.table} {with_ttl} SET {self.assignment(p, row, at, ttl)} WHERE p = {p}{in_row}"
        if kind < 0.7:
            self.write((p, row, "marker"), 0, at, 0, ttl)
            self.write((p, row, "v"), 0, at, value, ttl)
            return f"INSERT INTO {self.table} (p, a, b, v) VALUES {(p, *row, value)} {with_ttl}"
        if kind < 0.76:
            self.write((p, None, "s"), 0, at, value or None, ttl)
            return f"UPDATE {self.table} {with_ttl} SET s = {value or 'null'} WHERE p = {p}"
        if kind < 0.84:
            name = self.dice.choice("vwemlu")
            self.delete_column((p, row, name), at)
            return f"DELETE {name} FROM {self.table} {using} WHERE p = {p}{in_row}"
        where, holds = ((in_row, lambda other: other == row) if kind < 0.9 else
                        self.deleted_range() if kind < 0.99 else ("", lambda other: True))
        self.row_deletions.append((p, holds, at))
        return f"DELETE FROM {self.table} {using} WHERE p = {p}{where}"

    def request(self, step: int) -> str:
        """Timestamps rise slowly, so that many tie and many arrive late."""
        self.step = step
        times = [step // 8 + self.dice.randrange(-8, 4) for _ in range(self.dice.choice([1, 1, 2, 6]))]
        if len(times) == 1:
            return self.statement(times[0], f"USING TIMESTAMP {times[0]}")
        if self.dice.random() < 0.3:
            statements = "; ".join(self.statement(times[0], "") for _ in times)
            return f"BEGIN BATCH USING TIMESTAMP {times[0]} {statements} APPLY BATCH"
        return f"BEGIN BATCH {'; '.join(self.statement(at, f'USING TIMESTAMP {at}') for at in times)} APPLY BATCH"
