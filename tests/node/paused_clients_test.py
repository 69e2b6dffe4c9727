#!/usr/bin/python3
"""A pause of the node counts neither against a script nor against a client that has yet to say what it speaks."""
# SPDX-License-Identifier: Apache-2.0
import signal
import socket
import sys
import time
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, wait_until

sys.path.append(str(Path(__file__).resolve().parents[1] / "redis"))
from peer import Connection  # noqa: E402

PAUSE_SECONDS = 6.5  # both have five
SHORT_SCRIPT = "redis.call('TIME'); for i = 1, 3000000 do end; return 1"

with Cluster(sys.argv[1], 1, ["--shards", "1"], aged=False) as cluster:
    node = cluster.nodes[0]
    observer, scripted = Connection(node.port), Connection(node.port)
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as slow:
        slow.sendall(b"PI")
        scripted.send("EVAL", SHORT_SCRIPT, 0)
        wait_until(lambda: b"cmdstat_time" in observer("INFO", "commandstats"), "the script has begun")
        node.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(PAUSE_SECONDS)  # the fault itself
        finally:
            node.process.send_signal(signal.SIGCONT)
        assert scripted.value() == 1
        slow.sendall(b"NG\r\n")
        assert slow.recv(100) == b"+PONG\r\n"
