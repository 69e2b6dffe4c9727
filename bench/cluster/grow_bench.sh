#!/usr/bin/env bash
# grow_bench.sh - what clients see while three nodes become six, and three again.
# Requests start by the clock, at 40 % of what the three can do, and each must be answered.
# SPDX-License-Identifier: Apache-2.0
#
#   ./dev bench grow [KEYS [SECONDS [own|shared [OPTION…]]]]   200000 keys of 256 bytes; 100 seconds before and after
#
# Nodes that join bring processors with them. So (own) the first three run on one half of this machine's cores, and the three that join
# on the other half, as does the load. With `shared` all run anywhere: the newcomers then take their processor time from the others.
# The p99 of a short phase depends on whether a flush or a stall falls into it: so "before" lasts about as long as joining does.
# The options are for `cairn serve`.
source "$(dirname "$0")/../../tests/faults/lib.sh"
keys=${1:-200000} seconds=${2:-100} cores=${3:-own}
[[ $cores == own || $cores == shared ]] || fail "the cores are 'own' or 'shared', not '$cores'"
need python3
begin grow
node_options=(--shards 1 "${@:4}")
if [[ $cores == own ]]; then
    read -ra halves < <(python3 -c 'import os
c = [str(n) for n in sorted(os.sched_getaffinity(0))]
half = len(c) // 2
print(",".join(c[:half]), ",".join(c[half:2 * half]))')
    ((${#halves[@]} == 2)) || skip "it takes two cores"
    node_wrap() { echo "taskset -c ${halves[$1 / 3]}"; }
    taskset -pc "${halves[1]}" $$ >/dev/null
fi
# No core may halt: waking one of a virtual machine takes up to milliseconds, which would count against the phases with less work.
for _ in $(seq "$(nproc)"); do
    chrt --idle 0 sh -c 'while :; do :; done' &
    started+=($!)
    disown $!
done

# A file that is not on the nodes' disk, and goes with this script.
new_log() { # VARIABLE
    local file fd
    file=$(mktemp -p /dev/shm) && exec {fd}<>"$file" && rm "$file" || fail "no room for a log"
    printf -v "$1" /dev/fd/%d "$fd"
}

# The host of a virtual machine may stop all of it again and again. That sets the p99 of every phase, and would hide what moves add. So a
# witness that no node can keep from running notes when it oversleeps, and p99 is told also of the requests that were due well apart from that.
chrt --fifo 1 true || skip "it takes a real-time priority"
new_log stalls
chrt --fifo 1 python3 -u -c 'import time
now = lambda: time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000000
last = now()
while True:
    time.sleep(0.002)
    was, last = last, now()
    if last - was >= 7: print(was, last)' >"$stalls" &
started+=($!)
disown $!

# Each phase has a load of its own, which lasts until the phase is over. There are so many connections that no request has to wait for
# one, or a moment's delay would stay with all that follow.
phase_begin() {
    echo "$1 …" >&2
    phase=$1 cpu_before=$(head -1 /proc/stat)
    new_log answers
    "${load[@]}" --clients 512 --rate "$rate" --duration 1h --log "$answers" >"$work/phase.json" 2>"$work/bench.log" &
    load_pid=$!
    started+=("$load_pid")
}
phase_end() {
    kill -INT "$load_pid"
    wait "$load_pid" || fail "$phase: a request failed: $(tail -n 1 "$work/bench.log") $(grep -o '"first_error.*' "$work/phase.json")"
    printf '%s\t' "$phase" "$cpu_before" "$(head -1 /proc/stat)" "$(tr -d '\n' <"$work/phase.json")" "$answers" >>"$work/phases"
    echo >>"$work/phases"
}
rest() { # NAME SECONDS
    phase_begin "$1"
    sleep "$2"
    phase_end
}
# Starting a program takes 10 ms of the core that the load is made on, and only two of the phases would pay for that.
rests_unfelt() (
    chrt --idle -p 0 $BASHPID && rests
)
# The target is about p99 before. That varies, so it is also compared with the lower of before and afterwards.
report() {
    python3 - "$work/phases" "$stalls" <<'EOF'
import json, sys
phases = [line.split("\t")[:5] for line in open(sys.argv[1])][1:]  # the first warms up
first, last = (json.loads(phases[i][3])["all"]["p99_us"] for i in (0, -1))
stalls = [tuple(map(int, line.split())) for line in open(sys.argv[2])]
near = {ms for begin, end in stalls for ms in range(begin - 20, end + 30)}
def between_stalls(log):
    answers = [tuple(map(int, line.split())) for line in open(log)]
    times = sorted(took for due, took in answers if due // 1000 not in near)
    return len(times) / len(answers), times[len(times) * 99 // 100] if times else float("nan")
calm = [between_stalls(phase[4]) for phase in phases]
print("| | seconds | requests | failed | p50 ms | p99 ms | times before | times the lower | p99.9 ms | longest ms | CPU stolen "
      "| between stalls | p99 ms there | times before |")
print("| --- " * 14 + "|")
for (name, before, after, result, _), (share, p99) in zip(phases, calm):
    r = json.loads(result)
    a = r["all"]
    ticks = [int(y) - int(x) for x, y in zip(before.split()[1:9], after.split()[1:9])]
    ms = lambda k: f'{a[k] / 1000:.2f}'
    print(f'| {name} | {r["seconds"]:.0f} | {a["count"]:,} | {r["errors"] + r["not_answered"]} | {ms("p50_us")} | {ms("p99_us")} '
          f'| {a["p99_us"] / first:.2f} | {a["p99_us"] / min(first, last):.2f} | {ms("p999_us")} | {ms("max_us")} '
          f'| {ticks[7] / sum(ticks):.0%} | {share:.0%} | {p99 / 1000:.2f} | {p99 / calm[0][1]:.2f} |')
EOF
}

cluster_start 3
load=("$cairn" bench --address "${address[0]},${address[1]},${address[2]}" --keys "$keys" --value-size 256
    --read-percent 50 --json --quiet)
"${load[@]}" --clients 64 --route map --fill --requests 1 >/dev/null || fail "the keys were not written"
sleep 3 # what filling left behind
most() { "${load[@]}" --clients 64 --duration 3s | python3 -c 'import json, sys; print(int(json.load(sys.stdin)["all"]["per_second"]))'; }
peak=$({ most && most && most; } | sort -n | tail -n 1) || fail "no peak" # the best of three: a stall must not lighten the load
rate=$((peak * 4 / 10))
rest "warming up" $((seconds / 5))
rest "three nodes" "$seconds"
phase_begin "three join"
for i in 3 4 5; do node_start $i; done
for i in 3 4 5; do
    wait_until 60 grep -q "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
    id[i]=$(sed -nE 's/^cairn .*: node ([0-9]+) is ready on.*/\1/p' "$work/node-$i.log" | head -1)
done
wait_until 300 rests_unfelt || fail "the cluster of six does not come to rest"
phase_end
rest "six nodes" $((seconds / 5))
phase_begin "three leave"
for i in 3 4 5; do # all are drained first, so that nothing moves from one of them to another
    wait_until 20 "$cairn" node drain "${id[i]}" --no-wait --address "${address[0]}" >>"$work/leave.log" 2>&1 || fail "node $i may not be drained"
done
wait_until 300 rests_unfelt || fail "the three are not drained"
for i in 3 4 5; do
    wait_until 20 "$cairn" node decommission "${id[i]}" --address "${address[0]}" >>"$work/leave.log" 2>&1 || fail "node $i may not leave"
done
for i in 3 4 5; do wait_until 300 gone "$i" || fail "node $i was removed, and has not ended"; done
phase_end
rest "three nodes again" "$seconds"
echo "half reads, half writes, 64 clients: $peak a second; the load is $rate a second"
echo
report
