#!/usr/bin/env bash
# elastic.sh - a cluster grows from three nodes to six and shrinks to three again under a checked load. While copies move, nodes are
# killed: one that gets some, and one that gives some. Every copy must come to where it should be, and what was moved is checked
# with all the rest at the end.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin elastic
node_options+=(--move-spread 3s) # moves overlap, so that a kill hits some
plan() { "$cairn" rebalance --explain --json --address "${address[$1]}" 2>/dev/null; }
moves() { plan 0 | grep -qE '"moving": ?[1-9]'; }
rests() { # nothing moves, and nothing will
    local p
    p=$(plan 0) && [[ $p =~ \"moving\":\ ?0 && $p =~ \"leaderless\":\ ?0 && $p =~ \"changes\":\ ?\[\] ]]
}
copies() { status_of 0 | grep -oE "\"id\":${id[$1]},\"address\"[^}]*\"copies\":[0-9]+" | grep -oE '[0-9]+$'; }
leave() { "$cairn" node decommission "${id[$1]}" --address "${address[0]}" >>"$work/leave.log" 2>&1; }
crash() { # NODE: in the midst of moves
    wait_until 20 moves || fail "nothing moves"
    kill -KILL "${pid[$1]}"
    sleep 1
    node_start "$1"
}

cluster_start 3
load_start --clients 16
"$cairn" bench --address "${address[0]}" --fill --keys 60000 --value-size 1000 --clients 8 --pipeline 16 --duration 1s --quiet >/dev/null
writes_go_on 20 || fail "no writes before any node joins"
tell_time
began=$now
for i in 3 4 5; do node_start $i; done
for i in 3 4 5; do
    wait_until 60 grep -q "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
    id[i]=$(sed -nE 's/^cairn .*: node ([0-9]+) is ready on.*/\1/p' "$work/node-$i.log" | head -1)
done
crash 4
wait_until 60 rests || fail "the cluster of six does not come to rest: $(plan 0 | head -c 600)"
tell_time
grown=$((now - began)) began=$now spread=
for i in 0 1 2 3 4 5; do spread+=" $(copies $i)"; done
read -r gap _ writes failed unknown _ <<<"$(load_window)"
note "six nodes after $grown ms, copies:$spread; $writes writes, longest gap $gap ms, $failed not executed, $unknown unknown"
for i in 3 4 5; do wait_until 20 leave $i || fail "node $i may not leave: $(tail -1 "$work/leave.log")"; done
crash 1
for i in 3 4 5; do wait_until 60 gone $i || fail "node $i was removed, and has not ended: it has $(copies $i) copies"; done
wait_whole 60 0 1 2
tell_time
read -r gap _ writes failed unknown _ <<<"$(load_window)"
note "three nodes after $((now - began)) ms; $writes writes, longest gap $gap ms, $failed not executed, $unknown unknown"
load_end
scrub_ok
pass "3 nodes to 6 in $grown ms and back to 3 in $((now - began)) ms, with a kill in the midst of each: $load_figures"
