#!/usr/bin/env bash
# directory_bench.sh - assigns many tenants of one directory table on three nodes, and times until each has a partition of its own.
# Then a key of each is written through one node and read through another.
# SPDX-License-Identifier: Apache-2.0
#
#   ./dev bench directory [THOUSANDS] [away]      20; away: the third node is dead meanwhile, and its catching up is timed
source "$(dirname "$0")/../../tests/faults/lib.sh"
thousands=${1:-20} away=${2:-}
begin directory
node_options=(--shards 1 --replace-after 2h)
cluster_start 3
at=(--address "${address[0]}")
healthy() { [[ $("$cairn" status "${at[@]}") == *Healthy.* ]]; }
"$cairn" table create shops --partitioning directory "${at[@]}" >/dev/null || fail "no table"
if [[ -n $away ]]; then
    wait_whole 60 0 1 2
    node_kill 2 KILL
    sleep 3
fi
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
apart=$("$cairn" table tenants shops "${at[@]}" | grep -cE ' 1 +done ')
((apart == thousands * 1000)) || fail "$apart tenants are listed with a partition of their own"

if [[ -n $away ]]; then
    node_start 2
    back=$SECONDS
    for ((snapshots = splits = 0; snapshots + splits < partitions - 1; )); do
        sleep 10
        snapshots=$(grep -c snapshot.installed "$work/node-2.log") splits=$(grep -c 'partition.split ' "$work/node-2.log")
        echo "$((SECONDS - back)) s after its start: the third node has installed $snapshots snapshots, and applied $splits splits"
        ((SECONDS < 3600)) || fail "it has not caught up"
    done
    wait_until 600 healthy || fail "the cluster is not healthy"
    echo "$((SECONDS - back)) s after its start: the cluster is healthy"
fi

for_each_tenant() { # TEXT, in which & is the tenant
    for ((i = 0; i < thousands; i++)); do printf '%s\n' "t$i-"{000..999}; done | sed "s/.*/$1/"
}
ask() { # NODE: sends the commands of the input, and prints what is answered, without lengths
    local fd
    exec {fd}<>"/dev/tcp/${address[$1]/://}"
    { echo 'TABLE USE shops' && cat && echo QUIT; } <&0 >&$fd &
    timeout 600 cat <&$fd | tr -d '\r' | sed '1d; $d; /^\$[0-9]/d'
    exec {fd}>&-
}
for_each_tenant 'SET &:key of-&' | ask 1 | diff - <(for_each_tenant +OK) >"$work/writes.log" || fail "writes have failed"
echo "$SECONDS s: a key of each tenant is written"
for_each_tenant 'GET &:key' | ask 2 | diff - <(for_each_tenant 'of-&') >"$work/reads.log" || fail "reads differ"
echo "$SECONDS s: … and read"
for i in 0 1 2; do
    echo "node $i: $(ps -o times=,rss= -p "${pid[i]}" | awk '{printf "%d s of processor time, %d MiB resident", $1, $2 / 1024}')"
done
