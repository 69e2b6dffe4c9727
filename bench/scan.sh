#!/usr/bin/env bash
# scan.sh - how fast range tables are read in order: one node, the same rows in one partition and in several, and RocksDB's own
# iterator over the same files. What is measured takes turns.
# SPDX-License-Identifier: Apache-2.0
#
#   bench/scan.sh [KEYS [ROUNDS [PORT]]]        200000 keys of 18 bytes with values of 100, 7 rounds, port 17800
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
keys=${1:-200000} rounds=${2:-7} port=${3:-17800} cuts=(1 16 128)
ninja -C build cairn scan_bench >/dev/null || exit 1
mkdir -p build/bench
work=$(realpath "$(mktemp -d build/bench/scan.XXXXXX)")
# Partitions stay as they are made. The iterator has 32 MiB of cache for its one table; the node gets as much for each of its three.
build/cairn serve --listen "127.0.0.1:$port" --data "$work/node" --shards 1 --log-level warn --split-load 0 --engine-cache 96MiB \
    >"$work/log" 2>&1 &
node=$!
trap 'kill -TERM $node 2>/dev/null; wait $node; rm -rf "$work"' EXIT
for ((i = 0; i < 150; i++)); do
    grep -q 'is ready' "$work/log" && break
    sleep 0.1
done
for n in "${cuts[@]}"; do
    at=
    for ((i = 1; i < n; i++)); do at+=,$(printf 'scan:%013d' $((keys * i / n))); done
    build/cairn table create "cut$n" --partitioning range ${at:+--split-at "${at:1}"} --address "127.0.0.1:$port" >/dev/null || exit 1
    build/scan_bench fill 127.0.0.1 "$port" "cut$n" "$keys" || exit 1
done
copy=$(build/cairn checkpoint --address "127.0.0.1:$port") || exit 1
for ((round = 0; round < rounds; round++)); do
    echo "raw $(build/scan_bench raw "$copy/engine-0")"
    echo "parts $(build/scan_bench parts "$copy/engine-0")"
    for n in "${cuts[@]}"; do echo "$n $(build/scan_bench scan 127.0.0.1 "$port" "cut$n")"; done
done >"$work/times"
python3 - "$work/times" <<'EOF'
import statistics, sys
times = {}
for line in open(sys.argv[1]):
    what, rows, ns = line.split()
    times.setdefault(what, []).append(int(ns) / int(rows))
    if what != "raw": keys = int(rows)
names = {"raw": "RocksDB's iterator", "parts": "the node's answers, without the way to a client"}
mid = {what: statistics.median(x) for what, x in times.items()}
print("| | rows a second | rounds | of the iterator | for each partition crossed |")
print("| --- | --- | --- | --- | --- |")
for what, x in times.items():
    name = names.get(what, f"`RANGE`, partitions: {what}")
    more = ""
    if what not in names and what != "1": more = f"{(mid[what] - mid['1']) * keys / (int(what) - 1) / 1000:.0f} us"
    print(f"| {name} | {1e9 / mid[what]:,.0f} | {1e9 / max(x):,.0f} to {1e9 / min(x):,.0f} | {100 * mid['raw'] / mid[what]:.0f} % | {more} |")
EOF
