#!/usr/bin/env bash
# two_nodes.sh - of two nodes the one with the catalog's only voter is lost for good; cairn recover has the other go on with every key,
# and that one's checkpoint can be restored.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin two_nodes
node_options=(--shards 1 --partitions 4)
keys=50
for i in 0 1; do
    node_start "$i"
    wait_until 60 grep -qs "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
done
has_everything() { whole 0 && (($(for_each_replica 1 applied | grep -cv ' 0$') == 5)); }
wait_until 30 has_everything || fail "the second node has not the catalog and four partitions"
for i in $(seq $keys); do
    [[ $("$cairn" query --address "${address[0]}" SET "k$i" "v$i") == OK ]] || fail "k$i was not written"
done
wait_whole 30 1
checkpoint=$("$cairn" checkpoint --address "${address[1]}") || fail "no checkpoint: $checkpoint"
"$cairn" restore --from "$checkpoint" --data "$work/restored" >"$work/restored.log" 2>&1 || fail "$(cat "$work/restored.log")"

node_kill 0 KILL
recovered() { "$cairn" recover --yes --lost 1 --address "${address[1]}" >"$work/recover.log" 2>&1; }
sleep 1 # its leases end
wait_until 20 recovered || fail "$(cat "$work/recover.log")"
for i in $(seq $keys); do
    [[ $("$cairn" query --address "${address[1]}" GET "k$i") == "\"v$i\"" ]] || fail "k$i is gone"
done
"$cairn" table create later --address "${address[1]}" >"$work/table.log" 2>&1 || fail "the catalog takes no change"
pass "the second node went on with the catalog and all $keys keys; its checkpoint was restored"
