#!/usr/bin/env bash
# The quick tier notices a planted bug: ROLLBACK TO forgets the ranges that a SERIALIZABLE transaction has read.
# SPDX-License-Identifier: Apache-2.0
# test-build: mutations
set -euo pipefail
output=$(CAIRN_PLANTED_BUG=rollback_forgets_read_ranges /usr/bin/python3 -B tests/sql/sessions_test.py "$1" \
    test_serializable_remembers_ranges_across_a_rollback_to 2>&1) && exit 1
echo "$output"
[[ $(grep -c 'not raised' <<<"$output") -ge 3 ]]
