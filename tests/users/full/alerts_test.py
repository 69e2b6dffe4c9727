#!/usr/bin/python3
"""Each injected fault raises one alert, which resolves by itself. The webhook gets both, though it fails at first."""
# SPDX-License-Identifier: Apache-2.0
import http.server
import json
import shutil
import subprocess
import sys
import threading

from cluster import PATIENT, Cluster, wait_until

CAIRN = sys.argv[1]
OPTIONS = PATIENT
delivered = []
attempts = []
released = threading.Event()


class Webhook(http.server.BaseHTTPRequestHandler):
    """Hangs at the first attempt, and refuses the second."""

    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        attempts.append(message)
        if len(attempts) == 1:
            released.wait()
            return
        if len(attempts) > 2 and message["version"] == "4":
            delivered.extend((alert["labels"]["alertname"], alert["status"]) for alert in message["alerts"])
        self.send_response(200 if len(attempts) > 2 else 500)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def cairn(node, *words):
    return subprocess.check_output([CAIRN, words[0], "--address", node.address, *words[1:]], text=True)


def firing(node, path="/api/alerts"):
    """A busy machine's disk may really be slow, or short of space."""
    labels = [alert["labels"] for alert in json.loads(node.http("GET", path)[1])]
    return [(label["alertname"], label.get("node")) for label in labels
            if label["alertname"] not in ("DiskSlow", "DiskLow", "DiskRunningOut")]


def expect(node, *alerts):
    wait_until(lambda: firing(node) == list(alerts), f"the alerts are {alerts}")


def outages(cluster):
    first, second, third = cluster.nodes
    third.kill()
    expect(first, ("NodeDown", "3"))
    expect(second, ("NodeDown", "3"))
    assert "NodeDown on node 3" in cairn(first, "alerts")
    metric = b'cairn_alerts_firing{name="NodeDown",severity="critical"} '
    wait_until(lambda: metric + b"1" in first.http("GET", "/metrics")[1], "the metric shows the alert")
    cairn(first, "alerts", "silence", "NodeDown", "--node", "3")
    wait_until(lambda: metric + b"0" in first.http("GET", "/metrics")[1], "the alert is silenced")
    second.kill()
    expect(first, ("MajorityLost", None))
    second.start()
    third.start()
    expect(first)
    assert ("MajorityLost", None) in firing(first, "/api/alerts/history")
    wait_until(lambda: ("MajorityLost", "resolved") in delivered, "the webhook has the alert's end")
    assert delivered.count(("MajorityLost", "firing")) == 1 and ("NodeDown", "firing") in delivered, delivered
    cluster.wait_healthy()


def disk_filling(cluster):
    node = cluster.nodes[2]
    node.stop()
    node.options += ["--disk-reserve", str(shutil.disk_usage(cluster.directory).free // 2)]
    node.start()
    expect(cluster.nodes[0], ("DiskFilling", "3"))
    node.stop()
    del node.options[-2:]
    node.start()
    expect(cluster.nodes[0])
    cluster.wait_healthy()


def long_transaction(cluster):
    first, second, _ = cluster.nodes
    cairn(first, "alerts", "long-transaction", "2s")
    cairn(second, "sql", "CREATE TABLE t AS SELECT 1 AS x")
    with subprocess.Popen(["psql", "-Xq", "-h", second.host, "-p", str(second.port), "cairn"], stdin=subprocess.PIPE,
                          bufsize=0) as client:
        client.stdin.write(b"BEGIN; UPDATE t SET x = 2;\n")
        expect(first, ("LongTransaction", "2"))
    expect(first)


def hot_key(node):
    with subprocess.Popen(["redis-benchmark", "-p", str(node.port), "-c", "1", "-P", "64", "-l", "GET", "hot"],
                          stdout=subprocess.DEVNULL) as load:
        try:
            expect(node, ("HotKey", "1"))
        finally:
            load.kill()
    expect(node)
    assert b'cairn_request_duration_seconds_count{protocol="redis"} 0\n' not in node.http("GET", "/metrics")[1]


def too_few_replicas(cluster):
    cairn(cluster.nodes[0], "moves", "pause")
    for count in (2, 3):  # one after the other, so that their ids are in this order
        cluster.new_node().start()
        wait_until(lambda: len(cluster.nodes[0].status().get("nodes", [])) == count, "the node has joined")
    expect(cluster.nodes[0], ("TooFewReplicas", None))
    cairn(cluster.nodes[0], "moves", "resume")
    expect(cluster.nodes[0])
    cluster.wait_healthy()


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
threading.Thread(target=server.serve_forever, daemon=True).start()
with Cluster(CAIRN, options=OPTIONS) as growing:
    cairn(growing.nodes[0], "alerts", "webhook", f"http://127.0.0.1:{server.server_port}/hook")
    hot_key(growing.nodes[0])
    for inject in (too_few_replicas, outages, disk_filling, long_transaction):
        inject(growing)
        print(inject.__name__, flush=True)
    growing.nodes[0].stop()
released.set()
