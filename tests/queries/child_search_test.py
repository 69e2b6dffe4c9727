#!/usr/bin/python3
"""A foreign key finds its children through each index that has them all, and through no other."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys

from oracle import ask, connect
from reads import count_table_reads, run
from shared_cluster import shared_cluster

ROWS = 600
# The foreign key's columns, the child's index, and whether that serves.
CASES = [
    ("a", "(a) WHERE a IS NOT NULL", True),
    ("a", "(a, id) WHERE NOT a IS NULL", True),
    ("a", "(a) WHERE gone IS NULL OR a IS NOT NULL", True),
    ("name", "(name) WHERE name IS NOT NULL", True),
    ("a, b", "(b, a) WHERE a IS NOT NULL AND b IS NOT NULL", True),
    ("a, b", "(b) WHERE a IS NOT NULL", True),  # both deleted parents have the same b
    ("a", "(a) WHERE gone IS NULL", False),
    ("a", "(a) WHERE gone IS NOT NULL", False),
    ("a", "(a) WHERE a IS NOT NULL AND gone IS NULL", False),
    ("a", "(a) WHERE a > 6", False),
]


def check(cairn, columns, index, serves, partitioned=False):
    run(cairn, f"""CREATE TABLE child (id int PRIMARY KEY, a int, b int, name varchar(9), gone int,
                   FOREIGN KEY ({columns}) REFERENCES parent ({columns}) ON DELETE CASCADE)
                   {"PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF child DEFAULT" * partitioned};
                   CREATE INDEX ON child {index};
                   INSERT INTO child SELECT g, g / 2, g / 4, g / 2, nullif(g % 2, 0)
                   FROM generate_series(1, {ROWS}) g""")
    assert ask(cairn, "UPDATE parent SET a = -1, name = '' WHERE a = 6").sqlstate == "23503", index
    read, _ = count_table_reads(cairn, "BEGIN", "DELETE FROM parent WHERE a IN (6, 7)", "ROLLBACK")
    assert 4 <= read <= 10 if serves else read >= ROWS, (index, read)
    left = run(cairn, "BEGIN; DELETE FROM parent WHERE a IN (6, 7); SELECT count(*) FROM child")
    assert left == [(str(ROWS - 4),)], (index, left)
    run(cairn, "ROLLBACK; DROP TABLE child")


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        cairn = connect(cluster.port)
        run(cairn, f"""CREATE TABLE parent (a int PRIMARY KEY, b int, name text UNIQUE, UNIQUE (a, b));
                       INSERT INTO parent SELECT g, g / 2, g FROM generate_series(0, {ROWS // 2}) g""")
        for case in CASES:
            check(cairn, *case)
        check(cairn, *CASES[0], partitioned=True)


if __name__ == "__main__":
    main()
