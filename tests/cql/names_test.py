"""A driver learns of nodes that are known by a host name, and goes on with them when its first node is lost."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from cql_client import connect, same

with Cluster(sys.argv[1], nodes=0) as cluster:
    for _ in range(3):
        node = cluster.new_node()
        node.options += ["--advertise", f"localhost:{node.port}"]
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    first, *others = cluster.nodes
    session = connect(first)
    session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    on_first = next(host for host in session.cluster.metadata.all_hosts() if host.endpoint.port == first.port)
    same(sorted(session.execute("SELECT peer, native_port FROM system.peers_v2", host=on_first)),
         sorted((node.host, node.port) for node in others))
    wait_until(lambda: len(session.get_pool_state()) == 3, "the driver is connected to all nodes")
    first.stop()
    wait_until(lambda: not on_first.is_up or session.get_pool_state().get(on_first, {}).get("open_count", 0) == 0,
               "the driver has lost its first node")
    assert session.execute("SELECT rpc_port FROM system.local").one()[0] in [node.port for node in others]
    session.cluster.shutdown()
