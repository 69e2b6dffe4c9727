#!/usr/bin/env bash
# clang-tidy on every file that the commits under test have changed.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
set -euo pipefail
cd "$(dirname "$0")/../.."
changed=$(python3 tests/lint/changed_sources.py)
echo "${changed:-no C source has changed}"
[[ -z $changed ]] || xargs tests/tidy.sh <<<"$changed"
