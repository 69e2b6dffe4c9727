#!/usr/bin/env bash
# Every scenario of run.sh that the quick tier leaves out.
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_load faults_powercut faults_badinput
# test-cases: yes
set -euo pipefail
faults=$(dirname "$0")/..
if [[ $1 == --cases ]]; then
    "$faults/run.sh" --list | grep -vxFf <("$faults/short_test.sh" --cases | tr ' ' '\n')
    exit
fi
exec "$faults/short_test.sh" "$@"
