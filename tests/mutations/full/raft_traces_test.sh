#!/usr/bin/env bash
# The judge of Raft traces notices a vote that is counted twice in a group of five, and nothing where there is nothing.
# SPDX-License-Identifier: Apache-2.0
# test-build: mutations
# test-kind: compute
set -euo pipefail
cairn=$1
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

judge() { # BUG: prints what the judge objects to
    local seed
    for seed in 1 2 3; do
        "$cairn" sim --seed $seed --nodes 5 --trace-partition 1 --profile repeats --mutation "$1" \
            --raft-trace "$work/trace" >/dev/null 2>&1 || true
        "$(dirname "$0")/../../raft_trace_check.sh" "$work/trace" >"$work/said" 2>&1 || echo "refused: $(<"$work/said")"
    done
}

diff /dev/null <(judge none)
judge vote_counted_twice | grep 'was not elected'
