#!/usr/bin/env bash
# kill_modes.sh - kill -9 under load on tables that are not replicated by Raft's majorities: single nodes, then all three.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin kill_modes
node_options=(--shards 1 --partitions 3)
victims=(0 1 2 0 1 2)
((short)) && victims=(1)

# Replicas of a multi table are partitions with one copy each, which wait_whole takes for replicas that every node must have.
come_back() { # NODE …
    local i
    for i; do node_start "$i"; done
    for i in 0 1 2; do wait_until 60 whole "$i" || fail "node $i does not see a whole cluster after 60 s"; done
}

run_table() { # NAME OPTION …
    local table=$1 i
    "$cairn" table create "$@" --address "${address[0]}" >"$work/create.log" 2>&1 || fail "table $table was not created"
    come_back
    load_start --table "$table" --history "$work/history-$table.jsonl"
    writes_go_on 20 || fail "$table: no writes before any fault"
    for i in "${victims[@]}"; do
        node_kill "$i" KILL
        writes_go_on 30 || fail "$table: no writes after node $i of three was killed"
        come_back "$i"
    done
    kill -KILL "${pid[@]}"
    for i in 0 1 2; do wait_until 10 gone "$i"; done
    come_back 0 1 2
    writes_go_on 30 || fail "$table: no writes after all three came back"
    load_end
    note "$table: $load_figures"
}

cluster_start 3
run_table sync --replication primary:sync
run_table paxos --replication multi --conflicts paxos
scrub_ok
pass "a primary:sync and a paxos table: ${#victims[@]} single kills and one of all three each"
