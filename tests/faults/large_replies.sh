#!/usr/bin/env bash
# large_replies.sh - short requests for large replies, from many clients that read nothing, at the leader and through other nodes,
# as reads and as writes: the memory of each stays within a few times client-memory, and a reply that fits is still given.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin large_replies
limit=64 size=$((5 << 20)) # MiB of client-memory; bytes of the value: more than a loop reads by itself
slack=192                  # MiB: replies arriving from two peers, and what the engine caches and the allocator keeps
node_options=(--shards 2 --partitions 2 --client-memory "${limit}MiB" --request-timeout 2s)
cluster_start 3
dial() { exec {fd}<>"/dev/tcp/${address[$1]%:*}/${address[$1]##*:}"; }
memory() { sed -nE "s/^$2:\s+([0-9]+) kB/\1/p" "/proc/${pid[$1]}/status"; }
mget() { printf MGET; printf ' big%.0s' $(seq "$1"); printf '\r\n'; }
answers() { # NODE REQUEST FIRST-LINE [BYTES]: and then at least so many bytes come
    local fd line got
    dial "$1"
    printf '%s\n' "$2" >&"$fd"
    read -r -t 60 line <&"$fd"
    [[ $line == "$3"* ]] && got=$(timeout 60 head -c "${4:-0}" <&"$fd" | wc -c)
    exec {fd}>&-
    [[ ${got:-} == "${4:-0}" ]]
}
stored() { answers 0 "SETRANGE big $((size - 1)) x"$'\r' ":$size"; }
wait_until 30 stored || fail "the value can't be stored"
for i in 0 1 2; do before[i]=$(memory "$i" VmRSS); done

crowd() { # CLIENTS REQUEST: on each node; it ends when each has been sent something, or was closed
    local fd fds=() i
    for ((i = 0; i < 3 * $1; i++)); do
        dial $((i % 3))
        fds+=("$fd")
        printf '%s\n' "$2" >&"$fd"
    done
    for fd in "${fds[@]}"; do wait_until 60 read -r -t 0 -u "$fd" || fail "a client gets neither a reply nor an error"; done
    for fd in "${fds[@]}"; do exec {fd}>&-; done
}
crowd 3 "$(mget 100)"
crowd 3 "$(mget 10)"
crowd 17 "$(mget 10)"
crowd 17 "$(printf 'GET big\r\n%.0s' {1..10})"

for i in 0 1 2; do
    wait_until 60 answers "$i" "$(mget 10)" '*10' $((10 * size)) || fail "node $i does not give a reply that fits"
    most[i]=$((($(memory "$i" VmHWM) - before[i]) >> 10))
    ((most[i] <= 4 * limit + slack)) || fail "node $i took ${most[i]} MiB more, with a client-memory of $limit MiB"
done
wait_until 30 answers 0 "$(mget 100)" '-ERR the reply would be larger than client-memory' || fail "no error for a reply that can't fit"

# Every replica runs a write, whatever its reply.
transaction() { printf 'MULTI\r\nINCR {big}n\r\n%s\nEXEC\r\n' "$(mget "$1")"; }
ends() { # NODE GETS: the transaction's own reply begins, or the connection ends
    local fd
    dial "$1"
    printf '%s\n' "$(transaction "$2")" >&"$fd"
    timeout 60 head -n 4 <&"$fd" >/dev/null
}
writers() { # CLIENTS GETS: on each node
    local i all=()
    for ((i = 0; i < 3 * $1; i++)); do
        ends $((i % 3)) "$2" &
        all+=($!)
    done
    wait "${all[@]}"
}
writers 2 100
writers 8 10
crowd 8 "GETEX big EX 1000"$'\r'
swaps() { # NODE: a value of the largest size
    answers "$1" "SETRANGE old $(((16 << 20) - 1)) x"$'\r' ":$((16 << 20))" &&
        answers "$1" "GETSET old new"$'\r' "\$$((16 << 20))" $((16 << 20))
}
for i in 0 1 2; do wait_until 60 swaps "$i" || fail "node $i does not give the reply of a write that fits"; done
for i in 0 1 2; do
    all[i]=$((($(memory "$i" VmHWM) - before[i]) >> 10))
    ((all[i] <= 6 * limit + slack)) || fail "with writes node $i took ${all[i]} MiB more, with a client-memory of $limit MiB"
done
pass "with a client-memory of $limit MiB the nodes took at most ${most[*]} MiB more for reads, ${all[*]} MiB with writes"
