#!/usr/bin/env bash
# all.sh - every test: builds what is needed and runs it, step by step; the last line counts.
# SPDX-License-Identifier: Apache-2.0
#
# A step is one program or one ctest run; its output is in build/test-logs/STEP.log and is shown if it fails. Steps with real
# nodes mostly wait: they run beside those that compute, which have the lowest priority.
set -uo pipefail
cd "$(dirname "$0")/.."
jobs=$(nproc)
logs=build/test-logs
mkdir -p $logs
results=$logs/results # of each step: passed, failed, skipped, name
: >$results

# Adds up what the log of a ctest run says; a step without that is one test. What it left out has a line "SKIP …".
count() { # STEP CODE
    local bad total skipped
    skipped=$(grep -ac '^SKIP ' "$logs/$1.log")
    if read -r bad total < <(sed -nE 's/^[0-9]+% tests passed, ([0-9]+) tests? failed out of ([0-9]+)$/\1 \2/p' "$logs/$1.log") && [[ -n ${total:-} ]]; then
        echo $((total - bad)) $((bad == 0 && $2 != 0 ? 1 : bad)) "$skipped" "$1"
    else
        echo $(($2 == 0)) $(($2 != 0)) "$skipped" "$1"
    fi >>$results
}

step() { # NAME COMMAND …
    local name=$1 begin=$SECONDS code=0
    shift
    "$@" >"$logs/$name.log" 2>&1 || code=$?
    count "$name" $code
    {
        if ((code == 0)); then
            printf 'ok      %-28s %4d s\n' "$name" $((SECONDS - begin))
            grep -aE '^SKIP ' "$logs/$name.log" | sed 's/^/        /'
        else
            printf 'FAILED  %-28s %4d s   (all of it: %s)\n' "$name" $((SECONDS - begin)) "$logs/$name.log"
            grep -nE 'error:|FAILED|\*\*\*Failed|Assert|ERROR:|WARNING: ThreadSanitizer|SUMMARY:|not ok' "$logs/$name.log" | head -20 | sed 's/^/        /'
            grep -a -m 1 -A 60 '^FAILED ' "$logs/$name.log" | sed 's/^/        /' # a scenario's own account follows its line
            tail -n 15 "$logs/$name.log" | sed 's/^/        /'
        fi
    } >"$logs/$name.said"
    cat "$logs/$name.said" # in one piece, beside other steps
    rm "$logs/$name.said"
    return $code
}

build() {
    local preset=$1 dir=build/$1
    shift
    [[ $preset == release ]] && dir=build
    { [[ -f $dir/build.ninja ]] || cmake --preset "$preset"; } && ninja -C "$dir" -j "$jobs" "$@"
}

# Tests that start threads: what the thread sanitizer is for.
threaded() { find src sim -name '*_test.c' -exec grep -lE 'env_real_thread_new|env_real_loop_run|env_worker_new\(env_real' {} + | xargs -n 1 basename -s .c | sort; }
mutated() { find src sim -name '*_test.c' -exec grep -lE 'mutation_set|CAIRN_MUTATIONS' {} + | xargs -r -n 1 basename -s .c | sort; }
as_regex() { paste -sd'|' | sed 's/^/^(/; s/$/)$/'; }

