"""A wide partition is read in pages and deleted at one instant, and expired rows give their space back."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

import psycopg2
from cassandra.query import BatchStatement
from cluster import PATIENT, Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from cql_client import KEYSPACE, connect, same  # noqa: E402

ROWS, BATCH_ROWS = 25_000, 1000

with Cluster(sys.argv[1], options=PATIENT) as cluster:
    session = connect(cluster.nodes[0])
    session.execute(KEYSPACE.format("logs"))
    session.execute("CREATE TABLE logs.lines (file int, line int, PRIMARY KEY (file, line)) WITH gc_grace_seconds = 1")
    insert = session.prepare("INSERT INTO logs.lines (file, line) VALUES (?, ?) USING TTL ?")
    for file, ttl, first in [*((1, 0, first) for first in range(0, ROWS, BATCH_ROWS)), (2, 1, 0)]:
        batch = BatchStatement()
        for line in range(first, first + BATCH_ROWS):
            batch.add(insert, (file, line, ttl))
        session.execute(batch)
    same([line for line, in session.execute("SELECT line FROM logs.lines WHERE file = 1")], list(range(ROWS)))
    deletion = session.execute_async("DELETE FROM logs.lines WHERE file = 1 AND line > 1")
    first = [(2,)]
    while first == [(2,)]:
        first = list(session.execute("SELECT line FROM logs.lines WHERE file = 1 AND line > 1 LIMIT 1"))
    same(first, [])
    deletion.result()
    same(list(session.execute("SELECT line FROM logs.lines WHERE file = 1")), [(0,), (1,)])

    for step in range(1, 200):  # a batch that races a deletion is there whole or not at all
        batch = BatchStatement()
        batch.add(insert, (3, 0, 0))
        batch.add(insert, (3, step, 0))
        for pending in session.execute_async(batch), session.execute_async("DELETE FROM logs.lines WHERE file = 3"):
            pending.result()
        assert list(session.execute("SELECT line FROM logs.lines WHERE file = 3")) in ([], [(0,), (step,)])
        session.execute(insert, (3, 0, 0))
    session.execute("DELETE FROM logs.lines WHERE file = 3")

    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    cursor = connection.cursor()

    def stored_rows():
        cursor.execute('SELECT count(*) FROM logs."lines$rows"')
        return cursor.fetchone()[0]

    wait_until(lambda: stored_rows() == 2, "the expired rows and the tombstones are deleted")
    session.cluster.shutdown()
