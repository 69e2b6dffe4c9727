#!/usr/bin/env bash
# C and C++ sources are formatted as .clang-format says.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
set -euo pipefail
cd "$(dirname "$0")/../.."
find src sim tests bench cmake -name node_modules -prune -o \( -name '*.[ch]' -o -name '*.cc' \) -print0 |
    xargs -0 clang-format --dry-run -Werror
