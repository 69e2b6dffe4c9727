#!/usr/bin/env bash
# Backups and restores in the simulator, and the planted bugs that its checks have to find.
# SPDX-License-Identifier: Apache-2.0
# test-build: mutations backup_storms_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/backup_storms_test"
