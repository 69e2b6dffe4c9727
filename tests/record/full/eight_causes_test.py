#!/usr/bin/python3
"""Plants eight causes of slowness in a project on five nodes, one after another. An hour later by the nodes' clocks,
and after a restart, `cairn why` names each, and none of them for a calm time. It still does when the intervals have
been merged, and after 14 days the record is gone. No value of the data is in it."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
# test-kind: alone
import random
import struct
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("lib", "record")]
from cluster import PATIENT, Cluster, wait_until  # noqa: E402
from projects import create_project  # noqa: E402
from records import command, unpacked, why, window  # noqa: E402
from statements import connect, run  # noqa: E402

MARKER = "zq7marker"
HOUR, DAY = 3600, 86400
CALM_SECONDS, INCIDENT_SECONDS, PAUSE_SECONDS = 40, 15, 10
ROWS = 40000
SCHEMA = f"""
CREATE TABLE orders (id int PRIMARY KEY, customer int, note text);
INSERT INTO orders SELECT g, g % 10000, '{MARKER}' || g FROM generate_series(1, {ROWS}) g;
CREATE INDEX orders_customer ON orders (customer);
CREATE TABLE visits (id int PRIMARY KEY, page int, note text);
INSERT INTO visits SELECT g, g % 10000, '{MARKER}' || g FROM generate_series(1, {ROWS}) g;
CREATE INDEX visits_page ON visits (page);
CREATE TABLE counters (name text PRIMARY KEY, n int);
INSERT INTO counters SELECT '{MARKER}' || g, 0 FROM generate_series(0, 999) g;
CREATE TABLE accounts (id int PRIMARY KEY, balance int);
INSERT INTO accounts SELECT g, 0 FROM generate_series(0, 999) g;
CREATE TABLE readings (id int PRIMARY KEY, n int) WITH (partitioning = 'range', split_at = '1000, 2000, 3000, 4000');
INSERT INTO readings SELECT g, 0 FROM generate_series(0, 4999) g;
CREATE EXTENSION pg_cron;
ANALYZE"""


def by_customer():
    return f"SELECT max(note) FROM orders WHERE customer = {random.randrange(10000)} AND note <> '{MARKER}'"


def by_page():
    return f"SELECT max(note) FROM visits WHERE page = {random.randrange(10000)} AND note <> '{MARKER}'"


def report():
    return "SELECT count(*) FROM (SELECT md5(g::text) FROM generate_series(1, 20000) g ORDER BY 1 OFFSET 0) s"


def count(names=1000):
    return f"UPDATE counters SET n = n + 1 WHERE name = '{MARKER}{random.randrange(names)}'"


def pay(accounts=1000):
    return f"UPDATE accounts SET balance = balance + 1 WHERE id = {random.randrange(accounts)}"


def measure(sensors=5000):
    return f"UPDATE readings SET n = n + 1 WHERE id = {random.randrange(sensors)}"


def session(index=0):
    return connect(cluster.nodes[index % 5].port, **shop.login)


def load(seconds, *clients, pause=0.0, setting=None):
    """Each client makes its next statement."""
    def client(index):
        connection = session(index)
        if setting:
            run(connection, setting)
        while time.monotonic() < end:
            run(connection, clients[index]())
            time.sleep(pause)
        connection.close()

    end = time.monotonic() + seconds
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(client, range(len(clients))))


def calm(seconds):
    reports = threading.Thread(target=load, args=(seconds, report), kwargs={"pause": 1})
    reports.start()
    load(seconds, by_customer, by_page, count, pay, measure, measure, pause=0.02)
    reports.join()


def lose_index():
    run(admin, "DROP INDEX orders_customer")
    # From the column cache, a scan of so small a table is as quick as the index.
    load(INCIDENT_SECONDS, by_customer, pause=0.02, setting="SET cairn.cache_tables = never")


def change_plan():
    load(INCIDENT_SECONDS, by_page, pause=0.02, setting="SET enable_indexscan = off; SET cairn.cache_tables = never")


def spill():
    load(INCIDENT_SECONDS, report, setting="SET cairn.statement_memory = '1MB'")


def hold_lock():
    holder = session(4)
    run(holder, "BEGIN; UPDATE accounts SET balance = 0 WHERE id < 3")
    release = threading.Timer(INCIDENT_SECONDS, run, (holder, "COMMIT"))
    release.start()
    load(INCIDENT_SECONDS, *[lambda: pay(3)] * 4)
    release.join()


def heat_key():
    load(INCIDENT_SECONDS, *[lambda: count(1)] * 12)


def skew():
    load(INCIDENT_SECONDS, *[lambda: measure(1000)] * 24)


def slow_down_disk():
    set_faults(cluster.nodes[0], sync_seconds=1)
    load(INCIDENT_SECONDS, pay, count, measure, measure, pause=0.02)
    set_faults(cluster.nodes[0])


def fail_job():
    run(admin, "SELECT cron.schedule('nightly', '2 seconds', 'SELECT note::int FROM orders WHERE id = 1')")
    wait_until(lambda: run(admin, "SELECT count(*) > 2 FROM cron.job_run_details WHERE status = 'failed'")[0][0],
               "the job has failed three times")
    run(admin, "SELECT cron.unschedule('nightly')")


# Each cause, how it is planted, and what its answer must say.
PLANTED = {
    "lost index": (lose_index, {"object": "orders_customer", "summary": "dropped by app"}),
    "changed plan": (change_plan, {"query": "FROM visits", "summary": "all of visits"}),
    "spill": (spill, {"query": "md5"}),
    "lock": (hold_lock, {"object": "accounts", "summary": "idle in transaction after UPDATE accounts SET balance"}),
    "hot key": (heat_key, {"object": "counters"}),
    "skew": (skew, {"object": "readings"}),
    "slow disk": (slow_down_disk, {"summary": "node 1 "}),
    "failing job": (fail_job, {"object": "nightly", "summary": "22P02, invalid_text_representation"}),
}


def set_faults(node, sync_seconds=0, clock_seconds=0):
    with open(node.variables["FAULTS_FILE"], "r+b") as file:
        file.write(struct.pack("qqqq", sync_seconds, clock_seconds, 0, 0))


def restart(later):
    for node in cluster.nodes:
        node.stop()
        set_faults(node, clock_seconds=later)
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        node.wait_ready()
    cluster.wait_healthy()


def causes(began, ended):
    def whole_answer():
        answer = why(cluster.nodes[3], shop, *window(began, ended))
        return answer if not answer["missing_nodes"] else None

    return wait_until(whole_answer, "all nodes answer")["causes"]


def timed(action, *arguments):
    began = time.time()
    action(*arguments)
    ended = time.time()
    time.sleep(PAUSE_SECONDS)  # so that no interval of the record has two incidents
    return began, ended


def check_each_is_named():
    for name, when in {"calm": calm_time, **times}.items():
        print(f"== {name}", command(cluster.nodes[0], shop, *window(*when)).stdout, sep="\n", flush=True)
    for name, (_, expected) in PLANTED.items():
        found = causes(*times[name])
        named = [cause for cause in found if cause["cause"] in PLANTED]
        assert named and named[0]["cause"] == name, (name, found)
        assert all(text in named[0][field] for field, text in expected.items()), (name, named[0])
    assert not [cause for cause in causes(*calm_time) if cause["cause"] in PLANTED], causes(*calm_time)


with Cluster(sys.argv[1], 0, PATIENT) as cluster:  # patient, because of the slow disk
    for number in range(5):
        member = cluster.new_node()
        faults = cluster.directory / f"faults-{number}"
        faults.write_bytes(bytes(32))
        member.variables = {"LD_PRELOAD": str(cluster.binary.with_name("faults_preload.so")),
                            "FAULTS_FILE": str(faults)}
        member.start()
        member.wait_ready()
    cluster.wait_healthy()
    shop, other = create_project(cluster.nodes[0], "shop"), create_project(cluster.nodes[0], "other")
    admin = session()
    for statement in SCHEMA.split(";"):
        run(admin, statement)
    calm(CALM_SECONDS)
    calm_time = timed(calm, INCIDENT_SECONDS)
    times = {name: timed(plant) for name, (plant, _) in PLANTED.items()}
    everything = times["lost index"][0], times["failing job"][1]

    restart(HOUR)
    check_each_is_named()
    assert {cause["cause"] for cause in why(cluster.nodes[1], other, *window(*everything))["causes"]} <= {
        "slow disk", "node"}, "another project sees only what concerns the nodes"
    for member in cluster.nodes:
        assert b"UPDATE accounts" in unpacked(member) and MARKER.encode() not in unpacked(member)

    restart(13 * DAY)
    wait_until(lambda: all(len(list((node.directory / "record").glob("*-0"))) == 1 for node in cluster.nodes),
               "the old intervals are merged")
    merged = {cause["cause"] for cause in causes(*everything)}
    assert merged >= {"lost index", "changed plan", "spill", "lock", "failing job"}, merged

    restart(15 * DAY)
    wait_until(lambda: not any(b"UPDATE accounts" in unpacked(node) for node in cluster.nodes),
               "the old files are gone")
