#!/usr/bin/env bash
# C and C++ sources are formatted as .clang-format says.
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: none
# test-kind: compute
set -euo pipefail
cd "$(dirname "$0")/../.."
if [[ $(clang-format --version) != *" version 14."* ]]; then
    echo "SKIP: the sources are formatted by clang-format 14, and other versions disagree with it"
    exit 77
fi
python3 tests/lint/unchecked_files.py lint/format {src,sim,tests,bench,cmake}/'*'.{c,h,cc} |
    xargs -r -d '\n' clang-format --dry-run -Werror
