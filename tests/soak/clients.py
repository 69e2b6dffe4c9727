"""The soak's clients and their invariants.

A step that fails may have been applied, even later: a paused node runs it when it wakes. Each client allows for exactly
that, and for nothing else.
"""
# SPDX-License-Identifier: Apache-2.0
import io
import random
import subprocess
import time
from contextlib import closing
from typing import Any, Callable, Iterator

from cluster import Node
from protocols import S3, TIMEOUT_SECONDS, Cql, Dynamo, Http, Mongo, Pair, Redis, Shelf, Sql, WebHdfs, is_conflict
from schema_lock import SCHEMA_LOCK

ACCOUNT_BYTES = 1024
BRANCHES = 1000
SHELF_ITEMS = 40
BULK_ROWS = 20_000

Check = Callable[[Any], object]  # takes a connection


class Broken(Exception):
    """An invariant does not hold. No fault excuses that."""


def require(holds: bool, complaint: str) -> None:
    if not holds:
        raise Broken(complaint)


def same(found: object, expected: object, what: str) -> None:
    require(found == expected, f"{what}: found {found}, expected {expected}")


def patiently(what: str) -> Iterator[None]:
    """For a loop that polls. Its end is an ordinary error, which a fault excuses."""
    deadline = time.monotonic() + 2 * TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        yield
        time.sleep(0.1)
    raise TimeoutError(f"waited in vain until {what}")


class Client:
    timed = True  # its steps are short and alike, so their latency tells something

    def __init__(self, name: str, connect: Callable[[Node], Any], pause_seconds: float) -> None:
        self.name, self.connect, self.pause_seconds = name, connect, pause_seconds

    def prepare(self, node: Node) -> None:
        """Called once, before any client's first step."""
        with closing(self.connect(node)) as connection:
            self.create(connection)

    def create(self, connection: Any) -> None:
        pass

    def step(self, connection: Any) -> None:
        raise NotImplementedError

    def backup_check(self) -> Check | None:
        """Called before a backup begins. Returns the check of the cluster that is restored from it."""
        return None

    def check_at_end(self) -> None:
        pass


class Tally:
    """A counter has every acknowledged increment, none that was not tried, and never falls."""

    def __init__(self) -> None:
        self.least = self.tried = 0

    def add(self, increment: Callable[[], object]) -> None:
        self.tried += 1
        try:
            increment()
        except Exception as error:
            self.tried -= is_conflict(error)
            raise
        self.least += 1

    def see(self, value: int) -> None:
        require(self.least <= value <= self.tried, f"the counter is {value}, not from {self.least} to {self.tried}")
        self.least = value

    def backup_check(self, read: Callable[[Any], int]) -> Check:
        least = self.least
        return lambda connection: require(least <= (value := read(connection)) <= self.tried,
                                          f"the counter is {value}, not from {least} to {self.tried}")


class PairClient(Client):
    def __init__(self, name: str, connect: Callable[[Node], Pair]) -> None:
        super().__init__(f"{name} counters", connect, 0.1)
        self.tally = Tally()

    def read(self, pair: Pair) -> int:
        first, second = pair.read_pair()
        same(second, first, "the second counter")
        return first

    def step(self, pair: Pair) -> None:
        self.tally.add(pair.raise_pair)
        self.tally.see(self.read(pair))

    def backup_check(self) -> Check:
        return self.tally.backup_check(self.read)


