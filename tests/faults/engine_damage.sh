#!/usr/bin/env bash
# engine_damage.sh - one byte of an engine's file changes. One node of three gets all its rows anew, whether the damage is found while it
# runs or at its start; a node that has the only copy keeps its files, and says what to do.
# SPDX-License-Identifier: Apache-2.0
source "$(dirname "$0")/lib.sh"
begin engine_damage
node_options=(--shards 1 --partitions 4)
keys=2000
pipe() { # NODE COMMAND: with each key's number for @, and the replies
    local i
    exec 9<>"/dev/tcp/${address[$1]%:*}/${address[$1]#*:}" || return 1
    # shellcheck disable=SC2059
    { for i in $(seq $keys); do printf "${2//@/$i}\r\n"; done; printf 'QUIT\r\n'; } >&9 &
    timeout 60 cat <&9 | tr -d '\r'
    exec 9>&-
}
write_all() { (($(pipe "$1" 'SET k@ value-@' | grep -c '^+OK') == keys + 1)) || fail "node $1 did not take the writes"; }
has_all() { cmp -s <(pipe "$1" 'GET k@' 2>/dev/null | grep '^value') <(seq -f 'value-%g' $keys); }
said() { (($(grep -c "$2" "$work/node-$1.log") >= ${3:-1})); } # NODE TEXT [TIMES]
# Stops the node, which flushes its engine, and changes a byte of the largest file: among its rows, or in its footer.
damage() { # NODE rows|footer
    local size at byte
    node_kill "$1" TERM
    read -r size file < <(find "${dir[$1]}/store-0/engine" -name '*.sst' -printf '%s %p\n' | sort -rn)
    at=$((size - 2))
    [[ $2 == rows ]] && at=$((size / 4))
    byte=$(od -An -tu1 -j "$at" -N1 "$file")
    printf '%b' "\\0$(printf %o $((byte ^ 1)))" | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
}
repaired() { # NODE TIMES
    wait_until 60 said "$1" store.repaired "$2" || fail "node $1 was not repaired"
    wait_whole 30 "$1"
    ! compgen -G "${dir[$1]}/store-0/engine.damaged*" >/dev/null || fail "the damaged engine is still there"
}

cluster_start 3
write_all 0
wait_whole 30 2
damage 2 rows
node_start 2
meets_it() { gone 2 || ! { pipe 0 'APPEND k@ ""'; } >/dev/null; } # each replica reads the rows that it changes
wait_until 60 meets_it || fail "the node runs on with a damaged engine"
said 2 'engine of store 0 is damaged. Start the node again.*checksum mismatch' || fail "the node does not say what to do"
node_start 2
repaired 2 1

damage 2 footer
node_start 2
repaired 2 2
leads_some() { (($(leads 2 2) > 0)); }
wait_until 30 leads_some || fail "the repaired node leads nothing"
node_kill 0 KILL
wait_until 30 has_all 2 || fail "keys are missing after the repair"
node_kill 1 KILL
node_kill 2 KILL

pid=()
dir[0]=$work/alone
mv "$work/node-0.log" "$work/node-0-before.log"
cluster_start 1
write_all 0
damage 0 footer
node_start 0
wait_until 30 gone 0 || fail "a node runs that can't open its engine"
said 0 'its files are kept: it has the only replica of partition 1. Restore a checkpoint' || fail "the only node does not say what to do"
[[ -e $file ]] || fail "the only copy was moved"
pass "one node of three was repaired twice, and has all $keys keys; a single node kept its files"
