#!/usr/bin/env bash
# restore.sh - a cluster of three nodes with multi tables is made anew of what one of them has, first on one node, then on three again.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin restore
keys=200
cluster_start 3
ask() { # NODE DB COMMAND: the first line of the reply, or a string
    local line
    exec 9<>"/dev/tcp/${address[$1]%:*}/${address[$1]#*:}" || return 1
    printf 'SELECT %s\r\n%s\r\n' "$2" "$3" >&9
    read -r -t 20 line <&9
    read -r -t 20 line <&9
    [[ $line == \$[0-9]* ]] && read -r -t 20 line <&9
    exec 9>&-
    echo "${line%$'\r'}"
}
"$cairn" table create carts --replication multi --partitions 2 --db 1 --address "${address[0]}" >/dev/null || fail "no multi table"
"$cairn" table create seats --replication multi --partitions 2 --conflicts paxos --db 2 --address "${address[0]}" >/dev/null || fail "no table with paxos"
answers() { [[ $(ask "$1" 1 "SADD set $2") == :* && $(ask "$1" 2 "SET seat $2") == +OK ]]; } # NODE WORD
wait_until 30 answers 0 first || fail "the tables do not serve"
for i in $(seq $keys); do
    [[ $(ask $((i % 3)) 1 "AT all SET k$i v$i") == +OK ]] || fail "k$i was not written"
    [[ $(ask $((i % 3)) 2 "SET k$i v$i") == +OK ]] || fail "k$i was not written where replicas agree"
done
sleep 1 # what a majority has agreed on is with all
checkpoint=$("$cairn" checkpoint --address "${address[1]}") || fail "no checkpoint: $checkpoint"
for i in 0 1 2; do node_kill "$i" KILL; done

# Node 3 has what node 1 had.
dir[3]=$work/restored
"$cairn" restore --from "$checkpoint" --data "${dir[3]}" >"$work/restored.log" 2>&1 || fail "$(cat "$work/restored.log")"
address[3]=127.0.0.1:$((base + 3))
unset 'pid[0]' 'pid[1]' 'pid[2]'
node_restored() { # NODE [JOIN …]
    local i=$1
    shift
    address[i]=127.0.0.1:$((base + i))
    dir[i]=${dir[i]:-$work/node-$i}
    "$cairn" serve --listen "${address[i]}" --data "${dir[i]}" --shards 1 "$@" >>"$work/node-$i.log" 2>&1 &
    pid[i]=$!
    started+=("${pid[i]}")
    disown "${pid[i]}" 2>/dev/null
    wait_until 60 grep -q "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
}
has_all() { # NODE
    local i
    for i in $(seq $keys); do
        [[ $(ask "$1" 1 "GET k$i") == "v$i" ]] || fail "k$i on node $1: $(ask "$1" 1 "GET k$i")"
        [[ $(ask "$1" 2 "GET k$i") == "v$i" ]] || fail "k$i on node $1, where replicas agree: $(ask "$1" 2 "GET k$i")"
    done
}
node_restored 3
wait_until 30 answers 3 second || fail "the restored node does not serve: $(ask 3 1 "SADD set x"), $(ask 3 2 "SET seat x")"
has_all 3

# Others join, and each gets a replica: so one may be lost.
for i in 4 5; do node_restored "$i" --join "${address[3]}"; done
apart() { # TABLE: the replicas of each of its two sets are on three nodes, and none is on its way
    local s table nodes
    s=$(status_of 3) || return 1
    table=$(grep -oE "\"name\":\"$1\",\"id\":[0-9]+" <<<"$s" | head -1 | grep -oE '[0-9]+$')
    nodes=$(grep -oE "\"table\":$table,[^]]*\"replicas\":\[[^]]*" <<<"$s" | grep -oE '"node":[0-9]+')
    (($(wc -l <<<"$nodes") == 6 && $(head -3 <<<"$nodes" | sort -u | wc -l) == 3 && $(tail -3 <<<"$nodes" | sort -u | wc -l) == 3))
}
for table in carts seats; do wait_until 90 apart "$table" || fail "the replicas of $table stay on one node"; done
wait_until 90 whole 3 || fail "the restored cluster is not whole"
has_all 4
node_kill 3 KILL
wait_until 30 answers 4 third || fail "two of three replicas do not serve"
has_all 5
pass "$keys keys of each table there: on one node, on three, and without the first one"
