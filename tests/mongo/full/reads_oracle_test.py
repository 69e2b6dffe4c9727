#!/usr/bin/python3
"""With the same indexes, random everyday queries give MongoDB's results, and read at most 20 times what it reads.

    reads_oracle_test.py CAIRN [SEED [ROUNDS]]

Reads are keys and documents. Cairn counts those of the plans that lost their trial, and MongoDB does not. So a query
for which MongoDB reports fewer than READS_MIN is taken to have read that many.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import random
import sys
from pathlib import Path

from cluster import Cluster

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from everyday import create_indexes, documents, random_find, reads, result  # noqa: E402
from mongod import connect, mongod  # noqa: E402

SEED, ROUNDS = (int(word) for word in sys.argv[2:] + ["1", "700"][len(sys.argv) - 2:])
COUNT, FACTOR, READS_MIN = 5000, 20, 20
rng = random.Random(SEED)
problems = []
with mongod() as (port, _), Cluster(sys.argv[1]) as cluster:
    theirs, ours = connect(port).everyday.c, connect(cluster.port).everyday.c
    for collection in (theirs, ours):
        collection.insert_many(documents(COUNT))
        create_indexes(collection)
    for _ in range(ROUNDS):
        find = random_find(rng, COUNT)
        if result(ours, find) != result(theirs, find):
            problems.append(f"the results differ: {find}")
        needed, used = reads(theirs, find), reads(ours, find)
        if used > FACTOR * max(needed, READS_MIN):
            problems.append(f"{used} reads instead of {needed}: {find}")
print(*problems, sep="\n")
assert not problems, f"seed {SEED}: {len(problems)} of {ROUNDS} queries"
