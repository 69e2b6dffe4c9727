#!/usr/bin/python3
"""Schedules, and what topologies and views have gained after 0.4.0, are refused until cluster version 6."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
import tarfile

from fixture import FIXTURES, OPTIONS, key_options
from cluster import Cluster, Node, wait_until
from statements import connect, fails, run
from steps import must_run

EVENTS = "read_stream('none') AS s (n int, at timestamp), tumble(at, '1 hour')"
WINDOWS = f"SELECT window_end, count(*) FROM {EVENTS} GROUP BY 1"
VIEW_OPTIONS = ["paused", "on_error = skip", "on_lost_input = fail", "start_at = latest", "idle_timeout = '1 s'",
                "emit = final", "retention = '1 day'", "store_rows = off, topic = 'out'",
                "topic = 'out', topic_key = window_end, topic_format = upsert"]
VIEW_CHANGES = [
    """CREATE MATERIALIZED VIEW looks_up WITH (continuous, lookup = looked_up) AS
       SELECT n FROM read_stream('none') AS s (n int) JOIN looked_up USING (n)""",
    *(f"ALTER MATERIALIZED VIEW earlier {change}" for change in
      ("SET (paused)", "RESET (paused)", "SET (on_error = skip)", "SET (watermark = '1 s')", "SET (spread_rows = 5)")),
    f"CALL cairn.replace_view('earlier', $${WINDOWS.replace('GROUP', 'WHERE n > 0 GROUP')}$$)",
    "CALL cairn.refresh_view('earlier')"]


def topology(**source):
    return {"type": "topology", "topology": {"name": next(iter(source.values())), "stages": [
        {"name": "in", **source}, {"name": "out", "input": "in", "stream": "copied"}]}}


def post(path, body):
    code, answer = node.http("POST", f"/api/jobs{path}", json.dumps(body))
    return code, json.loads(answer)


def check_features(are_there):
    for path, body in [("", topology(topic="copied")), ("", topology(stream="timed", time=1)), (f"/{job}/pause", {}),
                       (f"/{job}/replace", topology(stream="original")), (f"/{job}/resume", {})]:
        code, answer = post(path, body)
        assert code == 200 if are_there else "needs cluster version 6" in answer["error"], (path, answer)
    for statement in ("CREATE EXTENSION pg_cron",
                      """SELECT cairn.run_job('{"type": "sql", "sql": "DO $$BEGIN END$$"}')"""):
        assert fails(session, statement) == (None if are_there else "0A000"), statement
    for number, options in enumerate(VIEW_OPTIONS):
        statement = (f"CREATE MATERIALIZED VIEW new{number} WITH (continuous, watermark = '0', {options}) AS "
                     + ("SELECT n FROM " + EVENTS if "store_rows" in options else WINDOWS))
        assert fails(session, statement) == (None if are_there else "0A000"), statement
    for statement in VIEW_CHANGES:
        assert fails(session, statement) == (None if are_there else "0A000"), statement


def add_and_await(count):
    must_run(node, "redis default XADD original * n 1")
    wait_until(lambda: run(session, "SELECT count(*) FROM read_stream('copied') AS s (n int)") == [(count,)],
               "the entry is copied")


with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    with tarfile.open(FIXTURES / "version-5.tar.xz") as archive:
        archive.extractall(cluster.directory)
    options = key_options(cluster)
    node = Node(cluster.binary, cluster.directory / "restored", cluster.options + options + ["--hold-upgrade"])
    cluster.nodes.append(node)
    must_run(node, f"cairn restore --from {min(cluster.directory.glob('*/checkpoints/*'))} --data {node.directory} "
                   + " ".join(["--without-large-files", *options]))
    node.start()
    node.wait_ready()
    session = connect(node.port)
    run(session, "SELECT cairn.create_topic('copied')")
    run(session, f"""CREATE TABLE looked_up (n int PRIMARY KEY);
                     CREATE MATERIALIZED VIEW earlier WITH (continuous, watermark = '0') AS {WINDOWS}""")
    job = post("", topology(stream="original"))[1]["id"]
    add_and_await(1)
    check_features(False)
    must_run(node, f"cairn upgrade finish --address {node.address}")
    wait_until(lambda: node.status()["cluster_version"] >= 6, "the cluster version has risen")
    check_features(True)
    add_and_await(2)