class ShelfClient(Client):
    """Puts the next item and deletes the oldest. The shelf lists exactly the newest ones, each with its content."""

    def __init__(self, name: str, connect: Callable[[Node], Shelf], bytes_max: int, pause_seconds: float) -> None:
        super().__init__(f"{name} items", connect, pause_seconds)
        self.bytes_max = bytes_max
        self.next = 0
        self.in_doubt: set[int] = set()  # a put of these failed, so they may come back after their deletion

    def content(self, number: int) -> bytes:
        generator = random.Random(f"{self.name} {number}")
        return generator.randbytes(generator.randint(1, self.bytes_max))

    def check_content(self, shelf: Shelf, number: int) -> None:
        found = shelf.get(number)
        require(found == self.content(number), f"item {number} is {'missing' if found is None else 'changed'}")

    def step(self, shelf: Shelf) -> None:
        try:
            shelf.put(self.next, self.content(self.next))
        except Exception:
            self.in_doubt.add(self.next)
            raise
        shelf.delete(self.next - SHELF_ITEMS)
        kept = range(max(self.next + 1 - SHELF_ITEMS, 0), self.next + 1)
        self.next += 1
        self.check_content(shelf, random.choice(kept))
        if self.next % 10 == 0:
            listed = [number for number in shelf.numbers() if number in kept or number not in self.in_doubt]
            same(sorted(listed), list(kept), "the items")

    def backup_check(self) -> Check:
        acknowledged = self.next - 1

        def check(shelf: Shelf) -> None:
            listed = set(shelf.numbers())
            newest = max(listed, default=-1)
            kept = set(range(max(newest + 1 - SHELF_ITEMS, 0), newest + 1))
            require(newest >= acknowledged, f"the newest item is {newest}, though {acknowledged} was acknowledged")
            same(listed - (self.in_doubt - kept) - {newest - SHELF_ITEMS}, kept, "the items")
            for number in kept:
                self.check_content(shelf, number)

        return check


class Transfers(Client):
    """Moves money between any two accounts, and one of them to another branch, which is indexed."""

    def __init__(self, number: int, isolation: str, accounts: int) -> None:
        super().__init__(f"{isolation} transfers", Sql, 0.04)
        self.number, self.isolation, self.accounts = number, isolation, accounts
        self.tally = Tally()

    def transfer(self, sql: Sql) -> None:
        payer, payee = sorted(random.sample(range(self.accounts), 2))
        amount = random.randint(-100, 100)
        sql(f"BEGIN ISOLATION LEVEL {self.isolation}")
        sql("UPDATE accounts SET balance = balance - %s WHERE id = %s", amount, payer)
        sql("UPDATE accounts SET balance = balance + %s, branch = %s WHERE id = %s", amount,
            random.randrange(BRANCHES), payee)
        sql("UPDATE tellers SET transfers = transfers + 1 WHERE id = %s", self.number)
        sql("COMMIT")

    def read(self, sql: Sql) -> int:
        return int(sql("SELECT transfers FROM tellers WHERE id = %s", self.number)[0][0])

    def step(self, sql: Sql) -> None:
        self.tally.add(lambda: self.transfer(sql))
        self.tally.see(self.read(sql))

    def backup_check(self) -> Check:
        return self.tally.backup_check(self.read)


class Audit(Client):
    """One snapshot has all accounts and no new money, and the index agrees with it."""
    timed = False

    def __init__(self, accounts: int) -> None:
        super().__init__("audits", Sql, 15)
        self.accounts = accounts

    def step(self, sql: Sql) -> None:
        branches = f"branch < {BRANCHES // 50}"
        sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        (count, money, size, *scanned), = sql(
            f"SELECT count(*), sum(balance), sum(length(notes)), count(*) FILTER (WHERE {branches}), "
            f"sum(id) FILTER (WHERE {branches}) FROM accounts")
        same((count, money, size), (self.accounts, 0, self.accounts * ACCOUNT_BYTES), "accounts, money and bytes")
        sql("SET LOCAL enable_seqscan = off")
        same(sql(f"SELECT count(*), sum(id) FROM accounts WHERE {branches}"), [tuple(scanned)], "through the index")
        sql("COMMIT")

    def backup_check(self) -> Check:
        return self.step


class SchemaChanges(Client):
    """Changes the accounts' definition under the transfers. Audits and `cairn check` judge the outcome."""
    timed = False
    CHANGES = ("ALTER TABLE accounts ADD COLUMN IF NOT EXISTS extra int DEFAULT 7",
               "DROP INDEX IF EXISTS by_balance; CREATE INDEX CONCURRENTLY by_balance ON accounts (balance)",
               "ALTER TABLE accounts DROP COLUMN IF EXISTS extra",
               "ANALYZE accounts",
               "DROP INDEX IF EXISTS by_balance",
               "DROP INDEX IF EXISTS by_balance; CREATE INDEX by_balance ON accounts (balance)")

    def __init__(self) -> None:
        super().__init__("schema changes", Sql, 10)
        self.done = 0
        self.unfinished = False  # a failed build may have left an index that is not valid

    def step(self, sql: Sql) -> None:
        with SCHEMA_LOCK:
            self.unfinished = True
            for statement in self.CHANGES[self.done % len(self.CHANGES)].split("; "):
                sql(statement)
            self.unfinished = False
        self.done += 1


