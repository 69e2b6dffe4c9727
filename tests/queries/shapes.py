"""Queries that applications send daily, none of which should read a whole table."""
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
        "CREATE INDEX ON users (team) INCLUDE (email)",
        "CREATE INDEX ON orders (user_id, created)",
        "CREATE INDEX ON orders (created)",
        "CREATE INDEX ON orders (status)",
        "CREATE INDEX ON orders (coupon)",
        "CREATE INDEX ON orders (upper(note))",
        "CREATE INDEX ON orders (note) WHERE total = 5",
        """CREATE TABLE jobs (id int PRIMARY KEY, queue int, priority int, state text, urgent bool, run_at timestamp,
           day date)""",
        f"""INSERT INTO jobs SELECT g, g % 10, g / 10 % 100, CASE WHEN g % {users // 5} = 0 THEN 'new' ELSE 'done' END,
            g <= 10, CASE WHEN g <= 10 THEN date '2020-01-01' ELSE date '2100-01-01' END + g * interval '1 s',
            date '2100-01-01' + g FROM generate_series(1, {users}) g""",
        *(f"CREATE INDEX ON jobs {keys}"
          for keys in ("(queue, priority)", "(id) WHERE state IN ('new', 'retry')", "(urgent)", "(run_at)", "(day)")),
        "CREATE TABLE events (id int, at int, user_id int, kind int, PRIMARY KEY (id, at)) PARTITION BY RANGE (at)",
        *(f"CREATE TABLE events_{i} PARTITION OF events FOR VALUES FROM ({i * users // 2}) TO ({(i + 1) * users // 2})"
          for i in range(10)),
        "CREATE TABLE events_later PARTITION OF events DEFAULT",
        f"INSERT INTO events SELECT g, g * 37 % {5 * users}, 1 + g % {users}, g % 7 "
        f"FROM generate_series(1, {5 * users}) g",
        "CREATE INDEX ON events (at)",
        "CREATE INDEX ON events (user_id)",
        "ANALYZE",
    ]


def many_tables(count: int) -> list[str]:
    """The tables among which CATALOG_SHAPES look for item_7."""
    tables = [f"""CREATE TABLE item_{i} (id serial PRIMARY KEY, name text NOT NULL UNIQUE, made date DEFAULT now(),
              price numeric(8, 2) CHECK (price > 0), previous int REFERENCES item_{max(i - 1, 0)}, a int, b text)"""
              for i in range(count)]
    return [";".join(tables[first:first + 100]) for first in range(0, count, 100)]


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
    Shape("columns from INCLUDE", "SELECT id, email FROM users WHERE team = 3", 20),
    Shape("a timestamp before now()", "SELECT * FROM jobs WHERE run_at < now() - interval '1 min'", 20),
    Shape("a date after a timestamp", "SELECT * FROM jobs WHERE day > $1::timestamptz AND day < timestamp '2100-01-09'",
          20, (b"2100-01-05 12:00",)),
    Shape("IS TRUE", "SELECT * FROM jobs WHERE urgent IS TRUE", 20),
    Shape("a predicate that is implied", "SELECT * FROM jobs WHERE state = 'new' ORDER BY id LIMIT 3", 10),
    Shape("the narrower of two bounds", "SELECT * FROM orders WHERE id > 0 AND id > 40 AND id < 9000 AND id < 50", 9),
    Shape("two lists", "SELECT * FROM jobs WHERE queue IN (1, 2) AND priority IN (1, 2, 3)", 6),
    Shape("a later key of an index", "SELECT * FROM jobs WHERE queue < 1 AND priority = 10", 1),
    Shape("OR beside a wide range", "SELECT * FROM orders WHERE id > 5 AND (user_id = 7 OR created = 9)"),
    Shape("LIMIT above a filtered outer join", """SELECT u.id, o.id FROM users u LEFT JOIN orders o ON o.user_id = u.id
          WHERE o.total > 5 OR u.team > 5 ORDER BY u.id, o.id LIMIT 20""", 400),
    Shape("LIMIT above unnest", "SELECT id, unnest(ARRAY[total, total]) FROM orders ORDER BY id LIMIT 20"),
    Shape("the first by rank()",
          "SELECT * FROM (SELECT id, rank() OVER (ORDER BY created) n FROM orders) o WHERE n <= 6", 1100),
    Shape("max below a subquery", "SELECT max(id) FROM orders WHERE id < (SELECT max(id) FROM users)", 2),
    Shape("OR across a join", """SELECT * FROM orders o JOIN users u ON u.id = o.user_id
          WHERE o.user_id = 4 OR (u.team > 0 AND o.user_id = 2)"""),
    Shape("the newest of all partitions", "SELECT * FROM events ORDER BY at DESC LIMIT 20", 20),
    Shape("partitions merged by their key", "SELECT * FROM events ORDER BY id DESC LIMIT 20"),
    Shape("min and max of partitions", "SELECT min(at), max(at), max(id) FROM events", 25),
    Shape("one value in all partitions", "SELECT * FROM events WHERE user_id = 7", 5),
    Shape("a range of partitions", "SELECT kind, count(*) FROM events WHERE at >= $1 AND at < $2 GROUP BY 1", 500,
          (b"20", b"480")),
    Shape("nested ORs", "SELECT * FROM orders WHERE user_id = 7 OR (total > 5 AND (created = 9 OR coupon = 400))"),
    Shape("the better of two ORs",
          "SELECT * FROM orders WHERE (id < 2000 OR created < 99) AND (user_id = 7 OR created = 9)"),
    Shape("many ranges that overlap",
          "SELECT * FROM orders WHERE " + " OR ".join(f"id BETWEEN {i // 2 * 99} AND {i // 2 * 99 + i % 3}"
                                                      for i in range(80))),
    Shape("a long list of pairs", "SELECT * FROM jobs WHERE (queue, priority) IN (" +
          ", ".join(f"({i % 10}, {i * 7 % 100})" for i in range(60)) + ", (1, 7), (2, NULL))", 60),
    Shape("a list before a join key", """SELECT u.id, j.id FROM users u
          JOIN jobs j ON j.priority = u.team AND j.queue IN (1, 2, 3) WHERE u.id <= 4""", 20),
    Shape("a join on an indexed expression",
          "SELECT u.id, o.id FROM users u JOIN orders o ON upper(o.note) = 'NOTE ' || u.id WHERE u.id <= 60"),
    Shape("rows by ctid", "SELECT * FROM orders WHERE ctid IN (SELECT ctid FROM orders WHERE user_id = 7)", 20),
    Shape("partitions' rows by ctid", """SELECT * FROM events
          WHERE ctid = ANY (ARRAY(SELECT ctid FROM events WHERE user_id = 7)) AND user_id + 0 = 7""", 10),
    Shape("a regular expression with a prefix", "SELECT * FROM users WHERE email ~ '^u777@'", 20),
]

