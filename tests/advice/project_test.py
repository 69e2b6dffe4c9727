#!/usr/bin/python3
"""A project's own users get advice on indexes and capacity, and mend a plan, on three nodes with TLS."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until  # noqa: E402
from statements import connect, fails, run  # noqa: E402

CAIRN = str(Path(sys.argv[1]).resolve())
PASSWORD = "a-password"
MARK = "marked"  # every value in a statement has it
SCHEMA = """
    CREATE SCHEMA sales;
    CREATE TABLE customers (id int PRIMARY KEY, email text, "Home town" text, joined timestamptz, tags text[]);
    CREATE TABLE sales.orders (id int PRIMARY KEY, customer int, placed timestamptz, state text, note text);
    CREATE TABLE events (id int, kind int, day int) PARTITION BY RANGE (day);
    CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (5);
    CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM (5) TO (10);
    CREATE TABLE small (id int PRIMARY KEY, name text, code int UNIQUE, customer int REFERENCES customers);
    CREATE INDEX never_read ON small (name); CREATE INDEX of_foreign_key ON small (customer);
    CREATE INDEX repeated ON small (code); CREATE INDEX orders_state ON sales.orders (state);
    CREATE TABLE untouched (id int); CREATE INDEX ON untouched (id);
    INSERT INTO customers SELECT i, 'marked' || i, 'town ' || i % 500, now() - i * interval '1 min', ARRAY['t' || i]
        FROM generate_series(1, 3000) i;
    INSERT INTO sales.orders SELECT i, i % 3000, now() - i * interval '1 min', 'state ' || i % 300, NULL
        FROM generate_series(1, 6000) i;
    INSERT INTO events SELECT i, i % 1000, i % 10 FROM generate_series(1, 4000) i;
    INSERT INTO small SELECT i, 'n', i, i FROM generate_series(1, 20) i"""
BY_STATE = "SELECT count(note) FROM sales.orders WHERE state = 'marked'"
WORKLOAD = {
    "SELECT * FROM customers WHERE lower(email) = 'marked7'": "CONCURRENTLY ON public.customers (lower(email))",
    """SELECT "Home town", count(*) FROM customers WHERE "Home town" IN ('marked', 'marked2')
       AND id::numeric(9, 1) <> 5 GROUP BY 1""": 'CONCURRENTLY ON public.customers ("Home town")',
    "SELECT id FROM customers WHERE tags @> '{marked}'": "CONCURRENTLY ON public.customers USING gin (tags)",
    "SELECT * FROM customers WHERE email <> 'marked' AND joined < now() - interval '1d' ORDER BY joined DESC LIMIT 5":
        "CONCURRENTLY ON public.customers (joined)",
    "SELECT o.* FROM customers c JOIN orders o ON o.customer = c.id WHERE c.id = 7":
        "CONCURRENTLY ON sales.orders (customer)",
    "UPDATE orders SET note = 'marked' WHERE customer = 9": "CONCURRENTLY ON sales.orders (customer)",
    "SELECT * FROM events, generate_series(1, 2) WHERE kind = 1 + 2": "ON public.events (kind)",
    "SELECT * FROM small WHERE id::text = 'marked'": None,
    "SELECT count(*) FROM customers": None,
    BY_STATE: None,
}


def cairn(variables, *words, code=0):
    done = subprocess.run([CAIRN, *words], env=os.environ | variables, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    assert done.returncode == code, done
    return done.stdout if code == 0 else done.stderr


def environment(text):
    return dict(line.split("=", 1) for line in text.splitlines())


def session(variables, node=2):
    return connect(cluster.nodes[node].port, user=variables["CAIRN_USER"], password=variables["CAIRN_PASSWORD"])


def add_user(name, grant):
    run(owner, f"CREATE USER {name} PASSWORD '{PASSWORD}'")
    run(owner, f"GRANT {grant} TO {name}")
    return shop | {"CAIRN_USER": f"{name}~shop", "CAIRN_PASSWORD": PASSWORD}


def advice():
    return json.loads(cairn(shop, "advise", "indexes", "--json"))["indexes"]


def run_workload():
    application = session(shop, 0)
    run(application, "SET search_path = public, sales")
    for statement in WORKLOAD:
        run(application, statement)
    return application


def advises_indexes():
    run_workload()
    rows = advice()
    created = [row for row in rows if row["action"] == "create"]
    assert sorted(row["statement"] for row in created) == sorted(
        {f"CREATE INDEX {index}" for index in WORKLOAD.values() if index}), rows
    assert all(row["saved_ms"] > 0 and 0.3 < row["saved_share"] <= 1 for row in created), rows
    assert [(row["calls"], len(row["queryids"])) for row in created if "orders" in row["statement"]] == [(2, 2)]
    assert [row["statement"] for row in rows[len(created):]] == [
        "DROP INDEX CONCURRENTLY public.never_read", "DROP INDEX CONCURRENTLY public.repeated"], rows[len(created):]
    assert MARK not in json.dumps(rows) and f"  {rows[0]['statement']};\n" in cairn(shop, "advise")
    assert fails(session(clerk), "SELECT * FROM cairn.advise_indexes()") == "42501"
    assert "permission denied" in cairn(clerk, "advise", "indexes", code=1)
    assert json.loads(cairn(root, "advise", "indexes", "--json")) == {"indexes": []}
    return rows


def survives_restart(rows):
    run(owner, "SELECT cairn.set_query_setting(42, 'enable_hashjoin', 'off')")
    assert "42 is known to have run" in owner.notices[-1], owner.notices
    cluster.nodes[0].stop()  # which ran the statements
    cluster.nodes[0].start()
    cluster.wait_healthy()
    assert run(owner, "SELECT count(*) FROM pg_stat_statements WHERE query ~ 'FROM customers'") == [(0,)]
    assert sorted(row["statement"] for row in advice()) == sorted(row["statement"] for row in rows)
    assert run(session(shop, 0), "SELECT value FROM cairn.query_settings()") == [("off",)]
    run(owner, "SELECT cairn.reset_query_settings(42)")
    return rows


def advice_can_be_followed(rows):
    for row in rows:
        run(owner, row["statement"] if row is rows[0] else row["statement"].replace("CONCURRENTLY", ""))  # quicker
    application = run_workload()
    for statement in (statement for statement, index in WORKLOAD.items() if index):
        assert "Seq Scan" not in str(run(application, f"EXPLAIN {statement}")), statement
    assert advice() == []


def planning_runs_no_code():
    """The statement may be another user's, who must not get the adviser's rights."""
    run(owner, "CREATE FUNCTION loud() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RAISE NOTICE 'ran'; "
               "RETURN 1; END$$")
    run(session(clerk), "SELECT * FROM small WHERE id = loud()")
    del owner.notices[:]
    run(owner, "SELECT * FROM cairn.advise_indexes()")
    assert "NOTICE:  ran\n" not in owner.notices, owner.notices


def rows_read(sql, statement):
    counted = f"SELECT coalesce(sum(rows_read), 0) FROM pg_stat_statements WHERE starts_with(query, '{statement[:18]}')"
    [(before,)] = run(owner, counted)
    run(sql, statement)
    return run(owner, counted)[0][0] - before


def mends_a_plan():
    clients = [session(shop, node) for node in range(3)]
    run(clients[0], f"PREPARE counting AS {BY_STATE}")
    runs = [(client, BY_STATE) for client in clients] + [(clients[0], "EXECUTE counting")]

    def all_read(rows):
        return all(rows_read(*each) == rows for each in runs)

    assert all_read(0) and all_read(0) and all_read(0)  # now the plans are cached
    [(query_id, text)] = run(owner, "SELECT queryid, query FROM pg_stat_statements WHERE query ~ '^SELECT count.note'")
    store = f"SELECT cairn.set_query_setting({query_id}, %s)"
    for arguments, code in (("'search_path', 'x'", "0A000"), ("'nothing', 'x'", "42704"), ("NULL, 'x'", "22004"),
                            ("'enable_seqscan', 'maybe'", "22023"), ("'cairn.avoid_indexes', 'absent'", "42704")):
        assert fails(owner, store % arguments) == code, arguments
    assert fails(session(clerk), store % "'enable_seqscan', 'off'") == "42501"
    run(owner, "BEGIN; " + store % "'enable_indexscan', 'off'" + "; ROLLBACK")
    assert run(owner, "SELECT * FROM cairn.query_settings()") == []

    run(owner, store % "'cairn.avoid_indexes', 'small_pkey, ORDERS_STATE'")
    run(owner, "SELECT cairn.set_query_setting(queryid, 'Cairn.Statement_Memory', '65536') FROM pg_stat_statements "
               f"WHERE queryid = {query_id}")
    wait_until(lambda: all_read(6000), "the cached plans of all nodes avoid the index")
    assert "orders_state" not in str(run(clients[1], f"EXPLAIN (COSTS off) {BY_STATE}"))
    assert "orders_state" in str(run(clients[1], f"EXPLAIN {BY_STATE} AND true"))
    assert run(clients[1], "SHOW cairn.avoid_indexes") == [("",)]
    stored = [(query_id, "cairn.avoid_indexes", "small_pkey, ORDERS_STATE", text),
              (query_id, "cairn.statement_memory", "64MB", text)]
    assert run(owner, "SELECT * FROM cairn.query_settings()") == stored
    assert run(session(clerk), "SELECT DISTINCT query FROM cairn.query_settings()") == [(None,)]

    branch = session(environment(cairn(shop, "branch", "create", "copy")))
    assert run(branch, "SELECT * FROM cairn.query_settings()") == stored
    assert "orders_state" not in str(run(branch, f"EXPLAIN {BY_STATE}"))
    run(owner, f"SELECT cairn.reset_query_settings({query_id}, 'cairn.avoid_indexes')")
    wait_until(lambda: all_read(0), "all nodes use the index again")
    assert run(owner, "SELECT * FROM cairn.query_settings()") == stored[1:]
    run(owner, f"SELECT cairn.reset_query_settings({query_id})")
    assert fails(owner, f"SELECT cairn.reset_query_settings({query_id})") == "42704"
    assert run(owner, "SELECT * FROM cairn.query_settings()") == []


def names_a_hot_key():
    done = threading.Event()

    def read():
        sql = session(shop, 0)
        while not done.is_set():
            run(sql, "DO 'BEGIN FOR i IN 1..200 LOOP PERFORM FROM customers WHERE id = 77; END LOOP; END'")

    hottest = "SELECT object, key FROM cairn.hot_keys() LIMIT 1"
    watcher = add_user("watcher", "pg_monitor")
    run(owner, "GRANT CONNECT ON DATABASE cairn TO watcher")
    reader = threading.Thread(target=read)
    reader.start()
    try:
        wait_until(lambda: run(owner, hottest) == [("table public.customers", "id = 77")], "the key is the hottest")
        wait_until(lambda: "id = 77 in table public.customers" in cairn(shop, "hot"), "cairn hot names it")
        assert "id = 77" in [key.get("values") for key in json.loads(cairn(shop, "hot", "--json"))["keys"]]
        assert run(session(watcher), "SELECT DISTINCT key FROM cairn.hot_keys()") == [("(hidden)",)]
        assert "id = 77" not in cairn(watcher, "hot", "--json") + cairn(watcher, "advise", "capacity")
        assert run(owner, "SELECT count(*), sum(reads_per_s) > 0 FROM cairn.node_load()") == [(3, True)]
        assert run(owner, "SELECT sum(share) BETWEEN 0.99 AND 1.01 FROM cairn.hot_partitions()") == [(True,)]
        assert "customers" not in cairn(root, "sql", "SELECT * FROM cairn.hot_keys()")
        assert json.loads(cairn(shop, "advise", "capacity", "--json"))["capacity"][0]["advice"]
        assert fails(session(clerk), "SELECT * FROM cairn.advise_capacity()") == "42501"
    finally:
        done.set()
        reader.join()


def names_a_lock():
    holder, waiter = session(shop, 0), session(shop, 1)
    run(holder, "BEGIN; SELECT FROM small WHERE id = 3 FOR UPDATE")
    waiting = threading.Thread(target=run, args=(waiter, "SELECT FROM small WHERE id = 3 FOR UPDATE"))
    waiting.start()
    try:
        wait_until(lambda: "lock on table public.small, id = 3\n" in cairn(shop, "locks"), "cairn locks names the row")
    finally:
        run(holder, "COMMIT")
        waiting.join()


with tempfile.TemporaryDirectory() as directory:
    cairn({}, "cert", "127.0.0.1", "--dir", directory)
    with Cluster(CAIRN, 3, [*PATIENT, "--tls", f"{directory}/127.0.0.1"]) as cluster:
        address = cluster.nodes[1].address
        cairn({"CAIRN_ADDRESS": address, "CAIRN_TLS": f"{directory}/127.0.0.1"}, "sql",
              f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
        root = {"CAIRN_ADDRESS": address, "CAIRN_TLS": f"{directory}/127.0.0.1/ca.crt", "CAIRN_USER": "root",
                "CAIRN_PASSWORD": PASSWORD}
        shop = environment(cairn(root, "project", "create", "shop"))
        owner = session(shop)
        run(owner, SCHEMA)
        run(owner, "ANALYZE")
        clerk = add_user("clerk", "SELECT ON small")
        advice_can_be_followed(survives_restart(advises_indexes()))
        for part in planning_runs_no_code, mends_a_plan, names_a_hot_key, names_a_lock:
            print(part.__name__, flush=True)
            part()
