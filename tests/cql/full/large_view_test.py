"""A view and an SAI index are built from a large table. A range finds also more matches than it sorts."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from cluster import PATIENT, Cluster

sys.path.insert(0, str(Path(__file__).parent.parent))
from cql_client import KEYSPACE, connect, same  # noqa: E402

PARTITIONS, ROWS = 55, 2000

with Cluster(sys.argv[1], options=PATIENT) as cluster:
    session = connect(cluster.nodes[0])
    session.execute(KEYSPACE.format("test"))
    session.set_keyspace("test")
    session.execute("CREATE TABLE large (p int, c int, v int, PRIMARY KEY (p, c))")
    write = session.prepare("UPDATE large SET v = ? WHERE p = ? AND c IN ?")
    for p in range(PARTITIONS):
        session.execute(write, (p, p, range(ROWS)))
    session.execute("CREATE MATERIALIZED VIEW by_c AS SELECT * FROM large WHERE c IS NOT NULL PRIMARY KEY (c, p)")
    session.execute("CREATE INDEX ON large (v) USING 'sai'")
    for source, partitions in ("by_c", PARTITIONS), ("large WHERE v > 0", PARTITIONS - 1), ("large WHERE v < 9", 9):
        same(list(session.execute(f"SELECT count(*) FROM {source}")), [(partitions * ROWS,)])
    session.cluster.shutdown()
