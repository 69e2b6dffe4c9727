#!/usr/bin/python3
"""Beside a node of 0.4.0, the oversight of projects is refused by name, and the released outputs still work."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import json
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from projects import create_project
from statements import connect, fails, run

sys.path.append(str(Path(__file__).resolve().parents[1]))
from released import RELEASE_COMMITS, released_binary  # noqa: E402

REFUSAL = "until all nodes are upgraded"


def restart_upgraded(node):
    node.stop()
    node.binary = Path(sys.argv[1]).resolve()
    node.start()
    cluster.wait_healthy()


def cairn(*words):
    done = subprocess.run([new.binary, *words, "--address", new.address], capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


def hot_status():
    new.login = (shop.user, shop.password)
    status, _ = new.http("GET", "/api/project/hot")
    new.login = None
    return status


with Cluster(released_binary(RELEASE_COMMITS[5]), 2, aged=False) as cluster:
    old, new = cluster.nodes
    shop = create_project(old, "shop")
    restart_upgraded(new)
    for function in "all_sessions()", "all_statements()", "all_locks()", "all_slots()", "drop_slot('shop', 'feed')":
        assert fails(connect(new.port), f"SELECT cairn.{function}") == "0A000", function
    assert fails(connect(new.port), "CREATE VIEW stored AS SELECT * FROM cairn.all_sessions()") == "0A000"
    for words, wanted_code in (["project", "enter", "shop"], 1), (["locks"], 0), (["top"], 0):
        code, output = cairn(*words)
        assert code == wanted_code and REFUSAL in output, (words, output)
    assert hot_status() == 409

    restart_upgraded(old)
    wait_until(lambda: all(node.status()["cluster_version"] > 5 for node in cluster.nodes), "the version has risen")
    session = connect(old.port, "cairn", shop.user, password=shop.password)
    assert run(connect(new.port), "SELECT pid FROM cairn.all_sessions() WHERE project = 'shop' AND datname = 'cairn'"
               ) == [(session.get_backend_pid(),)]
    assert cairn("project", "enter", "shop")[0] == 0 and hot_status() == 200
    assert json.loads(cairn("locks", "--json")[1])["left_out"] == []
