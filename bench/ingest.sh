#!/usr/bin/env bash
# ingest.sh - how many entries one stream of a round-robin table takes, by the number of its partitions, and how evenly they lie.
# SPDX-License-Identifier: Apache-2.0
#
#   bench/ingest.sh [SECONDS [PERCENT [REPLICAS]]]       5 seconds for each table; 20 % of a core for each node; 1 replica
#
# Nodes on one machine take processor time from one another, so more partitions could not take more. Hence each of the five gets PERCENT
# of a core and no more (by control groups, which needs root): choose it, 10 or more, so that five, and half a core for the load, fit into this one.
# The cluster and the clients, which are spread over all nodes, are the same for each table. A row counts only if its busiest node has
# used nearly all of its share: else the machine was the bound.
source "$(dirname "$0")/../tests/faults/lib.sh"
seconds=${1:-5} percent=${2:-20} replicas=${3:-1}
need python3
need redis-cli
begin ingest
node_options=(--shards 1 --partitions 5 --split-load 0 --idle-poll 0s)
nodes=(0 1 2 3 4)
for i in "${nodes[@]}"; do
    node_start "$i"
    wait_until 60 grep -qs "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
done
wait_until 120 rests || fail "the cluster does not come to rest"
confine "$percent" "${nodes[@]}"

# A row. The entries are read back, and counted by the place that their ids name: each partition has as many places as the others.
report() { # PARTITIONS BUSY
    python3 - "$@" "${address[0]}" "$work" <<'EOF'
import json, os, re, subprocess, sys
partitions, busy, address, work = int(sys.argv[1]), *sys.argv[2:]
places = -(-16 // partitions)  # of each (dealt_places)
result = json.load(open(f"{work}/load.json"))
counts, start = [0] * partitions, "-"
while True:
    page = subprocess.run(["redis-cli", "-u", f"redis://{address}"], capture_output=True, text=True, check=True,
                          input=f"TABLE USE log\nXRANGE s000000000000 {start} + COUNT 10000\n").stdout
    ids = re.findall(r"^(\d+-(\d+))$", page, re.M)
    if not ids:
        break
    for _, sequence in ids:
        counts[int(sequence) % 2048 // places] += 1
    start = "(" + ids[-1][0]
a = result["all"]
if sum(counts) != a["count"]:
    sys.exit(f'{a["count"]} entries were added, {sum(counts)} are there')
if not os.path.exists(f"{work}/first"):
    open(f"{work}/first", "w").write(str(a["per_second"]))
times = a["per_second"] / float(open(f"{work}/first").read())
off = max(abs(n * len(counts) / sum(counts) - 1) for n in counts)
print(f'| {partitions} | {a["per_second"]:,.0f} | {times:.2f} | {busy}% | {min(counts):,} | {max(counts):,} | {off:.3%} |'.replace("%", " %"))
EOF
}

cpu_ms() { # of each node
    local p
    for p in "${pid[@]}"; do awk -v hz="$(getconf CLK_TCK)" '{print int(($14 + $15) * 1000 / hz)}' "/proc/$p/stat"; done
}

measure() { # PARTITIONS
    "$cairn" table create log --partitioning round-robin --partitions "$1" --replicas "$replicas" --address "${address[0]}" \
        >>"$work/table.log" 2>&1 || fail "no table"
    wait_until 120 rests || fail "the table does not come to rest"
    local before=($(cpu_ms)) after began busy=0 i
    tell_time
    began=$now
    "$cairn" bench --address "$(IFS=,; echo "${address[*]}")" --table log --streams --prefix s --keys 1 --read-percent 0 \
        --clients 10 --pipeline 1024 --duration "${seconds}s" --json --quiet >"$work/load.json" || fail "a request failed"
    after=($(cpu_ms))
    tell_time
    for i in "${nodes[@]}"; do ((after[i] - before[i] > busy)) && busy=$((after[i] - before[i])); done
    report "$1" $((busy * 10000 / percent / (now - began))) || fail "the stream is not as it should be"
    "$cairn" table drop log --yes --force --address "${address[0]}" >>"$work/table.log" 2>&1 || fail "the table was not dropped"
}

echo "five nodes with $percent % of a core each; replicas: $replicas; $seconds s for each table"
echo
echo "| partitions | entries a second | times | busiest node | fewest in a partition | most | off the mean |"
echo "| --- | --- | --- | --- | --- | --- | --- |"
for partitions in 1 2 3 4 5; do measure "$partitions"; done
