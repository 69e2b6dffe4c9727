#!/usr/bin/python3
"""Sessions and interval joins equal PostgreSQL's answers while rows come and go out of order, and forget old rows.

The optional arguments after the binary are the first seed and the number of seeds."""
# SPDX-License-Identifier: Apache-2.0
import random
import sys
from datetime import datetime, timedelta
from pathlib import Path

from cluster import Cluster, wait_until
from postgres import Postgres

sys.path.insert(0, str(Path(__file__).parent.parent))
from stream_client import OPTIONS, Client, connect  # noqa: E402

OPTIONS_OF_VIEWS = "continuous, checkpoint_interval = '100 ms', watermark = '20 s'"
ROUNDS, ROUND_SECONDS = 5, 30
SESSIONS = "SELECT *, session_start(at, '3 s') OVER ({0} ORDER BY at) AS start FROM {1}"
PLAIN_SESSIONS = """SELECT *, CASE WHEN at IS NOT NULL THEN max(first) OVER ({0} ORDER BY at) END AS start FROM (
    SELECT *, CASE WHEN (at - lag(at) OVER ({0} ORDER BY at) <= '3 s') IS NOT TRUE THEN at END AS first FROM {1}) x"""
JOINS = ["s x JOIN a y ON x.k = y.k AND y.at BETWEEN x.at - interval '2 s' AND x.at + '5 s'",
         "a x LEFT JOIN s y ON x.k = y.k AND y.at > x.at + '1 s' AND y.at - x.at < '30 s'",
         "a x FULL JOIN a y ON x.k = y.n % 3 AND x.at >= y.at + '3 s' AND interval '9 s' + y.at >= x.at",
         "s x, s y WHERE x.n = y.n AND x.at - y.at BETWEEN '0 s' AND '4 s'"]


def queries(sessions):
    by_key, of_all = sessions.format("PARTITION BY k", "s"), sessions.format("", "a")
    return [*(f"SELECT x.n, x.at, y.n AS m, y.at AS other FROM {join}" for join in JOINS),
            f"SELECT start, k, max(at), count(*), sum(n) FROM ({by_key}) y GROUP BY start, k",
            f"WITH y AS ({of_all}) SELECT k, start, min(n), count(DISTINCT n) FROM y WHERE n > 2 GROUP BY 1, 2",
            f"SELECT n, at, start FROM ({sessions.format('PARTITION BY k, n % 2', 'a')}) y"]


def time(seconds):
    return datetime(2020, 1, 1) + timedelta(seconds=seconds)


def run_seed(seed, client, oracle):
    rng = random.Random(seed)
    expected = queries(PLAIN_SESSIONS)

    def both(statement):
        client.sql(statement)
        oracle.execute(statement)

    def add(rows):
        values = oracle.mogrify(", ".join(["%s"] * len(rows)), rows).decode()
        client.add(f"s{seed}", ({name: str(value) for name, value in zip(("k", "n", "at"), row) if value is not None}
                                for row in rows))
        oracle.execute(f"INSERT INTO s VALUES {values}")
        both(f"INSERT INTO a VALUES {values}")

    def check():
        for number, query in enumerate(expected):
            oracle.execute(query)
            client.expect(f"TABLE v{number}", oracle.fetchall())

    both("CREATE SCHEMA seed; SET search_path = seed; CREATE TABLE a (k int, n int, at timestamp)")
    oracle.execute("CREATE TABLE s (LIKE a)")
    client.sql(f"CREATE VIEW s AS SELECT * FROM read_stream('s{seed}') AS s (k int, n int, at timestamp)")
    for number, query in enumerate(queries(SESSIONS)):
        options = OPTIONS_OF_VIEWS + (", idle_timeout = '1 hour'" if (number + seed) % 2 == 0 else "")
        client.sql(f"CREATE MATERIALIZED VIEW v{number} WITH ({options}, spread_rows = 6) AS {query}")
    add([(0, 3, None)])
    for now in range(0, ROUNDS * ROUND_SECONDS, ROUND_SECONDS // 2):  # no row is later than the watermark allows
        add([(rng.choice([0, 0, 0, 1, 2, None]), rng.randrange(9), time(now - rng.randrange(21)))
             for _ in range(rng.choice([3, 12, 40]))])
        both(f"DELETE FROM a WHERE n = {rng.randrange(9)} AND at >= '{time(now - 20)}'")
        check()
    for number, query in enumerate(queries(SESSIONS)):
        client.expect(query, client.sql(f"TABLE v{number}"))

    add([(0, 3, time(1000))])
    check()
    for number, query in enumerate(expected):  # but for the images of the table's rows, and the counts of equal results
        allowed = (f"20 + {query.count(' a ') + query.count(' a)')} * (SELECT count(*) FROM a) + "
                   f"(SELECT count(*) FROM (SELECT FROM v{number} AS v GROUP BY v HAVING count(*) > 1) AS copies)")
        wait_until(lambda: client.sql(f"SELECT cairn.state_rows('v{number}') <= {allowed}")[0][0],
                   f"old rows are forgotten: {query}")
    client.add(f"s{seed}", [{"k": 0, "n": 4, "at": str(time(979))}])
    client.expect("SELECT record->>'n' FROM cairn.late_rows('v0') UNION ALL "
                  "SELECT record->>'n' FROM cairn.late_rows('v4')", [("4",), ("4",)])
    check()
    both("DROP SCHEMA seed CASCADE")


def check_refusals(client):
    client.sql("RESET search_path; CREATE TABLE t (k int, at timestamp); "
               "INSERT INTO t VALUES (1, '2020-01-02'), (2, '2020-01-01')")
    assert "ORDER BY its time" in client.refusal("SELECT session_start(at, '1 s') OVER (ORDER BY k) FROM t")
    assert "above zero" in client.refusal("SELECT session_start(at, '0 s') OVER (ORDER BY at) FROM t")
    for query in ["SELECT x.k FROM t x JOIN t y ON x.k = y.k AND x.at < y.at",
                  "SELECT session_start(at, '1 s') OVER (ORDER BY at) FROM (SELECT max(at) AS at FROM t) x"]:
        assert "needs windows" in client.refusal(f"CREATE MATERIALIZED VIEW v WITH ({OPTIONS_OF_VIEWS}) AS {query}")


first, count = map(int, sys.argv[2:4] or (1, 4))
with Postgres() as postgres, Cluster(sys.argv[1], options=[*OPTIONS, "--shards", "2"]) as cluster:
    for seed in range(first, first + count):
        run_seed(seed, Client(cluster.nodes[0]), connect(postgres.port).cursor())
    check_refusals(Client(cluster.nodes[0]))