tsan_tests() { TSAN_OPTIONS=suppressions=$PWD/tests/tsan.supp ctest --test-dir build/tsan --output-on-failure -j "$jobs" -R "$(threaded | as_regex)"; }
mutation_tests() { ctest --test-dir build/mutations --output-on-failure -j "$jobs" -R "$(mutated | as_regex)"; }
fuzzers() { find src sim -name '*_fuzz.c' | xargs -n 1 basename -s .c | sort; }
sim_seeds() {
    build/cairn sim --seeds "${CAIRN_SIM_SEEDS:-300}" --jobs "$jobs" || return 1
    build/cairn sim --profile tables --seed 74 || return 1 # rows of a dropped table are swept while a worker has the engine
    build/cairn sim --profile paxos --seed 5 || return 1 # a replica was moved for its zone while another of its set was about to leave
    build/cairn sim --profile levels --seed 79 # a write error that is planted just before a node is lost: beyond the fault budget
}
sim_losses() { build/cairn sim --profile losses --seeds 100 --jobs "$jobs"; }
sim_deals() { build/cairn sim --profile deals --seeds 40 --jobs "$jobs"; }
sim_matrix() { build/cairn sim --matrix --seeds 88 --jobs "$jobs"; } # each mode at each level; each checker has to fire
raft_traces() {
    local seed files=()
    for seed in 1 2 3 4 5 6; do
        files+=("$logs/raft-trace-$seed.ndjson")
        build/cairn sim --seed "$seed" --profile none --faults kill,cut --raft-trace "${files[-1]}" || return 1
    done
    for seed in 1 2 3 4; do # many elections
        for profile in churn figure8 transfers; do
            files+=("$logs/raft-trace-$profile-$seed.ndjson")
            build/cairn sim --seed "$seed" --profile $profile --raft-trace "${files[-1]}" || return 1
        done
        files+=("$logs/raft-trace-five-$seed.ndjson")
        build/cairn sim --seed "$seed" --nodes 5 --trace-partition 1 --profile repeats --raft-trace "${files[-1]}" || return 1
    done
    tests/raft_trace_check.sh "${files[@]}" || return 1
    rm -f "$logs"/raft-trace-*.ndjson # some 100 MB
}
client_tests() {
    build/cairn local --nodes 1 --port 7390 --dir build/test-clients --fresh >build/test-logs/clients-node.log 2>&1 &
    local cluster=$! code=0
    for _ in $(seq 100); do
        build/cairn query --address 127.0.0.1:7390 --timeout 1s GET ready >/dev/null 2>&1 && break
        sleep 0.2
    done
    (cd tests/clients && CAIRN_PORT=7390 npm test) || code=$?
    kill -TERM $cluster
    wait $cluster
    return $code
}

format() { git ls-files -z "*.[ch]" "*.cc" | xargs -0 clang-format --dry-run -Werror; }

waiting() {
    step cli tests/cli_test.sh build/cairn
    step clients client_tests
    command -v redis-server >/dev/null && step lock-pause tests/clients/lock_pause.sh build/cairn
    step faults env CI=true tests/faults/run.sh
}
# shellcheck disable=SC2046
computing() {
    renice -n 19 -p $BASHPID >/dev/null
    step tidy tests/tidy.sh
    step sim sim_seeds
    step sim-losses sim_losses
    step sim-deals sim_deals
    step sim-matrix sim_matrix
    step raft-trace raft_traces
    step build-asan build asan && {
        step tests-asan ctest --test-dir build/asan --output-on-failure -j "$jobs"
        step node-asan tests/smoke.sh build/asan/cairn
    }
    step build-tsan build tsan cairn $(threaded) && {
        step tests-tsan tsan_tests
        step node-tsan tests/smoke.sh build/tsan/cairn
    }
    step build-mutations build mutations cairn $(mutated) && {
        step tests-mutations mutation_tests
        step sim-mutations tests/sim_mutations.sh build/mutations/cairn
    }
    # Only these: clang's warnings about all other files are found by tidy.
    step build-fuzz build fuzz $(fuzzers) && step fuzz tests/fuzz.sh "" "${CAIRN_FUZZ_SECONDS:-3}"
}

step layers tests/check_layers.sh
step format format
step build-release build release cairn faults_load faults_powercut faults_badinput && {
    set -m # a process group of its own, that an interrupt can end
    waiting </dev/null &
    lane=$!
    set +m
    trap 'kill -TERM -- -$lane 2>/dev/null' EXIT
    computing
    wait $lane
    trap - EXIT
}

read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' $results)
((failed)) && printf '\nfailed: %s\n' "$(awk '$2 { print $4 }' $results | paste -sd' ')"
summary="$passed passed, $failed failed"
((skipped)) && summary+=", $skipped skipped"
echo "$summary"
exit $((failed != 0))
