#!/usr/bin/python3
"""A node that stops never tells an open connection that a file does not exist."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import subprocess
import sys
from contextlib import suppress

from cluster import PATIENCE_SECONDS, Cluster

FILE = "/webhdfs/v1/files/kept"

with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    subprocess.run([node.binary, "bucket", "create", "files", "--address", node.address], check=True)
    assert node.http("PUT", FILE + "?op=CREATE&data=true", "text")[0] == 201
    statuses = set()
    for _ in range(3):  # a request that is under way when the node closes ends its connection instead
        connections = [http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS) for _ in range(8)]
        for connection in connections:
            connection.connect()
            connection.request("GET", "/health")
            connection.getresponse().read()
        node.process.terminate()
        while node.is_alive:
            for connection in connections:
                with suppress(OSError, http.client.HTTPException):
                    connection.request("GET", FILE + "?op=OPEN")
                    response = connection.getresponse()
                    response.read()
                    statuses.add(response.status)
        assert node.wait_for_end() == 0
        node.start()
        node.wait_ready()
    print(statuses)
    assert statuses <= {200, 403, 500, 503}, statuses
