#!/usr/bin/env bash
# directory.sh - assigns many tenants of one directory table on three nodes, and times until each has a partition of its own.
# SPDX-License-Identifier: Apache-2.0
#
#   bench/directory.sh [THOUSANDS]       20
source "$(dirname "$0")/../tests/faults/lib.sh"
thousands=${1:-20}
begin directory
node_options=(--shards 1)
cluster_start 3
at=(--address "${address[0]}")
"$cairn" table create shops --partitioning directory "${at[@]}" >/dev/null || fail "no table"
SECONDS=0
for ((i = 0; i < thousands; i++)); do
    "$cairn" table assign shops "t$i-"{000..999} --no-wait "${at[@]}" >/dev/null || fail "tenants were refused"
done
echo "$SECONDS s: $((thousands * 1000)) tenants are assigned"
for ((partitions = 1; partitions <= thousands * 2000; )); do # one for each tenant, and one for the keys between any two
    sleep 10
    partitions=$("$cairn" table show shops "${at[@]}" | awk '$1 == "partitions" {print $2}')
    echo "$SECONDS s: $partitions partitions"
    ((SECONDS < 3600)) || fail "tenants still share partitions"
done
