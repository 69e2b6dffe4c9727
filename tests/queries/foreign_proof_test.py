#!/usr/bin/python3
"""The proof of a foreign key looks each parent up once, and finds a single orphan."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from oracle import ask, connect
from reads import count_table_reads, run

CHILDREN, PARENTS = 30000, 50
CONSTRAINT = "ALTER TABLE child ADD CONSTRAINT has_parent FOREIGN KEY (parent) REFERENCES parent"
DROP = "ALTER TABLE child DROP CONSTRAINT IF EXISTS has_parent"
VALIDATE = "ALTER TABLE child VALIDATE CONSTRAINT has_parent"


def main():
    with Cluster(sys.argv[1], nodes=1, aged=False) as cluster:  # splits and other tests would add requests
        cairn, node = connect(cluster.port), cluster.nodes[0]

        def requests(*statements):
            """Of the last statement. The least of three runs, as statistics are sampled in the background."""
            counts = []
            for _ in range(3):
                for sql in (DROP, *statements):
                    before = node.metric("cairn_transaction_reads_total")
                    run(cairn, sql)
                counts.append(node.metric("cairn_transaction_reads_total") - before)
            return min(counts)

        rows = f"SELECT id, nullif(id % {PARENTS + 1}, 0) FROM generate_series(1, {CHILDREN}) id"
        run(cairn, f"""CREATE TABLE parent (id int PRIMARY KEY);
                       INSERT INTO parent SELECT generate_series(1, {PARENTS});
                       CREATE TABLE child (id int PRIMARY KEY, parent int);
                       CREATE TABLE loaded (id int PRIMARY KEY, parent int REFERENCES parent)""")
        run(cairn, f"INSERT INTO child {rows}")
        run(cairn, "ANALYZE child")
        for statements in ([CONSTRAINT], [CONSTRAINT + " NOT VALID", VALIDATE]):
            count = requests(*statements)
            assert count < CHILDREN / 1024 / 2, (statements, count)  # a batch has 1,024 rows
        run(cairn, DROP)
        # Parents that are locked one by one count as rows read.
        assert count_table_reads(cairn, CONSTRAINT, DROP)[0] == CHILDREN
        read, _ = count_table_reads(cairn, "SET cairn.bulk_threshold = 0", f"INSERT INTO loaded {rows}")
        assert CHILDREN + PARENTS <= read < CHILDREN + 2 * PARENTS, read

        run(cairn, f"UPDATE child SET parent = 99 WHERE id = {CHILDREN}; TRUNCATE loaded")
        assert ask(cairn, CONSTRAINT).sqlstate == "23503"
        run(cairn, CONSTRAINT + " NOT VALID")
        assert ask(cairn, VALIDATE).sqlstate == "23503"
        assert ask(cairn, "INSERT INTO loaded SELECT * FROM child").sqlstate == "23503"
        run(cairn, f"{DROP}; BEGIN; INSERT INTO parent VALUES (99); {CONSTRAINT}; ROLLBACK")


if __name__ == "__main__":
    main()
