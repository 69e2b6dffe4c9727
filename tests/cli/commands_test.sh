#!/usr/bin/env bash
# What the commands print, and how they end.
# SPDX-License-Identifier: Apache-2.0
# test-retry: yes, it prints how its nodes have ended
set -euo pipefail
exec "$(dirname "$0")/../cli_test.sh" "$1"
