#!/usr/bin/env bash
# clang-tidy on every file.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
set -euo pipefail
exec "$(dirname "$0")/../../tidy.sh"
