#!/usr/bin/env bash
# rotten_block.sh - a bit flips in the first block of a large file of the only node. Scans and checkpoints fail instead of
# leaving keys out, status says so, and nodes that join get no copy with a gap.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin rotten_block
need redis-cli
node_options=(--shards 1 --partitions 1 --engine-write-buffer 10MiB)
keys=45000
cluster_start 1
head -c $((keys * 3000)) /dev/urandom | base64 -w 4000 | awk '{ printf "SET k%d %s\r\n", NR, $0 }' | redis 0 --pipe >/dev/null
large_files() { find "${dir[0]}/store-0/engine" -name '*.sst' -size +20M | sort; }
compacted() { (($(large_files | wc -l) >= 2 && $(find "${dir[0]}" -name '*.sst' | wc -l) < 12)); }
wait_until 60 compacted || fail "the engine has not made two large files"
node_kill 0 TERM
file=$(large_files | sed -n 2p)
byte=$(od -An -tu1 -j 100 -N1 "$file")
printf '%b' "\\0$(printf %o $((byte ^ 1)))" | dd of="$file" bs=1 seek=100 conv=notrunc status=none
node_start 0
wait_whole 60 0

node_start 1
node_start 2
says_damaged() { "$cairn" status --address "${address[0]}" | grep -q "engine of store 0 is damaged"; }
settled() { says_damaged || voters_full 0 3; }
wait_until 60 settled || fail "status does not say that the engine is damaged"
says_damaged || fail "the damaged partition was copied"
! "$cairn" checkpoint --address "${address[0]}" >/dev/null 2>&1 || fail "a checkpoint was made of damaged files"
listed=$(redis 0 keys '*')
[[ $listed == *"checksum mismatch"* ]] || fail "KEYS gives $(wc -l <<<"$listed") of $keys keys: ${listed:0:100}"
pass "KEYS answers: ${listed:0:100}"
