#!/usr/bin/python3
"""The console draws the pipelines of views and topologies. A second argument is for screenshots."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import time
from pathlib import Path

from cluster import Cluster
from statements import connect, run

ODD = "<img src=x> it's"


def start(name, *stages):
    code, answer = node.http("POST", "/api/jobs",
                             json.dumps({"type": "topology", "topology": {"name": name, "stages": stages}}))
    assert code == 200, answer
    return json.loads(answer)["id"]


with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    db = connect(node.port)
    for statement in (
            "SELECT cairn.create_topic('orders')", "CREATE TABLE gone (n int)",
            "CREATE TABLE prices (item int PRIMARY KEY, price int); INSERT INTO prices VALUES (0, 3), (1, 5)",
            "CREATE VIEW listed AS SELECT * FROM prices WHERE price::text <> 'read_topic(''decoy'')'",
            """CREATE MATERIALIZED VIEW priced WITH (continuous) AS
               SELECT item, price FROM read_topic('orders') AS o (item int) JOIN listed USING (item)""",
            """CREATE MATERIALIZED VIEW totals WITH (continuous, topic = 'totals') AS
               SELECT item, sum(price) FROM priced GROUP BY item""",
            f"""CREATE MATERIALIZED VIEW quotients WITH (continuous) AS
                SELECT 1 / n FROM read_stream($${ODD}$$) AS s (n int)"""):
        run(db, statement)
    start("halves", {"name": "in", "topic": "orders"},
          {"name": "halve", "input": "in", "columns": {"item": "int"}, "sql": "SELECT 2 / item AS half FROM input"},
          {"name": "out", "input": "halve", "topic": "halves"})
    start("stuck", {"name": "waits", "stream": ODD},
          {"name": "broken", "input": "waits", "sql": "INSERT INTO gone SELECT 1 FROM input"})
    paused = start("resting", {"name": "first", "stream": "a"}, {"name": "second", "input": "first", "stream": "b"})
    assert node.http("POST", f"/api/jobs/{paused}/pause", "{}")[0] == 200
    run(db, "DROP TABLE gone")
    run(db, f"""SELECT cairn.add_to_stream('default', $${ODD}$$::text, '{{"n": "0"}}')""")
    with subprocess.Popen(["node", Path(__file__).parent.parent / "pipelines.mjs", node.address, ODD,
                           *sys.argv[2:]]) as browser:
        while browser.poll() is None:
            run(db, """SELECT cairn.produce('orders', NULL, '{"item": ' || n % 2 || '}')
                       FROM generate_series(1, 4) n""")
            time.sleep(0.2)
    assert browser.returncode == 0
