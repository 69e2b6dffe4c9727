#!/usr/bin/env bash
# Three nodes under load, with AddressSanitizer and UBSan.
# SPDX-License-Identifier: Apache-2.0
# test-retry: yes, it prints how its nodes have ended
# test-build: asan
set -euo pipefail
exec "$(dirname "$0")/../smoke.sh" "$1"
