#!/usr/bin/env bash
# clang-tidy on every file. All of them take about half an hour of CPU time, so each case has every sixth.
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, CI reads what has changed
# test-replaces: lint/tidy
# test-build: none
# test-kind: compute
# test-cases: yes
set -euo pipefail
cases=6
if [[ $1 == --cases ]]; then
    seq $cases
    exit
fi
git ls-files 'src/*.c' 'sim/*.c' 'bench/*.c' 'tests/*.c' | sed -n "$2~${cases}p" | xargs tests/tidy.sh
