"""A compare-and-set counter is exact while each node in turn is killed.

The row holds the sum, and each client's own share of it. So a client that does not learn the outcome of an attempt can
tell from its next read, and at the end every share must be what its client has counted."""
# SPDX-License-Identifier: Apache-2.0
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cassandra import OperationTimedOut, RequestExecutionException
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionException
from cassandra.policies import ConstantReconnectionPolicy
from cassandra.protocol import OverloadedErrorMessage
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from cql_client import KEYSPACE, connect, same  # noqa: E402

CLIENTS = 4
FAILURES = (RequestExecutionException, OperationTimedOut, NoHostAvailable, ConnectionException, OverloadedErrorMessage)
READ = "SELECT total, shares FROM bank.counter WHERE id = 1"
counted = [0] * CLIENTS
done = threading.Event()


def count(session, client):
    unsure = False  # an attempt may have been applied, or may still be
    while unsure or not done.is_set():
        try:
            total, shares = session.execute(READ).one()
            same(sum(shares.values()), total)
            assert shares[client] - counted[client] in ((0, 1) if unsure else (0,)), (client, shares, counted)
            counted[client], was_unsure = shares[client], unsure and shares[client] == counted[client]
            unsure = True
            applied = session.execute("UPDATE bank.counter SET total = %s, shares[%s] = %s WHERE id = 1 IF total = %s",
                                      [total + 1, client, counted[client] + 1, total]).one()[0]
            counted[client] += applied
            unsure = was_unsure and not applied
        except FAILURES:
            time.sleep(0.05)


with Cluster(sys.argv[1], nodes=3) as cluster:
    session = connect(cluster.nodes[0], reconnection_policy=ConstantReconnectionPolicy(0.2, None))
    session.execute(KEYSPACE.format("bank"))
    session.execute("CREATE TABLE bank.counter (id int PRIMARY KEY, total int, shares map<int, int>)")
    session.execute("INSERT INTO bank.counter (id, total, shares) VALUES (1, 0, %s)", [dict(enumerate(counted))])
    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(count, session, client) for client in range(CLIENTS)]

        def wait_for_progress():
            goal = sum(counted) + 40
            wait_until(lambda: sum(counted) >= goal or [client.result() for client in clients if client.done()],
                       "the counter rises")

        try:
            for node in cluster.nodes * 2:
                wait_for_progress()
                node.kill()
                wait_for_progress()
                node.start()
                cluster.wait_healthy()
        finally:
            done.set()
        for client in clients:
            client.result()
    same(session.execute(READ).one(), (sum(counted), dict(enumerate(counted))))
    print(f"{sum(counted)} increments")
    session.cluster.shutdown()
