#!/usr/bin/python3
"""Partitions of two seconds come and go on three nodes, under inserts, kills and jumps of the clock.

The second argument is the number of periods. From 1000 on, which take 40 minutes, it also checks that nothing grows.
sim/scenario/ageing_test.c runs as many."""
# test-build: release faults_preload
# test-retry: no, it checks that no young row goes
# SPDX-License-Identifier: Apache-2.0
import itertools
import statistics
import struct
import sys
import threading
import time

import psycopg2
from cluster import PATIENT, Cluster, wait_until

PERIOD_S, KEEP_S, FAULT_EVERY = 2, 10, 8
PERIODS = int(sys.argv[2]) if len(sys.argv) > 2 else 64
LONG_RUN_PERIODS = 1000
GROWTH_MAX = 1.25
LOG_MIB_MAX = 16 + 2  # of a store with few writes: the size that its log fills once and then reuses, and one segment


def session(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True

    def run(statement):
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None
    return run


def insert(node, sent, is_over):
    """Any error fails the test, as this node is never killed."""
    run = session(node)
    while not is_over.wait(0.02):
        began = time.monotonic()
        run(f"INSERT INTO events VALUES ({len(sent)}, now())")
        sent.append(began)


def check_young_rows(run, sent):
    """By this machine's monotonic clock."""
    count = len(sent)
    oldest = run(f"SELECT coalesce(max(id), -1) FROM generate_series({max(count - 1000, 0)}, {count - 1}) id "
                 "WHERE id NOT IN (SELECT id FROM events)")
    assert oldest < 0 or time.monotonic() - sent[oldest] > KEEP_S - 0.1, f"row {oldest} has gone early"


def cpu_seconds(node):
    return node.metric("process_cpu_seconds_total")


def measure(node, run):
    files = {"MiB of logs": node.disk_mib("*.seg") + node.disk_mib("*.tmp"),
             "MiB of engines": node.disk_mib("*.sst"),
             "MiB of record": node.disk_mib("*-*-*")}
    return files | {"MiB of other files": node.disk_mib() - sum(files.values()),
                    "partitions": run("SELECT partitions FROM cairn.ageing"),
                    "relations": run("SELECT count(*) FROM pg_class"),
                    "KiB in the database": run("SELECT pg_database_size(current_database())") / 1024}


def check_nothing_grows(samples, stores):
    """Compares the first two fifths with the last two. Each spans the 12 minutes between two compactions.

    The record is left out, because it is meant to grow for 14 days."""
    part = 2 * len(samples) // 5
    assert max(sample["MiB of logs"] for sample in samples) <= stores * LOG_MIB_MAX
    for name in sorted(samples[0].keys() - {"MiB of logs", "MiB of record"}):
        summary = max if name == "MiB of engines" else statistics.median
        early, late = (summary(sample[name] for sample in some) for some in (samples[:part], samples[-part:]))
        print(f"{name}: first {early:.4g}, then {late:.4g}")
        assert late <= GROWTH_MAX * early, f"{name}: grew from {early:.4g} to {late:.4g}"


def main():
    cluster = Cluster(sys.argv[1], nodes=3, options=[*PATIENT, "--undo-retention", "5s", "--snapshot-history", "5s"])
    offsets, ended_cpu_s, samples = {}, [], []

    def set_clock(path, offset_s):
        offsets[path] = offset_s
        with open(path, "r+b" if path.exists() else "wb") as file:
            file.write(struct.pack("qq", 0, offset_s))

    def variables():
        path = cluster.directory / f"faults-{len(offsets)}"
        set_clock(path, 0)
        return {"LD_PRELOAD": str(cluster.binary.with_name("faults_preload.so")), "FAULTS_FILE": str(path)}

    def cluster_cpu_seconds():
        """Of all nodes, as the work moves with the leaders."""
        return sum(ended_cpu_s) + sum(map(cpu_seconds, cluster.nodes))

    def kill(node):
        ended_cpu_s.append(cpu_seconds(node))
        node.kill()
        time.sleep(PERIOD_S)
        node.start()

    def jump(paths, seconds):
        for path in paths:
            set_clock(path, offsets[path] + seconds)

    def jump_one():
        jump(list(offsets)[:1], 3600)
        time.sleep(PERIOD_S)
        jump(list(offsets)[:1], -3600)

    cluster.variables = variables
    with cluster:
        steady, sent, is_over = cluster.nodes[2], [], threading.Event()
        run = session(steady)
        run("CREATE TABLE events (id int, at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at) "
            f"WITH (partition_every = '{PERIOD_S} s', keep = '{KEEP_S} s')")
        writer = threading.Thread(target=insert, args=(steady, sent, is_over))
        writer.start()
        faults = itertools.cycle([lambda: kill(cluster.nodes[0]), lambda: jump(list(offsets), 600),
                                  lambda: None, lambda: kill(cluster.nodes[1]), jump_one])
        cpu_s, own_s = cluster_cpu_seconds(), time.process_time()
        try:
            for period in range(1, PERIODS + 1):
                time.sleep(PERIOD_S)
                check_young_rows(run, sent)
                if period % FAULT_EVERY != 0:
                    continue
                # This process always does the same work, so the ratio holds when the machine's speed changes.
                spent_s, own_spent_s = cluster_cpu_seconds() - cpu_s, time.process_time() - own_s
                cpu_s, own_s = cpu_s + spent_s, own_s + own_spent_s
                samples.append(measure(steady, run) | {"times the client's CPU time": spent_s / own_spent_s})
                print(f"period {period}: {len(sent)} inserts, {spent_s:.2f} CPU seconds",
                      *(f"{value:.4g} {name}" for name, value in samples[-1].items()), sep=", ", flush=True)
                cluster.wait_healthy()
                next(faults)()
        finally:
            is_over.set()
            writer.join()
        wait_until(lambda: run("SELECT count(*) FROM events") == 0 and
                   run("SELECT partitions FROM cairn.ageing") <= KEEP_S // PERIOD_S + 6, "all old partitions have gone")
        if PERIODS >= LONG_RUN_PERIODS:
            check_nothing_grows(samples, len(list(steady.directory.glob("store-*"))))


if __name__ == "__main__":
    main()
