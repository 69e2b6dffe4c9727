#!/usr/bin/env bash
# smoke.sh CAIRN: three nodes of two shards under load, asked for everything they show, then
# stopped in order. Shards read each other's rows through splits, evictions and changes of leaders.
# For builds with a sanitizer: any report of one fails the nodes, and so this.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
cairn=$(realpath "$1")
work=$(mktemp -d)
base=$("$(dirname "$0")/lib/first_port.sh" 4)
pids=() askers=()
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_leaks=1:abort_on_error=1}
# io_sync=0: else every socket counts as ordering the threads that use it, which hides most races between shards.
export TSAN_OPTIONS="${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1:io_sync=0}:suppressions=$(realpath "$(dirname "$0")/tsan.supp")"

finish() {
    local code=$?
    kill -KILL "${pids[@]}" "${askers[@]}" 2>/dev/null || true
    if ((code != 0)); then
        for log in "$work"/*.log; do
            echo "== $log"
            grep -vE ' (info|debug) ' "$log" | tail -n 60
        done
    fi
    rm -rf "$work"
    exit $code
}
trap finish EXIT

start() { # NUMBER
    local join=()
    (($1 > 0)) && join=(--join "127.0.0.1:$base")
    "$cairn" serve --listen "127.0.0.1:$((base + $1))" --data "$work/node-$1" --shards 2 --partitions 8 \
        --rows-memory 4MiB "${join[@]}" >>"$work/$1.log" 2>&1 &
    pids[$1]=$!
}
healthy() { # NUMBER
    for _ in $(seq 600); do
        "$cairn" status --json --address "127.0.0.1:$((base + $1))" 2>/dev/null | grep -q '"ready":true' && return
        kill -0 "${pids[$1]}" 2>/dev/null || break
        sleep 0.1
    done
    echo "node $1 did not become ready" >&2
    return 1
}
# Monitoring does not wait until a node is ready: all shards are asked while the node learns who it is.
pester() { # NUMBER
    local path
    until [[ -e $work/ready ]]; do
        for path in health metrics status.json hot.json moves.json api/tables api/settings api/rebalance; do
            { printf 'GET /%s HTTP/1.0\r\n\r\n' $path >&0 && read -rt 1; } <>"/dev/tcp/127.0.0.1/$((base + $1))" || true
        done
        { printf 'INFO\r\n' >&0 && read -rt 1; } <>"/dev/tcp/127.0.0.1/$((base + $1))" || true
    done 2>/dev/null
}
metric() { # NAME: its sum over the first two nodes
    local node
    for node in 0 1; do
        { printf 'GET /metrics HTTP/1.0\r\n\r\n' >&0 && cat; } <>"/dev/tcp/127.0.0.1/$((base + node))"
    done | awk -v name="$1" '$1 == name || index($1, name "{") == 1 { sum += $2 } END { printf "%d\n", sum }'
}
rises() { # NAME BY
    local from end=$((SECONDS + 120))
    from=$(metric "$1")
    while ((SECONDS < end)); do
        (($(metric "$1") >= from + $2)) && return
        sleep 0.5
    done
    echo "$1 did not rise by $2" >&2
    return 1
}
# Expected error: under load the cluster moves and splits partitions by itself, and a partition has one change at a time.
split() { # PARTITION
    local said end=$((SECONDS + 120))
    until said=$("$cairn" partition split "$1" --address "127.0.0.1:$base" 2>&1); do
        [[ $said == *"is being split already"* ]] && return
        if [[ $said != *"try again later"* ]] || ((SECONDS >= end)); then
            echo "$said" >&2
            return 1
        fi
        sleep 0.2
    done
}
# The clients run until they are told to end. Their errors, as when a leader changes, are not what is tested here.
ask_keys() {
    until [[ -e $work/enough ]]; do
        "$cairn" bench --address "127.0.0.1:$base,127.0.0.1:$((base + 1))" --clients 12 --duration 2s --quiet \
            --seed $((RANDOM + 1)) "$@" >/dev/null || true
    done
}
ask_rows() { # NUMBER
    local id
    until [[ -e $work/enough ]]; do
        for id in $(seq 20); do
            echo "SELECT n FROM t WHERE id = $id; SELECT sum(n) FROM t WHERE kind = $((id % 4));"
            echo "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t WHERE id BETWEEN $id AND 30; COMMIT;"
            ((id % 5 != 0)) || echo "UPDATE t SET n = n + 1 WHERE id = $id;"
        done | "$cairn" sql --address "127.0.0.1:$((base + $1))" --autocommit >/dev/null 2>&1 || true
    done
}

for node in 1 2; do # they wait for the founder
    start $node
    pester $node &
    askers+=($!)
done
start 0
for node in 0 1 2; do healthy $node; done
touch "$work/ready"
wait "${askers[@]}" || true
askers=()
"$cairn" bench --address "127.0.0.1:$base,127.0.0.1:$((base + 1)),127.0.0.1:$((base + 2))" --clients 12 --threads 2 --pipeline 8 \
    --keys 2000 --duration 5s --quiet --fill

"$cairn" sql --address "127.0.0.1:$base" "CREATE TABLE t (id int PRIMARY KEY, kind int, n int); CREATE INDEX ON t (kind);
    INSERT INTO t SELECT n, n % 50, 0 FROM generate_series(1, 500) n" >/dev/null
ask_keys --keys 200 --read-percent 90 &
askers+=($!)
ask_keys --keys 100000 --prefix large: --value-size 16KiB &
askers+=($!)
for node in 0 1; do
    ask_rows $node &
    askers+=($!)
done
rises cairn_reads_shared_total 200
for partition in 2 3 4; do split $partition; done
rises cairn_rows_misses_total 4000 # the new large values among these are more than the caches hold
rises cairn_reads_shared_total 200
kill -TERM "${pids[2]}" # its partitions get other leaders, and it takes some back
wait "${pids[2]}"
start 2
healthy 2
rises cairn_reads_shared_total 200
touch "$work/enough"
wait "${askers[@]}"
askers=()

for node in 0 1 2; do
    "$cairn" query --address "127.0.0.1:$((base + node))" INFO >/dev/null
    "$cairn" query --address "127.0.0.1:$((base + node))" CONFIG SET maxclients 5000 >/dev/null
    "$cairn" status --address "127.0.0.1:$((base + node))" | grep -q 'Cluster'
done
kill -TERM "${pids[@]}"
for pid in "${pids[@]}"; do wait "$pid"; done
pids=()
echo "smoke: ok"
