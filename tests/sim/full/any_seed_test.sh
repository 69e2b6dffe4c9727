#!/usr/bin/env bash
# any_seed_test.sh CAIRN [SEED]: a few runs of the simulator. The seed also chooses their profile or scenario.
# SPDX-License-Identifier: Apache-2.0
# test-kind: compute
# test-seed: SEED
set -euo pipefail
cairn=$1 seed=${2:-1}

one_of() { # OPTION
    local names
    read -ra names < <("$cairn" sim "$1" help 2>&1 | sed -n 's/.*there are: //p' | tr -d ,)
    echo "${names[seed / 6 % ${#names[@]}]}"
}

case $((seed % 6)) in
0) options=(--seeds 2 --scenario "$(one_of --scenario)") ;;
1) options=(--seeds 4 --stores 3) ;;
2 | 3) options=(--seeds 4 --profile "$(one_of --profile)") ;;
*) options=(--seeds 4) ;;
esac
echo "cairn sim --seed $seed ${options[*]}"
exec "$cairn" sim --seed "$seed" "${options[@]}"
