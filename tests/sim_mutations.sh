#!/usr/bin/env bash
# sim_mutations.sh [CAIRN]: plants known bugs, one at a time, and shows that the simulator's checks catch each.
# SPDX-License-Identifier: Apache-2.0
# CAIRN is a binary built with CAIRN_MUTATIONS (the preset `mutations`). Per bug: the profile. Seeds are run up to the first that
# fails, which changes with what nodes do. Without the bug that seed has to pass, and so have ten of each profile.
set -uo pipefail
cairn=${1:-build/mutations/cairn}
jobs=$(nproc)
passed=0 failed=0
bugs='
reply_before_fsync          none
window_ignored              none
watch_ignored               none
applied_row_late            none
history_not_written         none
watermark_ignored           none
lease_from_reply_time       leases
stale_read_index            leases
no_silence_after_restart    restarts
limit_forgotten_at_restart  clocks
expired_key_served          expiry
vote_not_persisted_first    elections
vote_counted_twice          repeats
lease_kept_in_transfer      transfers
truncate_damage_silently    damage
suspect_votes_freely        damage
recovery_without_sync       power
append_ack_before_sync      power
applied_apart_from_data     power
skip_dir_sync               power
lease_read_before_own_term  caches
clean_wrong_incarnation     hashes
delivered_not_pending       streams
dealt_open_entries_read     streams
parts_listed_as_keys        streams
member_in_turn              streams
set_lives_again             streams
sealed_key_served           salts
sealed_part_served          salts
fold_keeps_old_value        salts
fold_takes_latest_group     salts
gathered_group_of_one_part  deals
absent_has_no_version       watches
forgotten_taken_for_new     copies
change_not_noted            changes
changes_from_inclusive      changes
changes_not_closed          changes
changes_of_keys_here_only   changes
lower_token_passes          locks
stale_called_strong         levels
fence_not_compared          locks
lock_token_counted          locks
lock_ended_by_new_leader    locks
locks_forgotten_by_new_leader locks
lease_by_old_clock          pauses
commit_old_term_by_count    figure8
config_before_own_term      members
stale_plan_followed         members
copies_are_attempts         copies
replicas_by_unsaved_catalog catalogs
split_counts_nothing_since  splits
snapshot_keeps_deleted      snapshots
snapshot_skips_a_row        snapshots
zones_ignored               members
replicas_share_a_node       members
never_balanced              members
balance_overshoots          members
successor_on_fullest        members
leaders_ignore_home         regions
home_has_the_majority       regions
split_without_child         splits
handover_without_notes      repartitions
handover_without_closing    repartitions
table_id_reused             tables
table_by_old_map            tables
dropped_rows_stay           tables
session_ignored             levels
closed_too_new              levels
once_forgets                leases
range_by_old_map            tables
range_past_border           tables
tenant_open_end             tables
unassigned_unheard          tables
sync_set_shrunk_silently    replication
semi_sync_degrades          replication
takeover_granted_twice      pairs
takeover_out_of_sync        survivors
lease_without_in_sync       survivors
grant_holder_dropped        survivors
loss_not_told               async
promised_before_sync        async
loss_of_another_time        async
loss_waits_for_old_leader   async
weak_for_all                levels
weak_called_strong          levels
majority_meets_all_writes   levels
hint_dropped                multi
sibling_lost                multi
conflict_not_recorded       multi
hidden_field_unlisted       multi
tombstone_purged_early      multi
claim_not_confirmed         multi
claim_not_marked            multi
one_replica_gives           multi
one_replica_takes           multi
scan_trusts_one_replica     multi
last_register_wins          paxos
paxos_promise_not_persisted paxos
paxos_oldest_value_taken    paxos
paxos_outcomes_ignored      paxos
'
bugs+=$(find "$(dirname "$0")" -maxdepth 2 -name planted_bugs.txt -exec grep -hv '^#' {} +) # of other areas
hunt() { # BUG PROFILE [OPTION …]
    local seed
    seed=$("$cairn" sim --profile "$2" --seeds 600 --first --mutation "$1" "${@:3}" 2>&1 | grep -aoE 'seed=[0-9]+' | head -1)
    if [[ -z $seed ]]; then
        echo "not caught in 600 seeds of profile $2: $1"
    elif "$cairn" sim --profile "$2" --seed "${seed#seed=}" "${@:3}" >/dev/null 2>&1; then
        echo "caught: $1, profile $2, $seed"
    else
        echo "not shown: $1: without it, $seed of profile $2 fails too"
    fi
}
export -f hunt
export cairn
while IFS= read -r line; do
    echo "$line"
    if [[ $line == caught:* ]]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
done < <(xargs -P "$jobs" -L 1 bash -c 'hunt "$@"' hunt <<<"$bugs")
for profile in $(awk 'NF { print $2 }' <<<"$bugs" | sort -u); do
    if "$cairn" sim --profile "$profile" --seeds 10 --jobs "$jobs" >/dev/null 2>&1; then
        passed=$((passed + 1))
    else
        echo "without a planted bug 10 seeds of profile $profile already fail"
        failed=$((failed + 1))
    fi
done
# The judge of raft traces, too, has to notice a vote counted twice, in a group of five, and nothing where there is nothing.
traces=$(mktemp -d)
for bug in vote_counted_twice none; do
    judged=fits
    for seed in 1 2 3; do
        "$cairn" sim --seed $seed --nodes 5 --trace-partition 1 --profile repeats --mutation $bug --raft-trace "$traces/t" >/dev/null 2>&1
        "$(dirname "$0")/raft_trace_check.sh" "$traces/t" >"$traces/said" 2>&1 || judged=$(grep -o 'was not elected' "$traces/said" || echo broken)
    done
    if [[ $bug == none && $judged == fits || $bug != none && $judged == 'was not elected' ]]; then
        passed=$((passed + 1))
    else
        echo "raft traces with planted bug $bug: $judged"
        failed=$((failed + 1))
    fi
done
rm -r "$traces"
echo "$passed passed, $failed failed"
exit $((failed != 0))
