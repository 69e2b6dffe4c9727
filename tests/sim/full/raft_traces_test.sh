#!/usr/bin/env bash
# Raft traces of simulated runs, judged by a checker that shares no code with Cairn.
# SPDX-License-Identifier: Apache-2.0
# test-kind: compute
set -euo pipefail
cairn=$1
trace=$(mktemp)
trap 'rm -f "$trace"' EXIT

check() { # SIMULATOR_OPTION …
    "$cairn" sim "$@" --raft-trace "$trace"
    "$(dirname "$0")/../../raft_trace_check.sh" "$trace"
}

for seed in 1 2 3 4 5 6; do check --seed $seed --profile none --faults kill,cut; done
for seed in 1 2 3 4; do # many elections
    for profile in churn figure8 transfers; do check --seed $seed --profile $profile; done
    check --seed $seed --nodes 5 --trace-partition 1 --profile repeats
done
