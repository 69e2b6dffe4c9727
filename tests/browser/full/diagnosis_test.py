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


def lose_an_index():
    """A young record compares its second half with its first, so the slow runs go on until it has the difference."""
    def is_found():
        for _ in range(5):
            run(app, LOOKUP)
        return run(app, """SELECT FROM cairn.why(now(), '30 min') w, cairn.slower() s
                           WHERE cause = 'lost index' AND s.queryid = w.queryid AND plan_changed""")

    until = time.monotonic() + 30
    while time.monotonic() < until:
        run(app, LOOKUP)
        time.sleep(0.05)
    run(app, "DROP INDEX orders_customer; SET cairn.cache_tables = never")
    wait_until(is_found, "the record has the lost index")


def hold_a_lock():
    holder, waiter = (connect(node.port, **shop.login) for node in cluster.nodes)
    [[pid]] = run(holder, "SELECT pg_backend_pid()")
    run(holder, "BEGIN; UPDATE orders SET note = '' WHERE id = 1")
    waiting = threading.Thread(target=run, args=(waiter, "DELETE FROM orders WHERE id = 1"))
    waiting.start()
    wait_until(lambda: run(app, "SELECT FROM cairn.why(now(), '30 min') WHERE cause = 'lock'"), "the lock is a cause")
    run(holder, "COMMIT")
    waiting.join()
    return pid


def fail():
    assert fails(app, "SET LOCAL statement_timeout = 20; SELECT pg_sleep(60)") == "57014"
    run(app, "CREATE EXTENSION pg_cron")
    run(app, "SELECT cron.schedule('nightly', '1 seconds', 'SELECT note::date FROM orders WHERE id = 2')")
    wait_until(lambda: run(app, "SELECT FROM cairn.failures() WHERE job ~ 'nightly'"), "the job has failed")
    run(app, "SELECT cron.unschedule('nightly')")


with Cluster(sys.argv[1], 2) as cluster:
    shop = create_project(cluster.nodes[0], "shop")
    app = connect(cluster.nodes[0].port, **shop.login)
    run(app, "CREATE TABLE orders (id int PRIMARY KEY, customer int, note text)")
    run(app, "INSERT INTO orders SELECT g, g, 'note ' || g FROM generate_series(1, 20000) g")
    run(app, "CREATE INDEX orders_customer ON orders (customer); ANALYZE orders")
    run(app, f"CREATE USER clerk PASSWORD '{PASSWORD}'; GRANT SELECT ON orders TO clerk")
    fail()
    holder_pid = hold_a_lock()
    lose_an_index()
    body = json.dumps({"name": "root", "password": PASSWORD, "roles": ["admin"]})
    assert cluster.nodes[1].http("POST", "/api/users/create", body)[0] == 200
    given = {"origin": f"http://{cluster.nodes[1].address}", "holder": holder_pid, "time": 1000 * int(time.time()),
             "passwords": {"root": PASSWORD, "clerk~shop": PASSWORD, shop.user: shop.password},
             "screenshots": "".join(sys.argv[2:])}
    subprocess.run(["node", Path(__file__).parent.parent / "diagnosis.mjs", json.dumps(given)], check=True)
    assert run(app, "SELECT FROM pg_indexes WHERE tablename = 'orders' AND indexdef ~ 'customer'")
