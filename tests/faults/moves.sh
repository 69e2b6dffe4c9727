#!/usr/bin/env bash
# moves.sh - a node joins while copying is slow. What people see and say then: the plan, a move in flight, pause, cancel and resume.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin moves
node_options+=(--engine-write-buffer 1MiB) # the size of a partition is that of its rows in files
keys=24000                                 # 2 MiB in each partition
ask() { "$cairn" "${@:2}" --address "${address[$1]}" >"$work/answer.log" 2>&1; } # NODE ARGUMENT …
said() { grep -qE "$1" "$work/answer.log"; }
shows() { ask 0 moves && said "$1"; }
size='[1-9][0-9.]* [KM]iB'

sizes_known() { ask 0 rebalance --explain && [[ $(grep -cE -- "-> $size\$" "$work/answer.log") == 3 ]]; }
cluster_start 3
ask 0 bench --fill --keys $keys --value-size 1000 --clients 8 --pipeline 16 --requests 1 --quiet || fail "no keys"
wait_until 60 sizes_known || fail "the sizes of partitions are not known"
ask 1 moves rate 32KiB || fail "no rate"
node_start 3
wait_until 60 grep -qs "is ready on" "$work/node-3.log" || fail "node 3 did not become ready"

# ---- a move in flight ----
copying="default +to node 4 +copies +$size +$size +[1-9][0-9,]* of [12],[0-9]{3} +$size/s"
wait_until 60 shows "$copying +([0-9]+m )?[0-9]+s\$" || fail "no move is shown with its progress, rate and time left"
partition=$(grep -E "$copying" "$work/answer.log" | awk '{print $1; exit}')
said "^ +$partition +default +off node [123] +leaves" || fail "the copy that goes is not shown"

in_flight() { # sets the fields of the move, as /moves.json has them
    local move
    ask 0 moves --json || return 1
    move=$(tr -d ' \n' <"$work/answer.log" | grep -oE "\{\"partition\":$partition,[^}]*\"copies\"[^}]*\"left_ms\":[0-9]+") || return 1
    read -r bytes expected copied _ rate _ left_ms <<<"$(grep -oE '[0-9]+' <<<"${move#*\"bytes\"}" | paste -sd' ')"
}
wait_until 20 in_flight || fail "the move is not in the JSON"
((expected > 1900000 && expected < 2300000 && bytes < expected)) || fail "$bytes of $expected bytes are copied, of some 2 MiB"
((left_ms == (expected - bytes) * 1000 / rate)) || fail "$left_ms ms are left for $((expected - bytes)) bytes at $rate a second"
copied_before=$copied
goes_on() { in_flight && ((copied > copied_before)); }

# ---- the plan: only meta's leader has it, and the others send there ----
plan_is_shown() { ask "$1" rebalance --explain && said "^ +[0-9]+ +copy +[123] +4 +$size +[1-9][0-9]*\.[0-9] % +use\$"; }
for i in 0 1 2 3; do wait_until 30 plan_is_shown $i || fail "node $i shows no copy with its cost and gain"; done
said "^[0-9]+ changes, $size to copy" || fail "the plan has no sum"
ask 0 rebalance --explain --json || fail "no plan as JSON"
python3 - "$work/answer.log" <<'END' || fail "the plan does not add up"
import json, sys
plan = json.load(open(sys.argv[1]))
copies = [c for c in plan["changes"] if c["what"] == "copy"]
nodes = plan["nodes"]
def spread(field): return max(n[field] for n in nodes) - min(n[field] for n in nodes)
assert copies and plan["bytes"] == sum(c["bytes"] for c in copies)
assert sum(n["copies"] for n in nodes[:3]) > sum(n["copies_then"] for n in nodes[:3])
assert sum(n["copies_then"] for n in nodes) == 3 * 13
assert spread("use_permille_then") < spread("use_permille")
END
wait_until 60 goes_on || fail "the move makes no progress"

# ---- pause, cancel, resume ----
paused="^ +$partition +default +to node 4 +copies .* paused\$"
ask 1 moves pause "$partition" && wait_until 20 shows "$paused" || fail "the move is not shown as paused"
ask 2 moves resume "$partition" && wait_until 20 shows "^ +$partition +$copying +[0-9]" || fail "the move is not shown to go on"
ask 2 moves pause && ask 2 moves rate 0 || fail "moves are not paused"
sleep 2 # without a bound it would be done by now
wait_until 20 shows "$paused" || fail "a move went on while all were paused"

# The new node does not lead a partition that it is still being given: it sends on to the leader.
ask 3 moves cancel "$partition" && said "partition $partition goes back.*cairn moves resume $partition lets" || fail "the move is not cancelled"
ask 1 moves resume || fail "moves are not resumed"
wait_until 90 rests || fail "the moves do not end"
wait_until 20 shows '^Nothing moves' && said "^Held.*: partition $partition " || fail "the partition is not held"
has_copies() { for_each_replica 3 applied >"$work/copies.log" && (($(wc -l <"$work/copies.log") >= 6)); }
has_not_that() { has_copies && ! grep -q "^$partition " "$work/copies.log"; }
wait_until 30 has_not_that || fail "the new node has too few copies, or the one that was cancelled"
"$cairn" query --address "${address[3]}" DBSIZE >"$work/answer.log" && said " $keys\$" || fail "keys are missing"
pass "the move of partition $partition was seen, paused, resumed and cancelled; the new node got $(wc -l <"$work/copies.log") other copies"
