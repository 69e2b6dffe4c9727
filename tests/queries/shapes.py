"""Queries that applications send every day, none of which should read a whole table. bench/cliffs.py times them."""
# SPDX-License-Identifier: Apache-2.0
from dataclasses import dataclass
from typing import Any

import psycopg


def connect(port: int) -> Any:
    return psycopg.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn", autocommit=True)


def schema(orders: int) -> list[str]:
    """There is a user for every 10 orders. Few orders are open, and few have a coupon."""
    users = orders // 10
    return [
        "CREATE TABLE users (id int PRIMARY KEY, email text NOT NULL, team int, since int)",
        """CREATE TABLE orders (id int PRIMARY KEY, user_id int NOT NULL, created int NOT NULL, status text,
           coupon int, total int, note text)""",
        f"INSERT INTO users SELECT g, 'u' || g || '@example.com', g % 50, g * 7 % {users} "
        f"FROM generate_series(1, {users}) g",
        f"""INSERT INTO orders SELECT g, 1 + g::bigint * 7919 % {users}, g::bigint * 611 % {orders} / 4,
            CASE WHEN g % {orders // 20} = 0 THEN 'open' ELSE 'done' END, CASE WHEN g % {orders // 25} = 0 THEN g END,
            g % 997, 'note ' || g FROM generate_series(1, {orders}) g""",
        "CREATE UNIQUE INDEX ON users (email)",
        "CREATE INDEX ON users (team)",
        "CREATE INDEX ON orders (user_id, created)",
        "CREATE INDEX ON orders (created)",
        "CREATE INDEX ON orders (status)",
        "CREATE INDEX ON orders (coupon)",
        "CREATE INDEX ON orders (note) WHERE total = 5",
        "ANALYZE",
    ]


@dataclass
class Shape:
    name: str
    sql: str
    rows_max: int = 200  # that its scans may read, with 10,000 orders
    parameters: tuple[bytes | None, ...] = ()
    any_rows: bool = False  # it has a LIMIT without an order


