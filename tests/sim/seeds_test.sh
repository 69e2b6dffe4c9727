#!/usr/bin/env bash
# Whole clusters under faults in the simulator: the first seeds, and seeds that once found a bug.
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-kind: compute
set -euo pipefail
cairn=$1
rounds=2
if [[ -v CAIRN_TEST_QUICK ]]; then
    rounds=1
    "$cairn" sim --seeds 16 # the full tier's sweep begins with these
fi
"$cairn" sim --profile transactions --seeds $((3 * rounds)) # each isolation level
"$cairn" sim --profile calm --seeds $((3 * rounds))
"$cairn" sim --stores 3 --seeds $((2 * rounds))
"$cairn" sim --fill --profile none --nodes 3 --seconds 1 --seeds "$rounds"
"$cairn" sim --profile tables --seed 74 # rows of a dropped table are swept while a worker has the engine
"$cairn" sim --profile paxos --seed 5   # a replica moves for its zone while another of its set is about to leave
"$cairn" sim --profile levels --seed 79 # a write error is planted just before a node is lost
"$cairn" sim --scenario branches --seed 100 --seeds 2 --seconds 2 # states of string_agg are sent, and two runs must be the same
"$cairn" sim --scenario one-commit --seed 2 --seconds 5 # the unit tests run the scenarios at length
