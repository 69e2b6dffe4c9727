#!/usr/bin/env bash
# rolling.sh - all nodes are restarted in order, one after the other, as for an upgrade, while clients write through all of them. No
# request may fail, and no writer go without a write for longer than 500 ms. Whose request crosses the end of its connection does not
# know its outcome, and asks another node: that counts as a part of the gap.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin rolling
rounds=3
((short)) && rounds=1
cluster_start 3
load_start --writers --clients 16 --think-ms 2
writes_go_on 20 || fail "no writes before any restart"
load_window >/dev/null
sleep 2
read -r _ steady _ <<<"$(load_window)"
note "restart  node  led  gap of the worst writer  writes  not executed  unknown"
worst=0 restarts=0
for ((round = 1; round <= rounds; round++)); do
    for who in 0 1 2; do
        led=$(leads "$who" "$who")
        load_window >/dev/null
        node_kill "$who" TERM
        node_start "$who"
        wait_whole 60 0 1 2
        read -r _ one writes failed unknown error <<<"$(load_window)"
        restarts=$((restarts + 1))
        note "$(printf '%7d  %4d  %3d  %20d ms  %6d  %12d  %7d' $restarts $((who + 1)) "$led" "$one" "$writes" "$failed" "$unknown")"
        [[ $failed == 0 && -z $error ]] || fail "restart $restarts: a request was answered with: $error"
        ((one <= 500)) || fail "restart $restarts: a writer waited for $one ms"
        ((one > worst)) && worst=$one
    done
done
load_end
pass "$restarts restarts in order: no request failed; gap of the worst of 16 writers: $worst ms (in quiet times $steady ms): $load_figures"