# As drivers and ORMs ask for the definition of one table.
CATALOG_SHAPES = [
    Shape("catalog: a visible name", """SELECT n.nspname, c.relname FROM pg_class c
          LEFT JOIN pg_namespace n ON n.oid = c.relnamespace
          WHERE c.relname = 'item_7' AND pg_table_is_visible(c.oid)"""),
    Shape("catalog: a pattern of names", """SELECT relname FROM pg_class
          WHERE relname OPERATOR(pg_catalog.~) '^(item_7_pkey)$' COLLATE pg_catalog.default"""),
    Shape("catalog: columns and defaults", """SELECT a.attname, format_type(a.atttypid, a.atttypmod),
          d.adbin IS NULL, a.attnotnull, t.typname, c.collname, col_description(a.attrelid, a.attnum)
          FROM pg_attribute a LEFT JOIN pg_attrdef d ON a.attrelid = d.adrelid AND a.attnum = d.adnum
          LEFT JOIN pg_type t ON a.atttypid = t.oid
          LEFT JOIN pg_collation c ON a.attcollation = c.oid AND a.attcollation <> t.typcollation
          WHERE a.attrelid = 'item_7'::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum"""),
    Shape("catalog: columns by the table's name", """SELECT a.attname, (SELECT count(*) FROM pg_attrdef d
          WHERE d.adrelid = a.attrelid AND d.adnum = a.attnum) FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
          JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relname = $1 AND n.nspname = $2 AND a.attnum > 0""",
          parameters=(b"item_7", b"public")),
    Shape("catalog: indexes", """SELECT i.relname, x.indisunique, pg_get_indexdef(x.indexrelid), k.contype
          FROM pg_class t JOIN pg_index x ON t.oid = x.indrelid JOIN pg_class i ON x.indexrelid = i.oid
          LEFT JOIN pg_constraint k ON k.conrelid = x.indrelid AND k.conindid = x.indexrelid AND k.contype <> 'f'
          WHERE t.relname = 'item_7'"""),
    Shape("catalog: foreign keys", """SELECT k.conname, t2.relname, a.attname FROM pg_constraint k
          JOIN pg_class t1 ON k.conrelid = t1.oid JOIN pg_class t2 ON k.confrelid = t2.oid
          JOIN pg_attribute a ON a.attnum = k.conkey[1] AND a.attrelid = t1.oid
          WHERE k.contype = 'f' AND (k.conrelid = 'item_7'::regclass OR k.confrelid = 'item_7'::regclass)"""),
    Shape("catalog: standard columns", """SELECT column_name, data_type, is_nullable FROM information_schema.columns
          WHERE table_schema = current_schema() AND table_name = $1""", parameters=(b"item_7",)),
    Shape("catalog: standard keys", """SELECT c.constraint_type, k.column_name
          FROM information_schema.table_constraints c
          JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name)
          WHERE c.table_name = 'item_7'"""),
    Shape("catalog: whether a table exists", "SELECT count(*) FROM pg_tables WHERE tablename = $1",
          parameters=(b"item_7",)),
]
