#!/usr/bin/env bash
# clang-tidy on the files that changed most recently.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
set -euo pipefail
cd "$(dirname "$0")/../.."
recent=$(python3 tests/lint/recent_sources.py)
echo "${recent:-no C source has changed recently}"
[[ -z $recent ]] || xargs env JOBS=1 tests/tidy.sh <<<"$recent"
