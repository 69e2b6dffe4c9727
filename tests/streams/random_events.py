"""The part of random_views_test.py for lookup joins, final rows, retention, views without rows, and their new queries.

PostgreSQL joins each round's events with the tables as they are then, and keeps the pairs.
A view must equal its query over those."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
from collections import Counter
from typing import Any

from cluster import wait_until
from recording import Digest, recorded
from stream_client import Client, notices
from topic_admin import create_topic

VIEWS, ROUNDS, ROUND_SECONDS, RETENTION_SECONDS = 14, 5, 60, 40
EVENTS = "k int, v bigint, t text, at timestamp"
TABLES = """
    CREATE TABLE keyed (k int PRIMARY KEY, v int, t text);
    CREATE TABLE listed (k bigint, v int, t varchar(9));
    CREATE INDEX ON listed (t, v); CREATE INDEX ON listed ((k % 4));
    CREATE TABLE parted (k int, v int, t text) PARTITION BY LIST (t); CREATE INDEX ON parted (k);
    CREATE TABLE parted_a PARTITION OF parted FOR VALUES IN ('a');
    CREATE TABLE parted_rest PARTITION OF parted DEFAULT"""
KEYS = {"keyed": ["y.k = x.k", "x.v = y.k", "y.k = x.k + 1"], "parted": ["y.k = x.k"],
        "listed": ["y.t = x.t", "y.t = x.t AND y.v = x.k", "y.t = 'a' AND x.v = y.v", "y.k % 4 = x.k"]}
RESULT = "at timestamp, k int, v bigint, t text"
HOP = """
    CREATE FUNCTION hop(at timestamp, size interval, slide interval)
    RETURNS TABLE (window_start timestamp, window_end timestamp) LANGUAGE sql
    AS $$ SELECT start, start + size FROM generate_series(
        date_bin(slide, at, '1970-01-01'), at - size + interval '1 us', -slide) AS start $$"""


@recorded
def rows_of(cursor: Any, statement: str) -> Any:
    """Sorted, to be compared."""
    cursor.execute(statement)
    return sorted(cursor.fetchall() if cursor.description else [], key=repr)


def difference(found: list[Any], wanted: Any) -> str:
    if isinstance(wanted, Digest):
        return f"{len(found)} rows, and PostgreSQL has {wanted}"
    return f"missing {Counter(wanted) - Counter(found)}\nextra {Counter(found) - Counter(wanted)}"


def expect(client: Client, query: str, wanted: Any) -> None:
    try:
        wait_until(lambda: rows_of(client.cursor, query) == wanted, f"{query} has the expected rows")
    except AssertionError as error:
        raise AssertionError(difference(rows_of(client.cursor, query), wanted)) from error


class View:
    def __init__(self, rng: random.Random, name: str) -> None:
        self.name, self.pick, self.tables = name, rng.choice, set[str]()
        self.source = rng.choice(["of_stream", "of_topic"])
        self.pairs = "SELECT at, k, v, t FROM {events}"
        for _ in range(rng.choice([1, 1, 2])):
            self.pairs = self.lookup(self.pairs)
        self.is_windowed = rng.random() < 0.6
        self.is_final = self.is_windowed and rng.random() < 0.6
        self.has_retention = self.is_windowed and rng.random() < 0.5
        self.has_rows = rng.random() < 0.6 or (self.is_windowed and not self.is_final)
        self.query = "SELECT at, k, v, t FROM {pairs} p"
        if self.is_windowed:
            number = self.pick(["count(*)", "sum(v)", "count(DISTINCT v)", "max(v)"])
            text = self.pick(["min(t)", "string_agg(t, '' ORDER BY t)"])
            self.query = f"SELECT window_end AS at, k, {number}::bigint AS v, {text} AS t FROM {{pairs}} p, " \
                f"hop(at, interval '30 s', interval '{self.pick([10, 30])} s') GROUP BY window_end, k" + \
                self.pick(["", " HAVING count(*) > 1"])
        self.options = ", ".join([
            f"continuous, checkpoint_interval = '100 ms', topic = '{name}', lookup = '{', '.join(self.tables)}'",
            f"spread_rows = {self.pick([1, 1, 1000])}, store_rows = {self.has_rows}",
            *[f"watermark = '{ROUND_SECONDS} s', idle_timeout = '100 ms'"] * self.is_windowed,
            *["emit = final"] * self.is_final,
            *[f"retention = '{RETENTION_SECONDS} s'"] * self.has_retention])

    def lookup(self, events: str) -> str:
        table = self.pick(list(KEYS))
        self.tables.add(table)
        rows = self.pick([table, table, f"(SELECT k, v, t, 7 AS seven FROM {table} WHERE v <> 3)"])
        on = self.pick(KEYS[table]) + self.pick(["", "", " AND y.v < x.v", " AND x.k > 1", " AND y.t <> 'b'"])
        joined = self.pick([f"({events}) x JOIN {rows} y", f"{rows} y JOIN ({events}) x",
                            f"({events}) x LEFT JOIN {rows} y", f"{rows} y RIGHT JOIN ({events}) x"])
        value = "coalesce(y.seven, x.v)" if "seven" in rows else self.pick(["y.v", "x.v + y.v"])
        return f"SELECT x.at, x.k, {value}::bigint AS v, {self.pick('xy')}.t::text AS t FROM {joined} ON {on}" + \
            self.pick(["", "", " WHERE y.v IS NULL OR x.k < 4"])

    def full_query(self) -> str:
        return self.query.format(pairs=f"({self.pairs.format(events=self.source)})")

    def replace(self, client: Client) -> None:
        """The pairs of earlier rounds stay as they are."""
        self.pairs = f"SELECT at, k, {self.pick(['v', 'v + 1', 'v * k'])} AS v, t FROM ({self.pairs}) p" + \
            self.pick(["", " WHERE k <> 2", " WHERE v IS NULL OR t < 'c'"])
        told = notices(client, f"CALL cairn.replace_view('{self.name}', $${self.full_query()}$$)")
        assert "has kept its state" in told, (told, self.options, self.full_query())

    def check(self, client: Client, oracle: Any) -> None:
        watermark = f"(SELECT max(at) FROM met_{self.name}) - interval '{ROUND_SECONDS} s'"
        told = f"SELECT * FROM ({self.query.format(pairs='met_' + self.name)}) r WHERE " + \
            (f"at <= {watermark}" if self.is_final else "true")
        sums = f"SELECT at, k, v, t, sum(_weight) FROM read_topic('{self.name}') AS r ({RESULT}, _weight int)"
        expect(client, f"SELECT at, k, v, t FROM ({sums} GROUP BY 1, 2, 3, 4) r, generate_series(1, abs(sum)::int)",
               rows_of(oracle, told))
        kept = told + f" AND at > {watermark} - interval '{RETENTION_SECONDS} s'" * self.has_retention
        if self.has_rows:
            expect(client, f"TABLE {self.name}", rows_of(oracle, kept))
        if self.is_final:
            assert not client.sql(f"SELECT 1 FROM read_topic('{self.name}') AS r (_weight int) WHERE _weight < 0")


def run_event_seed(seed: int, client: Client, oracle: Any) -> None:
    rng = random.Random(seed)

    def both(statement: str) -> None:
        client.sql(statement)
        rows_of(oracle, statement)

    def change_tables() -> None:
        for table in KEYS:
            rows = ", ".join(f"({key}, {rng.randrange(8)}, '{rng.choice('abc')}')" for key in rng.sample(range(8), 4))
            both(f"DELETE FROM {table} WHERE v = {rng.randrange(8)}; "
                 f"UPDATE {table} SET v = (v + 1) % 8 WHERE k % 3 = 0; "
                 f"INSERT INTO {table} VALUES {rows} ON CONFLICT DO NOTHING")

    def append(minute: int) -> int:
        values = ({"k": rng.randrange(6), "v": rng.randrange(8), "t": rng.choice("abc"),
                   "at": f"2020-01-01 00:{minute:02}:{rng.randrange(ROUND_SECONDS):02}"} for _ in range(30))
        events = [{name: value for name, value in event.items() if rng.random() < 0.9} for event in values]
        client.add(f"events{seed}", (event | {"other": 1} for event in events))
        client.sql(f"SELECT cairn.produce('events{seed}', e::text, e::text) "
                   f"FROM json_array_elements('{json.dumps(events)}') e")
        for view in views:
            new = f"json_to_recordset('{json.dumps(events)}') AS e ({EVENTS})"
            rows_of(oracle, f"INSERT INTO met_{view.name} {view.pairs.format(events=new)}")
        return len(events)

    both(f"CREATE SCHEMA seed; SET search_path = seed; {TABLES}")
    rows_of(oracle, HOP)
    create_topic(client.node, f"events{seed}", 3)
    client.sql(f"CREATE VIEW of_stream AS SELECT * FROM read_stream('events{seed}') AS e ({EVENTS}); "
               f"CREATE VIEW of_topic AS SELECT * FROM read_topic('events{seed}') AS e ({EVENTS})")
    views = [View(rng, f"e{seed}_{number}") for number in range(VIEWS)]
    for view in views:
        rows_of(oracle, f"CREATE TABLE met_{view.name} ({RESULT})")
    change_tables()
    count = append(0)
    for view in views:
        client.sql(f"CREATE MATERIALIZED VIEW {view.name} WITH ({view.options}) AS {view.full_query()}")
    for minute in range(1, ROUNDS):
        change_tables()
        count += append(minute)
        client.expect("SELECT DISTINCT input_rows FROM cairn.continuous_views", [(count,)])
        for view in views:
            try:
                view.check(client, oracle)
            except AssertionError as error:
                raise AssertionError(f"WITH ({view.options}) AS {view.query}, of {view.pairs}") from error
        for view in rng.sample(views, VIEWS // 3):
            view.replace(client)
    both("DROP SCHEMA seed CASCADE")
    print(f"seed {seed}: {VIEWS} views of events were right after each of {ROUNDS} rounds", flush=True)
