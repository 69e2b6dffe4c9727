#!/usr/bin/python3
"""The console's pages of diagnosis in Chromium, for a project on two nodes. A second argument is for screenshots."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import threading
import time
from pathlib import Path

from cluster import Cluster, wait_until
from projects import create_project
from statements import connect, fails, run

PASSWORD = "a-password"
LOOKUP = ('SELECT count(*) AS "<img src=x onerror=window.injected=1>" FROM orders '
          "WHERE customer = 7 AND md5(note) <> ''")


def look_up_slowly():
    connection = connect(cluster.nodes[0].port, **shop.login)
    run(connection, "SET cairn.cache_tables = never")
    while not is_over.wait(0.5):
        run(connection, LOOKUP)


def lose_an_index():
    """A young record compares its second half with its first. So the fast runs are many, and the slow ones go on."""
    for _ in range(20):
        for _ in range(50):
            run(app, LOOKUP)
        time.sleep(0.5)
    run(app, "DROP INDEX orders_customer")
    slow_client.start()
    found = """SELECT 1 FROM cairn.why(now(), '30 min') w, cairn.slower() s
               WHERE cause = 'lost index' AND s.queryid = w.queryid AND plan_changed"""
    wait_until(lambda: run(app, found), "the record has the lost index")


def hold_a_lock():
    holder, waiter = (connect(node.port, **shop.login) for node in cluster.nodes)
    [[pid]] = run(holder, "SELECT pg_backend_pid()")
    run(holder, "BEGIN; UPDATE orders SET note = '' WHERE id = 1")
    waiting = threading.Thread(target=run, args=(waiter, "DELETE FROM orders WHERE id = 1"))
    waiting.start()
    wait_until(lambda: run(app, "SELECT 1 FROM cairn.why(now(), '30 min') WHERE cause = 'lock'"), "the lock is a cause")
    run(holder, "COMMIT")
    waiting.join()
    return pid


def fail():
    assert fails(app, "SET LOCAL statement_timeout = 20; SELECT pg_sleep(60)") == "57014"
    run(app, "CREATE EXTENSION pg_cron")
    run(app, "SELECT cron.schedule('nightly', '1 seconds', 'SELECT note::date FROM orders WHERE id = 2')")
    wait_until(lambda: run(app, "SELECT 1 FROM cairn.failures() WHERE job ~ 'nightly'"), "the job has failed")
    run(app, "SELECT cron.unschedule('nightly')")


is_over, slow_client = threading.Event(), threading.Thread(target=look_up_slowly, daemon=True)
with Cluster(sys.argv[1], 2) as cluster:
    shop = create_project(cluster.nodes[0], "shop")
    app = connect(cluster.nodes[0].port, **shop.login)
    run(app, "CREATE TABLE orders (id int PRIMARY KEY, customer int, note text)")
    run(app, "INSERT INTO orders SELECT g, g, 'note ' || g FROM generate_series(1, 50000) g")
    run(app, "CREATE INDEX orders_customer ON orders (customer); ANALYZE orders")
    run(app, f"CREATE USER clerk PASSWORD '{PASSWORD}'; GRANT SELECT ON orders TO clerk")
    lose_an_index()
    fail()
    holder_pid = hold_a_lock()
    body = json.dumps({"name": "root", "password": PASSWORD, "roles": ["admin"]})
    assert cluster.nodes[1].http("POST", "/api/users/create", body)[0] == 200
    given = {"origin": f"http://{cluster.nodes[1].address}", "holder": holder_pid, "time": 1000 * int(time.time()),
             "passwords": {"root": PASSWORD, "clerk~shop": PASSWORD, shop.user: shop.password},
             "screenshots": "".join(sys.argv[2:])}
    subprocess.run(["node", Path(__file__).parent.parent / "diagnosis.mjs", json.dumps(given)], check=True)
    is_over.set()
    slow_client.join()
    assert run(app, "SELECT 1 FROM pg_indexes WHERE tablename = 'orders' AND indexdef ~ 'customer'")
