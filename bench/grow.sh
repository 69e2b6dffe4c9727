#!/usr/bin/env bash
# grow.sh - what clients see while three nodes become six, and three again: requests start by the clock, at 40 % of what the three can
# do, and each must be answered.
# SPDX-License-Identifier: Apache-2.0
#
#   bench/grow.sh [KEYS [SECONDS [PERCENT]]]       200000 keys of 256 bytes; 15 seconds before, between and after
#
# Six nodes on one machine take processor time from one another. With PERCENT each gets so much of a core and no more (by control groups,
# which needs root), as if it had a machine of its own: choose it so that six, and a third of a core for the load, fit into this one.
source "$(dirname "$0")/../tests/faults/lib.sh"
keys=${1:-200000} seconds=${2:-15} percent=${3:-}
need python3
begin grow
node_options=(--shards 1 ${percent:+--idle-poll 0s})
# Each phase has a load of its own, which lasts until the phase is over. There are so many connections that no request has to wait for
# one, or a moment's delay would stay with all that follow.
phase_begin() {
    "${load[@]}" --clients 512 --rate "$rate" --duration 1h >"$work/phase.json" 2>"$work/bench.log" &
    load_pid=$!
    started+=("$load_pid")
}
phase_end() { # NAME
    kill -INT "$load_pid"
    wait "$load_pid" || fail "$1: a request failed: $(tail -n 1 "$work/bench.log") $(grep -o '"first_error.*' "$work/phase.json")"
    python3 - "$1" "$work/phase.json" "$work/first" <<'EOF'
import json, os, sys
name, path, first = sys.argv[1:]
r = json.load(open(path))
a = r["all"]
if not os.path.exists(first):
    open(first, "w").write(str(a["p99_us"]))
times = a["p99_us"] / float(open(first).read())
ms = lambda k: f'{a[k] / 1000:.2f}'
print(f'| {name} | {r["seconds"]:.0f} | {a["count"]:,} | {r["errors"] + r["not_answered"]} | {ms("p50_us")} | {ms("p99_us")} | {times:.2f} '
      f'| {ms("p999_us")} | {ms("max_us")} |')
EOF
}

cluster_start 3
confine "$percent" 0 1 2
load=("$cairn" bench --address "${address[0]},${address[1]},${address[2]}" --keys "$keys" --value-size 256
    --read-percent 50 --json --quiet)
"${load[@]}" --clients 64 --route map --fill --requests 1 >/dev/null || fail "the keys were not written"
sleep 3 # what filling left behind
peak=$("${load[@]}" --clients 64 --duration 5s | python3 -c 'import json, sys; print(int(json.load(sys.stdin)["all"]["per_second"]))') || fail "no peak"
rate=$((peak * 4 / 10))
echo "half reads, half writes, 64 clients: $peak a second; the load is $rate a second"
echo
echo "| | seconds | requests | failed | p50 ms | p99 ms | times | p99.9 ms | longest ms |"
echo "| --- | --- | --- | --- | --- | --- | --- | --- | --- |"
phase_begin
sleep "$seconds"
phase_end "three nodes"
phase_begin
for i in 3 4 5; do node_start $i; confine "$percent" $i; done
for i in 3 4 5; do
    wait_until 60 grep -q "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
    id[i]=$(sed -nE 's/^cairn .*: node ([0-9]+) is ready on.*/\1/p' "$work/node-$i.log" | head -1)
done
wait_until 300 rests || fail "the cluster of six does not come to rest"
phase_end "three join"
phase_begin
sleep "$seconds"
phase_end "six nodes"
phase_begin
for i in 3 4 5; do # all are drained first, so that nothing moves from one of them to another
    wait_until 20 "$cairn" node drain "${id[i]}" --no-wait --address "${address[0]}" >>"$work/leave.log" 2>&1 || fail "node $i may not be drained"
done
wait_until 300 rests || fail "the three are not drained"
for i in 3 4 5; do
    wait_until 20 "$cairn" node decommission "${id[i]}" --address "${address[0]}" >>"$work/leave.log" 2>&1 || fail "node $i may not leave"
done
for i in 3 4 5; do wait_until 300 gone "$i" || fail "node $i was removed, and has not ended"; done
phase_end "three leave"
phase_begin
sleep "$seconds"
phase_end "three nodes again"
