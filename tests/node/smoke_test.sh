#!/usr/bin/env bash
# Three nodes under load, with AddressSanitizer and UBSan.
# SPDX-License-Identifier: Apache-2.0
# test-build: asan
set -euo pipefail
exec "$(dirname "$0")/../smoke.sh" "$1"