class BulkLoads(Client):
    """A load is there whole or not at all, also after a failure."""
    timed = False

    def __init__(self) -> None:
        super().__init__("bulk loads", Sql, 15)

    def check_whole(self, sql: Sql) -> None:
        if sql("SELECT to_regclass('loaded')") != [(None,)]:
            (count,), = sql("SELECT count(*) FROM loaded")
            require(count in (0, BULK_ROWS), f"{count} of a load's {BULK_ROWS} rows are there")

    def step(self, sql: Sql) -> None:
        self.check_whole(sql)
        numbers = random.sample(range(BULK_ROWS), BULK_ROWS)
        # The release before lacks this setting.
        sql("SELECT set_config(name, '64kB', false) FROM pg_settings WHERE name = 'cairn.bulk_threshold'")
        with SCHEMA_LOCK:
            sql("DROP TABLE IF EXISTS loaded, copied")
            sql("CREATE TABLE loaded (id int PRIMARY KEY, note text)")
            sql.cursor.copy_expert("COPY loaded FROM STDIN", io.StringIO("".join(f"{n}\tnote {n}\n" for n in numbers)))
            sql("CREATE TABLE copied AS SELECT * FROM loaded")
            sql("ALTER TABLE copied ADD PRIMARY KEY (id)")
            sql("CREATE UNIQUE INDEX ON copied (note)")
            sql("DELETE FROM copied WHERE id % 2 = 1")
        same(sql("SELECT count(*), sum(id) FROM loaded JOIN copied USING (id, note)"),
             [(BULK_ROWS // 2, sum(range(0, BULK_ROWS, 2)))], "the rows that are left")

    def backup_check(self) -> Check:
        return self.check_whole


def create_data(node: Node, accounts: int) -> None:
    subprocess.run([node.binary, "table", "create", "soak", "--db", str(Redis.DB), "--address", node.address],
                   check=True, capture_output=True)
    for protocol in (Sql, Mongo, Cql, Dynamo, S3):
        connection: Any = protocol(node)
        connection.create()
        connection.close()
    sql = Sql(node)
    sql("CREATE TABLE tellers (id int PRIMARY KEY, transfers bigint)")
    sql("INSERT INTO tellers VALUES (0, 0), (1, 0)")
    sql("CREATE TABLE accounts (id int PRIMARY KEY, balance bigint, branch int, notes bytea)")
    sql("CREATE INDEX by_branch ON accounts (branch)")
    for first in range(0, accounts, 4096):
        rows = (f"{n}\t0\t{n % BRANCHES}\t\\\\x{random.randbytes(ACCOUNT_BYTES).hex()}\n"
                for n in range(first, min(first + 4096, accounts)))
        sql.cursor.copy_expert("COPY accounts FROM STDIN", io.StringIO("".join(rows)), size=1 << 16)
    sql.close()


def short_clients(accounts: int) -> list[Client]:
    return [Transfers(0, "READ COMMITTED", accounts), Transfers(1, "SERIALIZABLE", accounts),
            PairClient("SQL", Sql), PairClient("Redis", Redis), PairClient("HTTP", Http), PairClient("MongoDB", Mongo),
            PairClient("CQL", Cql), PairClient("DynamoDB", Dynamo),
            ShelfClient("SQL", Sql, 2000, 0.1), ShelfClient("Redis", Redis, 2000, 0.1),
            ShelfClient("MongoDB", Mongo, 2000, 0.2), ShelfClient("CQL", Cql, 2000, 0.2),
            ShelfClient("DynamoDB", Dynamo, 2000, 0.2),
            ShelfClient("S3", S3, 400_000, 0.5), ShelfClient("WebHDFS", WebHdfs, 200_000, 0.5)]
