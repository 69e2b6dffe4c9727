#!/usr/bin/env bash
# ingest.sh - how many entries one stream of a round-robin table takes, by the number of its partitions, and how evenly they lie.
# SPDX-License-Identifier: Apache-2.0
#
#   bench/ingest.sh [SECONDS [PERCENT [REPLICAS]]]       5 seconds for each table; 10 % of a core for each data node; 1 replica
#
# Nodes on one machine take processor time from one another, so more partitions could not take more. Hence each of five data nodes gets
# PERCENT of a core and no more (by control groups, which needs root). Clients connect to two further nodes, gateways, which are drained and
# have no bound: reading a command and forwarding it costs about as much as storing the entry, and does not depend on the partitions.
# Choose PERCENT, 10 or more, so that 15 times as much fits into this machine. A row counts only if its busiest data node has used nearly
# all of its share: else the machine, or a gateway, was the bound.
source "$(dirname "$0")/../tests/faults/lib.sh"
seconds=${1:-5} percent=${2:-10} replicas=${3:-1}
need python3
need redis-cli
begin ingest
node_options=(--shards 1 --partitions 5 --split-load 0 --idle-poll 0s) # polling would use up the share
nodes=(0 1 2 3 4) gateways=(5 6)
for i in "${nodes[@]}" "${gateways[@]}"; do
    node_start "$i"
    wait_until 60 grep -qs "is ready on" "$work/node-$i.log" || fail "node $i did not become ready"
done
for i in "${gateways[@]}"; do # ids are given in the order of joining
    "$cairn" node drain $((i + 1)) --address "${address[0]}" >>"$work/drain.log" 2>&1 || fail "node $i was not drained"
done
wait_until 120 rests || fail "the cluster does not come to rest"
confine "$percent" "${nodes[@]}"

# A row. The entries are read back, and counted by the place that their ids name: each partition has as many places as the others.
report() { # PARTITIONS BUSY DATA_MS GATEWAY_MS
    python3 - "$@" "${address[gateways[0]]}" "$work" <<'EOF'
import json, os, re, subprocess, sys
partitions, busy, data_ms, gateway_ms, address, work = *map(int, sys.argv[1:5]), *sys.argv[5:]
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
us = lambda ms: f'{ms * 1000 / a["count"]:.2f}'
print(f'| {partitions} | {a["per_second"]:,.0f} | {times:.2f} | {busy}% | {us(data_ms)} | {us(gateway_ms)} | {off:.3%} |'.replace("%", " %"))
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
    local before=($(cpu_ms)) after began busy=0 data=0 forward=0 i
    tell_time
    began=$now
    "$cairn" bench --address "$(IFS=,; echo "${address[*]:gateways[0]}")" --table log --streams --prefix s --keys 1 --read-percent 0 \
        --clients 10 --pipeline 1024 --duration "${seconds}s" --json --quiet >"$work/load.json" || fail "a request failed"
    after=($(cpu_ms))
    tell_time
    for i in "${nodes[@]}"; do
        ((data += after[i] - before[i]))
        ((after[i] - before[i] > busy)) && busy=$((after[i] - before[i]))
    done
    for i in "${gateways[@]}"; do ((forward += after[i] - before[i])); done
    report "$1" $((busy * 10000 / percent / (now - began))) "$data" "$forward" || fail "the stream is not as it should be"
    "$cairn" table drop log --yes --force --address "${address[0]}" >>"$work/table.log" 2>&1 || fail "the table was not dropped"
}

echo "five data nodes with $percent % of a core each, two gateways; replicas: $replicas; $seconds s for each table"
echo
echo "| partitions | entries a second | times | busiest data node | data nodes, CPU us an entry | gateways, CPU us an entry | off the mean |"
echo "| --- | --- | --- | --- | --- | --- | --- |"
for partitions in 1 2 3 4 5; do measure "$partitions"; done
