#!/usr/bin/env bash
# Three nodes under load, with ThreadSanitizer.
# SPDX-License-Identifier: Apache-2.0
# test-retry: yes, it prints how its nodes have ended
# test-build: tsan
set -euo pipefail
unset TSAN_OPTIONS # smoke.sh has stricter ones
exec "$(dirname "$0")/../smoke.sh" "$1"
