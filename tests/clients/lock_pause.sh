#!/usr/bin/env bash
# lock_pause.sh [CAIRN]: a client stands still while its lock runs out, and writes when it goes on. Once with redis-server and the usual
# lock (SET NX PX), once with Cairn and its token. Both servers are started here, and ended.
# SPDX-License-Identifier: Apache-2.0
# Exits with 0 if Redis loses a deposit and Cairn does not: docs/guides/coordination.md has what it prints.
set -euo pipefail
cairn=$(realpath "${1:-build/cairn}")
redis_port=${REDIS_PORT:-$("$(dirname "$0")/../lib/first_port.sh" 2)}
cairn_port=${CAIRN_PORT:-$((redis_port + 1))}
dir=$(mktemp -d)
redis-server --port "$redis_port" --dir "$dir" --save '' --appendonly no >/dev/null &
servers=($!)
"$cairn" serve --data "$dir/cairn" --listen "127.0.0.1:$cairn_port" >"$dir/log" 2>&1 &
servers+=($!)
trap 'kill "${servers[@]}"; wait; rm -rf "$dir"' EXIT
for port in "$redis_port" "$cairn_port"; do
    until [[ $(redis-cli -p "$port" PING 2>&1) == PONG ]]; do sleep 0.1; done
done

say() { printf '%4.1f s  %s\n' "$(awk "BEGIN { print $(date +%s.%N) - $began }")" "$*"; }
export -f say

# Each deposits: takes the lock for a second, reads the balance, writes the sum. Between the two is where a process may stand still.
with_redis() { # NAME AMOUNT
    r() { redis-cli -p "$port" "$@"; }
    until [[ $(r SET lock "$1" NX PX 1000) == OK ]]; do sleep 0.1; done
    balance=$(r GET balance)
    say "$1 has the lock, and read $balance"
    touch "$dir/$1.read"
    sleep 0.2
    say "$1 writes $((balance + $2)): $(r SET balance $((balance + $2)))"
}
with_cairn() { # NAME AMOUNT
    r() { redis-cli -p "$port" "$@"; }
    token=$(r LOCK '{account}lock' 1000 WAIT 0 VALUE "$1")
    balance=$(r GET '{account}balance')
    say "$1 has the lock, token $token, and read $balance"
    touch "$dir/$1.read"
    sleep 0.2
    say "$1 writes $((balance + $2)): $(r IF '{account}lock' HELD "$token" THEN SET '{account}balance' $((balance + $2)))"
}
export -f with_redis with_cairn
export dir port began

deposits() { # FUNCTION
    began=$(date +%s.%N)
    rm -f "$dir"/*.read
    bash -c "$1 ada 10" &
    ada=$!
    until [[ -e $dir/ada.read ]]; do sleep 0.01; done
    kill -STOP "$ada"
    say "ada stands still"
    bash -c "$1 ben 50"
    kill -CONT "$ada"
    say "ada goes on"
    wait "$ada"
}

port=$redis_port
echo "redis-server $(redis-cli -p "$port" INFO server | grep -oP 'redis_version:\K[0-9.]+'), SET NX PX:"
redis-cli -p "$port" SET balance 100 >/dev/null
deposits with_redis
redis=$(redis-cli -p "$port" GET balance)
echo "balance: $redis"
echo
port=$cairn_port
echo "cairn, LOCK and IF … HELD:"
redis-cli -p "$port" SET '{account}balance' 100 >/dev/null
deposits with_cairn
cairn_balance=$(redis-cli -p "$port" GET '{account}balance')
echo "balance: $cairn_balance"
[[ $redis == 110 && $cairn_balance == 150 ]]
