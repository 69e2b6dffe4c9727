#!/usr/bin/env bash
# front_ends.sh - what HTTP and Redis clients are told by three nodes: bad parameters and foreign pages are refused, each
# key is counted once, cursors fit a double, and a dead node is not advertised.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin front_ends
need curl
need redis-cli
node_options=(--shards 1 --partitions 6)
node_extra[0]="--shards 2"
dir[0]=$work/alone
cluster_start 1
for i in 1 2 3; do
    redis 0 set "k$i" v >/dev/null
    redis 0 info keyspace | grep -q "^db0:keys=$i," || fail "INFO keyspace lags behind a write"
done
node_kill 0 KILL
mv "$work/node-0.log" "$work/alone.log"
dir=()
cluster_start 3

answers() { # STATUS PATH [CURL-OPTION …]
    local got
    got=$(curl -s -m 30 -o "$work/body" -w '%{http_code}' "${@:3}" "http://${address[0]}$2")
    [[ $got == "$1" ]] || fail "${2:0:80} answers $got instead of $1: $(head -c 200 "$work/body")"
}
"$cairn" table create t --retention 1h --address "${address[0]}" >/dev/null || fail "the table was not created"
answers 400 '/api/tables?name=t&if-epoch=1%' -X DELETE
answers 400 "/api/tables?name=t&if-epoch=$(printf '%040d' 7 | tr 0 9)" -X DELETE
answers 200 '/api/tables?name=t'
answers 400 '/api/tables/t/changes?prefix=50%'
answers 400 "/api/tables/t/changes?key=$(printf '%0400d' 0)"
answers 400 '/api/moves/pause?id=%zz' -X POST
for page in /hot.json /status.json /moves.json /api/tables /api/settings; do
    answers 403 $page -H 'Host: other.example' -H 'Origin: http://other.example'
    answers 200 $page -H 'Host: other.example'
done
answers 200 /health -H 'Host: other.example' -H 'Origin: http://other.example'
answers 200 /metrics -H 'Host: other.example' -H 'Origin: http://other.example'
answers 400 /health -H 'X-A : b'

seq -f 'SET k%g v' 200 | redis 0 >/dev/null
scan_all() { # NODE
    local cursor=0 page
    while mapfile -t page < <(redis "$1" scan "$cursor"); do
        cursor=${page[0]}
        ((cursor >= 0 && cursor < 1 << 53)) || fail "cursor $cursor does not fit a double"
        printf '%s\n' "${page[@]:1}" | grep .
        ((cursor != 0)) || break
    done
}
(($(scan_all 0 | wc -l) == 200)) || fail "SCAN does not give each key once"
for i in 0 1 2; do redis "$i" config set redis-redirects yes >/dev/null; done
counted_once() { (($(for i in 0 1 2; do redis "$i" dbsize; done | paste -sd+) == 200)); }
keys_of() { redis "$1" keys '*' | grep .; }
listed_once() { cmp -s <(for i in 0 1 2; do "$1" "$i"; done | sort) <(seq -f 'k%g' 200 | sort); }
wait_until 60 counted_once || fail "with redirects, DBSIZE counts keys twice" # once leaders have stopped moving
wait_until 60 listed_once keys_of || fail "with redirects, KEYS does not give each key once"
wait_until 60 listed_once scan_all || fail "with redirects, SCAN does not give each key once"

kill -HUP "${pid[2]}"
[[ $(redis 2 ping) == PONG ]] || fail "SIGHUP ends a node"

node_kill 2 KILL
flagged() { redis 0 cluster nodes | grep -q "${address[2]}@.*,fail .* disconnected"; }
wait_until 60 flagged || fail "CLUSTER NODES does not flag the dead node"
! redis 0 cluster slots | grep -qx "${address[2]#*:}" || fail "CLUSTER SLOTS lists the dead node"
redis 0 cluster shards | grep -qx fail || fail "CLUSTER SHARDS does not flag the dead node"
pass "parameters, foreign pages, counts, cursors and a dead node"
