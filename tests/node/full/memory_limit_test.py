#!/usr/bin/python3
"""Loads, reports, 1,000 clients and a backup together ask for several GiB. A node stays within its limit of 1 GiB.

It may refuse work, with an error of class 53. But it takes each write when it is tried again, though the open
transactions together are larger than its memory, and what it has acknowledged is there.
"""
# SPDX-License-Identifier: Apache-2.0
import collections
import os
import random
import re
import resource
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until

LIMIT_MIB = 1024
CLIENTS, LOADERS, REPORTERS = 1000, 3, 3
WIDE_ROWS, LOADED_ROWS, WRITTEN_ROWS = 30000, 50000, 150
SCANNED_ROWS, COMMITS_ONE_IN = 1000, 20
outcomes = collections.Counter()
counting = threading.Lock()


def connect():
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def count(kind, outcome):
    with counting:
        outcomes[kind, outcome] += 1


def attempt(kind, sql, statement):
    """False if the node has refused the statement for a lack of resources."""
    try:
        sql.execute(statement)
    except psycopg2.Error as error:
        assert (error.pgcode or "").startswith("53"), (kind, error.pgcode, error)
        count(kind, error.pgcode)
        return False
    count(kind, "done")
    return True


def insist(kind, sql, statement):
    deadline = time.monotonic() + 5 * PATIENCE_SECONDS
    while not attempt(kind, sql, statement):
        assert time.monotonic() < deadline, f"the node never takes a {kind}"
        sql.execute("ROLLBACK")
        time.sleep(random.uniform(0, 10))  # as a client backs off


def load(number, sql):
    insist("load", sql, f"INSERT INTO loaded_{number} SELECT i, i * 7919 % 10007, repeat(md5(i::text), 32) "
                        f"FROM generate_series(1, {LOADED_ROWS}) i")


def report(sql):
    insist("report", sql, "SELECT count(*) FROM (SELECT DISTINCT v FROM wide ORDER BY v) sorted")
    assert sql.fetchone() == (WIDE_ROWS,)


def client(number, sql):
    """All hold 1.2 MB of writes at once. Then a few commit, and the others sort 2 MB each."""
    write = (f"BEGIN; INSERT INTO written SELECT {number}, i, repeat(md5(i::text), 250) "
             f"FROM generate_series(1, {WRITTEN_ROWS}) i")
    try:
        insist("write", sql, write)
        all_clients.wait()
    except BaseException:
        all_clients.abort()
        raise
    if number % COMMITS_ONE_IN == 0:
        if not attempt("commit", sql, "COMMIT"):
            insist("commit", sql, write + "; COMMIT")
        return
    first = number * 37 % (WIDE_ROWS - SCANNED_ROWS)
    if attempt("scan", sql, "SELECT count(*) FROM (SELECT DISTINCT v FROM wide "
                            f"WHERE k > {first} AND k <= {first + SCANNED_ROWS} ORDER BY v) sorted"):
        assert sql.fetchone() == (SCANNED_ROWS,)
    sql.execute("ROLLBACK")


def cairn(*words):
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "CAIRN_"))}
    done = subprocess.run([node.binary, *words], capture_output=True, text=True, env=environment)
    assert done.returncode == 0, done


def peak_mib():
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) // 1024


def show_account():
    memory = node.status().get("memory", {})
    parts = [f"{name} {part['used_bytes'] >> 20}/{part['granted_bytes'] >> 20}"
             for name, part in memory.items() if isinstance(part, dict) and part["used_bytes"] >> 20]
    print(f"{node.resident_mib():.0f} MiB, pressure {memory.get('pressure')}:", *parts,
          f"other {memory.get('other_bytes', 0) >> 20}", flush=True)


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
OPTIONS = ["--memory-limit", f"{LIMIT_MIB}MiB", "--shards", "2", "--stores", "4", *PATIENT]
with Cluster(sys.argv[1], 1, OPTIONS) as cluster:
    node = cluster.nodes[0]
    admin = connect()
    admin.execute("CREATE TABLE wide (k int PRIMARY KEY, v text)")
    admin.execute("CREATE TABLE written (client int, k int, v text, PRIMARY KEY (client, k))")
    for i in range(LOADERS):
        admin.execute(f"CREATE TABLE loaded_{i} (k int PRIMARY KEY, n int, v text); CREATE INDEX ON loaded_{i} (n)")
    admin.execute(f"INSERT INTO wide SELECT i, repeat(md5(i::text), 64) FROM generate_series(1, {WIDE_ROWS}) i")
    sessions = [connect() for _ in range(CLIENTS + LOADERS + REPORTERS)]
    all_clients = threading.Barrier(CLIENTS, timeout=5 * PATIENCE_SECONDS)
    place = cluster.directory / "backup"
    with ThreadPoolExecutor(len(sessions) + 1) as pool:
        others = [pool.submit(load, i, sessions.pop()) for i in range(LOADERS)]
        others += [pool.submit(report, sessions.pop()) for _ in range(REPORTERS)]
        others.append(pool.submit(cairn, "backup", "create", "--to", place, "--address", node.address))
        clients = [pool.submit(client, i, sql) for i, sql in enumerate(sessions)]
        while not all(task.done() for task in clients + others):
            show_account()
            time.sleep(5)
    print(f"at most {peak_mib()} MiB;", dict(outcomes))
    failures = [task.exception() for task in clients + others if task.exception()]
    assert not failures, [error for error in failures if not isinstance(error, threading.BrokenBarrierError)][:5]
    assert peak_mib() < LIMIT_MIB
    assert outcomes["scan", "done"] > 0

    wait_until(lambda: node.status()["memory"]["pressure"] == "none", "the pressure ends")
    sql = connect()
    sql.execute("SELECT count(*) FROM written")
    assert sql.fetchone() == (CLIENTS // COMMITS_ONE_IN * WRITTEN_ROWS,)
    for i in range(LOADERS):
        sql.execute(f"SELECT count(*) FROM loaded_{i}")
        assert sql.fetchone() == (LOADED_ROWS,)
    cairn("backup", "verify", "--from", place)
