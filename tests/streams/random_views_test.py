#!/usr/bin/python3
"""Random continuous views equal PostgreSQL's answers to their queries, while their tables and a stream change.
Meanwhile views are paused, altered and replaced, and the tables are repartitioned.

The optional arguments after the binary are the first seed and the number of seeds."""
# SPDX-License-Identifier: Apache-2.0
import random
import sys
from collections import Counter
from typing import Any

from cluster import Cluster, wait_until
from random_events import difference, rows_of, run_event_seed
from recording import RecordedPostgres, opens_session
from stream_client import OPTIONS, Client, connect

VIEWS, ROUNDS = 25, 6
COLUMNS = "k int, v int, n numeric, t text, f float8"
TEXTS = ["", "a", "b", "ab", "x" * 120 + "a", "x" * 120 + "b", "x" * 120 + "c"]
NUMBERS = ["0", "7", "-3", "1.5", "1.50", "2.125", "123456789012345678901234567890"]


class Generator:
    """Every relation that it makes has the columns k, v, n, t and f, so that they can be nested."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        self.pick = self.rng.choice
        self.next_id = 0

    def condition(self, of: str) -> str:
        return self.pick([
            f"{of}.v > {self.rng.randrange(20)}", f"{of}.k % 2 = 0", f"{of}.t LIKE 'x%'", f"{of}.n IS NULL",
            f"({of}.k < 3 OR {of}.f > 0)", f"{of}.v IS NOT NULL", f"folded({of}.v) > 2",
            f"(now() - make_date(1800 + {of}.k % 2 * 400, 1, 1) > '1 day' OR {of}.v < 9)"
        ])

    def where(self, *names: str) -> str:
        return self.pick(["", f" WHERE {self.condition(self.pick(names))}"])

    def aggregates(self) -> str:
        whole = self.pick([
            "count(*)", "count(v)", "sum(v)", "min(v)", "max(v)", "count(DISTINCT v)", "sum(DISTINCT v)", "bit_or(v)",
            "count(DISTINCT t)"
        ]) + self.pick(["", "", f" FILTER (WHERE {self.condition('x')})"])
        number = self.pick(["sum(n)", "avg(v)", "trim_scale(max(n))", "var_pop(v)", "sum(v::bigint)"])
        return f"({whole} % 1000)::int AS v, {number} AS n, {self.pick(['min', 'max'])}(t) AS t, " \
               f"{self.pick(['sum', 'min', 'max'])}(f) AS f"

    def join(self, left: str, right: str) -> str:
        kind = self.pick(["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", ","])
        on = self.pick(["x.k = y.k", "y.k = x.v", "x.k = y.k AND x.t = y.t", "x.k + 1 = y.k::bigint"])
        on += self.pick(["", "", " AND x.v < y.v", f" AND {self.condition('x')}", f" AND {self.condition('y')}"])
        source = f"{left} x {kind} {right} y " + (f"WHERE {on}" if kind == "," else f"ON {on}{self.where('x', 'y')}")
        return f"SELECT coalesce(x.k, y.k) AS k, y.v, x.n, {self.pick('xy')}.t, {self.pick('xy')}.f FROM {source}"

    def loose_join(self, left: str, right: str) -> str:
        """As it is written, some join has no key."""
        items = [f"{left} x", f"(SELECT k, max(v) AS v FROM {right} r GROUP BY k) y", "a z",
                 f"(SELECT {self.aggregates()} FROM b x) total"]
        self.rng.shuffle(items)
        return f"SELECT y.k, y.v, total.n, z.t, x.f FROM {', '.join(items)} WHERE z.id = x.v AND y.k = z.k" + \
            self.pick(["", " AND x.v < total.v", f" AND {self.condition('z')}"])

    def lateral(self, left: str, right: str) -> str:
        rows = f"FROM {right} y WHERE " + self.pick(
            ["y.k = x.k", "y.k = x.k AND y.v <= x.v", "y.t IS NOT DISTINCT FROM x.t", "y.v = x.k + 1"])
        subquery = self.pick([
            f"SELECT y.v + x.k {rows} AND y.v % 9 = 0", f"SELECT y.v {rows} ORDER BY y.v DESC LIMIT 2",
            f"SELECT count(*)::int {rows}", f"SELECT max(y.v - x.k) {rows} GROUP BY y.f > 0",
            f"SELECT DISTINCT y.v % 2 {rows}", f"SELECT min(y.v) {rows} UNION ALL SELECT x.k",
            "VALUES (x.k), (x.v)", "SELECT generate_series(1, x.k % 3)"])
        return f"SELECT k, l.v, n, t, f FROM {left} x {self.pick(['', 'LEFT'])} JOIN LATERAL ({subquery}) l (v) " \
               f"ON {self.pick(['true', 'true', 'l.v > x.k'])}{self.where('x')}"

    def framed_value(self) -> tuple[str, str]:
        return self.pick(["first_value(v)", "last_value(v)", "nth_value(v, 3)"]), self.pick([
            "", "", "ROWS UNBOUNDED PRECEDING", "ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING",
            "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING", "ROWS BETWEEN 1 FOLLOWING AND 4 FOLLOWING",
            "RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING", "ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING"])

    def order(self) -> str:
        """Rows that tie in it are identical."""
        keys = ["k", "v", "n::text", "t", "f"]
        self.rng.shuffle(keys)
        return ", ".join(key + self.pick(["", " DESC", " NULLS FIRST"]) for key in keys)

    def ordered(self, source: str, _: str) -> str:
        partition, order = self.pick(["", "PARTITION BY k", "PARTITION BY t, k % 2"]), self.order()
        ties = self.pick(["v", "t DESC", "k, f"])
        exact = [f"{call} OVER ({partition} ORDER BY {order} {frame})" for call, frame in [
            ("row_number()", ""), ("lag(v)", ""), ("lag(v, 3, -1)", ""), ("lead(k, 2)", ""),
            self.framed_value(), self.framed_value(), self.framed_value(), ("ntile(4)", ""),
            ("sum(v)", "ROWS UNBOUNDED PRECEDING"), ("max(v)", "ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING")]]
        tied = [f"{call} OVER ({partition} ORDER BY {ties})" for call in [
            "rank()", "dense_rank()", "sum(v)", "count(*) FILTER (WHERE f > 0)"]] + [f"min(v) OVER ({partition})"]
        tied += [f"({call}() OVER ({partition} ORDER BY {ties}) * 64)::int" for call in ("percent_rank", "cume_dist")]
        calls = self.pick([exact, tied])
        limit = self.pick(["<= 3", "= 1", "< 6", "= 2"])
        return self.pick([
            f"SELECT k, ({self.pick(calls)} % 1000)::int AS v, {self.pick(calls)}::numeric AS n, t, f FROM {source} x",
            f"SELECT k, v, {self.pick(['n', 'other::numeric'])} AS n, t, f FROM (SELECT *, {calls[0]} AS place, "
            f"{self.pick(calls)} AS other FROM {source} x) ranked WHERE place {limit}",
            f"WITH w AS (SELECT *, {calls[0]} AS place FROM {source} x) "
            f"SELECT k, v, n, t, f FROM w WHERE place {limit}",
            f"SELECT DISTINCT ON (k) k, v, n, t, f FROM {source} x ORDER BY k, {order}",
            f"SELECT k, v, n, t, f FROM {source} x ORDER BY {order} LIMIT {self.pick(['5', '20 OFFSET 3'])}",
            f"SELECT k, v, n, t, f FROM {source} x ORDER BY {ties} FETCH FIRST 4 ROWS WITH TIES"])

    def subquery(self, outer: str, inner: str) -> str:
        rows = f"FROM {inner} y WHERE {self.pick(['y.k = x.k', 'x.v = y.v + 1 AND y.k = x.k', 'y.k > 2'])}"
        rows += self.pick(["", " AND y.f < x.f", f" AND {self.condition('y')}"])
        test = self.pick([f"EXISTS (SELECT {rows})", f"NOT EXISTS (SELECT {rows})", f"x.v IN (SELECT y.v {rows})",
                          f"x.v NOT IN (SELECT y.v {rows})", f"x.v > (SELECT avg(y.v) {rows})"])
        value = self.pick([f"(SELECT count(*)::int + 1 {rows})", f"(SELECT max(y.v) {rows})", f"({test})::int",
                           f"(SELECT y.v {rows} ORDER BY y.v DESC LIMIT 1)"])
        return self.pick([f"SELECT k, v, n, t, f FROM {outer} x WHERE {test}",
                          f"SELECT k, {value} AS v, n, t, f FROM {outer} x{self.where('x')}"])

    def listing(self, left: str, right: str) -> str:
        text = self.pick([f"string_agg(v::text, ',' ORDER BY {self.order()})", "array_agg(DISTINCT v)::text",
                          "array_agg(k ORDER BY t DESC, k)::text",
                          "(jsonb_agg(v ORDER BY v) FILTER (WHERE f > 0))::text"])
        operation = self.pick(["EXCEPT", "INTERSECT"]) + self.pick(["", " ALL"])
        return self.pick([
            f"SELECT k, percentile_disc(0.5) WITHIN GROUP (ORDER BY v) AS v, 1.0 AS n, md5({text}) AS t, max(f) AS f "
            f"FROM {left} x GROUP BY k",
            f"SELECT k, v % 5 AS v, 1.0 AS n, 'a' AS t, 0::float8 AS f FROM {left} x {operation} "
            f"SELECT k, v % 4, 1.0, 'a', 0 FROM {right} y"])

    def query(self, depth: int, joins: int = 1) -> str:
        def source(joins: int = joins) -> str:
            nests = depth > 0 and self.rng.random() < 0.7
            return f"({self.query(depth - 1, joins)})" if nests else self.pick("abss")

        kind = self.rng.randrange(23)
        if kind >= 18:
            return self.pick([self.lateral, self.lateral, self.loose_join])(source(0), source(0))
        if kind >= 10:
            return self.pick([self.ordered, self.ordered, self.subquery, self.listing])(source(), source(0))
        if kind < 3 and joins > 0:
            return self.join(source(joins - 1), source(0))
        if kind < 6:
            key = self.pick(["k", "k % 3", "length(t)"])
            return f"SELECT {key} AS k, {self.aggregates()} FROM {source()} x{self.where('x')} GROUP BY 1" + \
                self.pick(["", "", " HAVING count(*) > 2"])
        return self.pick([
            lambda: f"SELECT 1 AS k, {self.aggregates()} FROM {source()} x{self.where('x')}",
            lambda: f"SELECT k, v / 2 AS v, n, t, f FROM {source()} x{self.where('x')}",
            lambda: f"SELECT DISTINCT k, v % 2 AS v, 1.0 AS n, t, 0::float8 AS f FROM {source()} x",
            lambda: f"SELECT k, v, n, t, f FROM {source()} x UNION ALL SELECT v, k, n, t, f FROM {source()} y",
            lambda: f"WITH w AS (SELECT k, v, n, t, f FROM {source(0)} z) " + (
                self.join("w", "w") if joins else "TABLE w"),
            lambda: f"SELECT k, g AS v, n, t, f FROM {source()} x, generate_series(1, x.k % 3) g{self.where('x')}"
        ])()

    def values(self) -> dict[str, str]:
        values = {"k": str(self.rng.randrange(5)), "v": str(self.rng.randrange(30)), "n": self.pick(NUMBERS),
                  "t": self.pick(TEXTS), "f": str(self.rng.randrange(-8, 8) / 4)}  # sums of these floats are exact
        return {name: value for name, value in values.items() if self.rng.random() < 0.9}

    def insert(self, table: str, rows: list[dict[str, str]]) -> str:
        def literals(row: dict[str, str]) -> str:
            self.next_id += 1
            return ", ".join([*(f"'{row[name]}'" if name in row else "NULL" for name in "kvntf"), str(self.next_id)])

        return f"INSERT INTO {table} VALUES " + ", ".join(f"({literals(row)})" for row in rows)

    def change(self) -> str:
        table = self.pick("ab")
        rows = self.pick([f"id % 7 = {self.rng.randrange(7)}", self.condition(table),
                          f"id = {self.rng.randrange(self.next_id)}"])
        assignment = self.pick(
            ["k = (k + 1) % 5", "v = v + 1", "v = NULL", "t = 'b'", "n = n * 1.0", "id = -id", "f = -f"])
        return self.pick([self.insert(table, [self.values() for _ in range(self.rng.randrange(1, 30))]),
                          f"UPDATE {table} SET {assignment} WHERE {rows}", f"DELETE FROM {table} WHERE {rows}"])


class Upkeep:
    """What happens to a view in its life. `queries` always has the present query of each."""

    def __init__(self, generator: Generator, client: Client, queries: list[str]) -> None:
        self.generator, self.client, self.queries = generator, client, queries
        self.pick = generator.pick
        self.paused: dict[int, "Counter[Any]"] = {}

    def pause(self, number: int) -> None:
        self.client.sql(f"ALTER MATERIALIZED VIEW v{number} SET (paused)")
        self.paused[number] = as_text(self.client.cursor, f"TABLE v{number}")

    def resume_all(self) -> None:
        for number, rows in self.paused.items():
            assert as_text(self.client.cursor, f"TABLE v{number}") == rows, f"v{number} has changed while it was paused"
            self.client.sql(f"ALTER MATERIALIZED VIEW v{number} {self.pick(['RESET (paused)', 'SET (paused = off)'])}")
        self.paused.clear()

    def alter(self, number: int) -> None:
        change = self.pick(["SET (spread_rows = 1)", "RESET (spread_rows)", "SET (checkpoint_interval = '100 ms')",
                            "SET (on_error = 'skip', on_lost_input = 'warn')", "RESET (on_error, on_lost_input)"])
        self.client.sql(f"ALTER MATERIALIZED VIEW v{number} {change}")

    def replace(self, number: int) -> None:
        """The same query keeps all state, and one that only does more with the old rows may keep the groups."""
        old = self.queries[number]
        self.queries[number] = self.pick([
            old, f"SELECT k, v + 1 AS v, n, t, f FROM ({old}) x",
            f"SELECT * FROM ({old}) x WHERE {self.generator.condition('x')}", with_types(self.generator.query(2))])
        self.client.sql(f"CALL cairn.replace_view('v{number}', $query${self.queries[number]}$query$)")

    def repartition(self) -> None:
        table, partitions = self.pick("ab"), self.pick([2, 3])
        key = "" if table == "a" else f", key = '{self.pick(['id', 'k'])}'"
        self.client.sql(f"ALTER TABLE {table} " + self.pick([
            "RESET (partitioning)", *2 * [f"SET (partitioning = 'hash', partitions = {partitions}{key})"]]))

    def begin_round(self) -> None:
        steps = [self.alter, self.alter, self.replace, self.replace, self.replace, self.pause, self.pause]
        for step, number in zip(steps, self.generator.rng.sample(range(VIEWS), len(steps))):
            step(number)


def with_types(query: str) -> str:
    """So that any query can replace any other."""
    return f"SELECT k::int, v::int, n::numeric, t::text, f::float8 FROM ({query}) typed"


def as_text(cursor: Any, query: str) -> Any:
    return rows_of(cursor, f"SELECT k, v, n::text, t, f + 0 FROM ({query}) AS result")


def check(client: Client, oracle: Any, queries: list[str]) -> None:
    """A view is wrong if it differs although it was complete up to a time after the last change."""
    changed_at = client.sql("SELECT clock_timestamp()::text")[0][0]
    for number, query in enumerate(queries):
        wanted = as_text(oracle, query)

        def is_equal() -> bool:
            is_complete = client.sql(f"SELECT complete_until > '{changed_at}' FROM cairn.continuous_views "
                                     f"WHERE name = 'v{number}'")[0][0]
            found = as_text(client.cursor, f"TABLE v{number}")
            assert found == wanted or not is_complete, f"{query}\n{difference(found, wanted)}"
            return bool(found == wanted)

        wait_until(is_equal, f"the view has caught up: {query}")


def run_seed(seed: int, client: Client, oracle: Any) -> None:
    generator = Generator(seed)

    def both(statement: str) -> None:
        client.sql(statement)
        rows_of(oracle, statement)

    def append(count: int) -> None:
        rows = [generator.values() for _ in range(count)]
        client.add(f"s{seed}", (row | {"other": "1"} for row in rows))
        rows_of(oracle, generator.insert("s", rows))

    both(f"CREATE SCHEMA seed; SET search_path = seed; CREATE TABLE a ({COLUMNS}, id int PRIMARY KEY); "
         f"CREATE TABLE b ({COLUMNS}, id int)")
    both("CREATE FUNCTION folded(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n % 7; END'")
    rows_of(oracle, f"CREATE TABLE s ({COLUMNS}, id int)")
    client.sql(f"CREATE VIEW s AS SELECT * FROM read_stream('s{seed}') AS s ({COLUMNS})")
    for table in "ab":
        both(generator.insert(table, [generator.values() for _ in range(60)]))
    append(20)
    queries = [with_types(generator.query(2)) for _ in range(VIEWS)]
    for number, query in enumerate(queries):
        spread = ", spread_rows = 1" if (number + seed) % 3 != 0 else ""
        spread += f", topic = 'told{seed}'" if number % 4 == 0 else ""  # so its changes carry stamps
        client.sql(f"CREATE MATERIALIZED VIEW v{number} WITH (continuous, checkpoint_interval = '200 ms'{spread}) "
                   f"AS {query}")
    upkeep = Upkeep(generator, client, queries)
    for round_number in range(ROUNDS):
        check(client, oracle, queries)
        for step in range(4):
            both("; ".join(generator.change() for _ in range(generator.pick([1, 1, 3]))))
            if step == 0:
                upkeep.begin_round()
            if step == 2 and round_number % 2 == 1:
                upkeep.repartition()
        append(generator.rng.randrange(1, 25))
        upkeep.resume_all()
    check(client, oracle, queries)
    both("DROP SCHEMA seed CASCADE")
    print(f"seed {seed}: {VIEWS} views were right after each of {ROUNDS} rounds", flush=True)


def main() -> None:
    first, count = map(int, sys.argv[2:4] or (1, 1))
    # Three shards on any machine, so that a view has several tasks.
    with RecordedPostgres() as postgres, Cluster(sys.argv[1], options=[*OPTIONS, "--shards", "3"]) as cluster:
        oracle = opens_session(lambda port: connect(port).cursor())(postgres.port)
        for seed in range(first, first + count):
            run_seed(seed, Client(cluster.nodes[0]), oracle)
            run_event_seed(seed, Client(cluster.nodes[0]), oracle)
        cluster.nodes[0].stop()


main()
