#!/usr/bin/env bash
# Plants the bugs of tests/*/planted_bugs.txt, one at a time: the simulator's checkers have to catch each. A case is a profile.
# Seeds are run up to the first that fails, which changes with what nodes do. Without the bug that seed has to pass, and so
# have ten of the profile.
# SPDX-License-Identifier: Apache-2.0
# test-build: mutations
# test-kind: compute
# test-cases: yes
set -euo pipefail
cairn=$1 failed=0
bugs=$(grep -hv '^#' "$(dirname "$0")"/../../*/planted_bugs.txt)
if [[ $1 == --cases ]]; then
    awk 'NF { print $2 }' <<<"$bugs" | sort -u
    exit
fi
profile=$2

hunt() { # BUG [OPTION …]
    local seed
    seed=$("$cairn" sim --profile "$profile" --seeds 600 --first --mutation "$@" 2>&1 | grep -aoE 'seed=[0-9]+' | head -1)
    if [[ -z $seed ]]; then
        echo "FAILED: not caught in 600 seeds: $1"
        return 1
    elif ! "$cairn" sim --profile "$profile" --seed "${seed#seed=}" "${@:2}" >/dev/null 2>&1; then
        echo "FAILED: $seed fails also without $1"
        return 1
    fi
    echo "caught: $1, $seed"
}

while read -r -a words; do
    [[ ${words[1]:-} != "$profile" ]] || hunt "${words[0]}" "${words[@]:2}" || failed=1
done <<<"$bugs"
"$cairn" sim --profile "$profile" --seeds 10
exit $failed