SHAPES = [
    Shape("order by an index and the key", "SELECT * FROM orders ORDER BY created, id LIMIT 20"),
    Shape("the same, descending", "SELECT * FROM orders ORDER BY created DESC, id DESC LIMIT 20 OFFSET 20"),
    Shape("order by an index and more", "SELECT * FROM orders ORDER BY created DESC, total, id LIMIT 20"),
    Shape("a later page of one value", "SELECT * FROM users WHERE team = 3 AND id > 800 ORDER BY id LIMIT 3", 5),
    Shape("order by two tables",
          "SELECT * FROM orders o JOIN users u ON u.id = o.user_id ORDER BY o.created, u.email, o.id LIMIT 20"),
    Shape("min and max", "SELECT min(created), max(created), max(id) FROM orders", 3),
    Shape("max of a sparse column", "SELECT max(coupon) FROM orders", 1),
    Shape("IS NOT NULL", "SELECT * FROM orders WHERE coupon IS NOT NULL", 25),
    Shape("LIMIT above EXISTS",
          "SELECT * FROM users u WHERE EXISTS (SELECT FROM orders WHERE user_id = u.id) ORDER BY id LIMIT 20", 250),
    Shape("LIMIT above a join", "SELECT * FROM orders o JOIN users u ON u.id = o.user_id LIMIT 20", any_rows=True),
    Shape("LIMIT above GROUP BY", "SELECT user_id, sum(total) FROM orders GROUP BY 1 ORDER BY 1 LIMIT 20", 500),
    Shape("the same, in any order", "SELECT created, count(*) FROM orders GROUP BY 1 LIMIT 20", any_rows=True),
    Shape("LIMIT above a grouped join", """SELECT u.id, u.email, count(o.id) FROM users u
          LEFT JOIN orders o ON o.user_id = u.id GROUP BY u.id ORDER BY u.id LIMIT 10""", 600),
    Shape("LIMIT above DISTINCT", "SELECT DISTINCT created FROM orders ORDER BY 1 DESC LIMIT 20"),
    Shape("LIMIT above DISTINCT ON",
          "SELECT DISTINCT ON (user_id) * FROM orders ORDER BY user_id, created DESC, id LIMIT 20", 500),
    Shape("LIMIT above row_number()", "SELECT id, row_number() OVER (ORDER BY id) FROM orders ORDER BY id LIMIT 20"),
    Shape("LIMIT above a running sum", "SELECT id, sum(total) OVER (ORDER BY id) FROM orders ORDER BY id LIMIT 20"),
    Shape("a page by row_number()", """SELECT * FROM (SELECT id, row_number() OVER (ORDER BY created, id) n
          FROM orders) o WHERE n BETWEEN 21 AND 40"""),
    Shape("LIMIT above UNION ALL", """SELECT id, note FROM orders UNION ALL SELECT id, email FROM users
          ORDER BY 1 DESC, 2 LIMIT 20"""),
    Shape("a view's subquery below LIMIT", """SELECT * FROM (SELECT *, (SELECT count(*) FROM orders
          WHERE user_id = u.id) FROM users u) v ORDER BY since LIMIT 5""", 1100),
    Shape("a page after a pair", "SELECT * FROM orders WHERE (created, id) > ($1, $2) ORDER BY created, id LIMIT 20",
          parameters=(b"900", b"5000")),
    Shape("LIKE $1", "SELECT * FROM users WHERE email LIKE $1", parameters=(b"u777@%",)),
    Shape("an optional filter", "SELECT * FROM orders WHERE ($1::int IS NULL OR user_id = $1) AND "
          "($2::text IS NULL OR note = $2)", parameters=(b"7", None)),
    Shape("a partial index for $1", "SELECT id FROM orders WHERE total = $1 ORDER BY note LIMIT 5", parameters=(b"5",)),
    Shape("a rare value", "SELECT * FROM orders o JOIN users u ON u.id = o.user_id WHERE status = $1",
          parameters=(b"open",)),
    Shape("a short range in a join", "SELECT * FROM orders o JOIN users u ON u.id = o.user_id WHERE created < $1",
          parameters=(b"5",)),
    Shape("a bound from the clock", """SELECT * FROM orders o JOIN users u ON u.id = o.user_id
          WHERE created < 5 + (now() IS NULL)::int"""),
    Shape("a join on a range", """SELECT u.id, o.id FROM users u
          JOIN orders o ON o.created BETWEEN u.since AND u.since + 1 WHERE u.id <= 20"""),
    Shape("a join on OR", """SELECT u.id, o.id FROM users u
          LEFT JOIN orders o ON o.user_id = u.id OR o.id = u.since WHERE u.id <= 10"""),
    Shape("a join with a grouped subquery", """SELECT * FROM users u
          JOIN (SELECT user_id, sum(total) FROM orders GROUP BY 1) s ON s.user_id = u.id WHERE u.id <= 10"""),
    Shape("EXISTS finds the rows", """SELECT * FROM orders o
          WHERE EXISTS (SELECT FROM users WHERE id = o.user_id AND email = 'u7@example.com')"""),
    Shape("IN checks a few rows",
          "SELECT * FROM users WHERE id < 10 AND since IN (SELECT id FROM orders WHERE total > 9)"),
    Shape("OR EXISTS", """SELECT * FROM users u
          WHERE since = 14 OR EXISTS (SELECT FROM orders WHERE user_id = u.id AND status = 'open')""", 1100),
    Shape("a count for each of 100 rows",
          "SELECT id, (SELECT count(*) FROM orders WHERE user_id = u.id) FROM users u WHERE id <= 100", 1100),
    Shape("a look-up for each of 100 rows",
          "SELECT id, (SELECT email FROM users WHERE id = o.user_id) FROM orders o WHERE id <= 100"),
    Shape("the latest 3 for each of 100 rows", """SELECT u.id, o.* FROM users u, LATERAL (SELECT * FROM orders
          WHERE user_id = u.id ORDER BY created DESC, id DESC LIMIT 3) o WHERE u.id <= 100""", 400),
    Shape("the children of 100 rows",
          "SELECT * FROM users u JOIN orders o ON o.user_id = u.id WHERE u.id <= 100", 1100),
    Shape("a count for every row",
          "SELECT max((SELECT count(*) FROM orders WHERE user_id = u.id)) FROM users u", 11000),
    Shape("a count from an index", "SELECT count(*), max(id) FROM orders WHERE created < 250", 1000),
]
