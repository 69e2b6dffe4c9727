#!/usr/bin/env bash
# repartition_bench.sh - what clients see while a table on three nodes changes from hash to range partitioning under an open-loop load.
# SPDX-License-Identifier: Apache-2.0
#
#   ./dev bench repartition [KEYS [RATE [ROUNDS]]]       20000 keys of 256 bytes, 2000 requests a second (half of them writes), 5 tables
source "$(dirname "$0")/../../tests/faults/lib.sh"
keys=${1:-20000} rate=${2:-2000} rounds=${3:-5}
need python3
begin repartition
cluster_start 3
at=(--address "${address[0]}")
borders=$(for i in 1 2 3 4 5 6 7; do printf 'bench:%012d\n' $((keys * i / 8)); done | paste -sd,)
echo "| seconds | requests | p99 ms | longest request ms | cutovers begun | closed for ms |"
echo "| --- | --- | --- | --- | --- | --- |"
for ((round = 0, before = 0; round < rounds; round++)); do
    load=("$cairn" bench --address "${address[0]},${address[1]},${address[2]}" --table "t$round" --keys "$keys" --value-size 256 --json --quiet)
    "$cairn" table create "t$round" --partitions 16 "${at[@]}" >/dev/null || fail "no table"
    "${load[@]}" --clients 8 --pipeline 16 --fill --requests 1 >/dev/null || fail "the keys were not written"
    "${load[@]}" --clients 256 --rate "$rate" --duration 1h >"$work/load.json" 2>"$work/bench.log" &
    load_pid=$!
    started+=("$load_pid")
    timeout 60 "$cairn" table repartition "t$round" --partitioning range --split-at "$borders" "${at[@]}" >"$work/table.log" || fail "not repartitioned"
    sleep 0.5
    kill -INT "$load_pid"
    wait "$load_pid" || fail "a request failed: $(grep -o '"first_error.*' "$work/load.json")"
    begun=$(cat "$work"/node-*.log | grep -c repartition.closing)
    closed=$(sort "$work"/node-*.log | sed -n 's/.*repartition.done.*pause_ms=//p' | tail -n 1)
    python3 - "$work/load.json" $((begun - before)) "$closed" <<'EOF'
import json, sys
r = json.load(open(sys.argv[1]))
a = r["all"]
print(f'| {r["seconds"]:.1f} | {a["count"]:,} | {a["p99_us"] / 1000:.0f} | {a["max_us"] / 1000:.0f} | {sys.argv[2]} | {sys.argv[3]} |')
EOF
    before=$begun
done
