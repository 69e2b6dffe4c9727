#!/usr/bin/env bash
# The fault scenarios of the quick tier: a kill and a power cut of real nodes under a checked load.
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-build: release faults_load faults_powercut
# test-cases: yes
set -euo pipefail
if [[ $1 == --cases ]]; then
    echo kill power
    exit
fi
code=0
output=$(CI=true BUILD=$(dirname "$1") "$(dirname "$0")/run.sh" "$2") || code=$?
echo "$output"
[[ $output != SKIP* ]] || code=77
exit $code
